// SPDX-License-Identifier: MIT OR Apache-2.0
// `explain`: every byte of a segment, unit by unit and field by field, of whole and hurt files.
#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "engine/verdict_sink.hpp"
#include "jss/admin/explain_frame.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

namespace {

using Check = ExplainRow::Check;

std::string count_text(std::uint64_t n, const char* what) {
  return std::to_string(n) + " " + what + (n == 1 ? "" : "s");
}

// Explains one file. Units are visited in ascending order; what lies between them is told as such,
// so that the lengths add up to the file.
class FileExplainer {
 public:
  FileExplainer(const OpenSegment& segment, const SegmentWalk& walk, std::uint64_t max_memory_bytes,
                std::optional<std::uint64_t> only, ExplainSink& sink, FindingSink& findings)
      : segment_(segment),
        file_(*segment.file),
        h_(segment.head.header),
        walk_(walk),
        rows_(*segment.file, only, sink),
        reader_(max_memory_bytes),
        findings_(&findings) {}

  Result<Verdict> run() {
    for (const Finding& finding : segment_.findings) {
      findings_.add(finding);
    }
    VARVE_TRY(explain_header());
    for (std::size_t i = 0; i < walk_.frames.size() && !rows_.stopped(); ++i) {
      VARVE_TRY(explain_block(i));
    }
    VARVE_TRY(explain_tail());
    // Frames that go on behind the place that the header names have pushed the footer away from it.
    if (segment_.head.layout_holds && segment_.head.state != SegmentState::active &&
        walk_.frames_end <= h_.footer_offset) {
      VARVE_TRY(explain_footer());
    }
    VARVE_TRY(fill_up_to(file_.size(), "bytes of no known unit"));
    return findings_.verdict();
  }

 private:
  // Visits the unit [begin, end) if it is asked for. `explain` sends its rows.
  Result<void> unit(std::uint64_t begin, std::uint64_t end,
                    const std::function<Result<void>()>& explain) {
    VARVE_TRY(fill_up_to(begin, "bytes that belong to no unit"));
    position_ = std::max(position_, end);
    return rows_.wants(begin, end) ? explain() : Result<void>();
  }

  Result<void> fill_up_to(std::uint64_t offset, const char* meaning) {
    if (position_ >= offset) {
      return {};
    }
    const std::uint64_t begin = std::exchange(position_, offset);
    return rows_.wants(begin, offset)
               ? rows_.stretch(begin, offset - begin, 0, "unexplained", meaning)
               : Result<void>();
  }

  Result<void> explain_header() {
    const std::uint64_t end = std::min(segment_.head.raw_bytes, walk_.header_end());
    return unit(0, end, [&, end]() -> Result<void> {
      const SegmentHead& head = segment_.head;
      std::string meaning = head.fault ? head.fault->message : "";
      const bool sealed = head.state == SegmentState::sealed;
      std::uint64_t computed = 0;
      if (sealed) {
        VARVE_ASSIGN(computed, metadata_checksum(file_, head));
      }
      // A checksum that fails is told at its field.
      const Check check = head.fault                          ? Check::fails
                          : sealed && computed == h_.checksum ? Check::holds
                                                              : Check::none;
      rows_.container(0, end, 0, "header", std::string(to_text(head.state)), std::move(meaning),
                      check);
      rows_.expect("magic", head.magic_holds);
      if (sealed) {
        rows_.expect("checksum", computed == h_.checksum);
        rows_.expect("version", h_.version == k_version);
        rows_.expect("block_index_offset", h_.block_index_offset == h_.footer_offset);
      }
      return rows_.read_fields(k_header_fields, 0, end, 1);
    });
  }

  Result<void> explain_block(std::size_t index) {
    const FrameRef& frame = walk_.frames[index];
    return unit(frame.offset, frame.end(), [&]() -> Result<void> {
      VARVE_ASSIGN(const auto fault, reader_.read(segment_, frame, index, block_));
      std::string meaning;
      if (fault) {
        findings_.add(*fault);
        meaning = fault->message;
      } else {
        meaning = rows_text();
      }
      const bool is_intact = !fault || fault->is_newer;
      const char* const refusal = is_intact ? "is not understood" : "cannot be decoded";
      rows_.container(frame.offset, frame.end() - frame.offset, 0, "block " + std::to_string(index),
                      fault ? refusal : "decodes", std::move(meaning),
                      is_intact ? Check::holds : Check::fails);
      std::array<std::byte, k_length_prefix_bytes> raw;
      VARVE_TRY(file_.read(raw, frame.offset));
      rows_.expect("block_len", base::u64le(raw.data()) == frame.frame_bytes);
      VARVE_TRY(rows_.read_fields(k_length_prefix_fields, frame.offset, frame.prefix_bytes, 1));
      return explain_zstd_frame(rows_, frame.zstd_offset(), frame.frame_bytes, 1, is_intact);
    });
  }

