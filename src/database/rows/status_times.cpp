// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/status_times.hpp"

#include <string_view>
#include <vector>

#include "base/format.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_status_times_table = "varve_status_times";

enum StatusField : std::uint8_t { k_status_did, k_status_time, k_status_hidden, k_status_name };

}  // namespace

Result<void> StatusTimes::open() {
  VARVE_TRY(database_.run("savepoint varve"));
  const Result<bool> prepared = layout_.prepare_own(
      database_, k_status_times_table,
      "did text primary key, time_us bigint, hidden boolean, status text", "(did) where hidden");
  if (!prepared) {
    if (failure_of(prepared.error()) == Failure::lasting) {
      VARVE_TRY(database_.run("rollback to varve"));
    }
    return std::unexpected(prepared.error());
  }
  VARVE_TRY(database_.run("release varve"));
  exists_ = true;
  return {};
}

Result<std::set<std::string>> StatusTimes::outdated(const PendingAccounts& accounts) {
  Database::Texts repeated;
  for (const auto& [did, account] : accounts) {
    if (account.is_repeated_takedown()) {
      repeated.push_back(did);
    }
  }
  std::set<std::string> dids;
  if (!exists_ || repeated.empty()) {
    return dids;
  }
  // A reconcile, the application or an earlier release may have given the account another status.
  const std::string select = base::format(
      "select s.time_us, s.did from {} s join {} a on a.did = s.did "
      "where s.did {} and a.hidden = s.hidden and coalesce(a.status, '') = s.status",
      layout_.own(k_status_times_table), layout_.own("accounts"), database_.dialect().is_key);
  VARVE_ASSIGN(const auto rows, database_.query_keys(select, repeated));
  for (const Database::Texts& row : rows) {
    const auto time_us = base::whole_number<std::int64_t>(row[0]);
    const auto account = accounts.find(row[1]);
    if (time_us && account != accounts.end() && account->second.is_outdated_by(*time_us)) {
      dids.insert(account->first);
    }
  }
  return dids;
}

Result<void> StatusTimes::add(const PendingAccounts& accounts) {
  static const Schema schema{{{.name = "did"},
                              {.name = "time_us", .type = ColumnType::int64},
                              database_account_schema().fields[k_account_hidden],
                              database_account_schema().fields[k_account_status]}};
  if (!exists_ || accounts.empty()) {
    return {};
  }
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const auto& [did, account] : accounts) {
    if (account.active.has_value() && did.size() <= k_max_indexed_key_bytes) {
      builder.add_bytes(k_status_did, did);
      builder.add_i64(k_status_time, account.stated_us);
      builder.add_u64(k_status_hidden, account.hidden ? 1 : 0);
      builder.add_bytes(k_status_name, account.status);
      builder.end_row();
      rows.push_back({&batch, rows.size()});
    }
  }
  if (rows.empty()) {
    return {};
  }
  batch = builder.finish();
  const SqlTable table{layout_.own_name(k_status_times_table),
                       {{"did", SqlType::key, k_status_did},
                        {"time_us", SqlType::integer, k_status_time},
                        {"hidden", SqlType::boolean, k_status_hidden},
                        {"status", SqlType::text, k_status_name}}};
  const std::string is_later = "t.time_us < excluded.time_us";
  const std::string update =
      "on conflict (did) do update set time_us = excluded.time_us, hidden = excluded.hidden, "
      "status = excluded.status where ";
  return database_.insert(table, rows, {update + is_later, is_later});
}

Result<void> StatusTimes::remember_takedowns() {
  if (exists_) {
    VARVE_TRY(database_.run(base::format(
        "create temporary table varve_takedowns as select s.did, s.time_us from {} s join {} a "
        "on a.did = s.did where s.hidden and a.hidden and coalesce(a.status, '') = s.status",
        layout_.own(k_status_times_table), layout_.own("accounts"))));
    VARVE_TRY(database_.run("create unique index varve_takedowns_did on varve_takedowns (did)"));
  }
  return {};
}

std::string StatusTimes::has_later_status(std::string_view did) const {
  if (!exists_) {
    return "(1 = 0)";
  }
  return base::format(
      "exists (select 1 from varve_takedowns k join {} s on s.did = k.did "
      "where k.did = {} and s.time_us > k.time_us)",
      layout_.own(k_status_times_table), did);
}

Result<void> StatusTimes::forget_takedowns() {
  if (exists_) {
    VARVE_TRY(database_.run("drop table varve_takedowns"));
  }
  return {};
}

}  // namespace varve::database
