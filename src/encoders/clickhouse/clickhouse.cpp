// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/clickhouse/clickhouse.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <sstream>
#include <utility>

#include "base/start_thread.hpp"
#include "encoders/varint.hpp"

namespace varve::output {

namespace {

// A request ends here too, whatever the number of its rows.
constexpr std::size_t k_request_bytes = std::size_t{64} << 20;

bool is_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

std::string list(const Schema& schema, const std::vector<std::size_t>& columns, bool typed) {
  std::string out;
  for (const std::size_t at : columns) {
    const Field& field = schema.fields[at];
    out += (out.empty() ? "`" : ", `") + clickhouse_name(field) + "`";
    out += typed ? " " + clickhouse_type(field) : "";
  }
  return out;
}

// The type of each column in the reply to DESCRIBE, which is tab-separated with escaped quotes.
std::map<std::string, std::string> described_types(const std::string& reply) {
  std::map<std::string, std::string> types;
  std::istringstream lines(reply);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    std::string name;
    std::string type;
    if (std::getline(fields, name, '\t') && std::getline(fields, type, '\t')) {
      std::erase(type, '\\');
      types[name] = std::move(type);
    }
  }
  return types;
}

void append_header_text(std::string& out, const std::string& text) {
  append_varint(out, text.size());
  out += text;
}

}  // namespace

Result<std::string> quoted_clickhouse_name(const std::string& name) {
  const std::size_t dot = name.find('.');
  const std::string first = name.substr(0, dot);
  const std::string second = dot == name.npos ? "" : name.substr(dot + 1);
  if (!is_name(first) || (dot != name.npos && !is_name(second))) {
    return fail(
        ErrorCode::invalid_argument, "usage",
        "\"" + name +
            "\" is not a valid table name; use TABLE or DATABASE.TABLE with letters, digits and _");
  }
  return "`" + first + "`" + (dot == name.npos ? "" : ".`" + second + "`");
}

Result<std::string> create_statement(const ClickHouseTable& table) {
  VARVE_ASSIGN(const std::string name, quoted_clickhouse_name(table.name));
  for (const std::size_t at : table.key) {
    if (table.schema->fields[at].nullable) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "a key column must not be nullable: " + table.schema->fields[at].name);
    }
  }
  return "CREATE TABLE IF NOT EXISTS " + name + " (" + list(*table.schema, table.columns, true) +
         ") ENGINE = ReplacingMergeTree() ORDER BY (" + list(*table.schema, table.key, false) + ")";
}

Result<std::unique_ptr<ClickHouseSink>> ClickHouseSink::create(const ClickHouseTable& table,
                                                               int seq,
                                                               std::uint64_t rows_per_request,
                                                               ClickHousePost post) {
  VARVE_ASSIGN(const std::string name, quoted_clickhouse_name(table.name));
  std::unique_ptr<ClickHouseSink> sink(new ClickHouseSink);
  sink->table_ = table;
  sink->quoted_name_ = name;
  sink->seq_ = seq;
  sink->rows_per_request_ = rows_per_request;
  sink->post_ = std::move(post);
  return sink;
}

ClickHouseSink::~ClickHouseSink() = default;

// Servers before 21.11 ignore the types in the header, and newer ones demand the table's own
// spelling of them. So the types are compared here, and the header repeats the table's.
Result<void> ClickHouseSink::check_table() {
  VARVE_ASSIGN(const std::string reply, post_("DESCRIBE TABLE " + quoted_name_, ""));
  const auto described = described_types(reply);
  std::string types;
  types_checked_ = true;
  append_varint(header_, table_.columns.size());
  for (const std::size_t at : table_.columns) {
    const Field& field = table_.schema->fields[at];
    const auto found = described.find(clickhouse_name(field));
    if (found == described.end()) {
      types_checked_ = false;  // the server rejects the INSERT if the column is missing
    } else if (!clickhouse_type_fits(field, found->second)) {
      return fail(ErrorCode::invalid_argument, "clickhouse-type",
                  "column " + found->first + " of " + table_.name + " is " + found->second +
                      ", but its values are " + clickhouse_type(field) +
                      "; change the column, leave it out with --columns, or load a new table "
                      "with --create");
    }
    append_header_text(header_, clickhouse_name(field));
    append_header_text(types, found == described.end() ? clickhouse_type(field) : found->second);
  }
  header_ += types;
  return {};
}

Result<void> ClickHouseSink::insert(std::string body) {
  const std::string statement = "INSERT INTO " + quoted_name_ + " (" +
                                list(*table_.schema, table_.columns, false) + ") FORMAT RowBinary";
  if (!header_.empty()) {
    body.insert(0, header_);
    const auto typed = post_(statement + "WithNamesAndTypes", body);
    if (typed || typed.error().reason != k_clickhouse_unknown_format || !types_checked_) {
      VARVE_TRY(typed);
      return {};
    }
    body.erase(0, std::exchange(header_, {}).size());
  }
  VARVE_TRY(post_(statement, body));
  return {};
}

std::uint64_t ClickHouseSink::range_of(const Batch& batch) const {
  if (seq_ < 0) {
    return body_rows_ < rows_per_request_ ? range_ : range_ + 1;
  }
  const auto at = static_cast<std::size_t>(seq_);
  const bool narrow = batch.schema->fields[at].type == ColumnType::uint32;
  const std::uint64_t first = narrow ? batch.columns[at].value<std::uint32_t>(0)
                                     : batch.columns[at].value<std::uint64_t>(0);
  return first / rows_per_request_;
}

Result<bool> ClickHouseSink::consume(Batch batch) {
  if (batch.rows == 0) {
    return true;
  }
  const std::uint64_t range = range_of(batch);
  if (!body_.empty() && (range != range_ || body_.size() >= k_request_bytes)) {
    VARVE_TRY(send());
  }
  range_ = range;
  body_ += batch.mapped;
  body_rows_ += batch.rows;
  return true;
}

Result<void> ClickHouseSink::wait() { return sending_.valid() ? sending_.get() : Result<void>(); }

Result<void> ClickHouseSink::send() {
  VARVE_TRY(wait());
  rows_ += body_rows_;
  ++requests_;
  std::packaged_task<Result<void>()> request(
      [this, body = std::exchange(body_, {})]() mutable { return insert(std::move(body)); });
  auto outcome = request.get_future();
  VARVE_ASSIGN(sender_, base::start_thread(std::move(request)));
  sending_ = std::move(outcome);
  body_rows_ = 0;
  return {};
}

Result<void> ClickHouseSink::finish() {
  if (!body_.empty()) {
    VARVE_TRY(send());
  }
  return wait();
}

}  // namespace varve::output
