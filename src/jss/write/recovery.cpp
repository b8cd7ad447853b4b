// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/recovery.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/ordered_work.hpp"
#include "jss/codec/block.hpp"
#include "jss/codec/newer_block.hpp"
#include "jss/codec/press.hpp"
#include "jss/read/newer_data.hpp"
#include "jss/read/tail.hpp"
#include "jss/write/cut_tail.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_compare_bytes = std::size_t{256} << 10;

// One frame on its way through the pipeline. The objects are used again.
struct FrameWork {
  base::Bytes bytes;
  Block block;
  BlockSummary summary;
};

// Decodes all frames and adds them to the summary, in order.
Result<void> replay_frames(const SegmentFile& file, const std::vector<FrameRef>& frames,
                           unsigned threads, SegmentSummary& summary) {
  threads = base::thread_count(threads);
  std::vector<FrameDecoder> decoders(threads);
  const auto refuse = [&](const FrameRef& frame, const char* reason, std::string message) {
    return std::unexpected(
        file.damage(frame.offset, frame.end() - frame.offset, "block", reason, std::move(message)));
  };
  const auto decode = [&](FrameWork& work, std::size_t at, unsigned worker) -> Result<void> {
    work.bytes.resize(frames[at].frame_bytes);
    VARVE_TRY(file.read(work.bytes, frames[at].zstd_offset()));
    if (const auto fault = decoders[worker].decode(work.bytes, k_max_body_bytes, work.block)) {
      if (is_newer_block(*fault, work.bytes, work.block)) {
        return std::unexpected(
            newer_block_error(file, frames[at].offset, frames[at].end() - frames[at].offset));
      }
      return refuse(frames[at], k_decode,
                    std::string("a frame of the segment does not decode: ") + fault->word);
    }
    work.summary.summarize(work.block.columns);
    return {};
  };
  const auto add = [&](const FrameWork& work, std::size_t at) -> Result<bool> {
    const IndexEntry entry = implied_entry(frames[at], work.block);
    if (entry.event_count != 0 && summary.event_count() != 0 &&
        entry.min_seq <= summary.max_seq()) {
      return refuse(frames[at], k_corrupt_segment, "sequence numbers do not ascend");
    }
    summary.add(work.summary, entry);
    return true;
  };
  return base::work_in_order<FrameWork>(frames.size(), threads, 2 * threads, decode, add);
}

// What the walk met that is no tail: committed bytes are hurt, so nothing may be cut.
std::optional<Error> refusal_of(const SegmentFile& file, const SegmentWalk& walk) {
  for (const FrameRef& frame : walk.frames) {
    if (frame.prefix_differs()) {
      return file.damage(frame.offset, frame.prefix_bytes, "block", k_corrupt_segment,
                         "the length prefix of an intact frame is wrong");
    }
  }
  if (!walk.gaps.empty() && walk.gaps.front().is_header()) {
    return file.damage(0, walk.gaps.front().length, "header", k_corrupt_segment,
                       "the header is too short: the first frame begins too early");
  }
  if (!walk.gaps.empty()) {
    return file.damage(walk.gaps.front().offset, walk.gaps.front().length, "block",
                       k_corrupt_segment, "the bytes between two frames are not a frame");
  }
  if (walk.too_many) {
    return file.damage(walk.frames_end, 0, "block", k_corrupt_segment, "more than 2^20 blocks");
  }
  return std::nullopt;
}

// Whether the file ends with these bytes from `offset` on. Of a write that `may_be_torn`, the end
// may be missing, and any byte may be zero.
Result<bool> ends_with(const SegmentFile& file, std::uint64_t offset, base::ByteSpan bytes,
                       bool may_be_torn) {
  if (may_be_torn ? file.size() - offset > bytes.size() : file.size() - offset != bytes.size()) {
    return false;
  }
  bytes = bytes.first(file.size() - offset);
  const auto agrees = [&](std::byte found, std::byte written) {
    return found == written || (may_be_torn && found == std::byte{0});
  };
  base::Bytes buffer;
  for (std::size_t at = 0; at < bytes.size(); at += buffer.size()) {
    buffer.resize(std::min(k_compare_bytes, bytes.size() - at));
    VARVE_TRY(file.read(buffer, offset + at));
    if (!std::ranges::equal(buffer, bytes.subspan(at, buffer.size()), agrees)) {
      return false;
    }
  }
  return true;
}

}  // namespace

Result<bool> is_unborn(const SegmentFile& file) {
  if (file.size() == 0) {
    return true;
  }
  return file.size() == k_header_bytes ? all_zero(file, 0, file.size()) : Result<bool>(false);
}

std::string_view to_text(RecoveryStep step) {
  switch (step) {
    case RecoveryStep::none:
      return "none";
    case RecoveryStep::write_header:
      return "write header";
    case RecoveryStep::truncate:
      return "truncate";
    case RecoveryStep::complete_seal:
      return "complete seal";
  }
  return "none";
}

