// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/diff.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "engine/batch_slice.hpp"
#include "model/column_types.hpp"
#include "model/unit_cache.hpp"
#include "store/row_stream.hpp"

namespace varve::store {

namespace {

// How far ahead a common row is looked for, on each side.
constexpr std::size_t k_window_rows = 20'000;
constexpr std::size_t k_window_bytes = std::size_t{32} << 20;

bool identifies_row(const Field& field) {
  return field.role != ColumnRole::position && field.role != ColumnRole::derived;
}

// The values of a column from one row on.
struct ColumnTail {
  const Column& column;
  std::size_t first;
  std::size_t width;  // 0 for text and bytes

  bool is_null(std::size_t row) const {
    return column.layout == Column::Layout::absent || column.is_null(first + row);
  }
  std::string_view fixed(std::size_t row, std::size_t rows, std::size_t bytes) const {
    return {static_cast<const char*>(column.values) + (first + row) * bytes, rows * bytes};
  }
  std::string_view value(std::size_t row) const {
    return width != 0 ? fixed(row, 1, width) : column.bytes(first + row);
  }
};

// Compares whole arrays. False also where the layouts do not allow that.
bool same_arrays(const ColumnTail& a, const ColumnTail& b, std::size_t rows) {
  const auto same = [](std::string_view x, std::string_view y) {
    return x.size() == y.size() && (x.data() == y.data() || x == y);
  };
  if (a.column.layout != b.column.layout || a.column.validity != nullptr ||
      b.column.validity != nullptr || a.column.dictionary != b.column.dictionary) {
    return false;
  }
  if (a.column.layout == Column::Layout::variable) {
    const std::uint32_t* const x = a.column.offsets + a.first;
    const std::uint32_t* const y = b.column.offsets + b.first;
    return same({a.column.data + x[0], x[rows] - x[0]}, {b.column.data + y[0], y[rows] - y[0]}) &&
           (x == y || std::equal(x, x + rows, y, [&](std::uint32_t i, std::uint32_t j) {
              return i - x[0] == j - y[0];
            }));
  }
  const std::size_t bytes = a.column.layout == Column::Layout::fixed         ? a.width
                            : a.column.layout == Column::Layout::dictionary8 ? 1
                                                                             : 4;
  return a.column.layout == Column::Layout::absent ||
         same(a.fixed(0, rows, bytes), b.fixed(0, rows, bytes));
}

// The number of rows that are equal in both batches, from the given rows on.
std::size_t equal_rows(const Batch& a, std::size_t first_a, const Batch& b, std::size_t first_b) {
  std::size_t rows = std::min(a.rows - first_a, b.rows - first_b);
  for (std::size_t i = 0; i < a.columns.size() && rows != 0; ++i) {
    const Field& field = a.schema->fields[i];
    const ColumnTail x{a.columns[i], first_a, model::width_of(field.type)};
    const ColumnTail y{b.columns[i], first_b, x.width};
    if (!identifies_row(field) || same_arrays(x, y, rows)) {
      continue;
    }
    std::size_t row = 0;
    while (row < rows && x.is_null(row) == y.is_null(row) &&
           (x.is_null(row) || x.value(row) == y.value(row))) {
      ++row;
    }
    rows = row;
  }
  return rows;
}

class SharingQueue final : public BatchSink {
 public:
  SharingQueue(BatchSink& next, model::UnitCache& cache) : next_(next), cache_(cache) {}
  Result<bool> consume(Batch batch) override { return next_.consume(std::move(batch)); }
  model::UnitCache* unit_cache() override { return &cache_; }

