// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/fill_segments.hpp"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "engine/piece.hpp"
#include "jss/codec/block.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/press.hpp"

namespace varve::jss {

namespace {

using model::FileWindow;
using model::FillUnit;

Result<bool> is_sealed_intact(FileWindow& file, const SegmentHead& head) {
  if (head.state != SegmentState::sealed) {
    return false;
  }
  base::Xxh3Stream hash;
  hash.update(std::span(head.raw).subspan(k_checksum_from));
  for (auto at = head.header.footer_offset; at < file.file.size; at += model::k_piece_bytes) {
    VARVE_ASSIGN(const base::ByteSpan piece, file.at(at, model::k_piece_bytes));
    hash.update(piece);
  }
  return hash.digest() == head.header.checksum;
}

Result<std::optional<FillUnit>> block_unit_at(FileWindow& file, std::uint64_t offset,
                                              Block& block) {
  constexpr std::uint64_t k_content_checksum_bytes = 4;
  constexpr std::uint8_t k_has_content_checksum = 0x04;  // in a zstd frame's descriptor
  VARVE_ASSIGN(const base::ByteSpan prefix, file.at(offset, k_length_prefix_bytes));
  const std::uint64_t length =
      prefix.size() == k_length_prefix_bytes ? base::u64le(prefix.data()) : 0;
  if (length <= k_zstd_magic_bytes || length > file.file.size - offset - k_length_prefix_bytes) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const base::ByteSpan frame, file.at(offset + k_length_prefix_bytes, length));
  if (frame.empty() ||
      FrameDecoder().decode(frame, std::min(file.max_bytes, k_max_body_bytes), block)) {
    return std::nullopt;
  }
  const bool is_checked = (base::u8(frame[k_zstd_magic_bytes]) & k_has_content_checksum) != 0;
  const std::uint64_t bytes = k_length_prefix_bytes + length;
  return FillUnit{block.columns.rows == 0 ? FillUnit::plain : FillUnit::witness, bytes,
                  block.columns.rows, offset + bytes - k_content_checksum_bytes,
                  is_checked ? k_content_checksum_bytes : 0};
}

using RowHash = std::pair<std::uint64_t, std::uint64_t>;  // with its seq first
using RowHashes = std::vector<RowHash>;

void add_row_hashes(const BlockColumns& in, RowHashes& out) {
  std::string row;
  for (std::uint32_t i = 0; i < in.rows; ++i) {
    row = std::to_string(in.witnessed_at[i]) + ' ' + std::to_string(in.indexed_at[i]) + ' ' +
          std::to_string(in.kind[i]);
    for (const StringColumn& column : {in.collection, in.did, in.rkey, in.rev, in.payload}) {
      row.append(1, '\0').append(column.at(i));
    }
    out.emplace_back(in.seq[i], base::xxh3_64(base::as_bytes(row)));
  }
}

// Adds the rows of the blocks in [at, end). False if one of them is damaged.
Result<bool> hash_rows(FileWindow& file, std::uint64_t at, std::uint64_t end, RowHashes& out) {
  Block block;
  while (at < end) {
    VARVE_ASSIGN(const auto unit, block_unit_at(file, at, block));
    if (!unit) {
      return false;
    }
    add_row_hashes(block.columns, out);
    at += unit->length;
  }
  return true;
}

// The same for a sealed segment whose footer is intact. Readers go by its index, so a wrong length
// prefix costs no row.
Result<bool> hash_indexed_rows(FileWindow& file, const Header& header, RowHashes& out) {
  Block block;
  std::uint64_t at = k_first_frame_offset;
  for (std::uint64_t i = 0; i < header.block_count; ++i) {
    VARVE_ASSIGN(const base::ByteSpan listed,
                 file.at(header.footer_offset + i * k_index_entry_bytes, k_index_entry_bytes));
    if (listed.size() != k_index_entry_bytes) {
      return false;
    }
    const IndexEntry entry = load_index_entry(listed.data());
    VARVE_ASSIGN(const base::ByteSpan frame,
                 file.at(at + k_length_prefix_bytes, entry.compressed_size));
    if (entry.offset != at || frame.empty() ||
        FrameDecoder().decode(frame, std::min(file.max_bytes, k_max_body_bytes), block)) {
      return false;
    }
    add_row_hashes(block.columns, out);
    at += k_length_prefix_bytes + entry.compressed_size;
  }
  return at == header.footer_offset;
}

bool has_rows_of(const model::LogFile& log, const SalvageRange& range) {
  return range.file == log.file && range.fate != Fate::lost && range.records != 0;
}

// A segment whose blocks stay in the files that they come from.
class JoinedSegment {
 public:
  // Adds the blocks in [at, end) that begin after `after_seq`, and returns their offsets. Nullopt
  // if one is damaged, or is neither before nor after that seq.
  Result<std::optional<std::set<std::uint64_t>>> add(FileWindow& file, std::uint64_t at,
                                                     std::uint64_t end, std::uint64_t after_seq) {
    std::set<std::uint64_t> added;
    Block block;
    BlockSummary rows;
    while (at < end) {
      VARVE_ASSIGN(const auto unit, block_unit_at(file, at, block));
      if (!unit) {
        return std::nullopt;
      }
      rows.summarize(block.columns);
      IndexEntry entry = rows.entry();
      if (entry.event_count != 0 && entry.max_seq > after_seq) {
        if (entry.min_seq <= std::max(after_seq, summary_.max_seq())) {
          return std::nullopt;
        }
        entry.offset = end_;
        entry.compressed_size = static_cast<std::uint32_t>(unit->length - k_length_prefix_bytes);
        entry.uncompressed_size = static_cast<std::uint32_t>(block.body.size());
        summary_.add(rows, entry);
        parts_.push_back({end_, unit->length, file.file.read, at});
        end_ += unit->length;
        added.insert(at);
      }
      at += unit->length;
    }
    return added;
  }

