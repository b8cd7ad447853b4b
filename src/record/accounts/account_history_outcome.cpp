// SPDX-License-Identifier: MIT OR Apache-2.0
// What follows an attempt: the account's status, and when a missing account is asked again.

#include <algorithm>
#include <deque>

#include "base/format.hpp"
#include "record/accounts/account_history.hpp"

namespace varve::serve {

namespace {

// An account's pause is multiplied by four after each failure.
constexpr unsigned k_max_pause_quadruplings = 10;
constexpr std::int64_t k_max_account_pause_us = in_us(std::chrono::hours(24));
// The longest that an inactive account which keeps writing waits for its next attempt.
constexpr std::int64_t k_max_belief_us = in_us(std::chrono::hours(1));
constexpr unsigned k_max_reported_accounts = 10;
constexpr std::size_t k_max_reason_bytes = 400;

// The status that counts, because no event of the stream may be newer. Any event shows that an
// account is not gone, but only a status contradicts a return.
const ReportedStatus* current_status(const AccountListing& listing) {
  const std::optional<ReportedStatus>& status = listing.status();
  const bool is_outdated =
      status && (status->hiding.empty() ? listing.has_later_status : listing.has_later_event);
  return status && !is_outdated ? &*status : nullptr;
}

}  // namespace

// It may quote a stranger, and ends up in a JSON file and on terminals.
std::string reason_text(const Error& error) {
  std::string text = (error.path.empty() ? "" : error.path + ": ") + error.message;
  text.resize(std::min(text.size(), k_max_reason_bytes));
  std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

// A listing's records are appended by now, so after a complete one, a return shows no record that
// has been deleted. After any other, the account stays missing.
Result<void> AccountHistory::conclude(
    const std::vector<std::shared_ptr<AccountListing>>& listings) {
  constexpr auto k_kind = static_cast<std::uint8_t>(jss::Kind::account);
  std::deque<base::Bytes> payloads;
  std::vector<jss::Event> rows;
  for (const auto& listing : listings) {
    const ReportedStatus* const status = current_status(*listing);
    const RecordedAccount& recorded = listing->recorded();
    if (status != nullptr && recorded.statuses.are_changed_by(*status) &&
        (recorded.has_records || status->hiding.empty()) && filter_.rows().wants_kind(k_kind)) {
      jss::Event& row = rows.emplace_back();
      row.kind = k_kind;
      row.did = listing->did;
      row.payload = payloads.emplace_back(status->payload(row.did, world_.environment.now_us()));
    }
  }
  is_appending_ = true;
  VARVE_TRY(position_.append_listed(rows));
  is_appending_ = false;
  if (!rows.empty() && position_.at_limit()) {
    return {};  // some may be left out, so the next run asks again
  }
  for (const auto& listing : listings) {
    if (listing->outcome) {
      remove_account(listing->did);
    } else {
      note_failure(*listing);
    }
  }
  return {};
}

void AccountHistory::note_failure(const AccountListing& listing) {
  const Error& error = listing.outcome.error();
  const RecordedAccount& recorded = listing.recorded();
  const ReportedStatus* const status = current_status(listing);
  MissingAccount& account = missing_.accounts.at(listing.did);
  end_attempt(account);
  const bool was_settled = account.failures >= k_attempts_until_settled;
  const bool is_inactive = status != nullptr && !status->hiding.empty();
  // A server that has said so once need not keep answering.
  const bool stays_inactive = account.is_inactive && !listing.status() &&
                              !listing.has_later_event &&
                              (recorded.statuses.is_hidden() || !recorded.has_records);
  if (!stays_inactive) {
    account.reason = reason_text(error);
  }
  account.is_inactive = is_inactive || stays_inactive;
  const bool is_gone = is_inactive && status->hiding == k_gone_status;
  // Its directory or its server may only lag behind the stream.
  const bool is_doubted =
      is_gone && recorded.written_us > world_.environment.now_us() - k_max_account_pause_us;
  account.is_forgotten = is_gone && !is_doubted && status->is_certain && !recorded.has_records;
  std::int64_t pause_us = first_pause_us_
                          << (2 * std::min(account.failures++, k_max_pause_quadruplings));
  std::int64_t belief_us = first_pause_us_;
  if (listing.status() && !listing.status()->hiding.empty() && !listing.has_later_status) {
    belief_us <<= 2 * std::min(account.inactive_answers++, k_max_pause_quadruplings);
    belief_us = std::min(belief_us, k_max_belief_us);
  }
  account.believed_until_us = world_.steady_us() + belief_us;
  if (account.has_news) {
    pause_us = belief_us;
  } else if (!is_doubted && (is_inactive || error.code == ErrorCode::unsupported)) {
    // Only an event of the account is likely to change that, unless a gap hides the event.
    account.failures = std::max(account.failures, k_attempts_until_settled);
    pause_us = k_max_account_pause_us;
  }
  if (account.is_inactive) {
    account.keeps_gap_open = false;  // no reader shows a record of it
  }
  account.due_us = account.is_forgotten
                       ? INT64_MAX
                       : world_.steady_us() + std::min(pause_us, k_max_account_pause_us);
  next_due_us_ = std::min(next_due_us_, account.due_us);
  is_unsaved_ = true;
  if (!was_settled && account.failures >= k_attempts_until_settled && !account.is_inactive &&
      ++reported_failures_ <= k_max_reported_accounts) {
    options_.notify(
        base::format("warning: the history of {} is missing: {}", listing.did, account.reason));
  }
}

}  // namespace varve::serve