 private:
  BatchSink& next_;
  model::UnitCache& cache_;
};

// An unambiguous encoding of the columns that identify a row.
std::string diff_key(const Batch& batch, std::size_t row) {
  std::string key;
  for (std::size_t i = 0; i < batch.columns.size(); ++i) {
    const Field& field = batch.schema->fields[i];
    const Column& column = batch.columns[i];
    if (!identifies_row(field)) {
      continue;
    }
    const bool null = column.layout == Column::Layout::absent || column.is_null(row);
    key += null ? '-' : '+';
    if (const std::size_t width = model::width_of(field.type); !null && width != 0) {
      key.append(static_cast<const char*>(column.values) + row * width, width);
    } else if (!null) {
      key += std::to_string(column.bytes(row).size()) + ':';
      key += column.bytes(row);
    }
  }
  return key;
}

struct DiffRow {
  std::shared_ptr<const Batch> batch;
  std::size_t row = 0;
  std::string key;
};

// The rows of one store, with a searchable window of those ahead.
class DiffSide {
 public:
  // `census`, which may be null, gets each batch.
  DiffSide(const DiffInput& input, const ScanRequest& request, model::UnitCache& units,
           model::StateCensus* census)
      : findings_(input.findings),
        census_(census),
        stream_([&input, &request, &units](BatchSink& sink, FindingSink& findings) {
          SharingQueue queue(sink, units);
          return input.view->scan(request, queue, findings);
        }) {}

  // Consumes the equal rows at the front of both sides, unless a window is in use.
  std::uint64_t skip_equal(DiffSide& other) {
    std::uint64_t skipped = 0;
    while (rows_.empty() && other.rows_.empty() && fill_batch() && other.fill_batch() &&
           batch_->columns.size() == other.batch_->columns.size()) {
      const std::size_t rows = equal_rows(*batch_, next_row_, *other.batch_, other.next_row_);
      if (rows == 0) {
        break;
      }
      next_row_ += rows;
      other.next_row_ += rows;
      skipped += rows;
    }
    return skipped;
  }

  // True if there is a row at the front.
  bool fill_one() { return !rows_.empty() || read(); }
  void fill_window() {
    while (rows_.size() < k_window_rows && bytes_ < k_window_bytes && read()) {
    }
  }
  const std::deque<DiffRow>& rows() const { return rows_; }

  void pop() {
    if (taken_ < indexed_) {
      index_.erase({rows_.front().key, taken_});
    }
    bytes_ -= rows_.front().key.size();
    rows_.pop_front();
    ++taken_;
  }

  // How far from the front the first row with that key stands; the end of the window if none does.
  std::size_t find(std::string_view key) {
    const std::size_t end = taken_ + rows_.size();
    for (indexed_ = std::max(indexed_, taken_); indexed_ < end; ++indexed_) {
      index_.emplace(rows_[indexed_ - taken_].key, indexed_);
      ++search_steps_;
    }
    ++search_steps_;
    const auto found = index_.lower_bound({key, 0});
    return (found != index_.end() && found->first == key ? found->second : end) - taken_;
  }

  std::uint64_t search_steps() const { return search_steps_; }
  bool failed() const { return error_.has_value(); }
  // The result of the scan, once its last row has been read.
  Result<Verdict> outcome() const {
    return error_ ? Result<Verdict>(std::unexpect, *error_) : stream_.verdict();
  }

 private:
  // True if the current batch has a row left.
  bool fill_batch() {
    while (!error_ && (batch_ == nullptr || next_row_ == batch_->rows)) {
      auto next = stream_.next(findings_);
      if (!next) {
        error_ = std::move(next).error();
        return false;
      }
      std::optional<Batch>& batch = *next;
      if (!batch) {
        return false;
      }
      batch_ = std::make_shared<const Batch>(*std::move(batch));
      next_row_ = 0;
      if (auto added = census_ != nullptr ? census_->add(*batch_) : Result<void>(); !added) {
        error_ = std::move(added).error();
      }
    }
    return !error_;
  }

  bool read() {
    if (!fill_batch()) {
      return false;
    }
    rows_.push_back({batch_, next_row_, diff_key(*batch_, next_row_)});
    bytes_ += rows_.back().key.size();
    ++next_row_;
    return true;
  }

