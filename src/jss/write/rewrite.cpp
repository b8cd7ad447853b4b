// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/rewrite.hpp"

#include <algorithm>
#include <cerrno>
#include <numeric>
#include <utility>

#include "base/checksum.hpp"
#include "base/ordered_work.hpp"
#include "base/reasons.hpp"
#include "engine/files/replace_file.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "jss/codec/names.hpp"
#include "jss/codec/newer_block.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/read/newer_data.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/cut_tail.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_rewrite_bytes = std::size_t{4} << 20;

// Reads one block and decodes it. `kept` may be null; it supplies the frame or takes a copy.
Result<void> load(const SegmentFile& file, FrameDecoder& decoder, BlockWork& work,
                  base::Bytes* kept) {
  const IndexEntry& entry = work.entry;
  const std::size_t bytes = k_length_prefix_bytes + std::size_t{entry.compressed_size};
  const auto damaged = [&](const char* reason, std::string message) {
    return std::unexpected(file.damage(entry.offset, bytes, "block", reason, std::move(message)));
  };
  if (kept != nullptr && !kept->empty()) {
    work.frame = std::exchange(*kept, {});
  } else {
    work.frame.resize(bytes);
    VARVE_TRY(file.read(work.frame, entry.offset));
    if (kept != nullptr) {
      *kept = work.frame;
    }
  }
  // No indexed reader looks at the prefix; a new file gets a right one.
  base::store_le(work.frame.data(), std::uint64_t{entry.compressed_size});
  const base::ByteSpan frame = base::ByteSpan(work.frame).subspan(k_length_prefix_bytes);
  if (const auto fault = decoder.decode(frame, k_max_body_bytes, work.block)) {
    VARVE_TRY(file.still_whole());
    if (is_newer_block(*fault, frame, work.block)) {
      return std::unexpected(newer_block_error(file, entry.offset, bytes));
    }
    return damaged(k_decode, std::string("the block does not decode: ") + fault->word);
  }
  if (work.block.columns.rows != entry.event_count) {
    return damaged(k_verify_mismatch, "the block has " + std::to_string(work.block.columns.rows) +
                                          " rows, but its index entry says " +
                                          std::to_string(entry.event_count));
  }
  return {};
}

// The place of a frame that is kept or still fits; otherwise null.
base::Bytes* place_of_frame(KeptFrames& kept, const OpenSegment& segment, std::uint32_t block) {
  base::Bytes& place = kept.by_block[block];
  if (place.empty()) {
    if (segment.entry(block).compressed_size > kept.free_bytes) {
      return nullptr;
    }
    kept.free_bytes -= segment.entry(block).compressed_size;
  }
  return &place;
}

// ErrorCode::damaged unless the file opens, has the expected rows, and its blocks decode.
Result<void> read_back_segment(const io::Directory& home, const std::string& name,
                               const SegmentRewrite& rewrite, const StagedSegment& staged,
                               OpenSegment& made) {
  VARVE_ASSIGN(made.file, SegmentFile::open(home, name));
  VARVE_ASSIGN(made.head, read_head(*made.file));
  if (made.head.state == SegmentState::sealed) {
    VARVE_ASSIGN(
        made.footer,
        load_footer(*made.file, made.head,
                    {.first_only = true, .max_memory_bytes = k_max_body_bytes}, made.findings));
  }
  if (!made.trusted() || made.head.header.event_count != rewrite.rows()) {
    return std::unexpected(
        made.file->damage(0, 0, "header", k_corrupt_segment, "its header or footer is wrong"));
  }
  const std::vector<std::uint32_t> blocks = all_blocks(made);
  const std::vector<std::uint32_t>& encoded = rewrite.blocks != nullptr ? *rewrite.blocks : blocks;
  base::Bytes frame;
  for (const std::uint32_t block : blocks) {
    if (!std::ranges::binary_search(encoded, block)) {
      const IndexEntry& entry = made.entry(block);
      frame.resize(k_length_prefix_bytes + std::size_t{entry.compressed_size});
      VARVE_TRY(made.file->read(frame, entry.offset));
      if (!staged.took(block, frame)) {
        return std::unexpected(made.file->damage(entry.offset, frame.size(), "block",
                                                 k_corrupt_segment,
                                                 "a copied block differs from the original"));
      }
    }
  }
  return each_block(
      made, encoded, rewrite.threads, [](BlockWork&, base::ZstdEncoder&) {},
      [](BlockWork&) -> Result<bool> { return true; });
}

}  // namespace