  const SegmentSummary& summary() const { return summary_; }

  Result<model::FileBytes> seal(const Envelope& bounds) && {
    base::ZstdEncoder encoder(k_compression_level);
    VARVE_ASSIGN(SealedParts sealed, encode_footer(summary_, end_, bounds, encoder));
    const std::uint64_t size = end_ + sealed.footer.size();
    parts_.push_back(held_part(0, {sealed.header_bytes.begin(), sealed.header_bytes.end()}));
    parts_.push_back(held_part(end_, std::move(sealed.footer)));
    const auto parts = std::make_shared<const std::vector<Part>>(std::move(parts_));
    return model::FileBytes{size, [parts](std::span<std::byte> out, std::uint64_t offset) {
                              return read_parts(*parts, out, offset);
                            }};
  }

 private:
  struct Part {
    std::uint64_t offset = 0;  // in the joined segment
    std::uint64_t length = 0;
    model::ReadAt read;
    std::uint64_t from = 0;
  };

  static Part held_part(std::uint64_t offset, base::Bytes bytes) {
    const std::uint64_t length = bytes.size();
    return {offset, length, [held = std::move(bytes)](std::span<std::byte> out, std::uint64_t at) {
              base::copy_bytes(out.data(), held.data() + at, out.size());
              return Result<void>();
            }};
  }

  static Result<void> read_parts(std::span<const Part> parts, std::span<std::byte> out,
                                 std::uint64_t offset) {
    for (const Part& part : parts) {
      const std::uint64_t begin = std::max(offset, part.offset);
      const std::uint64_t end = std::min(offset + out.size(), part.offset + part.length);
      if (begin < end) {
        VARVE_TRY(
            part.read(out.subspan(begin - offset, end - begin), part.from + (begin - part.offset)));
      }
    }
    return {};
  }

