// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/active_accounts.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "io/ability.hpp"
#include "jss/codec/layout.hpp"
#include "jss/index/side_index.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// A lookup reads a page of each index for every account, and a block for every hit. For more
// accounts, the whole lists of statuses cost less.
constexpr std::ptrdiff_t k_max_looked_up_accounts = 32;
// About 100 MB.
constexpr std::uint64_t k_slow_status_blocks = 256;

// Null for a remote archive or a single segment file, which have no index.
Archive* indexable_archive(StoreView& view) {
  auto* const indexed = dynamic_cast<IndexedView*>(&view);
  if (indexed == nullptr) {
    return nullptr;
  }
  Archive& archive = indexed->indexed_archive();
  return archive.is_directory() && io::ability<UnpinnableFiles>(archive.files()) == nullptr
             ? &archive
             : nullptr;
}

Finding slow_statuses_warning(const Archive* archive) {
  Finding slow;
  slow.severity = Severity::warning;
  slow.code = model::k_no_index_code;
  slow.message = "finding the hidden accounts is slow without an index of their statuses; ";
  slow.message += archive != nullptr
                      ? "run `varve index " + archive->path() + "`"
                      : "with --include-hidden, a live table skips that and has their records";
  return slow;
}

bool is_account_row(const Batch& log, std::size_t row) {
  return log.columns[k_log_kind].value<std::uint8_t>(row) == std::to_underlying(Kind::account);
}

// A scan and the search for its statuses can meet the same damage.
class DistinctDamage final : public FindingSink {
 public:
  explicit DistinctDamage(FindingSink& next) : next_(next) {}

  void add(Finding finding) override {
    if (finding.severity != Severity::error ||
        reported_.emplace(finding.file, finding.offset, finding.message).second) {
      next_.add(std::move(finding));
    }
  }

 private:
  FindingSink& next_;
  std::set<std::tuple<std::string, std::uint64_t, std::string>> reported_;
};

}  // namespace

bool hides_accounts(const ScanRequest& request) {
  return request.options.contains(model::k_active_only_option) ||
         (request.face == Face::state && !request.options.contains(model::k_include_hidden_option));
}

void HiddenAccounts::add(std::string_view did, std::uint64_t seq, bool hides) {
  // Most accounts were never hidden. But a skipped row may have hidden this one.
  if (hides || skipped_ || statuses_.knows(did)) {
    statuses_.add(did, seq, hides);
  }
}

void HiddenAccounts::add_row(const Batch& log, std::size_t row) {
  const auto body = MarkerBody::read(base::as_bytes(log.columns[k_log_payload].bytes(row)));
  if (body.active.has_value()) {
    add(log.columns[k_log_did].bytes(row), log.columns[k_log_seq].value<std::uint64_t>(row),
        body.is_hidden());
  }
}

void HiddenAccounts::collect(const Batch& log) {
  const auto* const seqs = static_cast<const std::uint64_t*>(log.columns[k_log_seq].values);
  std::vector<std::size_t> rows;
  for (std::size_t row = 0; row < log.rows; ++row) {
    if (is_account_row(log, row)) {
      rows.push_back(row);
    }
  }
  std::ranges::sort(rows, {}, [&](std::size_t row) { return seqs[row]; });
  for (const std::size_t row : rows) {
    if (!log.columns[k_log_payload].bytes(row).empty()) {
      add_row(log, row);
    } else {
      const SeqRange known = skipped_.value_or(SeqRange{seqs[row], seqs[row]});
      skipped_ = {std::min(known.first, seqs[row]), std::max(known.last, seqs[row])};
    }
  }
}

Result<void> HiddenAccounts::read_skipped(StoreView& view, const ScanRequest& request) {
  const auto skipped = std::exchange(skipped_, std::nullopt);
  if (skipped) {
    return read(view, request, skipped->first, skipped->last);
  }
  return {};
}

Result<void> HiddenAccounts::read_labels(StoreView& view) {
  VARVE_ASSIGN(labels_, model::labels_of(view));
  if (labels_ && !damage_) {
    damage_ = labels_->fault;
  }
  return {};
}

Result<void> HiddenAccounts::read(StoreView& view, const ScanRequest& request,
                                  std::uint64_t first_seq, std::uint64_t last_seq) {
  VARVE_TRY(read_labels(view));
  Archive* const archive = indexable_archive(view);
  const auto accounts = std::ranges::count(request.predicate.terms, "did", &FilterTerm::name);
  if (archive == nullptr || archive->overlap() ||
      (accounts != 0 && accounts <= k_max_looked_up_accounts)) {
    return read_blocks(view, request, {first_seq, last_seq});
  }
  return read_indexed(view, *archive, request, {first_seq, last_seq});
}

