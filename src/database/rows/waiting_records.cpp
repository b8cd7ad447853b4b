// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/waiting_records.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

// Leaves room for the other column of each index.
constexpr std::size_t k_max_waiting_key_bytes = k_max_indexed_key_bytes - 200;
constexpr std::size_t k_max_examined_keys = 1000;

ColumnType stored_type(SqlType type) {
  switch (type) {
    case SqlType::boolean:
      return ColumnType::boolean;
    case SqlType::integer:
    case SqlType::time:
      return ColumnType::int64;
    case SqlType::key:
    case SqlType::text:
    case SqlType::list:
    case SqlType::json:
      return ColumnType::text;
  }
  std::unreachable();
}

// With its type, so that a column that was dropped and added again gets no value of another one.
std::string value_label(const SqlColumn& column) {
  return base::format("{}:{}=", column.name, static_cast<int>(column.type));
}

// A word for each value that is not null: its label, and a number or the base64 of a text.
std::string encode_waiting_row(const SqlTable& table, const SqlRow& one) {
  std::string text;
  for (const SqlColumn& column : table.columns) {
    const Column& values = one.batch->columns[column.field];
    if (values.layout == Column::Layout::absent || values.is_null(one.row)) {
      continue;
    }
    text += ' ' + value_label(column);
    const ColumnType type = stored_type(column.type);
    if (type == ColumnType::text) {
      base::append_base64(text, base::as_bytes(values.bytes(one.row)));
    } else {
      text += std::to_string(type == ColumnType::boolean ? values.value<std::uint8_t>(one.row)
                                                         : values.value<std::int64_t>(one.row));
    }
  }
  return text;
}

// Null if the text lacks a key.
std::shared_ptr<const Batch> decode_waiting_row(const SqlTable& table, std::string_view text) {
  struct Decoded {
    Schema schema;
    Batch batch;
  };
  const auto decoded = std::make_shared<Decoded>();
  std::vector<Field>& fields = decoded->schema.fields;
  for (const SqlColumn& column : table.columns) {
    fields.resize(std::max(fields.size(), column.field + 1), {.name = "", .nullable = true});
    fields[column.field].type = stored_type(column.type);
  }
  BatchBuilder builder(decoded->schema);
  for (const SqlColumn& column : table.columns) {
    const std::string label = ' ' + value_label(column);
    const std::size_t at = text.find(label);
    if (at == text.npos && column.field < store::k_feed_keys) {
      return nullptr;
    }
    if (at == text.npos) {
      continue;
    }
    std::string_view value = text.substr(at + label.size());
    value = value.substr(0, value.find(' '));
    if (fields[column.field].type == ColumnType::text) {
      builder.add_bytes(column.field,
                        base::as_text(base::from_base64(value).value_or(base::Bytes())));
    } else if (column.type == SqlType::boolean) {
      builder.add_u64(column.field, value == "0" ? 0 : 1);
    } else {
      builder.add_i64(column.field, base::whole_number<std::int64_t>(value).value_or(0));
    }
  }
  builder.end_row();
  decoded->batch = builder.finish();
  return {decoded, &decoded->batch};
}

// Records and accounts both have that column.
std::string stored_did(const SqlTable& table, const SqlRow& one) {
  const std::size_t field = std::ranges::find(table.columns, "did", &SqlColumn::name)->field;
  std::string scratch;
  return std::string(stored_key(one.batch->columns[field].bytes(one.row), scratch));
}

}  // namespace

Result<void> WaitingRecords::open() {
  VARVE_ASSIGN(exists_, layout_.has_own(database_, k_waiting_table));
  return {};
}

Result<void> WaitingRecords::create() {
  VARVE_TRY(layout_.prepare_own(
      database_, k_waiting_table,
      base::format("table_name text, uri text, did text, seq bigint, witnessed_at {}, parent text, "
                   "parent_key text, record text, primary key (uri, table_name)",
                   database_.dialect().type(SqlType::time)),
      "(parent, parent_key)"));
  VARVE_TRY(database_.run(
      base::format("create index {} on {} (did)", layout_.own("varve_waiting_did"), name_)));
  // Each start looks for the refused deletions, and that list may now grow long.
  VARVE_TRY(database_.run(
      base::format("create index if not exists {} on {} (table_name) where action = 'delete'",
                   layout_.own("varve_rejected_deletions"), layout_.own("varve_rejected"))));
  return {};
}