Result<HeldSegment> hold_segment(Archive& archive, std::size_t member, const io::Directory& home,
                                 bool lock) {
  HeldSegment held;
  if (lock) {
    VARVE_ASSIGN(held.lock, open_to_lock(home, archive.members()[member].label));
    VARVE_TRY(held.lock->lock(io::LockKind::exclusive));
  }
  VARVE_ASSIGN(held.segment, archive.open_segment(member, {.first_only = true,
                                                           .max_memory_bytes = k_max_body_bytes}));
  const SegmentFile& file = *held.segment->file;
  if (!held.segment->trusted()) {
    if (held.segment->findings.empty()) {
      return std::unexpected(
          file.damage(0, 0, "header", k_corrupt_segment, "the segment is not sealed"));
    }
    const Finding& first = held.segment->findings.front();
    return std::unexpected(
        file.damage(first.offset, first.length, first.unit, first.code, first.message));
  }
  if (held.lock) {
    // Another rewriter may have put a new file there between the two openings.
    VARVE_ASSIGN(const io::FileIdentity locked, held.lock->identity());
    if (!locked.same_object(file.identity())) {
      return fail(ErrorCode::locked, reasons::k_changed,
                  "another process is rewriting this segment; try again later", file.path());
    }
  }
  return held;
}

Result<std::vector<RewrittenSegment::Range>> save_unknown_bytes(const HeldSegment& held,
                                                                io::Directory& home, bool dry_run) {
  std::vector<RewrittenSegment::Range> ranges;
  const auto add = [&](std::uint64_t begin, std::uint64_t end) {
    if (begin < end) {
      ranges.push_back({begin, end - begin});
    }
  };
  const auto& raw = held.segment->head.raw;
  if (std::any_of(raw.begin() + k_reserved_offset, raw.end(),
                  [](std::byte b) { return b != std::byte{0}; })) {
    add(k_reserved_offset, k_header_bytes);
  }
  std::uint64_t frames_end = k_first_frame_offset;
  for (const IndexEntry& entry : *held.segment->footer->index) {
    add(frames_end, entry.offset);
    frames_end = entry.offset + k_length_prefix_bytes + entry.compressed_size;
  }
  const Header& header = held.header();
  add(frames_end, header.footer_offset);
  add(header.footer_offset + held.blocks() * k_index_entry_bytes, header.did_bloom_offset);
  if (!dry_run) {
    for (const RewrittenSegment::Range& range : ranges) {
      VARVE_TRY(save_aside(home, *held.segment->file, range.offset, range.offset + range.length));
    }
  }
  return ranges;
}

StagedSegment::StagedSegment(io::File& file) : file_(file) {
  const HeaderBytes placeholder = active_header();
  pending_.assign(placeholder.begin(), placeholder.end());
}

Result<void> StagedSegment::write() {
  VARVE_TRY(file_.write_at(pending_, written_));
  written_ += pending_.size();
  pending_.clear();
  return {};
}

Result<void> StagedSegment::add(base::ByteSpan prefix_and_frame) {
  hashes_.push_back(base::xxh3_64(prefix_and_frame));
  pending_.insert(pending_.end(), prefix_and_frame.begin(), prefix_and_frame.end());
  return pending_.size() >= k_rewrite_bytes ? write() : Result<void>();
}

Result<void> StagedSegment::add_block(base::ByteSpan prefix_and_frame, const BlockSummary& rows,
                                      IndexEntry entry) {
  entry.offset = end();
  summary_.add(rows, entry);
  return add(prefix_and_frame);
}