  FindingSink& findings_;
  model::StateCensus* census_;
  RowStream stream_;
  std::optional<Error> error_;
  std::shared_ptr<const Batch> batch_;
  std::size_t next_row_ = 0;
  std::deque<DiffRow> rows_;
  std::size_t bytes_ = 0;
  // Rows are numbered from the beginning of the scan.
  std::size_t taken_ = 0;
  std::size_t indexed_ = 0;  // up to this number the rows of the window are in the index
  std::set<std::pair<std::string_view, std::size_t>> index_;
  std::uint64_t search_steps_ = 0;
};

// How many rows to skip on each side to come to the nearest pair of equal rows; all of both windows
// if there is none.
std::pair<std::size_t, std::size_t> nearest_common(const DiffSide& a, DiffSide& b) {
  std::pair best{a.rows().size(), b.rows().size()};
  for (std::size_t i = 0; i < a.rows().size() && i < best.first + best.second; ++i) {
    const std::size_t j = b.find(a.rows()[i].key);
    if (j < b.rows().size() && i + j < best.first + best.second) {
      best = {i, j};
    }
  }
  return best;
}

// Counts a row that only `input` has, and passes it to the handler.
Result<void> report_row(bool in_a, const DiffInput& input, const DiffRow& row, Face face,
                        const RenderOptions& render, const DiffHandler& handler,
                        DiffSummary& summary) {
  ++(in_a ? summary.only_a : summary.only_b);
  if (handler) {
    std::string line;
    input.view->render(face, model::slice_batch(*row.batch, row.row, 1), render, line);
    VARVE_ASSIGN(const bool more, handler(in_a, std::string_view(line).substr(0, line.find('\n'))));
    summary.stopped = summary.stopped || !more;
  }
  return {};
}

Result<DiffSummary> with_verdict(DiffSummary summary, const DiffSide& a, const DiffSide& b) {
  VARVE_ASSIGN(const Verdict verdict_a, a.outcome());
  VARVE_ASSIGN(const Verdict verdict_b, b.outcome());
  summary.verdict = worse(verdict_a, verdict_b);
  summary.search_steps = a.search_steps() + b.search_steps();
  return summary;
}

class ValueDiff {
 public:
  ValueDiff(const RenderOptions& render, const DiffHandler& handler)
      : render_(render), handler_(handler) {}

  Result<void> compare(const Json& a, const Json& b, const std::string& path) {
    if (a.as_object() != nullptr && b.as_object() != nullptr) {
      return objects(*a.as_object(), *b.as_object(), path);
    }
    if (a.as_array() != nullptr && b.as_array() != nullptr) {
      return arrays(*a.as_array(), *b.as_array(), path);
    }
    if (a.text() == b.text()) {
      return {};
    }
    VARVE_TRY(report(true, a, path));
    return report(false, b, path);
  }

 private:
  static std::string below(std::string path, std::string_view key) {
    path += '/';
    for (const char c : key) {
      path += c == '~' ? "~0" : c == '/' ? "~1" : std::string(1, c);
    }
    return path;
  }

  Result<void> objects(const Json::Object& a, const Json::Object& b, const std::string& path) {
    std::map<std::string_view, const Json*> unmatched;
    for (const auto& [key, value] : b) {
      unmatched.emplace(key, &value);
    }
    for (const auto& [key, value] : a) {
      const auto other = unmatched.extract(key);
      VARVE_TRY(other ? compare(value, *other.mapped(), below(path, key))
                      : report(true, value, below(path, key)));
    }
    for (const auto& [key, value] : unmatched) {
      VARVE_TRY(report(false, *value, below(path, key)));
    }
    return {};
  }

  Result<void> arrays(const Json::Array& a, const Json::Array& b, const std::string& path) {
    std::size_t first = 0;
    std::size_t end_a = a.size();
    std::size_t end_b = b.size();
    while (first < std::min(end_a, end_b) && a[first].text() == b[first].text()) {
      ++first;
    }
    while (first < std::min(end_a, end_b) && a[end_a - 1].text() == b[end_b - 1].text()) {
      --end_a;
      --end_b;
    }
    for (std::size_t i = first; i < std::max(end_a, end_b); ++i) {
      const std::string at = below(path, std::to_string(i));
      VARVE_TRY(i < std::min(end_a, end_b) ? compare(a[i], b[i], at)
                                           : report(i < end_a, i < end_a ? a[i] : b[i], at));
    }
    return {};
  }

  Result<void> report(bool in_a, const Json& value, const std::string& path) {
    if (wanted_) {
      const Json line = Json::object().set("path", path).set("value", value);
      VARVE_ASSIGN(wanted_, handler_(in_a, line.text(render_.int64_as_string)));
    }
    return {};
  }

