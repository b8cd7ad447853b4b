// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/export_resume.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/words.hpp"
#include "engine/batch_slice.hpp"
#include "engine/function_sink.hpp"
#include "model/column_types.hpp"
#include "model/extra_columns.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "varve/json.hpp"

namespace varve::exports {

namespace {

constexpr std::chrono::seconds k_keep_every{5};

std::unexpected<Error> changed() {
  return fail(ErrorCode::invalid_argument, std::string(k_changed),
              "--resume: the store has changed since the partial export was written; pass --force "
              "to start again");
}

}  // namespace

void RowsDigest::add(const Batch& batch, std::size_t rows) {
  for (std::size_t i = 0; i < batch.columns.size(); ++i) {
    if (columns_.size() == i) {
      columns_.emplace_back();
    }
    if (batch.columns[i].layout != Column::Layout::absent) {
      filled_end_ = std::max(filled_end_, i + 1);
      add(columns_[i], batch.columns[i], model::width_of(batch.schema->fields[i].type), rows);
    }
  }
}

// Whatever the layout, the same values give the same bytes.
void RowsDigest::add(OfColumn& hash, const Column& column, std::size_t width, std::size_t rows) {
  constexpr std::uint32_t k_null = UINT32_MAX;
  lengths_.assign(rows, static_cast<std::uint32_t>(width));
  const char* const fixed = static_cast<const char*>(column.values);
  std::string_view values;
  if (width != 0 && column.validity == nullptr) {
    values = {fixed, rows * width};
  } else if (column.layout == Column::Layout::variable && column.validity == nullptr) {
    const std::uint32_t* const at = column.offsets;
    std::transform(at, at + rows, at + 1, lengths_.begin(), [](auto a, auto b) { return b - a; });
    values = {column.data + at[0], at[rows] - at[0]};
  } else {
    values_.clear();
    for (std::size_t row = 0; row < rows; ++row) {
      if (column.is_null(row)) {
        lengths_[row] = k_null;
      } else if (width != 0) {
        values_.append(fixed + row * width, width);
      } else {
        const std::string_view value = column.bytes(row);
        lengths_[row] = static_cast<std::uint32_t>(value.size());
        values_ += value;
      }
    }
    values = values_;
  }
  hash.values.update(base::as_bytes(values));
  hash.lengths.update(std::as_bytes(std::span(lengths_)));
}

std::uint64_t RowsDigest::value_of_first(std::size_t columns) const {
  std::string all;
  for (std::size_t i = 0; i < columns; ++i) {
    const OfColumn& column = columns_[i];
    all += base::format("{:x} {:x} ", column.values.digest(), column.lengths.digest());
  }
  return base::xxh3_64(base::as_bytes(all));
}

std::uint64_t RowsDigest::value() const { return value_of_first(columns_.size()); }

bool RowsDigest::matches(std::string_view stored) const {
  for (std::size_t columns = filled_end_; columns <= columns_.size(); ++columns) {
    if (stored.starts_with(base::format("{:016x}", value_of_first(columns)))) {
      return true;
    }
  }
  return false;
}

std::string RowsDigest::text() const { return base::format("{:016x}", value()); }

bool is_lexicons_table(const Schema& schema, const ScanRequest& request) {
  // Of an archive's own tables, only those of its stored lexicons have this column.
  return request.options.contains("lexicon") ||
         (request.options.contains(model::k_stored_tables_option) && schema.find("invalid") >= 0);
}

void add_lexicon_form(const Schema& schema, const ScanRequest& request,
                      std::vector<std::string>& form) {
  if (is_lexicons_table(schema, request)) {
    for (const Field& field : schema.fields) {
      // Stored identities must survive the addition of further columns on request.
      if (field.on_request && !base::lists_word(model::k_first_extra_columns, field.name)) {
        continue;
      }
      form.push_back(
          base::format("{}:{}:{}", field.name, static_cast<int>(field.type), field.text_list));
    }
  }
}

std::string export_identity(std::string_view to, const ScanRequest& request,
                            const std::vector<std::string>& form) {
  Json terms = Json::array();
  for (const FilterTerm& term : request.predicate.terms) {
    terms.push(term.name).push(term.value);
  }
  Json columns = Json::array();
  for (const std::string& name : request.columns) {
    columns.push(name);
  }
  Json options = Json::array();
  for (const auto& [name, value] : request.options) {
    if (name != model::k_stored_tables_option) {  // the store may have moved
      options.push(name).push(value);
    }
  }
  Json forms = Json::array();
  for (const std::string& text : form) {
    forms.push(text);
  }
  const auto number = [](const auto& value) { return value ? Json(*value) : Json(); };
  const Predicate& predicate = request.predicate;
  return Json::array()
      .push(to)
      .push(request.face == Face::state ? "state" : "log")
      .push(number(predicate.seq_first))
      .push(number(predicate.seq_last))
      .push(number(predicate.since_us))
      .push(number(predicate.until_us))
      .push(std::move(terms))
      .push(std::move(columns))
      .push(std::move(options))
      .push(std::move(forms))
      .push(request.limit)
      .push(request.reverse)
      .push(request.strict)
      .push(request.partial)
      .text();
}

bool lacks_only_galleries(StoreView& view, ScanRequest request, const ExportMark& mark) {
  if (std::ranges::none_of(request.columns, [](const std::string& name) {
        return name == "images" || name == "image_alts";
      })) {
    return false;
  }
  request.options[model::k_without_galleries_option] = "";
  request.mapper = nullptr;
  RowsDigest digest;
  std::uint64_t left = mark.rows;
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    const auto rows = static_cast<std::size_t>(std::min<std::uint64_t>(left, batch.rows));
    digest.add(batch, rows);
    left -= rows;
    return left != 0;
  });
  FindingList ignored(0);  // the export meets the same findings
  return view.scan(request, sink, ignored) && digest.matches(mark.digest);
}

