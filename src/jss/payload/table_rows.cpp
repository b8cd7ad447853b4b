// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/table_rows.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <unordered_set>
#include <utility>

#include "base/json_writer.hpp"
#include "base/sha256/sha256_each.hpp"
#include "base/time_text.hpp"
#include "jss/codec/layout.hpp"
#include "jss/lexicon/validator.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::jss {

namespace {

enum TableColumn : std::size_t {
  k_table_uri,
  k_table_did,
  k_table_seq,
  k_table_witnessed_at,
  k_table_first_field,
};

// Calls visit(CborItem) for everything that the path leads to.
template <class Visit>
void follow_path(CborItem item, std::span<const std::string> path, const Visit& visit) {
  for (; item && !path.empty(); path = path.subspan(1)) {
    if (path.front() == k_each_element) {
      item.for_each_element(
          [&](CborItem element) { follow_path(element, path.subspan(1), visit); });
      return;
    }
    item = item.member(path.front());
  }
  if (item) {
    visit(item);
  }
}

// The parser also takes forms that people type, which are not valid in a record.
std::optional<std::int64_t> record_time(CborItem item) {
  constexpr std::size_t k_date_bytes = std::string_view("2026-07-04").size();
  const std::string_view text = item.text().value_or("");
  if (text.size() <= k_date_bytes || text[4] != '-' || text[k_date_bytes] != 'T') {
    return std::nullopt;
  }
  const auto time = base::parse_calendar_time(text);
  // Years 1 to 9999 in UTC: the time types of Python and of many databases end there.
  constexpr std::int64_t k_first_us = -62'135'596'800'000'000;
  constexpr std::int64_t k_end_us = 253'402'300'800'000'000;
  return time && time->microseconds >= k_first_us && time->microseconds < k_end_us
             ? std::optional(time->microseconds)
             : std::nullopt;
}

// Empty for an item that is neither text nor a link.
std::string text_or_cid(CborItem item) {
  if (const auto text = item.text()) {
    return std::string(*text);
  }
  constexpr std::string_view k_link = R"({"$link":")";
  std::string json;
  return !append_dag_cbor_json(json, item.encoded()) && json.starts_with(k_link)
             ? json.substr(k_link.size(), json.find('"', k_link.size()) - k_link.size())
             : "";
}

bool is_cbor_map(CborItem item) {
  CborItem::Head head;
  item.after_head(head);
  return head.major == CborItem::k_map;
}

// The reason is that of the current lexicon.
std::string violation_in(const TableSpec& table, std::string_view key, base::ByteSpan payload) {
  const std::string reason = find_violation(*table.rules, table.collection, key, payload);
  const auto accepts = [&](const std::shared_ptr<const Rules>& rules) {
    return find_violation(*rules, table.collection, key, payload).empty();
  };
  return reason.empty() || std::ranges::any_of(table.also_valid, accepts) ? "" : reason;
}

// Writes one column's values.
class FieldWriter {
 public:
  FieldWriter(std::string_view type, const FieldColumn& field, std::size_t column,
              BatchBuilder& builder)
      : type_(type), field_(field), column_(column), builder_(builder) {}

  void add(CborItem record) {
    if (!field_.checked_by.empty() && !is_accepted(record)) {
      builder_.add_null(column_);
      return;
    }
    text_.clear();
    bool added = !field_.default_cbor.empty() && is_cbor_map(record) && !property_of(record) &&
                 take(CborItem(base::as_bytes(field_.default_cbor)));
    for (const FieldColumn::Path& path : field_.paths) {
      follow_path(record, path, [&](CborItem item) { added = added || take(item); });
    }
    if (!seen_.empty() || (field_.type == FieldColumn::Type::text_per_item && !text_.empty())) {
      seen_ = std::unordered_set<std::string_view>();  // clear() would keep a large table
      add_text(text_ += ']');
    } else if (!added) {
      builder_.add_null(column_);
    }
  }

 private:
  CborItem property_of(CborItem record) const { return record.member(field_.paths[0][0]); }

  bool is_accepted(CborItem record) const {
    const CborItem value = property_of(record);
    return !value || std::ranges::any_of(field_.checked_by, [&](const auto& rules) {
      return accepts_property(*rules, type_, field_.paths[0][0], value.encoded());
    });
  }

  // True once the column has its value.
  bool take(CborItem item) {
    switch (field_.type) {
      case FieldColumn::Type::text:
        return add_text(item.text());
      case FieldColumn::Type::integer:
        return add_integer(item.integer());
      case FieldColumn::Type::boolean:
        return add_integer(item.boolean());
      case FieldColumn::Type::time:
        return add_integer(record_time(item));
      case FieldColumn::Type::text_list:
        return take_list(item);
      case FieldColumn::Type::text_set:
        if (const auto text = item.text(); text && seen_.insert(*text).second) {
          append_element(*text);
        }
        return false;
      case FieldColumn::Type::blob:
        text_ = text_or_cid(item);
        return !text_.empty() && add_text(text_);
      case FieldColumn::Type::text_per_item: {
        if (!field_.item_key.empty() && !item.member(field_.item_key) && item.member("$type")) {
          return false;
        }
        std::string text;
        for (const FieldColumn::Path& path : field_.item_paths) {
          follow_path(item, path,
                      [&](CborItem leaf) { text = text.empty() ? text_or_cid(leaf) : text; });
        }
        append_element(text);
        return false;
      }
      case FieldColumn::Type::json:
        return !item.is_null() && !append_dag_cbor_json(text_, item.encoded()) && add_text(text_);
      case FieldColumn::Type::cid:
      case FieldColumn::Type::violation:
      case FieldColumn::Type::rkey:
        break;
    }
    return false;
  }