  const RenderOptions& render_;
  const DiffHandler& handler_;
  bool wanted_ = true;
};

}  // namespace

Result<void> diff_values(const Json& a, const Json& b, const RenderOptions& render,
                         const DiffHandler& handler) {
  return ValueDiff(render, handler).compare(a, b, "");
}

Result<DiffSummary> diff_content(const DiffInput& a, const DiffInput& b, const ScanRequest& request,
                                 const RenderOptions& render, const DiffHandler& handler) {
  // The state is sorted by the first three.
  constexpr std::array k_names{"did", "collection", "rkey", "payload"};
  const auto& fields = a.view->schema(Face::state).fields;
  std::vector<std::size_t> columns;
  for (const std::string_view name : k_names) {
    const auto found = std::ranges::find(fields, name, &Field::name);
    if (found == fields.end()) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "--content needs the records of accounts; for this format, use --only state");
    }
    columns.push_back(static_cast<std::size_t>(found - fields.begin()));
  }
  const auto compare = [&](const DiffRow& x, const DiffRow& y) {
    int order = 0;
    for (auto at = columns.begin(); at != columns.end() && order == 0; ++at) {
      order = x.batch->columns[*at].bytes(x.row).compare(y.batch->columns[*at].bytes(y.row));
    }
    return order;
  };
  model::UnitCache units;
  DiffSide side_a(a, request, units, nullptr);
  DiffSide side_b(b, request, units, nullptr);
  DiffSummary summary;
  while (std::max(side_a.fill_one(), side_b.fill_one()) && !side_a.failed() && !side_b.failed()) {
    const int order = side_a.rows().empty() ? 1
                      : side_b.rows().empty()
                          ? -1
                          : compare(side_a.rows().front(), side_b.rows().front());
    DiffSide& side = order < 0 ? side_a : side_b;
    if (order == 0) {
      side_a.pop();
      ++summary.same;
    } else {
      VARVE_TRY(report_row(order < 0, order < 0 ? a : b, side.rows().front(), Face::state, render,
                           handler, summary));
    }
    if (summary.stopped) {
      return summary;
    }
    side.pop();
  }
  return with_verdict(summary, side_a, side_b);
}

Result<DiffSummary> diff(const DiffInput& a, const DiffInput& b, const ScanRequest& request,
                         const RenderOptions& render, const DiffHandler& handler,
                         DiffCensus census) {
  model::StateCensus* const counting = request.face == Face::log ? census.census : nullptr;
  model::StateCensus* const counted = request.face == Face::state ? census.census : nullptr;
  const auto place = [&](const DiffSide& side) {
    const DiffRow& row = side.rows().front();
    return counted != nullptr ? counted->rows_before(*row.batch, row.row) : 0;
  };
  model::UnitCache units;
  DiffSide side_a(a, request, units, counting);
  DiffSide side_b(b, request, units, nullptr);
  DiffSummary summary;
  for (;;) {
    summary.same += side_a.skip_equal(side_b);
    // Both sides must be filled, whatever the first one returns.
    if (!std::max(side_a.fill_one(), side_b.fill_one()) || side_a.failed() || side_b.failed()) {
      break;
    }
    if (!side_a.rows().empty() && !side_b.rows().empty() &&
        side_a.rows().front().key == side_b.rows().front().key) {
      side_a.pop();
      side_b.pop();
      ++summary.same;
      continue;
    }
    side_a.fill_window();
    side_b.fill_window();
    auto [skip_a, skip_b] = nearest_common(side_a, side_b);
    while (skip_a + skip_b != 0) {
      const bool in_a = skip_b == 0 || (skip_a != 0 && place(side_a) <= place(side_b));
      DiffSide& side = in_a ? side_a : side_b;
      const DiffRow& row = side.rows().front();
      --(in_a ? skip_a : skip_b);
      if (counting != nullptr) {
        counting->exclude(*row.batch, row.row);
        summary.stopped = census.stop_if_abandoned && counting->abandoned();
      }
      VARVE_TRY(report_row(in_a, in_a ? a : b, row, request.face, render, handler, summary));
      if (summary.stopped) {
        return summary;
      }
      side.pop();
    }
  }
  return with_verdict(summary, side_a, side_b);
}

}  // namespace varve::store