  SegmentSummary summary_;
  std::vector<Part> parts_;
  std::uint64_t end_ = k_first_frame_offset;
};

// Nullopt unless the segment's header and footer are intact.
Result<std::optional<std::vector<IndexEntry>>> intact_index(FileWindow& file,
                                                            const SegmentHead& head) {
  VARVE_ASSIGN(const bool is_intact, is_sealed_intact(file, head));
  if (!is_intact) {
    return std::nullopt;
  }
  std::vector<IndexEntry> index;
  for (std::uint64_t i = 0; i < head.header.block_count; ++i) {
    VARVE_ASSIGN(const base::ByteSpan bytes,
                 file.at(head.header.footer_offset + i * k_index_entry_bytes, k_index_entry_bytes));
    if (bytes.size() != k_index_entry_bytes) {
      return std::nullopt;
    }
    index.push_back(load_index_entry(bytes.data()));
  }
  return index;
}

// Adds the store's intact blocks after those of the copy, as JoinedSegment::add().
Result<std::optional<std::set<std::uint64_t>>> add_later_blocks(const model::FillWork& work,
                                                                const model::LogFile& log,
                                                                FileWindow& own,
                                                                JoinedSegment& joined) {
  const std::uint64_t last_copied = joined.summary().max_seq();
  std::set<std::uint64_t> all;
  for (const SalvageRange& range : work.survey.report->ranges) {
    if (has_rows_of(log, range) && range.last_seq > last_copied) {
      VARVE_ASSIGN(auto added,
                   joined.add(own, range.offset, range.offset + range.length, last_copied));
      if (!added) {
        return std::nullopt;
      }
      all.merge(*added);
    }
  }
  return all;
}

// Whether a header that cannot be verified shows the copy's start, and a later end in both seq and
// time. Damage does not do that, but a restore does, if the segment then grows further.
bool is_sealed_later(const Header& own, const Header& copied) {
  return own.min_seq == copied.min_seq && own.min_witnessed_at == copied.min_witnessed_at &&
         own.max_seq > copied.max_seq && own.max_witnessed_at > copied.max_witnessed_at;
}

}  // namespace

Result<SegmentHead> head_in(FileWindow& file) {
  VARVE_ASSIGN(const base::ByteSpan bytes, file.at(0, k_header_bytes));
  return parse_head(bytes, file.file.size, "");
}

Result<std::optional<FillUnit>> archive_unit_at(FileWindow& file, std::uint64_t offset) {
  Block block;
  VARVE_ASSIGN(const auto unit, offset == 0 ? std::nullopt : block_unit_at(file, offset, block));
  if (unit) {
    return unit;
  }
  VARVE_ASSIGN(const SegmentHead head, head_in(file));
  if (offset == 0 && head.state == SegmentState::active) {
    return head.oddities.empty() ? std::optional(FillUnit{FillUnit::open_header, k_header_bytes})
                                 : std::nullopt;
  }
  VARVE_ASSIGN(const bool intact, offset == 0 || offset == head.header.footer_offset
                                      ? is_sealed_intact(file, head)
                                      : false);
  if (!intact) {
    return std::nullopt;
  }
  return FillUnit{offset == 0 ? FillUnit::seal : FillUnit::witness,
                  offset == 0 ? k_header_bytes : file.file.size - offset, 0, k_checksum_offset,
                  k_checksum_from - k_checksum_offset};
}

bool SegmentVersions::bounds_agree() const {
  return copied.state == SegmentState::sealed &&
         envelope_of(own.header) == envelope_of(copied.header);
}

Result<SegmentVersions> compare_versions(const model::FillWork& work, const model::LogFile& log) {
  VARVE_ASSERT(work.survey.report);
  SegmentVersions out;
  VARVE_ASSIGN(FileWindow own, work.in_store(log.file));
  VARVE_ASSIGN(FileWindow copy, work.in_copy(log.from));
  VARVE_ASSIGN(out.own, head_in(own));
  VARVE_ASSIGN(out.copied, head_in(copy));
  out.copy = copy.file;
  VARVE_ASSIGN(const bool sealed, is_sealed_intact(copy, out.copied));
  RowHashes theirs;
  VARVE_ASSIGN(const bool decodes,
               hash_rows(copy, k_first_frame_offset,
                         sealed ? out.copied.header.footer_offset : copy.file.size, theirs));
  out.copy_is_intact = sealed && decodes;
  if (sealed && !decodes) {
    RowHashes indexed;
    VARVE_ASSIGN(out.copy_is_intact, hash_indexed_rows(copy, out.copied.header, indexed));
    if (out.copy_is_intact) {
      theirs = std::move(indexed);
    }
  }
  out.first_copied_seq = theirs.empty() ? 0 : theirs.front().first;
  RowHashes ours;
  for (const SalvageRange& range : work.survey.report->ranges) {
    if (has_rows_of(log, range)) {
      VARVE_TRY(hash_rows(own, range.offset, range.offset + range.length, ours));
    }
  }
  for (const RowHash& row : ours) {
    const auto their = std::ranges::lower_bound(theirs, row.first, {}, &RowHash::first);
    if (their != theirs.end() || out.copy_is_intact) {
      const bool same = their != theirs.end() && *their == row;
      out.rows_agree = out.rows_agree && same;
      out.last_shared_seq = std::max(out.last_shared_seq, same ? row.first : 0);
      out.grew_past_it = out.grew_past_it || out.shares_its_end;
      out.shares_its_end = same && std::next(their) == theirs.end();
    }
  }
  VARVE_ASSIGN(const bool own_bounds_hold, is_sealed_intact(own, out.own));
  out.own_is_intact =
      own_bounds_hold &&
      std::ranges::none_of(work.survey.report->ranges, [&](const SalvageRange& range) {
        return range.file == log.file && range.fate == Fate::lost;
      });
  if (sealed && is_sealed_later(out.own.header, out.copied.header)) {
    out.rows_agree = false;
  }
  out.rows_agree =
      out.rows_agree &&
      (!own_bounds_hold || !sealed ||
       (out.bounds_agree() && out.copied.header.event_count >= out.own.header.event_count));
  return out;
}

