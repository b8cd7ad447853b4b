// SPDX-License-Identifier: MIT OR Apache-2.0
// What a scan of a remote archive fetches, in order: from the server's plan, page by page, or from
// the list of segments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "remote/remote_archive.hpp"

namespace varve::serve {

// A whole segment (no blocks), or runs of its blocks.
struct RemoteEntry {
  std::string segment;
  std::vector<jss::SnapshotPlan::Blocks> blocks;
};

class RemoteEntries {
 public:
  virtual ~RemoteEntries() = default;
  // nullopt at the end.
  virtual Result<std::optional<RemoteEntry>> next() = 0;
};

// The list as it stands, or backwards.
class ListedEntries final : public RemoteEntries {
 public:
  ListedEntries(const std::vector<RemoteSegment>& segments, bool reverse)
      : segments_(segments), reverse_(reverse) {}
  Result<std::optional<RemoteEntry>> next() override;

 private:
  const std::vector<RemoteSegment>& segments_;
  bool reverse_;
  std::size_t done_ = 0;
};

// The loop of section 17.5 over pages of planSnapshot. The tip is pinned by the first page. A plan
// that is too much work for the server is requested in shorter ranges of seqs.
//
// A page names every block that overlaps its range, so two pages can name the same block or
// segment. Each segment is therefore returned once, when the pages have passed its end.
class PlannedEntries final : public RemoteEntries {
 public:
  PlannedEntries(RemoteArchive& archive, jss::SnapshotRequest request)
      : archive_(archive), request_(std::move(request)) {}
  Result<std::optional<RemoteEntry>> next() override;
  // The last seq that the plan covers; known after the first entry was requested.
  std::uint64_t tip() const { return tip_.value_or(0); }

 private:
  bool is_planned(std::uint64_t seq) const { return tip_ && cursor_ >= std::min(seq, *tip_); }
  Result<void> next_page();
  void add(jss::SnapshotPlan::Segment entry, std::uint64_t after_seq);
  Result<jss::SnapshotPlan> ask();
  bool shorten(const Error& error);

  RemoteArchive& archive_;
  jss::SnapshotRequest request_;
  std::optional<std::uint64_t> tip_;
  std::uint64_t cursor_ = 0;
  std::uint64_t max_seqs_ = UINT64_MAX;  // of one request
  unsigned splits_ = 0;
  std::deque<jss::SnapshotPlan::Segment> waiting_;  // ascending
  std::string returned_;                            // the last segment
  std::optional<Error> failure_;                    // of the next page
};

// Other entries, and the runs of blocks within each, from the last to the first.
class ReversedEntries final : public RemoteEntries {
 public:
  explicit ReversedEntries(RemoteEntries& forward) : forward_(&forward) {}
  Result<std::optional<RemoteEntry>> next() override;

 private:
  RemoteEntries* forward_;  // null once it is exhausted
  std::vector<RemoteEntry> entries_;
};

}  // namespace varve::serve