Result<void> WaitingRecords::create_if_allowed() {
  VARVE_ASSIGN(const auto refusal, try_if_allowed(database_, [this] { return create(); }));
  exists_ = !refusal;
  is_forbidden_ = !exists_;
  return {};
}

Result<void> WaitingRecords::read_parents() {
  awaited_.clear();
  dropped_targets_.clear();
  if (!exists_) {
    return {};
  }
  VARVE_ASSIGN(const auto keys, read_foreign_keys(database_));
  std::map<std::string, const ForeignKey*> targets;
  for (const ForeignKey& key : keys) {
    targets[key.target()] = &key;
  }
  // Each turn costs one step in the index, which `select distinct` would read to its end.
  const std::string next = base::format("select min(parent) from {} where parent > $1", name_);
  for (std::string target;;) {
    VARVE_ASSIGN(const auto found, database_.run(next, {target}));
    target = found.front();
    if (target.empty()) {
      return {};
    }
    if (targets.contains(target)) {
      awaited_.emplace(target, *targets[target]);
    } else {
      dropped_targets_.push_back(target);
    }
  }
}

Result<bool> WaitingRecords::add(const Table& table, const SqlRow& row,
                                 const MissingParent& parent) {
  if (std::max(row.key().size(), parent.key.size() + parent.target.size()) >
      k_max_waiting_key_bytes) {
    return false;
  }
  if (!exists_ && !is_forbidden_) {
    VARVE_TRY(create_if_allowed());
  }
  if (!exists_) {
    return false;
  }
  const auto time_us = row.batch->columns[store::k_feed_time].value<std::int64_t>(row.row);
  // PostgreSQL refuses a time before the year -4713.
  const std::string time = base::format_runtime(
      database_.dialect().time_of, std::clamp<std::int64_t>(time_us, 0, INT64_MAX / 2));
  VARVE_TRY(database_.run(
      base::format("insert into {} values ($1, $2, $3, {}, {}, $4, $5, $6) on conflict do nothing",
                   name_, static_cast<std::int64_t>(row.seq()), time),
      {table.name, row.key(), stored_did(table, row), parent.target, parent.key,
       encode_waiting_row(table, row)}));
  if (!awaited_.contains(parent.target)) {
    VARVE_TRY(read_parents());
  }
  return true;
}

bool WaitingRecords::is_exporters(const std::string& table) const {
  return table == layout_.accounts.name ||
         std::ranges::count(layout_.tables, table, &Table::name) != 0;
}

Result<void> WaitingRecords::add_entries(const std::string& target,
                                         const std::optional<std::string>& key, Entries& entries) {
  VARVE_ASSIGN(const auto rows,
               database_.query(base::format("select table_name, uri from {} where "
                                            "parent = $1{} order by seq",
                                            name_, key ? " and parent_key = $2" : ""),
                               key ? Database::Texts{target, *key} : Database::Texts{target}));
  for (const Database::Texts& row : rows) {
    const auto table = std::ranges::find(layout_.tables, row[0], &Table::name);
    if (table != layout_.tables.end()) {
      entries.push_back({&*table, row[1]});
    }
  }
  return {};
}

Result<WaitingRecords::Entries> WaitingRecords::children_of(const SqlTable& table,
                                                            const SqlRow& row) {
  Entries entries;
  const std::string& own_key = table.columns.front().name;
  for (const auto& [target, key] : awaited_) {
    const std::string value = key.value_of("p", key.parent_columns);
    const std::string select = base::format("select {} from {} p where ", value, key.quoted_parent);
    Database::Texts arrived;
    if (key.parent == table.name && key.parent_columns == std::vector{own_key}) {
      arrived = {row.key()};
    } else if (key.parent == table.name) {
      VARVE_ASSIGN(arrived, database_.run(select + own_key + " = $1", {row.key()}));
    } else if (!is_exporters(key.parent) && key.is_one_text()) {
      VARVE_ASSIGN(arrived, database_.run(select + value + " in ($1, $2)",
                                          {row.key(), stored_did(table, row)}));
    }
    for (const std::string& one : arrived) {
      VARVE_TRY(add_entries(target, one, entries));
    }
  }
  return entries;
}

