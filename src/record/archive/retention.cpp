// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/archive/retention.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <utility>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "engine/files/safe_change.hpp"
#include "io/disk_reserve.hpp"
#include "io/join.hpp"
#include "jss/codec/footer.hpp"
#include "jss/commands/set_aside.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/cut_tail.hpp"
#include "model/repair_advice.hpp"

namespace varve::serve {

namespace {

class RetentionPass {
 public:
  RetentionPass(io::Directory& directory, jss::Archive& archive, const Retention& keep,
                std::int64_t now_us)
      : directory_(directory),
        archive_(archive),
        segments_(archive.members()),
        keep_(keep),
        now_us_(now_us),
        oldest_us_(keep.age ? now_us - keep.age->count() : INT64_MIN) {}

  Result<std::uint64_t> run(const RemovalGuard& guard) {
    model::SafeChange change;
    change.check = [&] { return choose_allowed(guard); };
    change.remove = [this](const model::Removal&) { return remove_next(); };
    VARVE_ASSIGN(const model::ChangeOutcome outcome, model::apply_change(change, false));
    if (!outcome.removal && outcome.removal.error().code != ErrorCode::locked) {
      return std::unexpected(outcome.removal.error());
    }
    if (removed_ != 0) {
      VARVE_TRY(jss::expire_set_aside(directory_, removed_until_us_));
    }
    if (fault_) {
      return std::unexpected(*fault_);
    }
    return removed_;
  }

  std::vector<model::Removal> preview() { return choose().value_or(std::vector<model::Removal>()); }

  bool has_work() { return !preview().empty() || fault_.has_value(); }

 private:
  static bool is_sealed(const jss::SegmentHead& head) {
    return !head.fault && head.state == jss::SegmentState::sealed;
  }

  // The time of a segment's last row. Its header has only the latest time, which one false
  // timestamp can put anywhere, but no row is younger than the rows of the next segment or than
  // its own file.
  std::int64_t end_of(std::size_t at, const jss::Header& header) const {
    const std::int64_t future_us = now_us_ + RetentionClock::k_tolerance_us;
    const bool all_false = header.min_witnessed_at > future_us;
    for (std::size_t next = at + 1; next < segments_.size(); ++next) {
      const jss::SegmentHead& later = segments_[next].head;
      if (!is_sealed(later)) {
        break;
      }
      const std::int64_t later_us = later.header.max_witnessed_at;
      if (later.header.max_seq != 0 && later_us <= future_us &&
          (all_false || later_us >= header.min_witnessed_at)) {
        return std::min(header.max_witnessed_at, later_us);
      }
    }
    return header.max_witnessed_at > future_us ? segments_[at].identity.modified_ns / 1000
                                               : header.max_witnessed_at;
  }

  // The end of the segment if it is to be removed.
  Result<std::optional<std::int64_t>> judge(std::size_t at, bool over_size) const {
    const jss::Member& segment = segments_[at];
    if (segment.head.fault) {
      return std::unexpected(to_error(*segment.head.fault));
    }
    const std::int64_t end_us = end_of(at, segment.head.header);
    if (!is_sealed(segment.head) || (!over_size && end_us >= oldest_us_)) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const bool is_intact, archive_.hash_holds(at));
    if (!is_intact) {
      return fail(ErrorCode::damaged, jss::k_checksum_mismatch,
                  "the segment is damaged, so it was not removed; run `" +
                      model::repair_command(archive_.path()) + '`',
                  io::join(directory_.path(), segment.label));
    }
    return end_us;
  }

