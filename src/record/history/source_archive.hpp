// SPDX-License-Identifier: MIT OR Apache-2.0
// The sealed segments of the server that is being recorded, as they were listed at one moment.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "model/cursor.hpp"
#include "record/record_world.hpp"
#include "record/stream/row_mark.hpp"
#include "remote/remote_archive.hpp"

namespace varve::serve {

class SourceArchive {
 public:
  // The arguments outlive the object.
  static Result<SourceArchive> open(RecordWorld& world, const RemoteAddress& server,
                                    const RemoteOptions& options);

  // Whether no sealed segment has ever had rows. first_seq() is 0 then.
  bool empty() const { return extent_.segments.empty(); }
  std::uint64_t first_seq() const { return empty() ? 0 : extent_.segments.front().first; }
  std::uint64_t last_seq() const { return empty() ? 0 : extent_.segments.back().last; }
  std::int64_t first_time_us() const { return extent_.segments.front().earliest_us; }
  // Its `first` is the lowest seq that the archive answers for; at most first_seq().
  const model::LogExtent& extent() const { return extent_; }
  // Those that the server's list has, in or before a sealed segment.
  std::vector<model::Gap> gaps() const { return listed_gaps(listed_); }
  // The number of the first segment that ends at or after `seq`.
  std::optional<std::uint64_t> segment_of(std::uint64_t seq) const;
  // The records after `seq` that have been removed from the archive's start by now, if any.
  Result<std::optional<model::Gap>> removed_after(std::uint64_t seq) const;

  // The size of the segments that have rows in this range, and none from `until_us` on.
  std::uint64_t size_bytes(std::uint64_t first, std::uint64_t last,
                           std::int64_t until_us = INT64_MAX) const;
  // The size of the segments that have rows from this seq on, and in these inclusive times.
  std::uint64_t size_between(std::uint64_t first, std::int64_t since_us,
                             std::int64_t until_us) const;
  // Visits the readable rows from this seq on, while `visit` returns true.
  Result<void> sample(std::uint64_t seq, const std::function<bool(const jss::Event&)>& visit);

  // The seq of the first row that was witnessed at or after the time; nullopt if none is sealed.
  Result<std::optional<std::uint64_t>> seq_at(std::int64_t time_us);
  // Given that seq, the first one of a gap before it that may have had events from the time on. If
  // there is none, or it precedes all rows, the same seq.
  std::uint64_t start_with_gap(std::uint64_t seq, std::int64_t time_us) const;
  // The row with this seq or, if there is none, a row close to it.
  Result<std::optional<RowMark>> row_near(std::uint64_t seq);
  // The last row before this seq, if one is close to it.
  Result<std::optional<RowMark>> row_before(std::uint64_t seq);

  // Visits the matching rows in order. A block that cannot be fetched ends the scan with its error.
  // So does a damaged one, unless `skipped` is set; it is then told of the damage.
  Result<void> read(const Predicate& predicate, const jss::EventVisitor& visit,
                    const std::function<void(const Error&)>& skipped = {});

 private:
  Result<StoreView*> view();

  RecordWorld* world_ = nullptr;
  const RemoteAddress* server_ = nullptr;
  const RemoteOptions* options_ = nullptr;
  model::LogExtent extent_;
  std::vector<RemoteSegment> listed_;
  std::unique_ptr<StoreView> view_;  // opened on first use
};

}  // namespace varve::serve
