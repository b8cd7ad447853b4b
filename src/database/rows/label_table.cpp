// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/label_table.hpp"

#include <algorithm>
#include <ranges>
#include <vector>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_label_state_table = "varve_label_state";
constexpr std::ptrdiff_t k_max_labels_per_statement = 5000;

enum LabelField : std::uint8_t {
  k_label_src,
  k_label_uri,
  k_label_val,
  k_label_expiry,
  k_label_noted
};

Result<void> upsert_labels(Database& database, const std::string& table,
                           std::span<const LabelRow> labels) {
  static const Schema schema{
      {{.name = "src"},
       {.name = "uri"},
       {.name = "val"},
       {.name = "expires_at", .type = ColumnType::timestamp_us, .nullable = true},
       {.name = "noted_at", .type = ColumnType::timestamp_us, .nullable = true}}};
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const LabelRow& label : labels) {
    builder.add_bytes(k_label_src, label.src);
    builder.add_bytes(k_label_uri, label.uri);
    builder.add_bytes(k_label_val, label.val);
    if (label.expires_us) {
      builder.add_i64(k_label_expiry, *label.expires_us);
    }
    if (label.noted_us) {
      builder.add_i64(k_label_noted, *label.noted_us);
    }
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  return database.insert({table,
                          {{"src", SqlType::key, k_label_src},
                           {"uri", SqlType::key, k_label_uri},
                           {"val", SqlType::key, k_label_val},
                           {"expires_at", SqlType::time, k_label_expiry},
                           {"noted_at", SqlType::time, k_label_noted}}},
                         rows,
                         {"on conflict (uri, src, val) do update set expires_at = "
                          "excluded.expires_at, noted_at = excluded.noted_at"});
}

}  // namespace

Result<void> insert_keys(Database& database, const std::string& table, const std::string& column,
                         std::span<const std::string> keys) {
  if (keys.empty()) {
    return {};
  }
  static const Schema schema{{{.name = "key"}}};
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const std::string& key : keys) {
    builder.add_bytes(0, key);
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  return database.insert({table, {{column, SqlType::key, 0}}}, rows, {"on conflict do nothing"});
}

Result<LabelState> LabelTable::open() {
  VARVE_TRY(layout_.prepare_own(database_, k_label_state_table,
                                "name text primary key, value text not null", "(name)"));
  VARVE_ASSIGN(const auto rows,
               database_.query("select name, value from " + layout_.own(k_label_state_table)));
  LabelState state;
  for (const Database::Texts& row : rows) {
    state[row[0]] = row[1];
  }
  return state;
}

Result<void> LabelTable::set_state(const std::string& name, const std::string& value) {
  const std::string table = layout_.own(k_label_state_table);
  VARVE_TRY(value.empty() ? database_.run("delete from " + table + " where name = $1", {name})
                          : database_.run("insert into " + table +
                                              " values ($1, $2) on conflict (name) do update set "
                                              "value = excluded.value",
                                          {name, value}));
  return {};
}

std::string LabelTable::is_from(std::string_view src) {
  return "src = " + base::in_quotes(src, '\'');
}

std::string LabelTable::time(std::int64_t time_us) const {
  return base::format_runtime(database_.dialect().time_of, time_us);
}

Result<void> LabelTable::watch(std::span<const std::string> subjects, bool is_live) {
  authors_.see_labels(subjects);
  VARVE_TRY(changes_.write_if_full());
  return changes_.watch_labels(subjects, is_live);
}

Result<void> LabelTable::put(std::span<const LabelRow> rows, bool is_live) {
  for (const auto some : rows | std::views::chunk(k_max_labels_per_statement)) {
    Database::Texts subjects;
    for (const LabelRow& row : some) {
      subjects.push_back(row.uri);
    }
    VARVE_TRY(watch(subjects, is_live));
    VARVE_TRY(upsert_labels(database_, layout_.own_name(k_labels_table), some));
  }
  return {};
}

Result<void> LabelTable::remove(std::span<const std::string> subjects,
                                const std::string& condition) {
  const std::string statement =
      base::format("delete from {} where {} and uri {}", layout_.own(k_labels_table), condition,
                   database_.dialect().is_key);
  for (const auto some : subjects | std::views::chunk(k_max_labels_per_statement)) {
    VARVE_TRY(watch(some, false));
    VARVE_TRY(database_.for_keys(statement, some));
  }
  return {};
}

Result<void> LabelTable::remove(const std::string& condition) {
  VARVE_ASSIGN(const auto subjects,
               database_.run(base::format("select uri from {} where {}",
                                          layout_.own(k_labels_table), condition)));
  return remove(subjects, condition);
}

Result<void> LabelTable::remove_expired(LabelSource* clock) {
  // A minimum uses the index even before the planner knows how few rows expire.
  VARVE_ASSIGN(const auto first,
               database_.run(base::format(
                   "select {} from {} where expires_at is not null",
                   base::format_runtime(database_.dialect().micros_of, "min(expires_at)"),
                   layout_.own(k_labels_table))));
  const auto first_us = base::whole_number<std::int64_t>(first.at(0));
  if (!first_us) {
    return {};
  }
  const std::int64_t now_us =
      clock != nullptr ? clock->now_us() : io::system_environment().now_us();
  if (*first_us <= now_us) {
    return remove("expires_at <= " + time(now_us));
  }
  return {};
}

}  // namespace varve::database
