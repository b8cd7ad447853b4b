// SPDX-License-Identifier: MIT OR Apache-2.0
// What compaction and patching share: a segment held against other rewriters, its blocks decoded
// side by side, and the new file that takes its place whole or not at all (section 14.3, step 5).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jss/codec/block.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/press.hpp"
#include "jss/read/archive.hpp"
#include "varve/jss_compact.hpp"

namespace varve::jss {

class IndexWriter;

// A sealed segment opened with full checks and locked against other rewriters.
struct HeldSegment {
  std::unique_ptr<io::File> lock;  // the same file, holding the lock
  std::shared_ptr<OpenSegment> segment;

  const Header& header() const { return segment->head.header; }
  std::size_t blocks() const { return segment->footer->index->size(); }
};

// Opens a member; with `lock`, takes the lock first. ErrorCode::damaged for what opening refuses,
// ErrorCode::locked if another rewriter has it.
Result<HeldSegment> hold_segment(Archive& archive, std::size_t member, const io::Directory& home,
                                 bool lock);

// The ranges of a segment that a rewrite does not carry over. Unless `dry_run`, saves them aside in
// `home`, the segment's directory.
Result<std::vector<RewrittenSegment::Range>> save_unknown_bytes(const HeldSegment& held,
                                                                io::Directory& home, bool dry_run);

// Writes a new segment from front to back. The caller syncs it, and gives it its name.
class StagedSegment {
 public:
  explicit StagedSegment(io::File& file);

  // Where the next frame's length prefix goes.
  std::uint64_t end() const { return written_ + pending_.size(); }
  // A length prefix and its frame.
  Result<void> add(base::ByteSpan prefix_and_frame);
  // Writes the rest, and the header last.
  Result<void> seal(base::ByteSpan footer, const HeaderBytes& header);

  // Instead of those two, for a segment whose footer is made from its rows. `entry` has all but the
  // offset; of `bounds`, only the seqs and times count.
  Result<void> add_block(base::ByteSpan prefix_and_frame, const BlockSummary& rows,
                         IndexEntry entry);
  Result<void> add_block(const PressedBlock& block, IndexEntry bounds);
  Result<void> seal(const Envelope& envelope);
  const SegmentSummary& summary() const { return summary_; }

  // Writes what was added, for a segment that stays active.
  Result<void> write();
  // Whether these are the bytes that add() took for that block.
  bool took(std::size_t block, base::ByteSpan prefix_and_frame) const;

 private:
  io::File& file_;
  std::uint64_t written_ = 0;
  base::Bytes pending_;
  std::vector<std::uint64_t> hashes_;  // by block
  SegmentSummary summary_;
};

struct SegmentRewrite {
  std::function<Result<void>(StagedSegment&)> build;  // ends with seal()
  std::function<std::uint64_t()> rows;                // that the segment must have after `build`
  unsigned threads = 1;
  // The blocks to decode again, ascending; null means all. The others were copied, and are only
  // compared with what was written.
  const std::vector<std::uint32_t>* blocks = nullptr;
  // May be null. If `build` gives it every block, the new segment is not decoded for its index.
  IndexWriter* index = nullptr;
};

// Builds a sealed segment, reads it back, and durably puts it in the place of `name`. Returns its
// size. Removes a stale temporary file first. The old side index is removed before the rename, and
// an archive that has an index folder gets a new one afterwards, if possible.
Result<std::uint64_t> replace_segment(io::Directory& home, const std::string& name,
                                      const SegmentRewrite& rewrite);

// One block on its way from the old file to the new one. The objects are used again.
struct BlockWork {
  std::size_t index = 0;
  IndexEntry entry;   // the old one
  base::Bytes frame;  // the old length prefix and frame
  Block block;        // decoded
  BlockBuilder rows;  // scratch of the transformation
  base::Bytes scratch;
  bool changed = false;  // the new bytes are in `pressed`; else the old ones stay
  PressedBlock pressed;
  BlockSummary summary;  // of the rows that stay, if asked for
};

// Decides about one block, on any thread: sets `changed` and `pressed`, or leaves both alone.
using Transform = std::function<void(BlockWork& work, base::ZstdEncoder& encoder)>;
// Takes the blocks back in order; false stops.
using Collect = std::function<Result<bool>(BlockWork& work)>;

// The frames of one segment that were read, so that a second walk need not read them again.
struct KeptFrames {
  std::vector<base::Bytes> by_block;  // empty where none is kept
  std::size_t free_bytes = 0;
};

// Reads and decodes the given blocks (ascending), transforms them side by side and collects them in
// order. A block that does not decode, or has another number of rows than the index says, is
// ErrorCode::damaged. Frames are taken from `kept`, and added to it while it has free bytes.
Result<void> each_block(const OpenSegment& segment, const std::vector<std::uint32_t>& blocks,
                        unsigned threads, const Transform& transform, const Collect& collect,
                        KeptFrames* kept = nullptr);

// All blocks of a segment.
std::vector<std::uint32_t> all_blocks(const OpenSegment& segment);

}  // namespace varve::jss
