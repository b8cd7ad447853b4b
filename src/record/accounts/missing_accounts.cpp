// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/missing_accounts.hpp"

#include <algorithm>
#include <utility>

#include "jss/payload/identifiers.hpp"
#include "jss/read/note_json.hpp"

namespace varve::serve {

std::optional<MissingAccounts> MissingAccounts::parse(std::string_view text,
                                                      std::uint64_t last_seq) {
  jss::NoteJson reader;
  const auto json = reader.parse(text, jss::k_accounts_note_schema);
  if (!json || (*json)["after_seq"].number().value_or(UINT64_MAX) > last_seq ||
      !(*json)["accounts"].is_array()) {
    return std::nullopt;
  }
  std::vector<std::shared_ptr<const NameSet>> scopes;
  for (const jss::NoteValue& one : (*json)["scopes"].items()) {
    scopes.push_back(std::make_shared<const NameSet>(read_names(one)));
  }
  MissingAccounts missing;
  for (const jss::NoteValue& one : (*json)["accounts"].items()) {
    const std::uint64_t scope = one["scope"].number().value_or(UINT64_MAX);
    if (scope >= scopes.size() || !jss::is_did(one["did"].text())) {
      return std::nullopt;
    }
    MissingAccount& account = missing.accounts[one["did"].text()];
    account.collections = scopes[scope];
    account.reason = one["reason"].text();
    account.is_inactive = one["inactive"].as<bool>().value_or(false);
    account.keeps_gap_open = one["gap"].as<bool>().value_or(false);
    if (one["forgotten"].as<bool>() == true) {
      account.is_forgotten = true;
      account.failures = k_attempts_until_settled;
      account.due_us = INT64_MAX;
    }
  }
  for (const jss::NoteValue& one : (*json)["known"].items()) {
    if (std::string did = one.text(); jss::is_did(did)) {
      missing.known.insert(missing.known.end(), std::move(did));
    }
  }
  missing.watched_seq = (*json)["watched_seq"].number();
  for (const jss::NoteValue& one : (*json)["order"].items()) {
    missing.order.insert(one.number().value_or(0));
  }
  for (const jss::NoteValue& one : (*json)["unread"].items()) {
    missing.unread.push_back({one["since_us"].as<std::int64_t>().value_or(INT64_MIN),
                              one["until_us"].as<std::int64_t>().value_or(INT64_MAX)});
  }
  return missing;
}

std::size_t MissingAccounts::count_awaited() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(accounts, [](const auto& one) { return !one.second.is_forgotten; }));
}

bool MissingAccounts::awaits_other_than(const NameSet& collections) const {
  return std::ranges::any_of(accounts, [&collections](const auto& one) {
    return !one.second.is_forgotten && !one.second.collections->without(collections).empty();
  });
}

std::string MissingAccounts::text(std::uint64_t history_seq) const {
  std::map<const NameSet*, std::uint64_t> numbers;
  Json scopes = Json::array();
  Json listed = Json::array();
  for (const auto& [did, account] : accounts) {
    const auto [scope, is_new] = numbers.emplace(account.collections.get(), numbers.size());
    if (is_new) {
      scopes.push(names_json(*account.collections));
    }
    Json one = Json::object();
    one.set("did", did).set("scope", scope->second);
    if (!account.reason.empty()) {
      one.set("reason", account.reason).set("inactive", account.is_inactive);
    }
    if (account.keeps_gap_open) {
      one.set("gap", true);
    }
    if (account.is_forgotten) {
      one.set("forgotten", true);
    }
    listed.push(std::move(one));
  }
  Json times = Json::array();
  for (const TimeSpan& span : unread) {
    times.push(Json::object().set("since_us", span.since_us).set("until_us", span.until_us));
  }
  Json json = Json::object();
  json.set("schema", jss::k_accounts_note_schema)
      .set("after_seq", history_seq)
      .set("order", Json::Array(order.begin(), order.end()))
      .set("unread", std::move(times))
      .set("scopes", std::move(scopes))
      .set("accounts", std::move(listed))
      .set("known", Json::Array(known.begin(), known.end()));
  if (watched_seq) {
    json.set("watched_seq", *watched_seq);
  }
  return json.text() + '\n';
}

}  // namespace varve::serve
