// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/unlisted_accounts.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "database/gaps/descriptions.hpp"
#include "database/interface/labelers.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_unlisted_table = "varve_unlisted";
constexpr const char* k_list_state = "accounts";
// A fetch for an account that returns may begin this much too early.
constexpr std::int64_t k_list_note_interval_us = 60'000'000;

// An archive can have any text as a DID, and varve_labels refuses those that are none.
bool can_be_labeled(std::string_view did) {
  constexpr std::string_view k_scheme = "did:";
  const std::size_t colon = did.find_first_not_of("abcdefghijklmnopqrstuvwxyz", k_scheme.size());
  return did.starts_with(k_scheme) && did.size() < k_max_indexed_key_bytes &&
         colon > k_scheme.size() && colon < did.size() - 1 && did[colon] == ':' &&
         std::ranges::all_of(did, [](char c) { return c > ' ' && c <= '~' && c != '/'; });
}

}  // namespace

Result<void> UnlistedAccounts::open(const LabelState& state, std::span<const Table* const> loaded) {
  if (options_.labels == nullptr) {
    return {};
  }
  table_ = layout_.own(k_unlisted_table);
  VARVE_TRY(layout_.prepare_own(
      database_, k_unlisted_table,
      "did text primary key, since_us bigint not null default 0, gap text not null default ''",
      "(gap) where gap <> ''"));
  if (const auto stored = state.find(k_list_state); stored != state.end()) {
    if (const auto words = base::split_words(stored->second); words.size() == 2) {
      digest_ = words.front();
      listed_until_us_ = base::whole_number<std::int64_t>(words.back()).value_or(0);
    }
  }
  VARVE_ASSIGN(const auto gaps,
               database_.run("select distinct gap from " + table_ + " where gap <> ''"));
  awaited_gaps_ = {gaps.begin(), gaps.end()};
  VARVE_TRY(follow_list(loaded));
  return write({});
}

Result<void> UnlistedAccounts::follow_list(std::span<const Table* const> loaded) {
  list_ = options_.labels->account_list();
  const bool is_new = list_->digest != digest_;
  for (const Table& table : layout_.tables) {
    if (is_new && std::ranges::count(loaded, &table) == 0) {
      VARVE_TRY(hide_rows_of(table, listed_until_us_));
    }
  }
  for (const Table* const table : loaded) {
    VARVE_TRY(hide_rows_of(*table, 0));
  }
  if (!is_new) {
    return {};
  }
  digest_ = list_->digest;
  noted_us_.reset();
  return await_returned();
}

// If `since_us` is 0, an account may have left at any time after its last row.
Result<void> UnlistedAccounts::hide_rows_of(const Table& table, std::int64_t since_us) {
  if (list_->dids.empty()) {
    return {};
  }
  const std::string name = base::in_quotes(table.name);
  VARVE_ASSIGN(auto dids, database_.run("select distinct did from " + name));
  std::erase_if(dids, [&](const std::string& did) { return is_listed(did); });
  const std::string time =
      since_us != 0 ? std::to_string(since_us)
                    : base::format_runtime(database_.dialect().micros_of, "max(witnessed_at)");
  VARVE_ASSIGN(const auto rows,
               database_.query_keys(base::format("select did, {} from {} where did {} group by did",
                                                 time, name, database_.dialect().is_key),
                                    dids));
  std::map<std::string, std::int64_t> found;
  for (const Database::Texts& row : rows) {
    // Only a row that the application has just inserted has no time.
    const auto time_us = base::whole_number<std::int64_t>(row[1]);
    found[row[0]] = time_us ? *time_us : options_.labels->now_us();
  }
  return hide(found);
}

Result<void> UnlistedAccounts::hide(const std::map<std::string, std::int64_t>& since_us) {
  Database::Texts dids;
  std::ranges::copy_if(std::views::keys(since_us), std::back_inserter(dids), can_be_labeled);
  if (dids.empty()) {
    return {};
  }
  // One that has left again before its gap has closed keeps its earlier time.
  VARVE_ASSIGN(const auto known,
               database_.for_keys(base::format("update {} set gap = '' where did {} returning did",
                                               table_, database_.dialect().is_key),
                                  dids));
  std::map<std::int64_t, Database::Texts> by_time;
  std::vector<LabelRow> labels;
  const std::set<std::string> hidden(known.begin(), known.end());
  std::erase_if(dids, [&](const std::string& did) { return hidden.contains(did); });
  for (const std::string& did : dids) {
    by_time[since_us.at(did)].push_back(did);
    labels.push_back({k_unlisted_src, did, "unlisted"});
  }
  VARVE_TRY(insert_keys(database_, layout_.own_name(k_unlisted_table), "did", dids));
  for (const auto& [time_us, some] : by_time) {
    VARVE_TRY(database_.for_keys(base::format("update {} set since_us = {} where did {}", table_,
                                              time_us, database_.dialect().is_key),
                                 some));
  }
  has_changed_labels_ = has_changed_labels_ || !labels.empty();
  return labels_.put(labels, false);
}

