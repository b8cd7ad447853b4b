// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/merge_blocks.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "jss/write/cut_tail.hpp"
#include "jss/write/rewrite.hpp"

namespace varve::jss {

namespace {

constexpr std::uint32_t k_tiny_block_rows = k_default_block_rows / 16;
constexpr std::uint64_t k_max_merged_bytes = std::uint64_t{4} << 20;
constexpr std::size_t k_min_saved_blocks = 8;

// For each block of the merged segment, the number of the old block after its last part. Empty if
// the rewrite would remove too few blocks to be worth its cost.
std::vector<std::size_t> plan_merge(const std::vector<IndexEntry>& index) {
  std::vector<std::size_t> ends;
  std::uint64_t rows = 0;
  std::uint64_t bytes = 0;
  bool open = false;
  for (std::size_t block = 0; block < index.size(); ++block) {
    const IndexEntry& entry = index[block];
    const bool tiny =
        entry.event_count < k_tiny_block_rows && entry.uncompressed_size < k_max_merged_bytes / 16;
    rows += entry.event_count;
    bytes += entry.uncompressed_size;
    if (!open || !tiny || rows > k_default_block_rows || bytes > k_max_merged_bytes) {
      ends.emplace_back();
      rows = entry.event_count;
      bytes = entry.uncompressed_size;
    }
    ends.back() = block + 1;
    open = tiny;
  }
  if (index.size() - ends.size() < std::max(k_min_saved_blocks, index.size() / 4)) {
    ends.clear();
  }
  return ends;
}

// The bounds of a merged block. Those of empty blocks are history and need not ascend (rule 15 of
// section 10), so they count only if no part has rows.
IndexEntry merged_bounds(std::span<const IndexEntry> parts) {
  const auto first =
      std::ranges::find_if(parts, [](const IndexEntry& part) { return part.event_count != 0; });
  IndexEntry out = first == parts.end() ? parts.back() : *first;
  for (const IndexEntry& part : parts) {
    if (part.event_count != 0) {
      out.min_seq = std::min(out.min_seq, part.min_seq);
      out.max_seq = std::max(out.max_seq, part.max_seq);
      out.min_witnessed_at = std::min(out.min_witnessed_at, part.min_witnessed_at);
      out.max_witnessed_at = std::max(out.max_witnessed_at, part.max_witnessed_at);
    }
  }
  return out;
}

Result<void> write_merged(const OpenSegment& segment, const Envelope& envelope,
                          const std::vector<std::size_t>& ends, StagedSegment& staged,
                          unsigned threads) {
  const std::vector<IndexEntry>& index = *segment.footer->index;
  base::ZstdEncoder encoder(k_compression_level);
  BlockBuilder rows;
  base::Bytes body;
  PressedBlock pressed;
  const auto collect = [&](BlockWork& work) -> Result<bool> {
    const std::size_t number = staged.summary().entries().size();
    const std::size_t begin = number == 0 ? 0 : ends[number - 1];
    const auto parts = std::span(index).subspan(begin, ends[number] - begin);
    if (parts.size() == 1) {
      work.summary.summarize(work.block.columns);
      VARVE_TRY(staged.add_block(work.frame, work.summary, work.entry));
      return true;
    }
    for (std::size_t row = 0; row < work.block.columns.rows; ++row) {
      if (rows.append(event_at(work.block.columns, row))) {
        return fail(ErrorCode::damaged, k_verify_mismatch,
                    "the blocks are larger than their index entries say", segment.file->path());
      }
    }
    if (work.index + 1 == ends[number]) {
      press_block(rows, encoder, body, pressed);
      VARVE_TRY(staged.add_block(pressed, merged_bounds(parts)));
      rows.clear();
    }
    return true;
  };
  VARVE_TRY(each_block(
      segment, all_blocks(segment), threads, [](BlockWork&, base::ZstdEncoder&) {}, collect));
  return staged.seal(envelope);
}

// Returns the size of the new file.
Result<std::uint64_t> replace_with_merged(const OpenSegment& segment, const Envelope& envelope,
                                          const std::vector<std::size_t>& ends, io::Directory& home,
                                          const std::string& name, unsigned threads) {
  const auto build = [&](StagedSegment& staged) {
    return write_merged(segment, envelope, ends, staged, threads);
  };
  std::uint64_t rows = 0;
  for (const IndexEntry& entry : *segment.footer->index) {
    rows += entry.event_count;
  }
  return replace_segment(home, name, {build, [rows] { return rows; }, threads});
}

}  // namespace

Result<bool> seal_merged(const StorePlace& place, const std::string& name,
                         const SegmentSummary& summary, const WriteRequest& request,
                         WriteReport& report) {
  const std::vector<std::size_t> ends = plan_merge(summary.entries());
  if (ends.empty()) {
    return false;
  }
  OpenSegment segment;
  VARVE_ASSIGN(segment.file, SegmentFile::open(*place.directory, name));
  auto footer = std::make_shared<Footer>();
  footer->index = summary.entries();
  segment.footer = std::move(footer);
  Result<std::uint64_t> bytes = segment.file->size();
  if (!request.dry_run) {
    bytes = replace_with_merged(segment, envelope_of(summary), ends, *place.directory, name,
                                request.threads);
  }
  if (!bytes) {
    VARVE_ASSIGN(const bool unchanged, is_named(*place.directory, name, segment.file->file()));
    return unchanged ? Result<bool>(false) : std::unexpected(std::move(bytes).error());
  }
  report.actions.push_back(
      {place.prefix + name,
       base::format("seal, merging {} blocks into {}", summary.entries().size(), ends.size()), 0,
       *bytes});
  return true;
}

Result<void> merge_sealed_segments(io::FileSystem& files, const std::string& path,
                                   const WriteRequest& request, WriteReport& report) {
  VARVE_ASSIGN(const StorePlace place, open_place_to_write(files, path));
  VARVE_ASSIGN(const auto archive, Archive::open(files, path));
  archive->forget_unsealed();
  for (std::size_t at = 0; at < archive->members().size(); ++at) {
    const Member& member = archive->members()[at];
    VARVE_ASSIGN(const HeldSegment held,
                 hold_segment(*archive, at, *place.directory, !request.dry_run));
    const std::vector<std::size_t> ends = plan_merge(*held.segment->footer->index);
    if (ends.empty()) {
      continue;
    }
    VARVE_ASSIGN(const auto aside, save_unknown_bytes(held, *place.directory, request.dry_run));
    for (const RewrittenSegment::Range& range : aside) {
      report.actions.push_back(
          {member.name, "save a copy in " + saved_tails(place.single_file.value_or(member.name)),
           range.offset, range.length});
    }
    std::uint64_t bytes = held.segment->file->size();
    if (!request.dry_run) {
      VARVE_ASSIGN(bytes, replace_with_merged(*held.segment, envelope_of(held.header()), ends,
                                              *place.directory, member.label, request.threads));
    }
    report.actions.push_back({member.name,
                              base::format("merge {} blocks into {}", held.blocks(), ends.size()),
                              0, bytes});
  }
  return {};
}

}  // namespace varve::jss
