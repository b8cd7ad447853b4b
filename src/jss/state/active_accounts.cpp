// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/active_accounts.hpp"

#include "jss/codec/layout.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"

namespace varve::jss {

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
        Batch out{batch.schema, batch.rows, batch.columns, batch.owner, {}};
        for (std::size_t i = 0; i < k_log_columns; ++i) {
          out.columns[i] = wanted[i] ? out.columns[i] : Column();
        }
        if (rows.size() != out.rows) {
          pick_rows(out, rows);
        }
        return out;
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
