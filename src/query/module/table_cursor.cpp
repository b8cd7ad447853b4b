// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/table_cursor.hpp"

#include <algorithm>
#include <limits>
#include <numeric>
#include <utility>

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "io/read_meter.hpp"
#include "store/damage_advice.hpp"

namespace varve::query {

namespace {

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
  zErrMsg = sqlite3_mprintf("%s", store::text_with_advice(error).c_str());
  return SQLITE_ERROR;
}

Cursor::Cursor(Table& table)
    : sqlite3_vtab_cursor{}, table_(table), first_bytes_read_(io::read_meter().bytes_read()) {
  table.unused_cursor_ = this;
}

// For each run of a subquery, SQLite opens a new cursor and then closes the previous one.
Cursor::~Cursor() {
  Cursor* const successor = std::exchange(table_.unused_cursor_, nullptr);
  if (successor != nullptr && successor != this) {
    successor->loops_ = std::move(loops_);
  }
}

int Cursor::filter(int plan_number, const char* plan_text, sqlite3_value** values) {
  return conclude(start_loop(plan_number, plan_text, values));
}

Result<void> Cursor::start_loop(int plan_number, const char* plan_text, sqlite3_value** values) {
  table_.unused_cursor_ = nullptr;
  stream_.reset();
  open_scan_.reset();
  counter_.reset();
  groups_.reset();
  copy_ = nullptr;
  Loop& loop = loops_[plan_number];
  if (loop.scans++ == 0) {
    loop.plan = ScanPlan::parse(plan_text);
    loop.first_bytes_read = first_bytes_read_;
    if (!table_.observer().checks_units) {
      VARVE_TRY(check_running_time_units(table_.connection(), table_.observer().shapes));
    }
  }
  VARVE_TRY(check_time_operands(table_.shape(), loop.plan, values));
  keep_arguments(loop.plan, values);
  note_operands(loop, values);
  if (!loop.copy) {
    if (!needs_copy(loop, values)) {
      return start_scan(loop.plan, values);
    }
    VARVE_TRY(make_copy(loop, values));
  }
  copy_ = loop.copy.get();
  VARVE_TRY(copy_->find(values));
  return advance();
}

// A copy has only the rows that pass the conditions which have not varied, so it goes when one
// does.
void Cursor::note_operands(Loop& loop, sqlite3_value** values) const {
  for (std::size_t i = 0; i < loop.plan.constraints.size(); ++i) {
    const Constraint& condition = loop.plan.constraints[i];
    const TableColumn& column = table_.shape().columns[condition.column];
    if (i == loop.varies.size()) {
      loop.operands.push_back(operand_signature(condition.op, values[i]));
      const bool is_key = condition.op == Operator::equal || column.pushdown == Pushdown::nothing;
      loop.varies.push_back(!loop.operands[i] ||
                            (is_key && !condition.literal && !column.is_argument));
    } else if (!loop.varies[i] && !condition.literal &&
               loop.operands[i] != operand_signature(condition.op, values[i])) {
      loop.varies[i] = true;
      loop.copy.reset();
    }
  }
}

bool Cursor::needs_copy(const Loop& loop, sqlite3_value** values) const {
  if (table_.observer().planning != nullptr || table_.observer().row_weight.has_value()) {
    return false;
  }
  bool narrow = false;  // the store can look the varying values up
  bool joined = false;  // only a copy can
  bool refers = false;  // they are references, whose cost the index shows in advance
  for (std::size_t i = 0; i < loop.varies.size(); ++i) {
    const Constraint& condition = loop.plan.constraints[i];
    const TableColumn& column = table_.shape().columns[condition.column];
    if (!loop.varies[i]) {
      continue;
    }
    if (column.is_argument) {
      return false;  // only a scan can apply it
    }
    narrow = narrow || table_.tables().looks_up(column);
    refers = refers || column.pushdown == Pushdown::reference;
    joined = joined || (condition.op == Operator::equal && sqlite3_value_frombind(values[i]) == 0);
  }
  if (!narrow) {
    return joined || loop.scans > 1;
  }
  if (joined && refers && reads_most_of_table(loop.plan, values)) {
    return true;
  }
  // One lookup of a busy account can cost a whole scan, which is wasted if more will follow.
  if (loop.scans == 1 && !(joined && table_.observer().open_scans.use_count() > 1)) {
    return false;
  }
  // Lookups go on until the statement has read half as much as a scan would.
  constexpr std::uint64_t k_max_lookups = 256;
  constexpr std::uint64_t k_bytes_per_lookup = std::uint64_t{16} << 20;  // scanned in as much time
  const std::uint64_t bytes = table_.tables().size().bytes;
  return loop.scans > std::max(k_max_lookups, bytes / k_bytes_per_lookup) ||
         ((bytes != 0 || loop.scans > 1) &&
          io::read_meter().bytes_read() - loop.first_bytes_read >= bytes / 2);
}

// The references to a popular subject take a scan to find, which a later copy would repeat.
bool Cursor::reads_most_of_table(const ScanPlan& plan, sqlite3_value** values) const {
  const auto request = table_request(table_.connection(), table_.shape(), plan, values);
  return request && request->expected_rows == 0 &&
         table_.tables().reads_most_bytes(table_.kind(), *request);
}

Result<void> Cursor::make_copy(Loop& loop, sqlite3_value** values) {
  ScanPlan whole = loop.plan;
  whole.direction = 0;
  whole.expected_rows = 0;
  for (std::size_t i = 0; i < loop.varies.size(); ++i) {
    if (loop.varies[i]) {
      whole.constraints[i].op = Operator::checked;
    }
  }
  // The sort for the index takes as much again, and a statement may have several copies.
  const std::uint64_t cache_bytes = table_.tables().source().request.max_memory_bytes / 8;
  auto copy = std::make_unique<TableCopy>(table_.shape(), loop.plan, loop.varies);
  VARVE_TRY(copy->begin(cache_bytes,
                        [this](sqlite3_context* result, std::size_t at) { column(result, at); }));
  VARVE_TRY(start_scan(whole, values));
  while (!at_end_) {
    VARVE_TRY(copy->add_row());
    VARVE_TRY(advance());
  }
  VARVE_TRY(copy->build_index());
  loop.copy = std::move(copy);
  return {};
}

Result<void> Cursor::start_scan(const ScanPlan& plan, sqlite3_value** values) {
  batch_ = {};
  row_ = 0;
  row_id_ = 0;
  at_end_ = true;
  direction_ = plan.direction;
  std::optional<TableRequest> request =
      table_request(table_.connection(), table_.shape(), plan, values);
  if (table_.observer().planning != nullptr) {
    return note(plan, request);
  }
  if (!request) {
    return {};
  }
  if (view_ == nullptr) {
    VARVE_ASSIGN(view_, table_.tables().view());
  }
  auto counted = counted_columns(table_.shape(), plan);
  if (table_.observer().row_weight && counted) {
    counter_ = std::make_unique<CountMapper>(*counted);
    request->mapper = counter_.get();
    request->keyed = false;
  }
  lines_wanted_ = table_.shape().columns.back().is_line && request->columns.back();
  VARVE_ASSIGN(stream_, table_.tables().start(view_, table_.kind(), *request));
  // A scan with a filter may have only one row.
  open_scan_ = request->predicate.terms.empty() ? table_.observer().open_scans : nullptr;
  at_end_ = false;
  return plan.ordered_by.empty() ? fetch() : fetch_groups(*std::move(counted));
}

Result<void> Cursor::note(const ScanPlan& plan, const std::optional<TableRequest>& request) {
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
    VARVE_ASSIGN(scan.plan, table_.tables().plan(table_.kind(), *request));
  }
  table_.observer().planning->push_back(std::move(scan));
  return {};
}