ResumingSink::ResumingSink(BatchSink& next, ScanRequest& request, Plan plan)
    : next_(next), plan_(std::move(plan)) {
  gate_.behind = std::exchange(request.mapper, &gate_);
  kept_rows_ = plan_.from ? plan_.from->rows : 0;
  rows_ = plan_.skipped ? kept_rows_ : 0;
  gate_.open = rows_ == kept_rows_;
}

Result<void> ResumingSink::pass_over(Batch& batch) {
  const std::uint64_t left = plan_.from->rows - rows_;
  const auto passed = static_cast<std::size_t>(std::min<std::uint64_t>(left, batch.rows));
  rows_ += passed;
  digest_.add(batch, passed);
  if (passed == left) {
    differed_ = !plan_.recognised && !digest_.matches(plan_.from->digest);
    if (differed_) {
      return changed();
    }
    gate_.open = true;
  }
  batch = model::slice_batch(batch, passed, batch.rows - passed);
  return {};
}

Result<bool> ResumingSink::consume(Batch batch) {
  if (plan_.from && rows_ < plan_.from->rows) {
    VARVE_TRY(pass_over(batch));
  }
  bool more = true;
  const auto wants_stop = [this] {
    return plan_.keep && plan_.observer != nullptr && plan_.observer->wants_stop();
  };
  if (batch.rows != 0) {
    ExportMark behind{rows_ + batch.rows};
    if (plan_.from) {
      digest_.add(batch, batch.rows);
      behind.digest = plan_.skipped ? "-" : digest_.text();
      behind.digest += plan_.place ? " " + plan_.place() : "";
    }
    if (plan_.coming) {
      plan_.coming(behind);
    }
    if (gate_.behind != nullptr && batch.mapped.empty()) {
      gate_.behind->map(batch);
    }
    VARVE_ASSIGN(more, next_.consume(std::move(batch)));
    rows_ = behind.rows;
    reached_ = std::move(behind);
  }
  interrupted_ = wants_stop();
  if (interrupted_ || Clock::now() - kept_ >= k_keep_every) {
    VARVE_TRY(keep());
  }
  if (plan_.observer != nullptr) {
    plan_.observer->progress(rows_);
  }
  return more && !interrupted_;
}

Result<void> ResumingSink::keep() {
  if (plan_.keep && reached_.rows != 0) {
    VARVE_ASSIGN(kept_rows_, plan_.keep(reached_));
  }
  kept_ = Clock::now();
  return {};
}

Result<void> ResumingSink::end() const {
  return plan_.from && rows_ < plan_.from->rows && !interrupted_ ? changed() : Result<void>();
}

}  // namespace varve::exports
