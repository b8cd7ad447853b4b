// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/active_bounds.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "io/ability.hpp"
#include "jss/read/frame_probe.hpp"
#include "jss/read/tail.hpp"

namespace varve::jss {

namespace {

// Fewer bytes take a few milliseconds to verify in full.
constexpr std::uint64_t k_min_skipping_bytes = std::uint64_t{1} << 20;
// A wanted frame has its start decompressed twice, so that may be at most a quarter of it.
constexpr std::uint64_t k_starts_per_frame = 4;
// About 16 MiB.
constexpr std::size_t k_max_known_bounds = 131'072;

// Nullopt unless the start of a body has all its seqs and times, and the seqs ascend.
std::optional<IndexEntry> bounds_in_start(base::ByteSpan start) {
  const std::uint32_t rows = start.size() < k_body_count_bytes ? 0 : base::u32le(start.data());
  if (rows == 0 || start.size() < k_body_count_bytes + std::uint64_t{rows} * k_indexed_at_column) {
    return std::nullopt;
  }
  const auto value = [&](std::uint64_t column, std::uint64_t row) {
    return base::u64le(start.data() + k_body_count_bytes + rows * column + row * sizeof row);
  };
  IndexEntry bounds;
  bounds.event_count = rows;
  bounds.min_seq = value(k_seq_column, 0);
  bounds.min_witnessed_at = INT64_MAX;
  bounds.max_witnessed_at = INT64_MIN;
  for (std::uint32_t row = 0; row < rows; ++row) {
    const std::uint64_t seq = value(k_seq_column, row);
    if (std::exchange(bounds.max_seq, seq) >= seq) {
      return std::nullopt;
    }
    const auto time_us = static_cast<std::int64_t>(value(k_witnessed_at_column, row));
    bounds.min_witnessed_at = std::min(bounds.min_witnessed_at, time_us);
    bounds.max_witnessed_at = std::max(bounds.max_witnessed_at, time_us);
  }
  return bounds;
}

struct SkippingFetch {
  std::shared_ptr<const ActiveBounds> known;
  std::size_t member;
  const RowQuery* query;
  std::shared_ptr<const OpenSegment> segment;
  std::vector<FrameRef> frames;
  std::uint32_t first_block;

  Result<std::optional<Finding>> operator()(BlockReader& reader, std::uint32_t at,
                                            Block& block) const {
    if (at == 0 || at + 1 == frames.size()) {
      return read(reader, at, block);
    }
    VARVE_ASSIGN(const auto own, cheap_bounds(reader, at, block));
    if (own && own->event_count != 0 && skip_by_entry(*own, *query) != SkipReason::none) {
      VARVE_ASSIGN(const IndexEntry before, bounds(reader, at - 1, block));
      VARVE_ASSIGN(const IndexEntry after, bounds(reader, at + 1, block));
      if (may_skip(before, *own, after)) {
        block.columns = {};
        return std::nullopt;
      }
    }
    return read(reader, at, block);
  }

  bool may_skip(const IndexEntry& before, IndexEntry own, const IndexEntry& after) const {
    if (before.event_count == 0 || after.event_count == 0 || before.max_seq >= own.min_seq ||
        own.max_seq >= after.min_seq) {
      return false;
    }
    own.min_seq = before.max_seq + 1;
    own.max_seq = after.min_seq - 1;
    own.min_witnessed_at = std::min(own.min_witnessed_at, before.max_witnessed_at);
    own.max_witnessed_at = std::max(own.max_witnessed_at, after.min_witnessed_at);
    return skip_by_entry(own, *query) != SkipReason::none;
  }

  ActiveBounds::Key key(std::uint32_t at) const {
    return {member, frames[at].offset, frames[at].end()};
  }

  Result<std::optional<Finding>> read(BlockReader& reader, std::uint32_t at, Block& block) const {
    VARVE_ASSIGN(auto fault, reader.read(*segment, frames[at], first_block + at, block));
    known->keep(key(at), fault ? IndexEntry() : implied_entry(frames[at], block));
    return fault;
  }

  // Nullopt if they would need the whole frame.
  Result<std::optional<IndexEntry>> cheap_bounds(BlockReader& reader, std::uint32_t at,
                                                 Block& scratch) const {
    if (const auto kept = known->find(key(at))) {
      return kept;
    }
    VARVE_ASSIGN(const base::Bytes start,
                 first_zstd_block(*segment->file, frames[at].zstd_offset(),
                                  frames[at].frame_bytes / k_starts_per_frame));
    (void)reader.decode(start, scratch);  // not a whole body; it is empty if zstd refuses the bytes
    const auto found = bounds_in_start(scratch.body.span());
    if (found) {
      known->keep(key(at), *found);
    }
    return found;
  }

  // Without rows if the frame is corrupt.
  Result<IndexEntry> bounds(BlockReader& reader, std::uint32_t at, Block& scratch) const {
    VARVE_ASSIGN(const auto cheap, cheap_bounds(reader, at, scratch));
    if (cheap) {
      return *cheap;
    }
    VARVE_TRY(read(reader, at, scratch));
    return known->find(key(at)).value_or(IndexEntry());
  }
};

}  // namespace

std::optional<IndexEntry> ActiveBounds::find(const Key& frame) const {
  const base::MutexLock lock(mutex_);
  const auto found = known_.find(frame);
  return found == known_.end() ? std::nullopt : std::optional(found->second);
}

// The first answer stays, so that what a scan skips does not depend on the order of its threads.
void ActiveBounds::keep(const Key& frame, const IndexEntry& bounds) const {
  const base::MutexLock lock(mutex_);
  if (known_.size() < k_max_known_bounds) {
    known_.emplace(frame, bounds);
  }
}

void skip_active_blocks(const Archive& archive, std::size_t member, const RowQuery& query,
                        SegmentBlocks& blocks) {
  const MemberPlan& plan = blocks.plan;
  const std::vector<FrameRef>& frames = plan.walk.frames;
  const bool has_range = query.seq_first || query.seq_last || query.since_us || query.until_us;
  // A server's memory has selected the frames already, and a remote file pays for each request.
  if (!has_range || frames.empty() || plan.segment->head.state != SegmentState::active ||
      frames.back().end() - frames.front().offset < k_min_skipping_bytes ||
      archive.memory() != nullptr || io::ability<UnpinnableFiles>(archive.files()) != nullptr) {
    return;
  }
  auto known = std::dynamic_pointer_cast<const ActiveBounds>(archive.pins());
  if (!known || archive.replaced()) {
    known = std::make_shared<ActiveBounds>();
  }
  blocks.fetch =
      SkippingFetch{std::move(known), member, &query, plan.segment, frames, blocks.first_block};
}

}  // namespace varve::jss