int Cursor::conclude(const Result<void>& outcome) {
  if (outcome) {
    return SQLITE_OK;
  }
  at_end_ = true;
  table_.observer().error = outcome.error();
  return table_.fail(outcome.error());
}

Result<std::optional<Batch>> Cursor::next_batch(TableStream& stream) {
  TableObserver& observer = table_.observer();
  JudgedFindings findings([&](Finding finding) { return observer.found(std::move(finding)); });
  auto batch = stream.next(findings);
  VARVE_TRY(findings.outcome);
  if (batch && !*batch) {
    observer.verdict = worse(observer.verdict, stream.verdict());
  }
  return batch;
}

// Scans to the end at once: SQLite wants the values in order.
Result<void> Cursor::fetch_groups(std::vector<OrderTerm> columns) {
  groups_ = std::make_unique<GroupCounts>(std::move(columns),
                                          table_.tables().source().request.max_memory_bytes / 4);
  for (;;) {
    VARVE_ASSIGN(const auto batch, next_batch(*stream_));
    if (!batch) {
      break;
    }
    for (const auto [row, count] : CountMapper::counts_of(*batch)) {
      VARVE_TRY(groups_->add(*batch, row, count));
    }
  }
  stream_.reset();
  open_scan_.reset();
  VARVE_TRY(groups_->sort());
  return next_group();
}