  bool take_list(CborItem item) {
    bool all_text = !item.encoded().empty();
    const bool is_array = item.for_each_element([&](CborItem element) {
      const auto text = element.text();
      all_text = all_text && text;
      append_element(text.value_or(""));
    });
    return is_array && all_text && add_text(text_ += text_.empty() ? "[]" : "]");
  }

  void append_element(std::string_view text) {
    text_ += text_.empty() ? '[' : ',';
    base::append_json_text(text_, text);
  }
  bool add_text(std::optional<std::string_view> text) {
    if (text) {
      builder_.add_bytes(column_, *text);
    }
    return text.has_value();
  }
  bool add_integer(std::optional<std::int64_t> value) {
    if (value) {
      builder_.add_i64(column_, *value);
    }
    return value.has_value();
  }

  std::string_view type_;  // of the records
  const FieldColumn& field_;
  std::size_t column_;
  BatchBuilder& builder_;
  std::string text_;
  std::unordered_set<std::string_view> seen_;
};

// Writes the CIDs of some rows, which it hashes together.
class CidWriter {
 public:
  CidWriter(const Batch& log, std::span<const std::uint32_t> rows, std::size_t column)
      : column_(column) {
    for (const std::uint32_t row : rows) {
      const bool has_record = is_materialization(log.columns[k_log_kind].value<std::uint8_t>(row));
      records_.push_back(has_record ? base::as_bytes(log.columns[k_log_payload].bytes(row))
                                    : base::ByteSpan());
    }
    digests_ = base::sha256_each(records_);
  }

  void add(BatchBuilder& builder) const {
    if (const std::size_t row = builder.rows(); !records_[row].empty()) {
      std::array<char, k_record_cid_chars> text{};
      builder.add_bytes(column_, {text.data(), write_record_cid(text.data(), digests_[row])});
    }
  }

 private:
  std::size_t column_;
  std::vector<base::ByteSpan> records_;
  std::vector<base::Sha256> digests_;
};

// In a table's log, the kind `account` stands for the deletion of an account.
std::string_view kind_in_table(const Batch& log, std::size_t row) {
  if (log.columns[k_log_kind].value<std::uint8_t>(row) == std::to_underlying(Kind::account)) {
    const base::ByteSpan payload = base::as_bytes(log.columns[k_log_payload].bytes(row));
    if (!is_account_deletion(payload)) {
      return MarkerBody::read(payload).is_hidden() ? "hidden" : "shown";
    }
  }
  return log.columns[k_log_kind].bytes(row);
}

ColumnType column_type_of(FieldColumn::Type type) {
  switch (type) {
    case FieldColumn::Type::integer:
      return ColumnType::int64;
    case FieldColumn::Type::boolean:
      return ColumnType::boolean;
    case FieldColumn::Type::time:
      return ColumnType::timestamp_us;
    default:
      return ColumnType::text;
  }
}

}  // namespace

Schema table_schema(const TableSpec& table, Face face) {
  Schema schema{{
      {.name = "uri"},
      {.name = "did", .repeated_text = true},
      {.name = "seq", .type = ColumnType::uint64, .role = ColumnRole::sequence},
      {.name = "witnessed_at", .type = ColumnType::timestamp_us},
  }};
  const auto add = [&](const std::vector<FieldColumn>& columns, bool on_request) {
    using enum FieldColumn::Type;
    for (const FieldColumn& column : columns) {
      schema.fields.push_back({.name = column.name,
                               .type = column_type_of(column.type),
                               .nullable = true,
                               .computed = on_request,
                               .on_request = on_request,
                               .text_list = column.type == text_list || column.type == text_set ||
                                            column.type == text_per_item});
    }
  };
  add(table.columns, false);
  if (face == Face::log) {
    schema.fields.push_back({.name = "kind", .repeated_text = true});
  }
  add(table.on_request, true);
  return schema;
}

TableRowMaker::TableRowMaker(const TableSpec& table, const Schema& schema,
                             const std::vector<std::string>& columns)
    : table_(table), schema_(schema), wanted_(model::project(schema, columns)) {}

const FieldColumn* TableRowMaker::field_at(std::size_t column) const {
  if (schema_.fields[column].on_request) {
    return &table_.on_request[column + table_.on_request.size() - schema_.fields.size()];
  }
  return column >= k_table_first_field && column - k_table_first_field < table_.columns.size()
             ? &table_.columns[column - k_table_first_field]
             : nullptr;
}

