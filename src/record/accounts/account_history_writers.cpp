// SPDX-License-Identifier: MIT OR Apache-2.0
// A relay omits dormant accounts, so an account that was never asked is listed when it writes.
//
// The note says up to which row the writers are known. A start reads the later rows, so neither a
// crash, nor a run without a history, nor the limit of accounts loses a writer.

#include <utility>

#include "base/format.hpp"
#include "jss/payload/identifiers.hpp"
#include "record/accounts/account_history.hpp"

namespace varve::serve {

namespace {

// It bounds what a start reads.
constexpr std::int64_t k_watch_note_interval_us = in_us(std::chrono::hours(1));
// Anyone can deactivate accounts and make them write, so at most so many are asked per second.
constexpr std::size_t k_max_doubts_per_interval = 20;
constexpr std::int64_t k_doubt_interval_us = in_us(std::chrono::seconds(1));

}  // namespace

bool AccountHistory::follows_writers() const { return options_.history && wanted_.accounts.is_all; }

// Until the first history, the writers wait for its search.
bool AccountHistory::has_writers() const {
  return follows_writers() && position_.note().has_history && (needs_scan() || !writers_.empty());
}

// At the limit, a scan could add nobody.
bool AccountHistory::needs_scan() const {
  return has_unwatched_rows_ &&
         (writer_scan_ || missing_.known.size() < options_.accounts->max_accounts);
}

void AccountHistory::watch_writer(std::string_view did) {
  if (follows_writers() && writers_.size() <= options_.accounts->max_accounts &&
      !missing_.known.contains(did) && jss::is_did(did)) {
    writers_.emplace(did);
  }
}

// Returns whether the scan has ended.
Result<bool> AccountHistory::scan_for_writers() {
  if (!writer_scan_) {
    writer_scan_ = std::make_unique<WriterScan>();
    Predicate rows = wanted_.predicate();
    rows.seq_first = missing_.watched_seq.value_or(0) + 1;
    const auto take = [&found = writer_scan_->found, listed = position_.note().listed,
                       limit = options_.accounts->max_accounts](const jss::Event& row) {
      if (jss::is_commit(row.kind) && found.size() <= limit && !found.contains(row.did) &&
          !jss::ranges_include(listed, row.seq)) {
        found.emplace(row.did);
      }
      return Result<void>();
    };
    writer_scan_->step.start(world_, [this, rows, take](const BackgroundStep::Stop& stop) {
      return archive_.read(rows, each_row_until(stop, take));
    });
  }
  Result<bool> is_done = writer_scan_->step.is_done();
  if (is_done && !*is_done) {
    return false;
  }
  const std::unique_ptr<WriterScan> scan = std::move(writer_scan_);
  VARVE_TRY(is_done);
  for (const std::string& did : scan->found) {
    watch_writer(did);
  }
  has_unwatched_rows_ = false;
  return true;
}

void AccountHistory::add_for_writes(const AccountSet& accounts) {
  AccountSet fresh = accounts;
  std::erase_if(fresh, [this](const std::string& did) { return missing_.accounts.contains(did); });
  add_accounts(accounts, wanted_.collections, false);
  for (const std::string& did : fresh) {
    missing_.accounts.at(did).has_only_written = true;
  }
  count();
}

void AccountHistory::forget_writers() {
  writer_scan_.reset();
  writers_.clear();
  has_unwatched_rows_ = true;
}

bool AccountHistory::has_doubted() const {
  return options_.orders != nullptr && options_.orders->has_doubted_accounts();
}

void AccountHistory::add_doubted() {
  if (!has_doubted() || world_.steady_us() < next_doubt_us_) {
    return;
  }
  next_doubt_us_ = world_.steady_us() + k_doubt_interval_us;
  AccountSet added;
  for (std::string& did : options_.orders->take_doubted_accounts(k_max_doubts_per_interval)) {
    // A missing account has its own attempts, but the deactivation has voided one that it overtook.
    const auto found = missing_.accounts.find(did);
    const bool is_asked = found != missing_.accounts.end() &&
                          !(found->second.listing && found->second.listing->has_later_status);
    if (!is_asked && jss::is_did(did) && wanted_.accounts.includes(did)) {
      added.insert(std::move(did));
    }
  }
  if (!added.empty() && !wanted_.empty()) {
    add_for_writes(added);
  }
}

Result<void> AccountHistory::add_writers() {
  if (!follows_writers() || !position_.note().has_history) {
    return {};
  }
  if (needs_scan()) {
    VARVE_ASSIGN(const bool has_scanned, scan_for_writers());
    if (!has_scanned) {
      return {};
    }
  }
  AccountSet added;
  for (const std::string& did : std::exchange(writers_, {})) {
    if (missing_.known.contains(did)) {
      continue;
    }
    if (missing_.known.size() + added.size() < options_.accounts->max_accounts) {
      added.insert(did);
      continue;
    }
    has_unwatched_rows_ = true;
    if (!std::exchange(has_too_many_writers_, true)) {
      options_.notify(base::format(
          "warning: the history has reached {}, so further ones are not asked for their earlier "
          "records; raise the limit with --max-accounts",
          counted_accounts(options_.accounts->max_accounts)));
    }
  }
  if (!added.empty()) {
    add_for_writes(added);  // until the next save, a start would find them again
    return {};
  }
  if (!has_unwatched_rows_ && missing_.watched_seq < counters_.last_seq.load() &&
      world_.steady_us() >= next_watch_note_us_) {
    next_watch_note_us_ = world_.steady_us() + k_watch_note_interval_us;
    is_unsaved_ = true;
  }
  return {};
}

}  // namespace varve::serve
