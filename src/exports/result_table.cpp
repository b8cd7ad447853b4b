// SPDX-License-Identifier: MIT OR Apache-2.0
// A value is kept as a letter for its type, followed by its bytes.
#include "exports/result_table.hpp"

#include <array>
#include <bit>
#include <cerrno>

#include "base/format.hpp"
#include "encoders/arrow/arrow_layout.hpp"
#include "encoders/arrow/owned_array.hpp"
#include "encoders/column_traits.hpp"
#include "exports/result_column.hpp"
#include "query/distinct_names.hpp"

namespace varve::exports {

namespace {

constexpr std::size_t k_result_part_bytes = std::size_t{2} << 20;

struct EncodeResultValue {
  std::string& out;
  void operator()(std::monostate) const { out.assign(1, 'n'); }
  void operator()(std::string_view text) const { out.assign(1, 't').append(text); }
  void operator()(query::SqlBlob blob) const { out.assign(1, 'b').append(blob.bytes); }
  void operator()(auto number) const {
    out.assign(1 + sizeof number, std::is_integral_v<decltype(number)> ? 'i' : 'r');
    base::store_le(out.data() + 1, std::bit_cast<std::uint64_t>(number));
  }
};

// Null if a value does not have the type.
std::shared_ptr<ResultColumn> as_type(const Batch& part, std::size_t at, query::ResultType type) {
  auto column = std::make_shared<ResultColumn>(type);
  for (std::size_t row = 0; row < part.rows; ++row) {
    if (!column->add(ResultTable::value(part.columns[at], row))) {
      return nullptr;
    }
  }
  return column;
}

struct ResultStream {
  std::unique_ptr<const ResultTable> table;
  std::size_t next = 0;

