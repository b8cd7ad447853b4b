// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_entries.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"

namespace varve::serve {

Result<std::optional<RemoteEntry>> ListedEntries::next() {
  if (done_ == segments_.size()) {
    return std::nullopt;
  }
  const std::size_t at = reverse_ ? segments_.size() - 1 - done_ : done_;
  ++done_;
  return RemoteEntry{segments_[at].name, {}};
}

Result<std::optional<RemoteEntry>> PlannedEntries::next() {
  while (position_ == page_.segments.size()) {
    if (tip_ && cursor_ >= *tip_) {
      return std::nullopt;
    }
    VARVE_TRY(next_page());
  }
  jss::SnapshotPlan::Segment& entry = page_.segments[position_++];
  return RemoteEntry{std::move(entry.name), std::move(entry.blocks)};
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
  request_.after_seq = cursor_ == 0 ? std::nullopt : std::optional(cursor_);
  if (tip_) {
    request_.before_seq = tip_;
  }
  VARVE_ASSIGN(page_, ask());
  position_ = 0;
  if (!tip_) {
    tip_ = page_.sealed_tip_seq;
  }
  if (page_.planned_through_seq <= cursor_ && cursor_ < *tip_) {
    return std::unexpected(archive_.at(invalid_reply("the plan does not advance").error(), "", 0));
  }
  cursor_ = page_.planned_through_seq;
  return {};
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
