// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/fold_scan.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "engine/function_sink.hpp"
#include "model/column_types.hpp"
#include "model/cursor.hpp"
#include "model/index_hints.hpp"
#include "model/lost_records.hpp"

namespace varve::jss {

void FoldWatch::add(Finding finding) {
  if (finding.code == model::k_hole_reason) {
    // The scan and check_complete() both find a hole, and the latter decides about it.
    if (holes_.insert(finding.file).second) {
      next_.add(std::move(finding));
    }
    return;
  }
  if (!refusal_ && finding.severity == Severity::error && finding.verdict != Verdict::torn) {
    Error error;
    error.code = error_code(finding.verdict);
    error.path = finding.file;
    error.offset = finding.offset;
    error.length = finding.length;
    error.unit = finding.unit;
    error.reason = finding.code;
    error.message = "rows are missing, so the state is not known: " + finding.message;
    refusal_ = std::move(error);
  }
  next_.add(std::move(finding));
}

void pick_rows(Batch& batch, std::span<const std::uint32_t> rows) {
  struct Picked {
    std::vector<char> data;  // an allocation is aligned for every type
    std::vector<std::uint32_t> offsets;
    std::vector<std::uint8_t> validity;
    std::shared_ptr<const void> dictionary_owner;
  };
  const auto memory = std::make_shared<std::vector<Picked>>(batch.columns.size());
  for (std::size_t i = 0; i < batch.columns.size(); ++i) {
    Column& column = batch.columns[i];
    if (column.layout == Column::Layout::absent) {
      continue;
    }
    const std::size_t width = column.layout == Column::Layout::dictionary8 ? 1
                              : column.layout == Column::Layout::dictionary32
                                  ? 4
                                  : model::width_of(batch.schema->fields[i].type);
    Picked& to = (*memory)[i];
    to.data.resize(width != 0 ? width * rows.size() : column.offsets[batch.rows]);
    to.offsets.resize(rows.size() + 1);
    to.validity.resize((rows.size() + 7) / 8);
    to.dictionary_owner = column.dictionary != nullptr ? batch.owner : nullptr;
    const auto* const fixed = static_cast<const char*>(column.values);
    for (std::size_t n = 0; n < rows.size(); ++n) {
      const auto value =
          width != 0 ? std::string_view(fixed + rows[n] * width, width) : column.bytes(rows[n]);
      base::copy_bytes(to.data.data() + to.offsets[n], value.data(), value.size());
      to.offsets[n + 1] = to.offsets[n] + static_cast<std::uint32_t>(value.size());
      to.validity[n / 8] |= static_cast<std::uint8_t>(column.is_null(rows[n]) ? 0 : 1U << n % 8);
    }
    column = {column.layout,
              to.data.data(),
              to.offsets.data(),
              to.data.data(),
              column.validity != nullptr ? to.validity.data() : nullptr,
              column.dictionary};
  }
  batch.rows = rows.size();
  batch.owner = memory;
}

Result<ScanSummary> scan_batches(StoreView& view, const ScanRequest& request, FindingSink& findings,
                                 const std::function<Result<bool>(const Batch&)>& visit) {
  struct Sink final : BatchSink {
    Result<bool> consume(Batch batch) override { return batch.rows == 0 ? true : function(batch); }
    std::function<Result<bool>(const Batch&)> function;
  } sink;
  sink.function = std::cref(visit);
  return view.scan(request, sink, findings);
}

ScanRequest fold_request(const ScanRequest& request) {
  ScanRequest log;
  for (const FilterTerm& term : request.predicate.terms) {
    if (term.name == "did" || term.name == "collection" || term.name == "partition") {
      log.predicate.terms.push_back(term);
    }
  }
  log.predicate.seq_first = request.predicate.seq_first;
  log.columns = {"seq",  "witnessed_at", "kind",    "did",        "collection",
                 "rkey", "rev",          "payload", "at.segment", "at.block"};
  // A partial fold must meet damage in its first pass, because it ignores that of a second one.
  if (const auto option = request.options.find(model::k_stops_early_option);
      option != request.options.end() && !request.partial) {
    log.options.insert(*option);
  }
  log.partial = request.partial;
  log.threads = request.threads;
  log.max_memory_bytes = request.max_memory_bytes;
  return log;
}

std::string_view table_collection(const ScanRequest& versions) {
  const auto term = std::ranges::find(versions.predicate.terms, "collection", &FilterTerm::name);
  VARVE_ASSERT(term != versions.predicate.terms.end());
  return term->value;
}

Result<void> skip_to_time(StoreView& view, std::optional<std::int64_t> since_us, ScanRequest& log) {
  if (!since_us) {
    return {};
  }
  ScanRequest probe = log;
  probe.predicate.since_us = since_us;
  probe.columns = {"seq"};
  probe.threads = 1;                // more would read ahead
  std::uint64_t first = INT64_MAX;  // the highest seq that a server takes
  bool passes_gap = false;
  FindingList met(0);
  model::FindingTap seen(&met, [&](Finding& one) { passes_gap |= model::is_open_gap(one); });
  VARVE_TRY(scan_batches(view, probe, seen, [&](const Batch& batch) {
    const auto* const seqs = static_cast<const std::uint64_t*>(batch.columns[k_log_seq].values);
    first = *std::min_element(seqs, seqs + batch.rows);
    return false;
  }));
  // A damaged block or a gap may have had an earlier row.
  if (met.verdict() <= Verdict::torn && !passes_gap) {
    log.predicate.seq_first = first;
  }
  return {};
}

Result<ScanSummary> check_foldable(StoreView& view, ScanRequest request, FindingSink& findings) {
  request.face = Face::state;
  request.reverse = false;
  request.columns = {"seq"};
  request.predicate.seq_first = 2;
  request.predicate.seq_last = 1;
  return scan_batches(view, request, findings, [](const Batch&) { return false; });
}

}  // namespace varve::jss