Result<void> UnlistedAccounts::await_returned() {
  VARVE_ASSIGN(const auto rows,
               database_.query("select did, since_us from " + table_ + " where gap = ''"));
  Database::Texts dids;
  std::int64_t since_us = INT64_MAX;
  for (const Database::Texts& row : rows) {
    if (is_listed(row[0])) {
      dids.push_back(row[0]);
      since_us = std::min(since_us, base::whole_number<std::int64_t>(row[1]).value_or(0));
    }
  }
  if (dids.empty()) {
    return {};
  }
  const MissedTime absence{since_us, std::max({since_us, options_.labels->now_us(),
                                               list_->last_row_us, missed_.read_us().value_or(0)})};
  // If all accounts return, their time is a gap already.
  const std::optional<MissedTime> pause = options_.keeper->account_pause();
  const std::string gap = pause ? describe_account_pause(*pause) : describe_absence(absence);
  if (!pause) {
    VARVE_TRY(open_gap_({absence.since_us, absence.until_us, gap}));
  }
  awaited_gaps_.insert(gap);
  VARVE_TRY(database_.for_keys(base::format("update {} set gap = {} where did {}", table_,
                                            base::in_quotes(gap, '\''), database_.dialect().is_key),
                               dids));
  return {};
}

Result<void> UnlistedAccounts::show_fetched() {
  for (const std::string& gap : std::set(awaited_gaps_)) {
    if (!missed_.has(gap)) {
      VARVE_ASSIGN(const auto dids,
                   database_.run("delete from " + table_ + " where gap = $1 returning did", {gap}));
      VARVE_TRY(labels_.remove(dids, LabelTable::is_from(k_unlisted_src)));
      has_changed_labels_ = has_changed_labels_ || !dids.empty();
      awaited_gaps_.erase(gap);
    }
  }
  return {};
}

Result<void> UnlistedAccounts::note_time() {
  std::int64_t until_us = missed_.read_us().value_or(0);
  // The accounts of a short list may have been quiet for days.
  if (!list_->dids.empty()) {
    const std::int64_t now_us = options_.labels->now_us();
    if (std::abs(now_us - asked_us_) >= k_list_note_interval_us) {
      asked_us_ = now_us;
      until_us = std::max(until_us, options_.labels->recorded_until_us());
    }
  }
  // The times count only if the list still applied after they were read.
  if (list_ == options_.labels->account_list()) {
    listed_until_us_ = std::max(listed_until_us_, until_us);
  }
  if (noted_us_ && listed_until_us_ - *noted_us_ < k_list_note_interval_us) {
    return {};
  }
  noted_us_ = listed_until_us_;
  return labels_.set_state(k_list_state, base::format("{} {}", digest_, listed_until_us_));
}

Result<void> UnlistedAccounts::write(const PendingChanges& applied) {
  if (list_ == nullptr) {
    return {};
  }
  if (list_ != options_.labels->account_list()) {
    VARVE_TRY(follow_list({}));
  }
  // The database may come to an account's first record only after that account has left.
  std::map<std::string, std::int64_t> late;
  for (const auto& [table, changes] : applied.tables) {
    for (const auto& [uri, put] : changes.puts) {
      if (const std::string_view did = account_of_subject(uri); !is_listed(did)) {
        const Column& times = put.batch->columns[store::k_feed_time];
        late.try_emplace(std::string(did), times.value<std::int64_t>(put.row));
      }
    }
  }
  VARVE_TRY(hide(late));
  VARVE_TRY(show_fetched());
  return note_time();
}

bool UnlistedAccounts::has_news() const {
  return list_ != nullptr &&
         (list_ != options_.labels->account_list() ||
          !std::ranges::all_of(awaited_gaps_, std::bind_front(&MissedTimes::has, &missed_)));
}

Result<void> UnlistedAccounts::leave_out_strangers(std::vector<Label>& labels) {
  std::set<std::string, std::less<>> strangers;
  for (const Label& label : labels) {
    if (const std::string_view did = account_of_subject(label.uri); !is_listed(did)) {
      strangers.emplace(did);
    }
  }
  if (strangers.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto former,
               database_.for_keys(base::format("select did from {} where did {}", table_,
                                               database_.dialect().is_key),
                                  Database::Texts(strangers.begin(), strangers.end())));
  for (const std::string& did : former) {
    strangers.erase(did);
  }
  std::erase_if(labels, [&](const Label& label) {
    return !label.is_negation && strangers.contains(account_of_subject(label.uri));
  });
  return {};
}

}  // namespace varve::database
