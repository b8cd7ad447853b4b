// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_entries.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"

namespace varve::serve {

namespace {

using BlockRuns = std::vector<jss::SnapshotPlan::Blocks>;

// No runs stand for the whole segment.
BlockRuns unite_runs(BlockRuns runs, const BlockRuns& more) {
  if (runs.empty() || more.empty()) {
    return {};
  }
  runs.insert(runs.end(), more.begin(), more.end());
  std::ranges::sort(runs, {}, &jss::SnapshotPlan::Blocks::first);
  BlockRuns united;
  for (const jss::SnapshotPlan::Blocks& run : runs) {
    if (united.empty() || run.first > united.back().last) {
      united.push_back(run);
    }
    united.back().last = std::max(united.back().last, run.last);
  }
  return united;
}

}  // namespace

Result<std::optional<RemoteEntry>> ListedEntries::next() {
  if (done_ == segments_.size()) {
    return std::nullopt;
  }
  const std::size_t at = reverse_ ? segments_.size() - 1 - done_ : done_;
  ++done_;
  return RemoteEntry{segments_[at].name, {}};
}

Result<std::optional<RemoteEntry>> PlannedEntries::next() {
  if (failure_) {
    return std::unexpected(*failure_);
  }
  while (!is_planned(waiting_.empty() ? UINT64_MAX : waiting_.front().max_seq)) {
    if (Result<void> asked = next_page(); !asked) {
      failure_ = std::move(asked).error();
      if (waiting_.empty()) {
        return std::unexpected(*failure_);
      }
      break;  // the blocks that are known come before the error
    }
  }
  if (waiting_.empty()) {
    return std::nullopt;
  }
  RemoteEntry entry{std::move(waiting_.front().name), std::move(waiting_.front().blocks)};
  waiting_.pop_front();
  returned_ = entry.segment;
  return entry;
}

// `after_seq`: the start of the entry's page.
void PlannedEntries::add(jss::SnapshotPlan::Segment entry, std::uint64_t after_seq) {
  if (entry.name <= returned_ && entry.max_seq <= after_seq) {
    return;  // a plan may name too much
  }
  const auto place =
      std::ranges::lower_bound(waiting_, entry.name, {}, &jss::SnapshotPlan::Segment::name);
  if (place != waiting_.end() && place->name == entry.name) {
    place->blocks = unite_runs(std::move(place->blocks), entry.blocks);
  } else {
    waiting_.insert(place, std::move(entry));
  }
}

Result<std::optional<RemoteEntry>> ReversedEntries::next() {
  while (forward_ != nullptr) {
    VARVE_ASSIGN(auto entry, forward_->next());
    if (entry) {
      std::ranges::reverse(entry->blocks);
      entries_.push_back(*std::move(entry));
    } else {
      forward_ = nullptr;
    }
  }
  if (entries_.empty()) {
    return std::nullopt;
  }
  RemoteEntry last = std::move(entries_.back());
  entries_.pop_back();
  return last;
}

Result<void> PlannedEntries::next_page() {
  if (!tip_) {
    cursor_ = request_.after_seq.value_or(0);
  }
  Result<jss::SnapshotPlan> page;
  do {
    request_.after_seq = cursor_ == 0 ? std::nullopt : std::optional(cursor_);
    if (tip_) {
      request_.before_seq = cursor_ + std::min(*tip_ - cursor_, max_seqs_);
    }
    page = ask();
  } while (!page && shorten(page.error()));
  VARVE_TRY(page);
  if (!tip_) {
    tip_ = page->sealed_tip_seq;
  }
  if (page->planned_through_seq <= cursor_ && cursor_ < *tip_) {
    return std::unexpected(archive_.at(invalid_reply("the plan does not advance").error(), "", 0));
  }
  for (jss::SnapshotPlan::Segment& entry : page->segments) {
    add(std::move(entry), cursor_);
  }
  cursor_ = page->planned_through_seq;
  return {};
}

// A gateway answers 502 or 504 if the planner takes too long, and that request can never succeed.
// It does so in an outage too, but then the segments cannot be listed either.
bool PlannedEntries::shorten(const Error& error) {
  constexpr unsigned k_max_splits = 6;
  constexpr std::uint64_t k_parts_per_split = 4;
  const bool may_be_too_large = error.reason == "http-500" || error.reason == "http-502" ||
                                error.reason == "http-504" || error.reason == "network";
  if (!may_be_too_large || (request_.dids.empty() && request_.collections.empty()) ||
      splits_ == k_max_splits) {
    return false;
  }
  std::uint64_t first = UINT64_MAX;
  std::uint64_t last = 0;
  for (const RemoteSegment& segment : archive_.list().value_or(std::vector<RemoteSegment>())) {
    first = segment.bounds.max_seq != 0 ? std::min(first, segment.bounds.min_seq) : first;
    last = std::max(last, segment.bounds.max_seq);
  }
  last = std::min(last, request_.before_seq.value_or(last));
  const std::uint64_t after = std::max(cursor_, std::max<std::uint64_t>(first, 1) - 1);
  if (last <= after || last - after < k_parts_per_split) {
    return false;
  }
  ++splits_;
  tip_ = tip_.value_or(last);
  cursor_ = after;
  max_seqs_ = (last - after + k_parts_per_split - 1) / k_parts_per_split;
  return true;
}

// A server may take fewer filters than there are, or none: it is asked without them then, which
// costs blocks that need not be read, but no row, since each is filtered here.
Result<jss::SnapshotPlan> PlannedEntries::ask() {
  auto page = archive_.plan(request_);
  for (std::vector<std::string>* const filter : {&request_.dids, &request_.collections}) {
    if (!page && page.error().reason == reasons::k_http_400 && !filter->empty()) {
      filter->clear();
      page = archive_.plan(request_);
    }
  }
  return page;
}

}  // namespace varve::serve
