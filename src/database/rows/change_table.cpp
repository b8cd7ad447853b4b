// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/change_table.hpp"

#include <algorithm>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_change_state_table = "varve_changes_state";
constexpr std::string_view k_change_notes_table = "varve_changes_notes";
constexpr std::string_view k_owed_note = "owed";
constexpr std::string_view k_reported_note = "reported";

enum ChangeField : std::uint8_t {
  k_change_id,
  k_change_table,
  k_change_uri,
  k_change_did,
  k_change_action,
  k_change_live,
  k_change_time
};

SqlTable change_columns(const DatabaseLayout& layout) {
  return {layout.own_name(k_changes_table),
          {{"id", SqlType::integer, k_change_id},
           {"table_name", SqlType::key, k_change_table},
           {"uri", SqlType::text, k_change_uri},
           {"did", SqlType::key, k_change_did},
           {"action", SqlType::key, k_change_action},
           {"live", SqlType::boolean, k_change_live},
           {"noted_at", SqlType::time, k_change_time}}};
}

std::int64_t number_or(const std::string& text, std::int64_t if_null) {
  return base::whole_number<std::int64_t>(text).value_or(if_null);
}

}  // namespace

Result<void> ChangeTable::create() {
  // The index only marks the table as Varve's, so it is one that stays empty.
  VARVE_TRY(layout_.prepare_own(
      database_, k_changes_table,
      column_definitions(database_, change_columns(layout_).columns) + ", primary key (id)",
      "(id) where id < 0"));
  return {};
}

Result<bool> ChangeTable::open() {
  VARVE_ASSIGN(const bool was_on, layout_.has_own(database_, k_changes_table));
  is_on_ = was_on || options_.keeps_changes;
  if (!is_on_) {
    return false;
  }
  VARVE_TRY(create());
  VARVE_TRY(layout_.prepare_own(database_, k_change_state_table,
                                "next_id bigint not null, live_since_us bigint not null, cursor "
                                "text, one integer primary key",
                                "(one)"));
  VARVE_TRY(layout_.prepare_own(database_, k_change_notes_table,
                                "uri text primary key, note text not null",
                                "(note) where note = ''"));
  if (!was_on) {
    VARVE_TRY(database_.run("delete from " + layout_.own(k_change_notes_table)));
  }
  VARVE_ASSIGN(const auto rows,
               database_.query(base::format(
                   "select (select max(id) from {0}), (select next_id from {1}), "
                   "(select live_since_us from {1}), (select 1 from {1} s, {2} p where s.cursor <> "
                   "p.cursor)",
                   layout_.own(k_changes_table), layout_.own(k_change_state_table),
                   layout_.own("varve_place"))));
  VARVE_ENSURE(rows.size() == 1);
  const Database::Texts& state = rows.front();
  notified_id_ = next_id_ = std::max(number_or(state[0], 0) + 1, number_or(state[1], 1));
  // A new archive has a later start. An earlier one corrects a clock that was ahead.
  live_since_us_ = std::min(number_or(state[2], INT64_MAX),
                            options_.first_start_us.value_or(io::system_environment().now_us()));
  if (!was_on) {
    return false;
  }
  VARVE_TRY(add_changed_conditions());
  return !state[3].empty();
}

Result<void> ChangeTable::check_presence() {
  if (options_.keeps_changes) {
    return create();
  }
  VARVE_ASSIGN(is_on_, layout_.has_own(database_, k_changes_table));
  return {};
}

Result<void> ChangeTable::add(std::span<const NotedChange> changes) {
  static const Schema schema{{{.name = "id", .type = ColumnType::int64},
                              {.name = "table_name"},
                              {.name = "uri", .nullable = true},
                              {.name = "did"},
                              {.name = "action"},
                              {.name = "live", .type = ColumnType::boolean},
                              {.name = "noted_at", .type = ColumnType::timestamp_us}}};
  if (changes.empty()) {
    return {};
  }
  const std::int64_t now_us = io::system_environment().now_us();
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const NotedChange& change : changes) {
    VARVE_ENSURE(change.action != ChangeAction::none);
    builder.add_i64(k_change_id, next_id_++);
    builder.add_bytes(k_change_table, change.table);
    if (!change.uri.empty()) {
      builder.add_bytes(k_change_uri, change.uri);
    }
    builder.add_bytes(k_change_did, change.did);
    builder.add_bytes(k_change_action, action_name(change.action));
    builder.add_u64(k_change_live, change.is_live ? 1 : 0);
    builder.add_i64(k_change_time, now_us);
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  return database_.insert(change_columns(layout_), rows, {});
}

