// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/landmark.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "engine/function_sink.hpp"
#include "model/extra_columns.hpp"

namespace varve::store {

namespace {

// A marker that returns less often than this passes for a landmark.
constexpr std::size_t k_recent_records = 1024;

bool needs_landmark(const model::CursorMaker& maker) {
  return !maker.has_sequence() && !maker.counts_rows();
}

// Passes on the cursor after each intact record in [first, last].
Result<void> visit_records(StoreView& view, const model::CursorMaker& maker,
                           const model::LogExtent& extent, std::uint64_t first, std::uint64_t last,
                           const std::function<void(const model::Cursor&)>& take) {
  ScanRequest request;
  request.threads = 1;
  // Unlike the option `from`, this filter seeks, and leaves out rows whose numbers damage hides.
  request.predicate.terms = {
      {std::string(model::k_number_column), std::to_string(first) + ".." + std::to_string(last)}};
  model::FunctionSink sink([&](const Batch& batch) {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      take(maker.after(batch, row, maker.number(batch, row, 0, extent), extent));
    }
    return true;
  });
  FindingList ignored(0);  // the reader's own scan reports what concerns it
  VARVE_TRY(view.scan(request, sink, ignored));
  return {};
}

}  // namespace

bool Landmark::is_new(std::uint64_t fingerprint) {
  if (recent_.size() == k_recent_records) {
    older_ = std::exchange(recent_, {});
  }
  return recent_.insert(fingerprint).second && !older_.contains(fingerprint);
}

std::optional<model::Cursor> Landmark::before(const model::Cursor& cursor) const {
  for (const std::optional<model::Cursor>& record : {record_, earlier_record_}) {
    if (record && record->last < cursor.last) {
      return record;
    }
  }
  return std::nullopt;
}

Result<std::optional<model::Continuity>> Landmark::resume(const model::Cursor& cursor,
                                                          const Format& format, StoreView& view) {
  using Kind = model::Continuity::Kind;
  const model::CursorMaker maker(format, view.schema(Face::log));
  if (!needs_landmark(maker) || !cursor.last) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(view));
  const std::uint64_t last = *cursor.last;
  if (last < extent.first || model::check_cursor(cursor, extent).kind != Kind::continues) {
    return std::nullopt;
  }
  const std::optional<model::Cursor> saved = before(cursor);
  if (const std::uint64_t number = saved ? saved->last.value_or(0) : 0;
      saved && number >= extent.first) {
    bool has_changed = false;
    VARVE_TRY(visit_records(view, maker, extent, number, number, [&](const model::Cursor& found) {
      has_changed = found.fingerprint != saved->fingerprint;
    }));
    if (has_changed) {
      return model::Continuity{Kind::went_back,
                               {.cause = "a record that was read has changed"},
                               model::cursor_before(0, extent)};
    }
  }
  const std::uint64_t first = last - std::min<std::uint64_t>(last - extent.first, k_recent_records);
  VARVE_TRY(visit_records(view, maker, extent, first, last, [&](const model::Cursor& found) {
    // The first of a long run of repeats only seems new here. Only the cursor's own record can be
    // a newer landmark than the saved one.
    if (is_new(found.fingerprint.value_or(0)) && (!saved || found.last == last)) {
      keep(found);
    }
  }));
  return std::nullopt;
}

void Landmark::add(const Format& format, const Batch& batch, std::size_t rows,
                   const model::Cursor& cursor) {
  const model::CursorMaker maker(format, *batch.schema);
  if (!needs_landmark(maker) || rows == 0) {
    return;
  }
  const model::LogExtent unknown;
  const std::uint64_t first = cursor.last.value_or(0) - maker.number(batch, rows - 1, 0, unknown);
  for (std::size_t row = 0; row < rows; ++row) {
    const std::uint64_t number = first + maker.number(batch, row, 0, unknown);
    const model::Cursor record = maker.after(batch, row, number, unknown);
    if (is_new(record.fingerprint.value_or(0))) {
      keep(cursor);
      record_->last = number;
      record_->fingerprint = record.fingerprint;
    }
  }
}

}  // namespace varve::store