  Result<std::vector<model::Removal>> choose() {
    std::uint64_t bytes = 0;
    std::size_t newest_with_rows = 0;
    for (std::size_t at = 0; at < segments_.size(); ++at) {
      bytes += segments_[at].identity.size_bytes;
      if (segments_[at].identity.size_bytes > jss::k_header_bytes) {
        newest_with_rows = at;
      }
    }
    std::vector<model::Removal> removals;
    for (std::size_t at = 0; at < newest_with_rows; ++at) {
      const auto end_us = judge(at, keep_.bytes && bytes > *keep_.bytes);
      if (!end_us) {
        fault_ = end_us.error();
      }
      if (!end_us || !*end_us) {
        break;
      }
      ends_us_.push_back(**end_us);
      removals.push_back({segments_[at].label, segments_[at].identity.size_bytes});
      bytes -= segments_[at].identity.size_bytes;
    }
    return removals;
  }

  Result<std::vector<model::Removal>> choose_allowed(const RemovalGuard& guard) {
    VARVE_ASSIGN(std::vector<model::Removal> removals, choose());
    std::uint64_t last_seq = 0;
    for (std::size_t at = 0; at < removals.size(); ++at) {
      last_seq = std::max(last_seq, segments_[at].head.header.max_seq);
    }
    if (guard && last_seq != 0) {
      VARVE_ASSIGN(const bool is_allowed, guard(last_seq));
      if (!is_allowed) {
        removals.clear();
      }
    }
    return removals;
  }

  Result<void> note_removal(const jss::Member& segment) {
    jss::RemovedSegment removed{segment.number.value_or(0), segment.head.header.max_seq};
    if (removed.max_seq == 0) {
      // A segment that a salvage has emptied ends where the previous one did, if that is known.
      const auto previous = jss::read_removed_segment(directory_).value_or(std::nullopt);
      if (removed.number != (previous ? previous->number + 1 : 0)) {
        return {};
      }
      removed.max_seq = previous ? previous->max_seq : 0;
    }
    return jss::record_removed_segment(directory_, removed, segments_.back().label);
  }

  Result<void> remove_next() {
    const std::string& name = segments_[removed_].label;
    // Without the lock, a compaction could rename its new generation into the emptied place.
    VARVE_ASSIGN(auto lock, jss::open_to_lock(directory_, name));
    VARVE_TRY(lock->lock(io::LockKind::exclusive));
    VARVE_ASSIGN(const bool unchanged, jss::is_named(directory_, name, *lock));
    if (!unchanged) {
      return fail(ErrorCode::locked, "locked", "a compaction has replaced the segment", name);
    }
    // On a full disk the note comes second. A crash in between can only make a reader report a gap.
    const Result<void> noted = note_removal(segments_[removed_]);
    if (!noted && !io::is_out_of_space(noted.error())) {
      return noted;
    }
    VARVE_TRY(remove_saved_tails(directory_, name));
    VARVE_TRY(
        jss::unlink_with_index(directory_, name, [&] { return directory_.remove_file(name); }));
    VARVE_TRY(directory_.sync());
    lock.reset();  // frees the blocks
    if (!noted) {
      (void)note_removal(segments_[removed_]);
    }
    removed_until_us_ = std::max(removed_until_us_, ends_us_[removed_++]);
    return {};
  }

  io::Directory& directory_;
  jss::Archive& archive_;
  const std::vector<jss::Member>& segments_;
  const Retention& keep_;
  std::int64_t now_us_;
  std::int64_t oldest_us_;
  std::vector<std::int64_t> ends_us_;  // of those that are to be removed
  std::optional<Error> fault_;         // of the segment after them
  std::uint64_t removed_ = 0;
  std::int64_t removed_until_us_ = INT64_MIN;
};

}  // namespace

void RetentionClock::saw_row(std::int64_t time_us, std::int64_t steady_us) {
  if (!has_server_time_) {
    source_offset_us_ = time_us - steady_us;
  }
}

void RetentionClock::saw_server_time(std::int64_t time_us, std::int64_t local_us,
                                     std::int64_t steady_us) {
  source_offset_us_ = time_us - steady_us;
  // The files' times came from the local clock, so they cannot confirm it against a server.
  if (!std::exchange(has_server_time_, true)) {
    counted_offset_us_ =
        std::min(time_us, std::max(local_us, counted_offset_us_ + steady_us)) - steady_us;
  }
}