Result<Completion> complete_unsealed_copy(const model::FillWork& work, const model::LogFile& log,
                                          std::uint64_t next_seq, SegmentVersions& versions) {
  VARVE_ASSERT(versions.copied.state == SegmentState::active);
  VARVE_ASSIGN(FileWindow own, work.in_store(log.file));
  FileWindow copy(versions.copy, own.max_bytes);
  JoinedSegment joined;
  VARVE_ASSIGN(const auto copied, joined.add(copy, k_first_frame_offset, copy.file.size, 0));
  if (!copied || copied->empty()) {
    return Completion::impossible;
  }
  const IndexEntry last = joined.summary().entries().back();
  Envelope bounds = envelope_of(joined.summary());
  VARVE_ASSIGN(const auto later, add_later_blocks(work, log, own, joined));
  VARVE_ASSIGN(const auto index, intact_index(own, versions.own));
  if (!later) {
    return Completion::impossible;
  }
  if (index) {
    // A compaction keeps each block, with its bounds.
    const auto is_lost = [&](const IndexEntry& one) {
      return one.event_count != 0 && one.max_seq > last.max_seq && !later->contains(one.offset);
    };
    const auto is_last_copied = [&](const IndexEntry& one) {
      return one.max_seq == last.max_seq && one.max_witnessed_at == last.max_witnessed_at;
    };
    if (std::ranges::any_of(*index, is_lost) || std::ranges::none_of(*index, is_last_copied) ||
        versions.own.header.min_seq != bounds.min_seq) {
      return Completion::impossible;
    }
    versions.shares_its_end = true;
    bounds = envelope_of(versions.own.header);
  } else if (!later->empty() || next_seq == 0) {
    return Completion::impossible;  // nothing would show where rows are missing
  } else if (next_seq != last.max_seq + 1 && envelope_of(versions.own.header) != bounds) {
    Header& header = versions.copied.header;
    header.min_seq = bounds.min_seq;
    header.max_seq = bounds.max_seq;
    header.event_count = static_cast<std::uint32_t>(joined.summary().event_count());
    return Completion::partial;
  }
  VARVE_ASSIGN(versions.copy, std::move(joined).seal(bounds));
  FileWindow sealed(versions.copy, own.max_bytes);
  VARVE_ASSIGN(versions.copied, head_in(sealed));
  versions.copy_is_intact = true;
  return Completion::complete;
}

model::FileBytes unsealed_copy(const SegmentVersions& versions) {
  VARVE_ASSERT(versions.copy_is_intact);
  auto read = [sealed = versions.copy.read](std::span<std::byte> out,
                                            std::uint64_t offset) -> Result<void> {
    VARVE_TRY(sealed(out, offset));
    if (offset < k_header_bytes) {
      const HeaderBytes header = active_header();
      base::copy_bytes(out.data(), header.data() + offset,
                       std::min<std::size_t>(out.size(), header.size() - offset));
    }
    return {};
  };
  return {versions.copied.header.footer_offset, std::move(read)};
}

}  // namespace varve::jss
