// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/table_cursor.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"

namespace varve::query {

namespace {

// Hands findings to the observer until it has had enough.
class Findings final : public FindingSink {
 public:
  Findings(TableObserver& observer, TableKind table) : observer_(observer), table_(table) {}
  void add(Finding finding) override {
    if (refusal) {
      return;
    }
    if (auto taken = observer_.found(table_, std::move(finding)); !taken) {
      refusal = std::move(taken).error();
    }
  }
  std::optional<Error> refusal;

 private:
  TableObserver& observer_;
  TableKind table_;
};

void give_unsigned(sqlite3_context* context, std::uint64_t value) {
  if (value <= static_cast<std::uint64_t>(std::numeric_limits<sqlite3_int64>::max())) {
    sqlite3_result_int64(context, static_cast<sqlite3_int64>(value));
    return;
  }
  // SQLite has no such integer; its digits are at least not another number.
  std::string digits;
  base::append_integer(digits, value);
  sqlite3_result_text(context, digits.data(), static_cast<int>(digits.size()), SQLITE_TRANSIENT);
}

void give_text(sqlite3_context* context, std::string_view text) {
  // Text that is none goes as the bytes it is: SQLite trusts what it is told.
  if (base::is_utf8(text)) {
    sqlite3_result_text64(context, text.data() == nullptr ? "" : text.data(), text.size(),
                          SQLITE_TRANSIENT, SQLITE_UTF8);
  } else {
    sqlite3_result_blob64(context, text.data(), text.size(), SQLITE_TRANSIENT);
  }
}

void give(sqlite3_context* context, ColumnType type, const Column& column, std::size_t row) {
  if (column.layout == Column::Layout::absent || column.is_null(row)) {
    sqlite3_result_null(context);
    return;
  }
  switch (type) {
    case ColumnType::boolean:
    case ColumnType::uint8:
      sqlite3_result_int(context, column.value<std::uint8_t>(row));
      break;
    case ColumnType::uint16:
      sqlite3_result_int(context, column.value<std::uint16_t>(row));
      break;
    case ColumnType::uint32:
      sqlite3_result_int64(context, column.value<std::uint32_t>(row));
      break;
    case ColumnType::uint64:
      give_unsigned(context, column.value<std::uint64_t>(row));
      break;
    case ColumnType::int64:
    case ColumnType::timestamp_us:
      sqlite3_result_int64(context, column.value<std::int64_t>(row));
      break;
    case ColumnType::text:
      give_text(context, column.bytes(row));
      break;
    case ColumnType::bytes: {
      const std::string_view bytes = column.bytes(row);
      sqlite3_result_blob64(context, bytes.data() == nullptr ? "" : bytes.data(), bytes.size(),
                            SQLITE_TRANSIENT);
      break;
    }
  }
}

}  // namespace

int Table::fail(const Error& error) {
  sqlite3_free(zErrMsg);
  zErrMsg = sqlite3_mprintf("%s", error.text().c_str());
  return SQLITE_ERROR;
}

int Cursor::filter(const char* plan_text, sqlite3_value** values) {
  stream_.reset();
  batch_ = {};
  row_ = 0;
  row_id_ = 0;
  at_end_ = true;
  const ScanPlan plan = ScanPlan::parse(plan_text);
  auto compiled = table_request(table_.connection(), table_.shape(), plan, values);
  if (!compiled) {
    return fail(compiled.error());
  }
  std::optional<TableRequest>& request = *compiled;
  if (table_.observer().planning() != nullptr) {
    return note(plan, request);
  }
  if (!request) {
    return SQLITE_OK;
  }
  if (view_ == nullptr) {
    auto view = table_.tables().view();
    if (!view) {
      return fail(view.error());
    }
    view_ = *std::move(view);
  }
  auto counted = counted_columns(table_.shape(), plan);
  counting_ = table_.observer().row_weight() != nullptr && counted;
  if (counting_) {
    counted_ = *std::move(counted);
    return fetch_counts(*std::move(request));
  }
  keep_arguments(plan, values);
  lines_wanted_ = table_.shape().columns.back().is_line && request->columns.back();
  auto stream = table_.tables().start(view_, table_.kind(), *request);
  if (!stream) {
    return fail(stream.error());
  }
  stream_ = *std::move(stream);
  at_end_ = false;
  return fetch();
}

int Cursor::note(const ScanPlan& plan, const std::optional<TableRequest>& request) {
  PlannedScan scan;
  scan.table = table_.kind();
  scan.countable = counted_columns(table_.shape(), plan).has_value();
  scan.empty = !request;
  if (request) {
    scan.predicate = request->predicate;
    for (std::size_t i = 0; i < request->columns.size(); ++i) {
      if (request->columns[i]) {
        scan.columns.push_back(table_.shape().columns[i].name);
      }
    }
    auto read = table_.tables().plan(table_.kind(), *request);
    if (!read) {
      return fail(read.error());
    }
    scan.plan = *std::move(read);
  }
  table_.observer().planning()->push_back(std::move(scan));
  return SQLITE_OK;
}

int Cursor::fail(const Error& error) {
  at_end_ = true;
  table_.observer().failed(error);
  return table_.fail(error);
}

// Scans to the end at once: SQLite wants the values in order.
int Cursor::fetch_counts(TableRequest request) {
  const CountMapper mapper(counted_);
  request.mapper = &mapper;
  request.keyed = false;
  auto stream = table_.tables().start(view_, table_.kind(), request);
  if (!stream) {
    return fail(stream.error());
  }
  RowCounts counts;
  Findings findings(table_.observer(), table_.kind());
  for (;;) {
    auto batch = (*stream)->next(findings);
    if (!batch || findings.refusal) {
      return fail(findings.refusal ? *findings.refusal : batch.error());
    }
    if (!*batch) {
      break;
    }
    if (!counts.add(**batch)) {
      table_.observer().too_many_values();
      return SQLITE_ERROR;
    }
  }
  table_.observer().ended((*stream)->verdict());
  counts_ = counts.take();
  row_id_ = 1;
  show_count();
  return SQLITE_OK;
}

// What the row stands for.
void Cursor::show_count() {
  at_end_ = count_at() == counts_.size();
  if (!at_end_) {
    *table_.observer().row_weight() = counts_[count_at()].second;
  }
}

int Cursor::fetch() {
  Findings findings(table_.observer(), table_.kind());
  do {
    auto batch = stream_->next(findings);
    if (!batch || findings.refusal) {
      return fail(findings.refusal ? *findings.refusal : batch.error());
    }
    if (!*batch) {
      at_end_ = true;
      batch_ = {};
      table_.observer().ended(stream_->verdict());
      stream_.reset();
      return SQLITE_OK;
    }
    batch_ = std::move(**batch);
  } while (batch_.rows == 0);
  row_ = 0;
  ++row_id_;
  if (lines_wanted_) {
    split_lines();
  }
  return SQLITE_OK;
}

void Cursor::split_lines() {
  lines_.clear();
  std::string_view rest = batch_.mapped;
  while (!rest.empty()) {
    const std::size_t end = rest.find('\n');
    lines_.push_back(rest.substr(0, end));
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
  }
}

void Cursor::keep_arguments(const ScanPlan& plan, sqlite3_value** values) {
  arguments_.clear();
  for (std::size_t i = 0; i < plan.constraints.size(); ++i) {
    const Constraint& constraint = plan.constraints[i];
    if (table_.shape().columns[constraint.column].is_argument && constraint.op == Operator::equal) {
      arguments_.emplace_back(constraint.column, text_of(values[i]));
    }
  }
}

// An argument is no property of a row: a condition that could not be pushed down must not be
// answered with what looks like one.
void Cursor::give_argument(sqlite3_context* context, std::size_t at) const {
  const auto found = std::ranges::find(arguments_, at, &decltype(arguments_)::value_type::first);
  if (found != arguments_.end()) {
    give_text(context, found->second);
    return;
  }
  const std::string& name = table_.shape().columns[at].name;
  const std::string message = "column " + name + " only takes a value: " + name + " = 'X' or " +
                              name + " in ('X', 'Y'), with other conditions joined by AND";
  sqlite3_result_error(context, message.c_str(), -1);
}

int Cursor::next() {
  if (counting_) {
    ++row_id_;
    show_count();
    return SQLITE_OK;
  }
  if (++row_ < batch_.rows) {
    ++row_id_;
    return SQLITE_OK;
  }
  return fetch();
}

int Cursor::column(sqlite3_context* context, std::size_t at) const {
  const TableShape& shape = table_.shape();
  if (counting_) {
    const auto value = std::ranges::find(counted_, at) - counted_.begin();
    const auto& text = counts_[count_at()].first[static_cast<std::size_t>(value)];
    text ? give_text(context, *text) : sqlite3_result_null(context);
  } else if (at < shape.schema->fields.size()) {
    give(context, shape.columns[at].type, batch_.columns[at], row_);
  } else if (shape.columns[at].is_argument) {
    give_argument(context, at);
  } else if (shape.columns[at].is_line && row_ < lines_.size()) {
    give_text(context, lines_[row_]);
  }
  return SQLITE_OK;
}

}  // namespace varve::query