Result<void> Cursor::next_group() {
  VARVE_ASSIGN(const bool found, groups_->next());
  at_end_ = !found;
  ++row_id_;
  table_.observer().row_weight = groups_->count();
  return {};
}

void Cursor::weigh_row() {
  if (counter_) {
    table_.observer().row_weight = counts_[row_].count;
  }
}

Result<void> Cursor::fetch() {
  do {
    VARVE_ASSIGN(auto batch, next_batch(*stream_));
    if (!batch) {
      at_end_ = true;
      batch_ = {};
      stream_.reset();
      open_scan_.reset();
      return {};
    }
    batch_ = *std::move(batch);
  } while (batch_.rows == 0);
  row_ = 0;
  ++row_id_;
  sort_batch();
  if (counter_) {
    counts_ = CountMapper::counts_of(batch_);
    weigh_row();
  }
  if (lines_wanted_) {
    split_lines();
  }
  return {};
}

// Batches follow each other in order, but the rows of one need not.
void Cursor::sort_batch() {
  sorted_.clear();
  if (direction_ == 0) {
    return;
  }
  const auto* const keys =
      static_cast<const std::uint64_t*>(batch_.columns[*table_.shape().order].values);
  const auto before = [&](std::uint64_t a, std::uint64_t b) {
    return direction_ < 0 ? a > b : a < b;
  };
  if (!std::is_sorted(keys, keys + batch_.rows, before)) {
    sorted_.resize(batch_.rows);
    std::iota(sorted_.begin(), sorted_.end(), std::size_t{0});
    std::ranges::sort(sorted_, before, [&](std::size_t row) { return keys[row]; });
  }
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

int Cursor::next() { return conclude(advance()); }

Result<void> Cursor::advance() {
  if (copy_ != nullptr) {
    VARVE_ASSIGN(const bool found, copy_->next());
    at_end_ = !found;
    return {};
  }
  if (groups_) {
    return next_group();
  }
  if (++row_ < (counter_ ? counts_.size() : batch_.rows)) {
    ++row_id_;
    weigh_row();
    return {};
  }
  return fetch();
}

int Cursor::column(sqlite3_context* context, std::size_t at) const {
  const TableShape& shape = table_.shape();
  if (copy_ != nullptr && !shape.columns[at].is_argument) {
    copy_->give(context, at);
    return SQLITE_OK;
  }
  std::size_t row = row_ < sorted_.size() ? sorted_[row_] : row_;
  if (counter_ && !groups_) {
    row = counts_[row_].row;
  }
  if (groups_) {
    const std::optional<std::string>& text = groups_->value(at);
    text ? give_text(context, *text) : sqlite3_result_null(context);
  } else if (at < shape.schema->fields.size()) {
    give(context, shape.columns[at].type, batch_.columns[at], row);
  } else if (shape.columns[at].is_argument) {
    give_argument(context, at);
  } else if (shape.columns[at].is_line && row < lines_.size()) {
    give_text(context, lines_[row]);
  }
  return SQLITE_OK;
}

}  // namespace varve::query