  std::string rows_text() const {
    const BlockColumns& c = block_.columns;
    std::string text =
        count_text(c.rows, "row") + ", body of " + count_text(block_.body.size(), "byte");
    if (c.rows != 0) {
      text += ", seq " + std::to_string(c.seq[0]) + " to " + std::to_string(c.seq[c.rows - 1]);
    }
    return text;
  }

  // What follows the frames of an active segment.
  Result<void> explain_tail() {
    if (walk_.tail == TailState::whole || walk_.frames_end >= file_.size()) {
      return {};
    }
    const Finding finding = tail_finding(file_, walk_);
    findings_.add(finding);
    return unit(walk_.frames_end, file_.size(), [&]() -> Result<void> {
      std::uint64_t at = walk_.frames_end;
      const std::uint64_t end = file_.size();
      rows_.container(at, end - at, 0, "tail", finding.code, finding.message, Check::fails);
      if (walk_.tail == TailState::torn) {
        VARVE_TRY(rows_.read_fields(k_length_prefix_fields, at, end - at, 1));
        at = std::min(at + k_length_prefix_bytes, end);
        return rows_.stretch(at, end - at, 1, "incomplete frame", "the part that was written");
      }
      if (walk_.tail == TailState::orphaned_footer) {
        const std::uint64_t entries =
            std::min<std::uint64_t>(walk_.frames.size(), (end - at) / k_index_entry_bytes);
        VARVE_TRY(explain_index(at, entries, 1));
        at += entries * k_index_entry_bytes;
        return rows_.stretch(at, end - at, 1, "footer rest", "bloom filters and collection index");
      }
      return rows_.stretch(at, end - at, 1, walk_.tail == TailState::zero ? "zeros" : "unreadable",
                           "");
    });
  }

  Result<void> explain_index(std::uint64_t at, std::uint64_t entries, unsigned depth) {
    for (std::uint64_t i = 0; i < entries && !rows_.stopped(); ++i, at += k_index_entry_bytes) {
      rows_.container(at, k_index_entry_bytes, depth, "index entry " + std::to_string(i), "", "");
      VARVE_TRY(rows_.read_fields(k_index_entry_fields, at, k_index_entry_bytes, depth + 1));
    }
    return {};
  }

  Result<void> explain_footer() {
    const auto explain_whole_index = [&]() -> Result<void> {
      const std::uint64_t length = h_.did_bloom_offset - h_.footer_offset;
      const std::uint64_t entries =
          std::min<std::uint64_t>(h_.block_count, length / k_index_entry_bytes);
      rows_.container(h_.footer_offset, length, 0, "block index",
                      count_text(h_.block_count, "block"), "",
                      entries == h_.block_count ? Check::none : Check::fails);
      VARVE_TRY(explain_index(h_.footer_offset, entries, 1));
      const std::uint64_t done = entries * k_index_entry_bytes;
      return rows_.stretch(h_.footer_offset + done, length - done, 1, "index rest",
                           "bytes between the block index and the segment bloom filter");
    };
    VARVE_TRY(unit(h_.footer_offset, h_.did_bloom_offset, explain_whole_index));
    VARVE_TRY(unit(h_.did_bloom_offset, h_.block_did_bloom_offset, [&] {
      return explain_bloom(h_.did_bloom_offset, h_.block_did_bloom_offset - h_.did_bloom_offset, 0,
                           "segment bloom");
    }));
    VARVE_TRY(unit(h_.block_did_bloom_offset, h_.collection_index_offset,
                   [&] { return explain_block_blooms(); }));
    return unit(h_.collection_index_offset, file_.size(), [&] { return explain_collections(); });
  }

  Result<void> explain_bloom(std::uint64_t at, std::uint64_t length, unsigned depth,
                             std::string field) {
    blob_.resize(static_cast<std::size_t>(length));
    VARVE_TRY(file_.read(blob_, at));
    const auto bloom = BloomView::parse(blob_);
    if (!bloom) {
      findings_.worsen(Verdict::damaged);
    }
    rows_.container(at, length, depth, std::move(field),
                    bloom ? count_text(bloom->count(), "DID") : "cannot be decoded",
                    bloom ? "" : bloom.error().word, bloom ? Check::holds : Check::fails);
    if (length < k_bloom_fixed_bytes) {
      return rows_.part(at, length, depth + 1, "bloom bytes", "", "too short for a bloom filter",
                        Check::fails);
    }
    VARVE_TRY(rows_.read_fields(k_bloom_fields, at, k_bloom_header_bytes, depth + 1));
    const std::uint64_t crc_at = at + length - k_bloom_crc_bytes;
    VARVE_TRY(rows_.part(at + k_bloom_header_bytes, length - k_bloom_fixed_bytes, depth + 1, "bits",
                         "", "eight u64 per bit block"));
    const bool crc_fails = !bloom && std::string_view(bloom.error().word) == k_bloom_crc;
    return rows_.part(
        crc_at, k_bloom_crc_bytes, depth + 1, "crc",
        to_text(Number::hex32(base::u32le(blob_.data() + length - k_bloom_crc_bytes))),
        "CRC-32C of the preceding bytes",
        bloom ? Check::holds : (crc_fails ? Check::fails : Check::none));
  }