Result<RecoveryDecision> decide_recovery(SegmentFile& file, const RecoveryOptions& options) {
  RecoveryDecision decision;
  decision.size_bytes = file.size();
  decision.frames_end = k_first_frame_offset;
  VARVE_ASSIGN(const bool unborn, is_unborn(file));
  if (unborn) {
    decision.step = RecoveryStep::write_header;
    return decision;
  }
  VARVE_ASSIGN(const SegmentHead head, read_head(file));
  if (head.state == SegmentState::sealed) {
    return fail(ErrorCode::invalid_argument, "SegmentSealed", "the segment is sealed", file.path());
  }
  if (head.state != SegmentState::active) {
    Error error = to_error(*head.fault);
    error.path = file.path();
    return std::unexpected(std::move(error));
  }
  VARVE_ASSIGN(const SegmentWalk walk, walk_segment(file, head, nullptr, WalkOptions{}));
  if (auto refusal = refusal_of(file, walk)) {
    return std::unexpected(*std::move(refusal));
  }
  VARVE_TRY(replay_frames(file, walk.frames, options.threads, decision.summary));
  // A caller that does not complete seals appends or seals next.
  decision.saves_header = !head.oddities.empty() && !options.complete_seals;
  decision.tail = walk.tail;
  decision.frames_end = walk.frames_end;
  if (walk.tail == TailState::whole) {
    return decision;
  }
  decision.step = RecoveryStep::truncate;
  const bool is_unreadable = walk.tail == TailState::unreadable;
  if (is_unreadable || (walk.tail == TailState::orphaned_footer && options.complete_seals)) {
    base::ZstdEncoder encoder(k_compression_level);
    VARVE_ASSIGN(SealedParts parts, encode_footer(decision.summary, walk.frames_end,
                                                  envelope_of(decision.summary), encoder));
    VARVE_ASSIGN(const bool matches, ends_with(file, walk.frames_end, parts.footer, is_unreadable));
    // A power cut during a seal may keep only some sectors of the footer.
    if (is_unreadable && !matches) {
      return std::unexpected(
          file.damage(walk.frames_end, file.size() - walk.frames_end, "block", k_corrupt_segment,
                      "a crash cannot explain the bytes after the last intact frame"));
    }
    if (matches && !is_unreadable) {
      decision.step = RecoveryStep::complete_seal;
      decision.sealed = std::move(parts);
      decision.saves_header = !head.oddities.empty();
    }
  }
  return decision;
}

Result<void> apply_recovery(io::Directory& directory, const SegmentFile& segment, io::File& file,
                            RecoveryDecision& decision) {
  decision.applied = true;
  if (decision.saves_header) {
    VARVE_ASSIGN(decision.not_saved, try_save_aside(directory, segment, 0, k_header_bytes));
  }
  switch (decision.step) {
    case RecoveryStep::none:
      return {};
    case RecoveryStep::write_header:
      VARVE_TRY(file.write_at(active_header(), 0));
      break;
    case RecoveryStep::truncate:
      if (cuts_content(decision)) {
        VARVE_ASSIGN(decision.not_saved,
                     try_save_aside(directory, segment, decision.frames_end, segment.size()));
      }
      VARVE_TRY(file.truncate(decision.frames_end));
      break;
    case RecoveryStep::complete_seal:
      // The footer may be in the cache only; it must not be outlived by the header.
      VARVE_TRY(file.sync());
      VARVE_TRY(file.write_at(decision.sealed->header_bytes, 0));
      break;
  }
  return file.sync();
}

std::vector<WriteReport::Action> actions_of(const std::string& segment, const std::string& shown,
                                            const RecoveryDecision& decision) {
  std::vector<WriteReport::Action> actions;
  WriteReport::Action action;
  action.file = shown;
  action.what = to_text(decision.step);
  // A dry run makes no files, and cannot tell whether they may be made.
  const auto saved = [&](std::uint64_t offset, std::uint64_t length) {
    const std::string aside = "save a copy in " + saved_tails(segment) +
                              (decision.applied ? "" : ", if it can be created");
    actions.push_back(
        {shown,
         decision.not_saved.empty() ? aside : "could not " + aside + ": " + decision.not_saved,
         offset, length});
  };
  if (decision.saves_header) {
    saved(0, k_header_bytes);
  }
  switch (decision.step) {
    case RecoveryStep::truncate:
      action.offset = decision.frames_end;
      action.length = decision.size_bytes - decision.frames_end;
      if (cuts_content(decision)) {
        saved(action.offset, action.length);
      }
      break;
    case RecoveryStep::write_header:
    case RecoveryStep::complete_seal:
      action.length = k_header_bytes;
      break;
    case RecoveryStep::none:
      return actions;
  }
  actions.push_back(std::move(action));
  return actions;
}

}  // namespace varve::jss