// The segments between two that list their statuses are read by their range of seqs.
Result<void> HiddenAccounts::read_indexed(StoreView& view, Archive& archive,
                                          const ScanRequest& request, SeqRange range) {
  VARVE_ASSIGN(const RowQuery query, RowQuery::compile(fold_request(request).predicate));
  const auto folder = open_index_folder(archive);
  bool has_unread_blocks = folder == nullptr;  // from `range.first` on
  for (std::size_t member = 0; folder && member < archive.members().size(); ++member) {
    VARVE_ASSIGN(const auto hole, hole_before(archive, member));
    has_unread_blocks |= hole.has_value();  // a scan reports it
    const Header header = archive.members()[member].head.header;
    const auto index = SideIndex::open(*folder, archive, member);
    if (!index || index->status_list_form() != StatusListForm::listed) {
      has_unread_blocks = true;
      continue;
    }
    if (header.event_count == 0 || header.max_seq < range.first) {
      continue;
    }
    if (header.min_seq > range.last) {
      break;
    }
    if (has_unread_blocks && range.first < header.min_seq) {
      VARVE_TRY(read_blocks(view, request, {range.first, header.min_seq - 1}));
      range.first = header.min_seq;
    }
    has_unread_blocks = !index->read_statuses([&](std::string_view did, bool hides) {
      if (query.filter.wants(std::to_underlying(Kind::account), did, {})) {
        add(did, header.max_seq, hides);
      }
    });
    if (!has_unread_blocks) {
      range.first = header.max_seq + 1;
    }
  }
  if (has_unread_blocks && range.first <= range.last) {
    return read_blocks(view, request, range);
  }
  return {};
}

Result<void> HiddenAccounts::read_blocks(StoreView& view, const ScanRequest& request,
                                         SeqRange range) {
  ScanRequest log = fold_request(request);
  log.predicate.seq_first = range.first != 0 ? std::optional(range.first) : std::nullopt;
  log.predicate.seq_last = range.last != UINT64_MAX ? std::optional(range.last) : std::nullopt;
  std::erase_if(log.predicate.terms,
                [](const FilterTerm& term) { return term.name == "collection"; });
  log.predicate.terms.push_back({"kind", "account"});
  const Archive* const archive = indexable_archive(view);
  // No index would spare the blocks of the active segment.
  const std::string active = archive != nullptr && !archive->members().empty() &&
                                     archive->members().back().head.state == SegmentState::active
                                 ? archive->members().back().label
                                 : "";
  FindingList met;
  VARVE_TRY(scan_batches(view, log, met, [&](const Batch& batch) {
    sealed_blocks_read_ += batch.columns[k_log_at_segment].bytes(0) != active ? 1 : 0;
    for (const std::size_t row : rows_by_seq(batch)) {
      add_row(batch, row);
    }
    return true;
  }));
  if (sealed_blocks_read_ >= k_slow_status_blocks) {
    slowness_ = slow_statuses_warning(archive);
  }
  for (Finding& finding : met.findings()) {
    if (!damage_ && finding.severity == Severity::error && finding.verdict > Verdict::torn) {
      damage_ = std::move(finding);
    }
  }
  return {};
}

void HiddenAccounts::report(FindingSink& findings, ScanSummary& summary) const {
  if (slowness_) {
    findings.add(*slowness_);
  }
  if (damage_ && summary.verdict <= Verdict::torn) {
    summary.verdict = damage_->verdict;
    findings.add(*damage_);
  }
}

Result<ScanSummary> scan_active_log(StoreView& view, const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings) {
  VARVE_ASSIGN(const Projection wanted, make_projection(request.columns));
  HiddenAccounts hidden;
  if (request.limit != 0) {
    VARVE_TRY(hidden.read(view, request));
  }
  ScanSummary summary;
  model::ScanDelivery delivery(request, sink, findings, summary);
  BatchConversion conversion(
      [&](const Batch& batch, std::size_t row) {
        return !is_materialization(batch.columns[k_log_kind].value<std::uint8_t>(row)) ||
               !hidden.hides({.did = batch.columns[k_log_did].bytes(row),
                              .collection = batch.columns[k_log_collection].bytes(row),
                              .rkey = batch.columns[k_log_rkey].bytes(row)});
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

  DistinctDamage distinct(findings);
  // A lost status can concern any row, and a reader need not wait for the end.
  hidden.report(distinct, summary);
  if (request.strict && summary.verdict > Verdict::torn) {
    return summary;
  }
  ScanRequest log = request;
  log.options.erase(model::k_active_only_option);
  log.limit = request.limit == 0 ? 0 : ScanRequest().limit;
  log.mapper = &conversion;
  if (!log.columns.empty()) {
    log.columns.insert(log.columns.end(), {"seq", "kind", "did", "collection", "rkey"});
  }
  VARVE_ASSIGN(const ScanSummary read, view.scan(log, conversion, distinct));
  summary.verdict = worse(summary.verdict, read.verdict);
  return summary;
}

}  // namespace varve::jss
