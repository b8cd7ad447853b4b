// SPDX-License-Identifier: MIT OR Apache-2.0
#include "sql.hpp"

#include <deque>

#include "base/text_coding.hpp"
#include "exports/export_parquet.hpp"
#include "query/distinct_names.hpp"
#include "query/sql.hpp"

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

// Collects a result. The calls of SqlSink come without the GIL; all others need it.
class ResultRows final : public query::SqlSink {
 public:
  Result<void> columns(std::span<const std::string> names) override {
    names_ = query::distinct_names(names);
    return {};
  }
  void warning(const std::string& text) override { warnings_.push_back(text); }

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
    return py::make_tuple(names_, rows_, warnings_);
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
};

}  // namespace

py::tuple run_statement(query::StoreSource source, const std::string& statement,
                        const std::optional<std::string>& duckdb_installation,
                        FindingSink& findings) {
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
    // Both engines turn an interruption into an error of their own, so it is remembered here.
    bool interrupted = false;
    SignalPoll signals(true);
    const base::InterruptScope scope([&] { return interrupted = interrupted || signals(); });
    auto verdict = duckdb_installation
                       ? query::run_duckdb_sql(tables->source(), statement, findings, rows)
                       : query::run_sql(*tables, statement, findings, rows);
    base::interruption_point();
    unwrap(std::move(verdict));
  }
  return rows.finish();
}

}  // namespace varve::python
