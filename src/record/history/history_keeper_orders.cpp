// SPDX-License-Identifier: MIT OR Apache-2.0
// Takes and answers the orders of repair_orders.hpp.
#include <algorithm>
#include <utility>

#include "record/accounts/account_history.hpp"
#include "record/history/history_job.hpp"

namespace varve::serve {

bool HistoryKeeper::has_order() const {
  return options_.orders != nullptr && options_.orders->has_order();
}

// A reader notices a gap later than the archive does, and its order needs all accounts again. An
// order that has unread times is always finished, so a series of gaps cannot starve a listing.
void HistoryKeeper::abandon_order_if_outdated() {
  if (!unfilled_ || !order_.unread.empty() || !options_.orders->has_unread_order()) {
    return;
  }
  unfilled_.reset();
  if (searched_.is_order) {
    search_.reset();
  }
  accounts_->cancel();
}

Result<void> HistoryKeeper::begin_order(const RecordHost& host) {
  RepairOrder order = order_ = options_.orders->take_order();
  if (accounts_ && order.needs_listing) {
    VARVE_ASSIGN(const bool is_repeated, accounts_->has_taken(order));
    if (!is_repeated) {
      accounts_->cancel();  // or they would run through the download, and then begin again
    }
  }
  std::erase_if(order.spans, [&](const TimeSpan& span) { return span.since_us < order_since_us_; });
  // The server's whole past may still lack the records that the accounts had supplied.
  const bool needs_accounts = accounts_ && !std::ranges::all_of(order.spans, &TimeSpan::has_start);
  if (order.spans.empty() || needs_accounts) {
    return finish_order({.complete_since_us = INT64_MAX});
  }
  if (host.was_empty && counters_.last_seq == 0) {
    return finish_order({});  // nothing was missed, and a fetch would find no event to end at
  }
  const std::int64_t until_us = std::ranges::max(order.spans, {}, &TimeSpan::until_us).until_us;
  const SpanRequest request{{}, false, covered_after(recorded_), host.name, std::move(order.spans)};
  VARVE_ASSIGN(const auto first_segment, first_segment_of(archive_));
  VARVE_ASSIGN(auto spans, plan_spans(archive_, position_.note(), options_, request));
  HistoryDiff::Terms terms{.scope = recorded_,
                           .last_seq = counters_.last_seq,
                           .incomplete = position_.note().incomplete,
                           .is_partial = !spans.front().is_everything(),
                           .adds_deletes = true,
                           .unread = std::move(order.unread),
                           .reader = options_.orders,
                           .unplaced = position_.note().unplaced,
                           .listed = position_.note().listed};
  terms.first_segment = first_segment;
  job_ = std::make_unique<Job>(archive_, Work{recorded_, {}}, std::move(terms));
  job_->host = host.name;
  job_->spans = std::move(spans);
  job_->ordered_until_us = until_us;
  for (const TimeSpan& span : request.ordered) {
    job_->gaps.push_back({"", span});  // whoever gives orders marks them
  }
  return start_download(host);
}

Result<void> HistoryKeeper::finish_order(RepairResult result) {
  result.complete_since_us =
      std::max(result.complete_since_us, std::exchange(order_since_us_, INT64_MIN));
  const auto is_open = [&](const TimeSpan& span) {
    return span.since_us < result.complete_since_us;
  };
  if (accounts_ && (order_.needs_listing || std::ranges::any_of(order_.spans, is_open))) {
    if (order_.needs_listing) {
      result.complete_since_us = INT64_MAX;
    }
    unfilled_ = result;
    is_order_listed_ = false;
  } else {
    VARVE_TRY(answer_order(result));
  }
  failures_ = 0;
  cancel();
  return {};
}

Result<void> HistoryKeeper::answer_order(RepairResult result) {
  VARVE_TRY(archive_.make_durable());
  result.last_seq = counters_.last_seq;
  unfilled_.reset();
  options_.orders->finish_order(result);
  return {};
}

// The times after a span that has failed can still be fetched. Those before it cannot, because
// their records may have changed in it.
Result<void> HistoryKeeper::give_up_order(const Error& error) {
  options_.notify((accounts_ ? "the stream's server cannot supply a missing time: "
                             : "warning: a missing time cannot be fetched, and stays a gap: ") +
                  error.text());
  const auto span = job_->download ? job_->download->failed_span() : std::nullopt;
  if (!span || span == job_->spans.back()) {
    return finish_order(
        {.complete_since_us = INT64_MAX, .met_damage = error.code == ErrorCode::damaged});
  }
  order_since_us_ = span->until_us + 1;
  failures_ = 0;
  cancel();
  return {};
}

}  // namespace varve::serve
