// SPDX-License-Identifier: MIT OR Apache-2.0
#include "bindings/python/scans/sql.hpp"

#include <deque>

#include "base/text_coding.hpp"
#include "exports/export_parquet.hpp"
#include "exports/result_table.hpp"
#include "query/distinct_names.hpp"
#include "query/session/sql.hpp"

namespace varve::python {

namespace {

struct ToPython {
  py::object operator()(std::monostate) const { return py::none(); }
  py::object operator()(std::int64_t value) const { return py::int_(value); }
  py::object operator()(double value) const { return py::float_(value); }
  py::object operator()(query::SqlBlob blob) const { return py::bytes(blob.bytes); }
  py::object operator()(std::string_view text) const {
    return base::is_utf8(text) ? py::object(py::str(text)) : py::object(py::bytes(text));
  }
};

// Borrows from the object.
query::SqlValue from_python(py::handle value) {
  if (py::isinstance<py::bytes>(value)) {
    return query::SqlBlob{std::string_view(py::reinterpret_borrow<py::bytes>(value))};
  }
  if (py::isinstance<py::str>(value)) {
    Py_ssize_t size = 0;
    const char* const text = PyUnicode_AsUTF8AndSize(value.ptr(), &size);
    return text != nullptr ? std::string_view(text, static_cast<std::size_t>(size))
                           : throw py::error_already_set();
  }
  if (py::isinstance<py::float_>(value)) {
    return value.cast<double>();
  }
  return value.is_none() ? query::SqlValue() : value.cast<std::int64_t>();
}

// _sql.py has checked the value, and has put a time's microseconds into a tuple.
query::SqlParameter parameter_of(py::handle value) {
  using query::SqlParameter;
  if (py::isinstance<py::list>(value)) {
    SqlParameter::List list;
    std::transform(value.begin(), value.end(), std::back_inserter(list), parameter_of);
    return {std::move(list)};
  }
  if (py::isinstance<py::tuple>(value)) {
    return {SqlParameter::Time{value[py::int_(0)].cast<std::int64_t>()}};
  }
  if (py::isinstance<py::bytes>(value)) {
    return {SqlParameter::Bytes{value.cast<std::string>()}};
  }
  return std::visit(
      [](auto plain) { return SqlParameter{std::move(plain)}; },
      value.cast<std::variant<std::monostate, bool, std::int64_t, double, std::string>>());
}

// Collects a result. The calls of SqlSink come without the GIL; all others need it.
class ResultRows final : public query::SqlSink {
 public:
  Result<void> columns(std::span<const std::string> names) override {
    names_ = query::distinct_names(names);
    return {};
  }
  void warning(const std::string& text) override { warnings_.push_back(text); }
  void types(std::span<const query::ResultType> types) override {
    types_.clear();
    for (const auto [kind, depth] : types) {
      types_.emplace_back(static_cast<std::uint8_t>(kind), depth);
    }
  }

  Result<bool> row(std::span<const query::SqlValue> values) override {
    for (query::SqlValue value : values) {
      if (auto* const text = std::get_if<std::string_view>(&value)) {
        *text = texts_.emplace_back(*text);
      } else if (auto* const blob = std::get_if<query::SqlBlob>(&value)) {
        blob->bytes = texts_.emplace_back(blob->bytes);
      }
      pending_.push_back(value);
    }
    if (pending_.size() >= k_max_pending_values) {
      base::interruption_point();
      const WithGil locked;
      convert_pending();
    }
    return true;
  }

  py::tuple finish() {
    convert_pending();
    return py::make_tuple(names_, rows_, warnings_, types_);
  }

 private:
  // Taking the GIL from a busy thread costs 5 ms, about as much as converting this many values.
  static constexpr std::size_t k_max_pending_values = 1 << 16;

  void convert_pending() {
    for (std::size_t first = 0; first < pending_.size(); first += names_.size()) {
      const py::tuple values(names_.size());
      for (std::size_t i = 0; i < names_.size(); ++i) {
        values[i] = std::visit(ToPython(), pending_[first + i]);
      }
      rows_.append(values);
    }
    pending_.clear();
    texts_.clear();
  }

  std::vector<std::string> names_;
  std::vector<std::string> warnings_;
  std::vector<query::SqlValue> pending_;  // complete rows, which point into texts_
  std::deque<std::string> texts_;
  py::list rows_;
  ResultTypes types_;
};

}  // namespace

py::tuple run_statement(query::StoreSource source, const std::string& statement,
                        const py::dict& parameters,
                        const std::optional<std::string>& duckdb_installation,
                        FindingSink& findings) {
  query::SqlParameters values;
  for (const auto& [name, value] : parameters) {
    values[name.cast<std::string>()] = parameter_of(value);
  }
  ResultRows rows;
  {
    const WithoutGil released;
    if (duckdb_installation) {
      exports::ExportOptions options;
      options.installation = *duckdb_installation;
      unwrap(exports::load_parquet_writer(options));
    }
    source.live = false;
    source.snapshot = std::make_shared<query::StatementSnapshot>();
    const auto tables = unwrap(query::StoreTables::open(std::move(source)));
    const auto engine = duckdb_installation ? query::SqlEngine::duckdb : query::SqlEngine::sqlite;
    const auto text =
        unwrap(query::complete_statement(tables->source(), statement, engine, values));
    // Both engines turn an interruption into an error of their own, so it is remembered here.
    bool interrupted = false;
    SignalPoll signals(true);
    const base::InterruptScope scope([&] { return interrupted = interrupted || signals(); });
    auto verdict = duckdb_installation
                       ? query::run_duckdb_sql(tables->source(), text, findings, rows)
                       : query::run_sql(*tables, text, findings, rows);
    base::interruption_point();
    unwrap(std::move(verdict));
  }
  return rows.finish();
}

void export_result(const std::vector<std::string>& names, const py::list& rows,
                   const ResultTypes& types, ArrowArrayStream* out) {
  auto table = std::make_unique<exports::ResultTable>("");
  std::vector<query::ResultType> expected;
  for (const auto& [kind, depth] : types) {
    expected.push_back(
        {std::min(query::ResultKind{kind}, query::ResultKind::time_unless_zero), depth});
  }
  table->types(expected);
  unwrap(table->columns(names));
  std::vector<query::SqlValue> values(names.size());
  for (const py::handle row : rows) {
    const auto cells = row.cast<py::tuple>();
    for (std::size_t i = 0; i < values.size(); ++i) {
      values[i] = from_python(cells[i]);
    }
    unwrap(table->row(values));
  }
  {
    const WithoutGil released;
    unwrap(table->finish());
  }
  for (const std::string& warning : table->warnings) {
    if (PyErr_WarnEx(PyExc_UserWarning, warning.c_str(), 1) != 0) {
      throw py::error_already_set();
    }
  }
  exports::export_result_stream(std::move(table), out);
}

}  // namespace varve::python