Result<void> StagedSegment::add_block(const PressedBlock& block, IndexEntry bounds) {
  bounds.compressed_size = block.entry.compressed_size;
  bounds.uncompressed_size = block.entry.uncompressed_size;
  bounds.event_count = block.entry.event_count;
  return add_block(block.bytes, block.summary, bounds);
}

Result<void> StagedSegment::seal(const Envelope& envelope) {
  base::ZstdEncoder encoder(k_compression_level);
  VARVE_ASSIGN(const SealedParts parts, encode_footer(summary_, end(), envelope, encoder));
  return seal(parts.footer, parts.header_bytes);
}

bool StagedSegment::took(std::size_t block, base::ByteSpan prefix_and_frame) const {
  return block < hashes_.size() && hashes_[block] == base::xxh3_64(prefix_and_frame);
}

Result<void> StagedSegment::seal(base::ByteSpan footer, const HeaderBytes& header) {
  pending_.insert(pending_.end(), footer.begin(), footer.end());
  VARVE_TRY(write());
  return file_.write_at(header, 0);
}

Result<std::uint64_t> replace_segment(io::Directory& home, const std::string& name,
                                      const SegmentRewrite& rewrite) {
  const std::string staging = name + std::string(k_temporary_suffix);
  VARVE_TRY(io::remove_if_present(home, staging));
  VARVE_ASSIGN(auto staged, io::StagedFile::create(home, staging));
  // So that nobody who cleans up takes it for a leftover.
  VARVE_TRY(staged.file().lock(io::LockKind::exclusive));
  VARVE_TRY(io::take_after(staged.file(), home, name, io::MadeFor::reading));
  StagedSegment segment(staged.file());
  OpenSegment made;
  const auto verify = [&]() -> Result<void> {
    auto read = read_back_segment(home, staging, rewrite, segment, made);
    if (!read && read.error().code == ErrorCode::damaged) {
      return model::reads_back_wrong(staged.file().path(), read.error().message);
    }
    if (read) {
      (void)remove_index(home, name);
    }
    return read;
  };
  VARVE_TRY(model::replace_file(
      staged, name, io::Replace::yes, [&] { return rewrite.build(segment); }, verify));
  if (const auto folder = home.open_directory(k_index_folder); folder && index_name(name)) {
    IndexWriter own(made.head.header);
    IndexWriter& index = rewrite.index != nullptr ? *rewrite.index : own;
    if (!std::move(index).publish(made, home, name, **folder, rewrite.threads) ||
        !(*folder)->sync()) {
      (void)remove_index(home, name);  // another process may have indexed the old segment
    }
  }
  return segment.end();
}

Result<void> each_block(const OpenSegment& segment, const std::vector<std::uint32_t>& blocks,
                        unsigned threads, const Transform& transform, const Collect& collect,
                        KeptFrames* kept) {
  threads = base::thread_count(threads);
  std::vector<FrameDecoder> decoders(threads);
  std::vector<base::ZstdEncoder> encoders;
  for (unsigned i = 0; i < threads; ++i) {
    encoders.emplace_back(k_compression_level);
  }
  std::vector<base::Bytes*> places(blocks.size());
  for (std::size_t at = 0; kept != nullptr && at < blocks.size(); ++at) {
    places[at] = place_of_frame(*kept, segment, blocks[at]);
  }
  return base::work_in_order<BlockWork>(
      blocks.size(), threads, 2 * threads,
      [&](BlockWork& work, std::size_t at, unsigned worker) -> Result<void> {
        work.index = blocks[at];
        work.entry = segment.entry(work.index);
        work.changed = false;
        VARVE_TRY(load(*segment.file, decoders[worker], work, places[at]));
        transform(work, encoders[worker]);
        return {};
      },
      [&](BlockWork& work, std::size_t) { return collect(work); });
}

std::vector<std::uint32_t> all_blocks(const OpenSegment& segment) {
  std::vector<std::uint32_t> out(segment.footer->index->size());
  std::iota(out.begin(), out.end(), 0U);
  return out;
}

}  // namespace varve::jss