Result<void> ChangeTable::add_rows(const std::string& table, const std::string& source,
                                   ChangeAction action) {
  const std::string changes = layout_.own(k_changes_table);
  const std::string now =
      base::format_runtime(database_.dialect().time_of, io::system_environment().now_us());
  VARVE_TRY(database_.run(base::format(
      "insert into {} ({}) select {} + row_number() over (order by t.seq), {}, t.uri, t.did, '{}', "
      "1 = 0, {} from {}",
      changes, change_columns(layout_).column_list(), next_id_ - 1, base::in_quotes(table, '\''),
      action_name(action), now, source)));
  VARVE_ASSIGN(const auto last, database_.run("select max(id) from " + changes));
  next_id_ = std::max(next_id_, number_or(last.at(0), 0) + 1);
  return {};
}

Result<void> ChangeTable::add_new_table(const DatabaseLayout::Table& table) {
  return add_rows(table.name, base::in_quotes(table.view) + " t", ChangeAction::create);
}

// Only the views of --app hide invalid rows, so a switch from or to it changes a view by itself.
Result<void> ChangeTable::add_changed_conditions() {
  for (const DatabaseLayout::Table& table : layout_.tables) {
    VARVE_ASSIGN(const auto lines, read_entry_lines(database_, options_.prefix, table.name));
    const TableEntry stored = TableEntry::parse(lines);
    const auto reasons = std::ranges::find(stored.columns, "invalid", &ColumnEntry::meaning);
    if (stored.hides == table.validation.hides || reasons == stored.columns.end()) {
      continue;
    }
    VARVE_ASSIGN(const auto columns, stored_columns(database_, table.name));
    if (std::ranges::count(columns, reasons->name) == 0) {
      continue;  // the user has dropped it
    }
    VARVE_TRY(
        add_rows(table.name,
                 base::format("{} t where t.{} is not null and not exists (select 1 from {} a "
                              "where a.did = t.did and a.hidden)",
                              base::in_quotes(table.name), base::in_quotes(reasons->name),
                              layout_.own("accounts")),
                 stored.hides ? ChangeAction::create : ChangeAction::remove));
    VARVE_TRY(finish());  // the views may be committed before the rest of the start
  }
  return {};
}

Result<void> ChangeTable::finish() {
  VARVE_TRY(database_.run(base::format(
      "insert into {} values ({}, {}, (select cursor from {}), 1) on conflict (one) do update set "
      "next_id = excluded.next_id, live_since_us = excluded.live_since_us, cursor = "
      "excluded.cursor",
      layout_.own(k_change_state_table), next_id_, live_since_us_, layout_.own("varve_place"))));
  const std::string_view notify = database_.dialect().notify;
  if (std::exchange(notified_id_, next_id_) != next_id_ && !notify.empty()) {
    VARVE_TRY(database_.run(std::string(notify), {layout_.own_name(k_changes_table)}));
  }
  return {};
}

Result<std::int64_t> ChangeTable::oldest_us() {
  VARVE_ASSIGN(
      const auto times,
      database_.run(base::format("select {} from {} order by id limit 1",
                                 base::format_runtime(database_.dialect().micros_of, "noted_at"),
                                 layout_.own(k_changes_table))));
  return times.empty() ? 0 : number_or(times.front(), 0);
}

Result<ChangeNotes> ChangeTable::notes_of(std::span<const std::string> uris) {
  VARVE_ASSIGN(const auto rows,
               database_.query_keys(
                   base::format("select uri, note from {} where uri {}",
                                layout_.own(k_change_notes_table), database_.dialect().is_key),
                   uris));
  ChangeNotes notes;
  for (const Database::Texts& row : rows) {
    notes[row[0]] = row[1] == k_owed_note ? ChangeNote::owed : ChangeNote::reported;
  }
  return notes;
}

Result<void> ChangeTable::set_notes(const ChangeNotes& notes) {
  static const Schema schema{{{.name = "uri"}, {.name = "note"}}};
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const auto& [uri, note] : notes) {
    if (uri.size() <= k_max_indexed_key_bytes) {
      builder.add_bytes(0, uri);
      builder.add_bytes(1, note == ChangeNote::owed ? k_owed_note : k_reported_note);
      builder.end_row();
      rows.push_back({&batch, rows.size()});
    }
  }
  if (rows.empty()) {
    return {};
  }
  batch = builder.finish();
  return database_.insert({layout_.own_name(k_change_notes_table),
                           {{"uri", SqlType::key, 0}, {"note", SqlType::key, 1}}},
                          rows, {"on conflict (uri) do update set note = excluded.note"});
}

Result<void> ChangeTable::remove_notes(std::span<const std::string> uris) {
  VARVE_TRY(database_.for_keys(
      base::format("delete from {} where uri {}", layout_.own(k_change_notes_table),
                   database_.dialect().is_key),
      uris));
  return {};
}

}  // namespace varve::database