Result<WaitingRecords::Entries> WaitingRecords::find_unannounced(Search search) {
  Entries entries;
  // Not during a run, where a migration may drop a key only to add it again.
  if (search != Search::next_keys) {
    for (const std::string& target : dropped_targets_) {
      VARVE_TRY(add_entries(target, std::nullopt, entries));
    }
  }
  const std::string keys = base::format(
      "select distinct parent_key from {} where parent = $1 and parent_key >= $2", name_);
  for (const auto& [target, key] : awaited_) {
    if (search != Search::all_tables && is_exporters(key.parent)) {
      continue;
    }
    std::string& first = next_keys_[target];
    do {
      VARVE_ASSIGN(const auto page,
                   database_.run(base::format("select parent_key from {} where parent = $1 and "
                                              "parent_key >= $2 order by 1 limit {}",
                                              name_, k_max_examined_keys),
                                 {target, first}));
      if (page.empty()) {
        first.clear();
        break;
      }
      VARVE_ASSIGN(
          const auto arrived,
          database_.run(
              base::format("{} and parent_key <= $3 and parent_key in (select {} from {} p)", keys,
                           key.value_of("p", key.parent_columns), key.quoted_parent),
              {target, first, page.back()}));
      for (const std::string& one : arrived) {
        VARVE_TRY(add_entries(target, one, entries));
      }
      VARVE_ASSIGN(
          const auto next,
          database_.run(base::format("select min(parent_key) from {} where parent = $1 and "
                                     "parent_key > $2",
                                     name_),
                        {target, page.back()}));
      first = next.front();
    } while (search != Search::next_keys && !first.empty());
  }
  return entries;
}

Result<std::shared_ptr<const Batch>> WaitingRecords::take(const Entry& entry) {
  const Database::Texts key{entry.uri, entry.table->name};
  VARVE_ASSIGN(
      const auto records,
      database_.run(
          base::format("delete from {} where uri = $1 and table_name = $2 returning record", name_),
          key));
  auto batch = records.empty() ? nullptr : decode_waiting_row(*entry.table, records.front());
  if (!batch) {
    return batch;
  }
  // An earlier release, or the application, may have ended the rejection.
  VARVE_ASSIGN(const auto listed,
               database_.run(base::format("delete from {} where uri = $1 and table_name = $2 and "
                                          "action = 'put' returning 1",
                                          layout_.own("varve_rejected")),
                             key));
  return listed.empty() ? nullptr : batch;
}

Result<void> WaitingRecords::remove(const SqlTable& table, std::span<const std::string> uris) {
  if (exists_) {
    VARVE_TRY(database_.for_keys(
        base::format("delete from {} where table_name = {} and uri {}", name_,
                     base::in_quotes(table.name, '\''), database_.dialect().is_key),
        uris));
  }
  return {};
}

// A sweep then takes them off varve_rejected, unless a resync has sent them again.
Result<void> WaitingRecords::remove_accounts(std::span<const std::string> dids) {
  if (exists_) {
    const std::string entries =
        base::format("from {} where did {}", name_, database_.dialect().is_key);
    VARVE_TRY(database_.for_keys(
        base::format("insert into {} select table_name, uri, did {} on conflict do nothing",
                     layout_.own("varve_unconfirmed"), entries),
        dids));
    VARVE_TRY(database_.for_keys("delete " + entries, dids));
  }
  return {};
}

Result<void> WaitingRecords::remove_where(std::string_view condition) {
  if (exists_) {
    VARVE_TRY(database_.run(base::format("delete from {} where {}", name_, condition)));
  }
  return {};
}

}  // namespace varve::database