  int fill(ArrowSchema* out) const {
    table->export_schema(out);
    return 0;
  }
  int fill(ArrowArray* out) {
    *out = {};
    if (next == table->parts()) {
      return 0;
    }
    return table->export_part(next++, out) ? 0 : EIO;
  }
  template <class Out>
  static int get(ArrowArrayStream* stream, Out* out) try {
    return static_cast<ResultStream*>(stream->private_data)->fill(out);
  } catch (const std::bad_alloc&) {
    return ENOMEM;
  }
};

}  // namespace

Result<void> ResultTable::columns(std::span<const std::string> names) {
  for (const std::string& name : query::distinct_names(names)) {
    schema_.fields.push_back({.name = name, .type = ColumnType::bytes});
  }
  types_.resize(names.size());
  builder_ = std::make_unique<BatchBuilder>(schema_);
  kept_ = std::make_unique<query::KeptBatches>(
      schema_, std::vector(names.size(), true), directory_,
      directory_.empty() ? SIZE_MAX : query::KeptBatches::k_default_memory_bytes);
  return {};
}

Result<bool> ResultTable::row(std::span<const query::SqlValue> values) {
  constexpr std::size_t k_max_value_bytes = std::size_t{1} << 30;  // Arrow's offsets have 31 bits
  for (std::size_t i = 0; i < values.size(); ++i) {
    std::visit(EncodeResultValue{encoded_}, values[i]);
    if (encoded_.size() > k_max_value_bytes) {
      return fail(ErrorCode::limit, "sql",
                  "a value of " + schema_.fields[i].name + " exceeds 1 GiB");
    }
    builder_->add_bytes(i, encoded_);
  }
  builder_->end_row();
  if (builder_->data_bytes() >= k_result_part_bytes) {
    VARVE_TRY(end_part());
  }
  return true;
}

Result<void> ResultTable::end_part() {
  if (builder_->rows() != 0 && !kept_->add(builder_->finish())) {
    return fail(ErrorCode::io, "scratch",
                "cannot keep the result here; choose another directory with --scratch-dir",
                directory_);
  }
  return {};
}

Result<void> ResultTable::finish() {
  using enum query::ResultKind;
  constexpr std::array k_fallbacks{integer, real, bytes, text};
  VARVE_TRY(end_part());
  const std::vector<query::ResultType> expected = types_;
  std::vector<std::size_t> tried(types_.size());
  // Goes round until all parts have passed since the last change.
  for (std::size_t number = 0, passed = 0; passed < parts(); ++number, ++passed) {
    VARVE_ASSIGN(const Batch rows, part(number % parts()));
    for (std::size_t i = 0; i < types_.size(); ++i) {
      for (; !as_type(rows, i, types_[i]); passed = 0) {
        types_[i] = {k_fallbacks.at(tried[i]++)};
      }
    }
  }
  for (std::size_t i = 0; i < types_.size(); ++i) {
    // Integers among fractions are no surprise.
    if (tried[i] != 0 && (types_[i].kind != real || expected[i].kind != integer)) {
      VARVE_TRY(warn_of_odd_value(i, expected[i]));
    }
  }
  return {};
}

// SQLite expects an integer wherever it knows nothing. Such a column is odd only if it is mixed.
Result<void> ResultTable::warn_of_odd_value(std::size_t column, query::ResultType expected) {
  constexpr std::size_t k_max_quoted_bytes = 60;
  const bool is_unknown = expected.kind == query::ResultKind::integer && expected.list_depth == 0;
  std::array<std::uint64_t, std::variant_size_v<query::SqlValue>> counts{};
  std::array<std::string, counts.size()> samples;
  std::string scratch;
  std::uint64_t values = 0;
  for (std::size_t number = 0; number < parts(); ++number) {
    VARVE_ASSIGN(const Batch rows, part(number));
    for (std::size_t row = 0; row < rows.rows; ++row) {
      const query::SqlValue one = value(rows.columns[column], row);
      if (!std::holds_alternative<std::monostate>(one) &&
          (is_unknown || !ResultColumn(expected).add(one))) {
        ++values;
        if (counts[one.index()]++ == 0) {
          samples[one.index()] = result_text(one, scratch).substr(0, k_max_quoted_bytes);
        }
      }
    }
  }
  const auto* const rarest = std::ranges::min_element(
      counts, {}, [](std::uint64_t count) { return count == 0 ? UINT64_MAX : count; });
  if (values != 0 && (!is_unknown || *rarest != values)) {
    warnings.push_back(base::format(
        "the column {} has the type {}, because its values do not all fit one other type, such as "
        "'{}'; cast the column, or leave such rows out",
        schema_.fields[column].name, traits_of(types_[column].kind).duckdb,
        output::as_valid_utf8(samples[static_cast<std::size_t>(rarest - counts.data())], scratch)));
  }
  return {};
}

Result<Batch> ResultTable::part(std::size_t number) const {
  VARVE_ASSIGN(auto rows, kept_->at(number));
  return std::move(rows).value_or(Batch());
}

query::SqlValue ResultTable::value(const Column& column, std::size_t row) {
  const std::string_view encoded = column.bytes(row);
  switch (encoded[0]) {
    case 'i':
      return std::bit_cast<std::int64_t>(base::u64le(&encoded[1]));
    case 'r':
      return std::bit_cast<double>(base::u64le(&encoded[1]));
    case 't':
      return encoded.substr(1);
    case 'b':
      return query::SqlBlob{encoded.substr(1)};
    default:
      return {};
  }
}

void ResultTable::export_schema(ArrowSchema* out) const {
  output::make_arrow_schema(out, "", "+s", types_.size());
  for (std::size_t i = 0; i < types_.size(); ++i) {
    export_result_type(types_[i], schema_.fields[i].name, out->children[i]);
  }
}

Result<void> ResultTable::export_part(std::size_t number, ArrowArray* out) const {
  VARVE_ASSIGN(const Batch rows, part(number));
  output::OwnedArrowArray built;
  output::make_arrow_array(&built.array, rows.rows, nullptr, {nullptr}, types_.size());
  for (std::size_t i = 0; i < types_.size(); ++i) {
    as_type(rows, i, types_[i])->export_array(built.array.children[i]);
  }
  *out = std::exchange(built.array, {});
  return {};
}

void export_result_stream(std::unique_ptr<const ResultTable> table, ArrowArrayStream* out) {
  *out = {ResultStream::get<ArrowSchema>, ResultStream::get<ArrowArray>,
          [](ArrowArrayStream*) { return "cannot read the result of the statement"; },
          [](ArrowArrayStream* stream) {
            delete static_cast<ResultStream*>(stream->private_data);
            stream->release = nullptr;
          },
          new ResultStream{std::move(table)}};
}

}  // namespace varve::exports