std::int64_t RetentionClock::now_us(std::int64_t local_us, std::int64_t steady_us) {
  const std::int64_t source_us = source_offset_us_.value_or(counted_offset_us_) + steady_us;
  if (std::abs(local_us - source_us) < k_tolerance_us) {
    counted_offset_us_ = std::min(local_us, source_us) - steady_us;
  }
  std::array clocks{local_us, source_us, counted_offset_us_ + steady_us};
  std::ranges::sort(clocks);
  return clocks[1];
}

Result<std::uint64_t> apply_retention(io::Directory& directory, jss::Archive& archive,
                                      const Retention& keep, std::int64_t now_us,
                                      const RemovalGuard& guard) {
  return RetentionPass(directory, archive, keep, now_us).run(guard);
}

bool has_retention_work(io::Directory& directory, jss::Archive& archive, const Retention& keep,
                        std::int64_t now_us) {
  return RetentionPass(directory, archive, keep, now_us).has_work();
}

std::string describe_retention(io::Directory& directory, jss::Archive& archive,
                               const Retention& keep, std::int64_t now_us) {
  std::string rule = base::format(
      "--keep removes the segments {}{}{}", keep.age ? "older than " + age_in_words(*keep.age) : "",
      keep.age && keep.bytes ? ", and those " : "",
      keep.bytes ? "before the newest " + size_in_words(*keep.bytes) : "");
  const std::size_t removed = RetentionPass(directory, archive, keep, now_us).preview().size();
  if (removed == 0) {
    return rule;
  }
  std::uint64_t all_bytes = 0;
  std::uint64_t removed_bytes = 0;
  for (std::size_t at = 0; at < archive.members().size(); ++at) {
    all_bytes += archive.members()[at].identity.size_bytes;
    removed_bytes = at < removed ? all_bytes : removed_bytes;
  }
  return base::format("{}{}: now {} of {} segments, {} of {}",
                      2 * removed_bytes > all_bytes ? "warning: " : "", rule, removed,
                      archive.members().size(), size_in_words(removed_bytes),
                      size_in_words(all_bytes));
}

std::string describe_displacement(const jss::Archive& archive, std::uint64_t keep_bytes,
                                  std::uint64_t added_bytes, std::string_view remedy) {
  std::uint64_t bytes = 0;
  for (const jss::Member& segment : archive.members()) {
    bytes += segment.identity.size_bytes;
  }
  const std::string free = size_in_words(keep_bytes - std::min(bytes, keep_bytes));
  std::string rows;
  for (auto segment = archive.members().begin();
       segment != archive.members().end() && bytes + added_bytes > keep_bytes; ++segment) {
    bytes -= segment->identity.size_bytes;
    rows = "all recorded rows, including the newest";
    if (bytes > jss::k_header_bytes) {
      rows = base::format("the recorded rows up to seq {}, of ", segment->head.header.max_seq);
      base::append_rfc3339(rows, segment->head.header.max_witnessed_at);
    }
  }
  if (rows.empty()) {
    return base::format("if this fetch adds more than {}, --keep removes the oldest recorded rows",
                        free);
  }
  return base::format(
      "warning: this fetch reads up to {}, and --keep has {} free, so it may remove {}; to keep "
      "them, stop now, and repeat the command with {}",
      size_in_words(added_bytes), free, rows, remedy);
}

Result<void> remove_saved_tails(io::Directory& directory, const std::string& segment) {
  const std::string name = jss::saved_tails(segment);
  const auto saved = directory.open_directory(name);
  if (!saved) {
    return saved.error().system_errno == ENOENT ? Result<void>() : std::unexpected(saved.error());
  }
  VARVE_ASSIGN(const auto entries, (*saved)->list());
  for (const io::DirectoryEntry& entry : entries) {
    VARVE_TRY((*saved)->remove_file(entry.name));
  }
  VARVE_TRY(directory.remove_directory(name));
  return directory.sync();
}

}  // namespace varve::serve
