// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/change_table.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/json_writer.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_change_state_table = "varve_changes_state";
constexpr std::string_view k_change_notes_table = "varve_changes_notes";
constexpr std::string_view k_owed_note = "owed";
constexpr std::string_view k_reported_note = "reported";
// After that, a notification would no longer be news.
constexpr std::int64_t k_unshown_note_us = std::int64_t{24} * 3600 * 1'000'000;
constexpr std::int64_t k_note_sweep_interval_us = k_unshown_note_us / 24;
constexpr std::size_t k_max_invalid_rows_per_page = 10'000;

enum ChangeField : std::uint8_t {
  k_change_id,
  k_change_table,
  k_change_uri,
  k_change_did,
  k_change_action,
  k_change_live,
  k_change_time,
  k_change_old
};

SqlTable change_columns(const DatabaseLayout& layout) {
  return {layout.own_name(k_changes_table),
          {{"id", SqlType::integer, k_change_id},
           {"table_name", SqlType::key, k_change_table},
           {"uri", SqlType::text, k_change_uri},
           {"did", SqlType::key, k_change_did},
           {"action", SqlType::key, k_change_action},
           {"live", SqlType::boolean, k_change_live},
           {"noted_at", SqlType::time, k_change_time},
           {"old", SqlType::json, k_change_old}}};
}

// The note `unshown` is stored as `owed`, with the time at which it ends.
SqlTable note_columns(const DatabaseLayout& layout) {
  return {layout.own_name(k_change_notes_table),
          {{"uri", SqlType::key, 0}, {"note", SqlType::key, 1}, {"until_us", SqlType::integer, 2}}};
}

std::int64_t number_or(const std::string& text, std::int64_t if_null) {
  return base::whole_number<std::int64_t>(text).value_or(if_null);
}

}  // namespace

ReferenceColumns::ReferenceColumns(const SqlTable& table) {
  for (const SqlColumn& column : table.columns) {
    if (column.is_reference) {
      names_.push_back(column.name);
    }
  }
}

void ReferenceColumns::keep_only(const Database::Texts& stored) {
  std::erase_if(names_,
                [&](const std::string& name) { return !std::ranges::contains(stored, name); });
}

std::string ReferenceColumns::selection() const {
  std::string text;
  for (const std::string& name : names_) {
    // Only a null then reads as an empty text.
    text += base::format(", '=' || t.{}", base::in_quotes(name));
  }
  return text;
}

// SQLite's own json_object() fails at 64 columns.
std::string ReferenceColumns::to_json(std::span<const std::string> selected) const {
  VARVE_ASSERT(selected.size() == names_.size());
  std::string json = "{";
  for (std::size_t at = 0; at < names_.size(); ++at) {
    if (!selected[at].empty()) {
      base::append_json_text(json.append(json.size() > 1 ? "," : ""), names_[at]);
      base::append_json_text_or_bytes(json += ':', std::string_view(selected[at]).substr(1));
    }
  }
  return json + '}';
}

Result<void> ChangeTable::add_missing_column(std::string_view table, const SqlColumn& column) {
  VARVE_ASSIGN(const auto stored, stored_columns(database_, layout_.own_name(table)));
  if (!std::ranges::contains(stored, column.name)) {
    VARVE_TRY(database_.lock_for_change({}, {layout_.own_name(table)}));
    VARVE_TRY(database_.run(base::format("alter table {} add column {}", layout_.own(table),
                                         column_definitions(database_, {&column, 1}))));
  }
  return {};
}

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
                                "uri text primary key, note text not null, until_us bigint",
                                "(note) where note = ''"));
  VARVE_TRY(add_missing_column(k_changes_table, change_columns(layout_).columns.back()));
  VARVE_TRY(add_missing_column(k_change_notes_table, note_columns(layout_).columns.back()));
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
                              {.name = "noted_at", .type = ColumnType::timestamp_us},
                              {.name = "old", .nullable = true}}};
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
    if (!change.old.empty()) {
      builder.add_bytes(k_change_old, change.old);
    }
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  return database_.insert(change_columns(layout_), rows, {});
}

Result<void> ChangeTable::add_new_table(const DatabaseLayout::Table& table) {
  const std::string changes = layout_.own(k_changes_table);
  const std::string now =
      base::format_runtime(database_.dialect().time_of, io::system_environment().now_us());
  VARVE_TRY(database_.run(base::format(
      "insert into {} ({}) select {} + row_number() over (order by t.seq), {}, t.uri, t.did, '{}', "
      "1 = 0, {}, null from {} t",
      changes, change_columns(layout_).column_list(), next_id_ - 1,
      base::in_quotes(table.name, '\''), action_name(ChangeAction::create), now,
      base::in_quotes(table.view))));
  VARVE_ASSIGN(const auto last, database_.run("select max(id) from " + changes));
  next_id_ = std::max(next_id_, number_or(last.at(0), 0) + 1);
  return {};
}

