// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/active_accounts.hpp"

#include <cstring>

#include "jss/codec/layout.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/column_types.hpp"

namespace varve::jss {

namespace {

// Some rows of a column, in its layout.
class GatheredColumn {
 public:
  Column gather(const Column& from, ColumnType type, std::span<const std::uint32_t> rows) {
    const std::size_t width = from.layout == Column::Layout::dictionary8    ? 1
                              : from.layout == Column::Layout::dictionary32 ? 4
                                                                            : model::width_of(type);
    words_.resize(rows.size() * width / 8 + 1);
    validity_.resize(rows.size() / 8 + 1);
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (width == 0) {
        texts_.add(from.bytes(rows[i]));
      } else {
        std::memcpy(reinterpret_cast<char*>(words_.data()) + i * width,
                    static_cast<const char*>(from.values) + rows[i] * width, width);
      }
      validity_[i / 8] |= static_cast<std::uint8_t>(from.is_null(rows[i]) ? 0U : 1U << (i % 8));
    }
    return {from.layout,
            words_.data(),
            texts_.offsets.data(),
            texts_.data.data(),
            from.validity != nullptr ? validity_.data() : nullptr,
            from.dictionary};
  }

 private:
  std::vector<std::uint64_t> words_;
  Dictionary texts_;
  std::vector<std::uint8_t> validity_;
};

Batch gather_log_rows(const Batch& log, std::span<const std::uint32_t> rows,
                      const Projection& wanted) {
  struct Memory {
    std::shared_ptr<const void> log;
    std::vector<GatheredColumn> columns;
  };
  const auto memory =
      std::make_shared<Memory>(Memory{log.owner, std::vector<GatheredColumn>(k_log_columns)});
  Batch out{log.schema, rows.size(), std::vector<Column>(k_log_columns), memory, {}};
  for (std::size_t i = 0; i < k_log_columns; ++i) {
    if (wanted[i]) {
      out.columns[i] =
          rows.size() == log.rows
              ? log.columns[i]
              : memory->columns[i].gather(log.columns[i], log.schema->fields[i].type, rows);
    }
  }
  return out;
}

}  // namespace

Result<HiddenAccounts> HiddenAccounts::find(StoreView& view, const ScanRequest& request) {
  HiddenAccounts hidden;
  if (!request.options.contains(model::k_active_only_option) || request.limit == 0) {
    return hidden;
  }
  ScanRequest log = fold_request(request);
  log.predicate.seq_first.reset();
  std::erase_if(log.predicate.terms,
                [](const FilterTerm& term) { return term.name == "collection"; });
  log.predicate.terms.push_back({"kind", "account"});
  FindingList met;
  VARVE_TRY(scan_batches(view, log, met, [&](const Batch& batch) {
    for (const std::size_t row : rows_by_seq(batch)) {
      const auto body = MarkerBody::read(base::as_bytes(batch.columns[k_log_payload].bytes(row)));
      hidden.accounts_.apply({.did = batch.columns[k_log_did].bytes(row),
                              .active = body.active,
                              .hidden = body.is_hidden()});
    }
    return true;
  }));
  for (Finding& finding : met.findings()) {
    if (finding.severity == Severity::error && finding.verdict > Verdict::torn) {
      hidden.damage_ = std::move(finding);
      break;
    }
  }
  return hidden;
}

void HiddenAccounts::report_damage(FindingSink& findings, ScanSummary& summary) const {
  if (damage_ && summary.verdict <= Verdict::torn) {
    summary.verdict = damage_->verdict;
    findings.add(*damage_);
  }
}

Result<ScanSummary> scan_active_log(StoreView& view, const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings) {
  VARVE_ASSIGN(const Projection wanted, make_projection(request.columns));
  VARVE_ASSIGN(const HiddenAccounts hidden, HiddenAccounts::find(view, request));
  ScanSummary summary;
  model::ScanDelivery delivery(request, sink, findings, summary);
  BatchConversion conversion(
      [&](const Batch& batch, std::size_t row) {
        return !is_materialization(batch.columns[k_log_kind].value<std::uint8_t>(row)) ||
               !hidden.contains(batch.columns[k_log_did].bytes(row));
      },
      [&](const Batch& batch, std::span<const std::uint32_t> rows) {
        return gather_log_rows(batch, rows, wanted);
      },
      request.mapper, delivery, sink.resumable_sink());
  ScanRequest log = request;
  log.options.erase(model::k_active_only_option);
  log.limit = request.limit == 0 ? 0 : ScanRequest().limit;
  log.mapper = &conversion;
  if (!log.columns.empty()) {
    log.columns.insert(log.columns.end(), {"kind", "did"});
  }
  VARVE_ASSIGN(const ScanSummary read, view.scan(log, conversion, findings));
  summary.verdict = read.verdict;
  hidden.report_damage(findings, summary);
  return summary;
}

}  // namespace varve::jss