  Result<void> explain_block_blooms() {
    const std::uint64_t begin = h_.block_did_bloom_offset;
    const std::uint64_t length = h_.collection_index_offset - begin;
    const bool holds = segment_.footer && segment_.footer->bloom_region_holds;
    rows_.container(begin, length, 0, "block blooms", "", "", holds ? Check::holds : Check::fails);
    VARVE_TRY(rows_.read_fields(k_bloom_region_fields, begin, length, 1));
    std::uint64_t at = begin + std::min(length, k_bloom_region_header_bytes);
    for (std::uint32_t i = 0; holds && !rows_.stopped() && i < h_.block_count; ++i) {
      const std::uint32_t bytes = segment_.footer->bloom_size_bytes;
      VARVE_TRY(explain_bloom(at, bytes, 1, "bloom of block " + std::to_string(i)));
      at += bytes;
    }
    return rows_.stretch(at, begin + length - at, 1, "blooms",
                         "the region's size does not match its header", Check::fails);
  }

  Result<void> explain_collections() {
    const std::uint64_t begin = h_.collection_index_offset;
    const std::uint64_t length = file_.size() - begin;
    const bool holds = segment_.footer && segment_.footer->collections;
    rows_.container(begin, length, 0, "collection index", holds ? names_text() : "invalid", "",
                    holds ? Check::holds : Check::fails);
    VARVE_TRY(rows_.read_fields(k_collection_index_fields, begin, length, 1));
    const std::uint64_t at = std::min(length, k_collection_header_bytes);
    return explain_zstd_frame(rows_, begin + at, length - at, 1,
                              holds ? std::optional(true) : std::nullopt);
  }

  // The table: names and counts, as far as a line holds them.
  std::string names_text() const {
    constexpr std::size_t k_max_names = 32;
    const auto& entries = segment_.footer->collections->entries();
    std::string text = count_text(entries.size(), "name");
    for (std::size_t i = 0; i < std::min(entries.size(), k_max_names); ++i) {
      text += i == 0 ? ": " : ", ";
      text += std::string(entries[i].name) + " " + std::to_string(entries[i].count);
    }
    return text + (entries.size() > k_max_names ? ", ..." : "");
  }

  const OpenSegment& segment_;
  const SegmentFile& file_;
  const Header& h_;
  const SegmentWalk& walk_;
  RowWriter rows_;
  BlockReader reader_;
  Block block_;
  base::Bytes blob_;
  model::VerdictSink findings_;
  std::uint64_t position_ = 0;
};

}  // namespace

Result<ScanSummary> View::explain(const ExplainRequest& request, ExplainSink& sink,
                                  FindingSink& findings) {
  VARVE_ASSIGN(const model::Snapshot held, pin());
  ScanSummary summary;
  const Member* longest = nullptr;
  for (std::size_t i = 0; i < archive_->members().size(); ++i) {
    const Member& member = archive_->members()[i];
    if (!request.file.empty() && request.file != member.name && request.file != member.label) {
      continue;
    }
    if (longest == nullptr || member.identity.size_bytes > longest->identity.size_bytes) {
      longest = &member;
    }
    if (request.offset && *request.offset >= member.identity.size_bytes) {
      continue;
    }
    VARVE_ASSIGN(const auto segment,
                 archive_->open_segment(i, {.max_memory_bytes = options_.max_memory_bytes}));
    VARVE_ASSIGN(const SegmentWalk walk,
                 walk_segment(*segment->file, segment->head, segment->footer.get(),
                              {WalkPolicy::report, options_.max_memory_bytes}));
    FileExplainer explainer(*segment, walk, options_.max_memory_bytes, request.offset, sink,
                            findings);
    VARVE_ASSIGN(const Verdict verdict, explainer.run());
    summary.verdict = worse(summary.verdict, verdict);
  }
  if (longest == nullptr) {
    return fail(ErrorCode::invalid_argument, "file", "the store has no member " + request.file,
                archive_->path());
  }
  VARVE_TRY(model::check_offset(request, longest->identity.size_bytes, longest->label));
  return summary;
}

}  // namespace varve::jss