Result<void> ChangeTable::add_invalid_rows(const DatabaseLayout::Table& table,
                                           const std::string& reasons,
                                           const ReferenceColumns& references, bool are_shown) {
  const std::string next_page = base::format(
      "select t.uri, t.did, (select 1 where {} or exists (select 1 from {} a where a.did = t.did "
      "and a.hidden)){} from {} t where t.uri > $1 and t.{} is not null and not {} "
      "order by t.uri limit {}",
      layout_.is_labeled("t.did"), layout_.own("accounts"), references.selection(),
      base::in_quotes(table.name), base::in_quotes(reasons), layout_.is_labeled("t.uri"),
      k_max_invalid_rows_per_page);
  for (std::string last_uri;;) {
    VARVE_ASSIGN(const auto rows, database_.query(next_page, {last_uri}));
    if (rows.empty()) {
      return {};
    }
    std::vector<NotedChange> changes;
    for (const Database::Texts& row : rows) {
      const RowState before{.is_public = !are_shown, .is_account_hidden = !row[2].empty()};
      const RowState after{.is_public = are_shown, .is_account_hidden = !row[2].empty()};
      if (const ChangeAction action = judge_change(before, after, false);
          action != ChangeAction::none) {
        changes.push_back({table.name, row[0], row[1], action, false,
                           are_shown ? "" : references.to_json(std::span(row).subspan(3))});
      }
    }
    VARVE_TRY(add(changes));
    last_uri = rows.back().front();
  }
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
    ReferenceColumns references(table);
    references.keep_only(columns);
    VARVE_TRY(add_invalid_rows(table, reasons->name, references, stored.hides));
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
  if (const std::int64_t now_us = io::system_environment().now_us();
      now_us - notes_swept_us_ >= k_note_sweep_interval_us) {
    notes_swept_us_ = now_us;
    VARVE_TRY(database_.run(base::format("delete from {} where note = '{}' and until_us <= {}",
                                         layout_.own(k_change_notes_table), k_owed_note, now_us)));
  }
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
                   base::format("select uri, note, until_us from {} where uri {}",
                                layout_.own(k_change_notes_table), database_.dialect().is_key),
                   uris));
  const std::int64_t now_us = io::system_environment().now_us();
  ChangeNotes notes;
  for (const Database::Texts& row : rows) {
    if (row[1] != k_owed_note) {
      notes[row[0]] = ChangeNote::reported;
    } else if (row[2].empty()) {
      notes[row[0]] = ChangeNote::owed;
    } else if (now_us < number_or(row[2], 0)) {
      notes[row[0]] = ChangeNote::unshown;
    }
  }
  return notes;
}

Result<Database::Texts> ChangeTable::unshown_rows(const SqlTable& table,
                                                  std::span<const std::string> dids) {
  return database_.for_keys(
      base::format("select t.uri from {} t join {} n on n.uri = t.uri where t.did {} and "
                   "n.until_us is not null",
                   base::in_quotes(table.name), layout_.own(k_change_notes_table),
                   database_.dialect().is_key),
      dids);
}

Result<void> ChangeTable::set_notes(const ChangeNotes& notes) {
  static const Schema schema{{{.name = "uri"},
                              {.name = "note"},
                              {.name = "until_us", .type = ColumnType::int64, .nullable = true}}};
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const auto& [uri, note] : notes) {
    if (uri.size() <= k_max_indexed_key_bytes) {
      builder.add_bytes(0, uri);
      builder.add_bytes(1, note == ChangeNote::reported ? k_reported_note : k_owed_note);
      if (note == ChangeNote::unshown) {
        builder.add_i64(2, io::system_environment().now_us() + k_unshown_note_us);
      }
      builder.end_row();
      rows.push_back({&batch, rows.size()});
    }
  }
  if (rows.empty()) {
    return {};
  }
  batch = builder.finish();
  return database_.insert(
      note_columns(layout_), rows,
      {"on conflict (uri) do update set note = excluded.note, until_us = excluded.until_us"});
}

Result<void> ChangeTable::remove_notes(std::span<const std::string> uris) {
  VARVE_TRY(database_.for_keys(
      base::format("delete from {} where uri {}", layout_.own(k_change_notes_table),
                   database_.dialect().is_key),
      uris));
  return {};
}

}  // namespace varve::database