std::vector<std::string> TableRowMaker::log_columns() const {
  std::vector<std::string> names{"seq", "witnessed_at", "kind", "collection"};
  if (wanted_[k_table_uri] || wanted_[k_table_did]) {
    names.emplace_back("did");
  }
  bool needs_key = wanted_[k_table_uri];
  bool needs_record = false;
  for (std::size_t column = 0; column < wanted_.size(); ++column) {
    if (const FieldColumn* const field = wanted_[column] ? field_at(column) : nullptr) {
      needs_key = needs_key || field->type == FieldColumn::Type::violation ||
                  field->type == FieldColumn::Type::rkey;
      needs_record = true;
    }
  }
  if (needs_key) {
    names.emplace_back("rkey");
  }
  if (needs_record) {
    names.emplace_back("payload");
  }
  return names;
}

bool TableRowMaker::is_version(const Batch& log, std::size_t row) const {
  return is_materialization(log.columns[k_log_kind].value<std::uint8_t>(row)) &&
         log.columns[k_log_collection].bytes(row) == table_.collection;
}

bool TableRowMaker::changes_table(const Batch& log, std::size_t row, bool with_statuses) const {
  const auto kind = log.columns[k_log_kind].value<std::uint8_t>(row);
  if (is_commit(kind)) {
    return log.columns[k_log_collection].bytes(row) == table_.collection;
  }
  const base::ByteSpan payload = base::as_bytes(log.columns[k_log_payload].bytes(row));
  return ends_account(kind, payload) ||
         (with_statuses && kind == std::to_underlying(Kind::account) &&
          MarkerBody::read(payload).active.has_value());
}

Batch TableRowMaker::make(const Batch& log, std::span<const std::uint32_t> rows) const {
  // Only the wanted columns are built, since a builder fills all others with nulls.
  struct Memory {
    Schema schema;
    Batch batch;
  };
  const auto memory = std::make_shared<Memory>();
  std::vector<std::size_t> built;
  for (std::size_t column = 0; column < wanted_.size(); ++column) {
    if (wanted_[column]) {
      built.push_back(column);
      memory->schema.fields.push_back(schema_.fields[column]);
    }
  }
  BatchBuilder builder(memory->schema);
  std::vector<FieldWriter> fields;
  std::optional<std::size_t> kind_at;
  std::optional<std::size_t> violation_at;
  std::vector<std::size_t> keys_at;
  std::optional<CidWriter> cids;
  for (std::size_t i = 0; i < built.size(); ++i) {
    const FieldColumn* const field = field_at(built[i]);
    if (field != nullptr && field->type == FieldColumn::Type::cid) {
      cids.emplace(log, rows, i);
    } else if (field != nullptr && field->type == FieldColumn::Type::violation) {
      violation_at = i;
    } else if (field != nullptr && field->type == FieldColumn::Type::rkey) {
      keys_at.push_back(i);
    } else if (field != nullptr) {
      fields.emplace_back(table_.collection, *field, i, builder);
    } else if (built[i] >= k_table_first_field) {
      kind_at = i;
    }
  }
  const std::vector<Column>& from = log.columns;
  std::string uri;
  for (const std::uint32_t row : rows) {
    std::size_t next = 0;
    if (wanted_[k_table_uri]) {
      builder.add_bytes(next++, record_uri(from[k_log_did].bytes(row), table_.collection,
                                           from[k_log_rkey].bytes(row), uri));
    }
    if (wanted_[k_table_did]) {
      builder.add_bytes(next++, from[k_log_did].bytes(row));
    }
    if (wanted_[k_table_seq]) {
      builder.add_u64(next++, from[k_log_seq].value<std::uint64_t>(row));
    }
    if (wanted_[k_table_witnessed_at]) {
      builder.add_i64(next, from[k_log_witnessed_at].value<std::int64_t>(row));
    }
    for (FieldWriter& field : fields) {
      field.add(CborItem(base::as_bytes(from[k_log_payload].bytes(row))));
    }
    for (const std::size_t at : keys_at) {
      builder.add_bytes(at, from[k_log_rkey].bytes(row));
    }
    if (cids) {
      cids->add(builder);
    }
    if (violation_at && is_materialization(from[k_log_kind].value<std::uint8_t>(row))) {
      const std::string violation = violation_in(table_, from[k_log_rkey].bytes(row),
                                                 base::as_bytes(from[k_log_payload].bytes(row)));
      if (!violation.empty()) {
        builder.add_bytes(*violation_at, violation);
      }
    }
    if (kind_at) {
      builder.add_bytes(*kind_at, kind_in_table(log, row));
    }
    builder.end_row();
  }
  memory->batch = builder.finish();
  Batch out{&schema_, rows.size(), std::vector<Column>(wanted_.size()), memory, {}};
  for (std::size_t i = 0; i < built.size(); ++i) {
    out.columns[built[i]] = memory->batch.columns[i];
  }
  return out;
}

}  // namespace varve::jss
