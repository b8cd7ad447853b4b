// SPDX-License-Identifier: MIT OR Apache-2.0
// Folding the log into its live records: the newest create or update of each path that no later
// delete of the path, and no later sync or deletion of the account, has ended (section 14.3).
#include "jss/state/state.hpp"

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "engine/json_line.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/render_payload.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/select.hpp"
#include "jss/state/fold.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_batch_rows = 4096;
constexpr std::size_t k_batch_bytes = std::size_t{16} << 20;
// How often the log is followed because a compaction ran meanwhile.
constexpr int k_most_passes = 10;

LiveRecord record_of(const std::vector<Column>& c, std::size_t row) {
  return {.did = c[k_log_did].bytes(row),
          .collection = c[k_log_collection].bytes(row),
          .rkey = c[k_log_rkey].bytes(row),
          .seq = c[k_log_seq].value<std::uint64_t>(row),
          .witnessed_at = c[k_log_witnessed_at].value<std::int64_t>(row),
          .kind = c[k_log_kind].value<std::uint8_t>(row),
          .rev = c[k_log_rev].bytes(row),
          .payload = c[k_log_payload].bytes(row)};
}

// Takes a log whose blocks must ascend.
class Folder final : public Fold {
 public:
  Folder(const Archive& archive, LiveRecords& records) : Fold(archive), records_(records) {}

  Result<bool> consume(Batch batch) override {
    VARVE_TRY(follow(batch));
    for (const std::size_t row : rows_by_seq(batch)) {
      VARVE_TRY(fold(record_of(batch.columns, row)));
    }
    return true;
  }

 private:
  Result<void> fold(const LiveRecord& row) {
    if (is_materialization(row.kind)) {
      return records_.put(row);
    }
    if (row.kind == std::uint8_t(Kind::remove)) {
      return records_.remove(row.did, row.collection, row.rkey);
    }
    if (ends_account(row.kind, base::as_bytes(row.payload))) {
      return records_.remove_account(row.did);
    }
    return {};
  }

  LiveRecords& records_;
};

// Takes a log in any order: of each path the row of the highest seq stays, deletes too, so that no
// older row that comes later brings a record back.
class PartialFolder final : public Fold {
 public:
  PartialFolder(const Archive& archive, LiveRecords& records, FindingSink& findings)
      : Fold(archive), records_(records), findings_(findings) {}

  Result<bool> consume(Batch batch) override {
    if (auto follows = follow(batch); !follows && !overlaps_) {
      overlaps_ = true;
      findings_.add(to_finding(follows.error()));
    }
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const LiveRecord record = record_of(batch.columns, row);
      if (is_commit(record.kind)) {
        VARVE_TRY(records_.put(record));
      } else if (ends_account(record.kind, base::as_bytes(record.payload))) {
        std::uint64_t& ended = ended_[std::string(record.did)];
        ended = std::max(ended, record.seq);
      }
    }
    return true;
  }

  bool is_live(const LiveRecord& record) const {
    const auto ended = ended_.find(std::string(record.did));
    return is_materialization(record.kind) && (ended == ended_.end() || ended->second < record.seq);
  }
  bool overlaps() const { return overlaps_; }

 private:
  LiveRecords& records_;
  FindingSink& findings_;
  std::unordered_map<std::string, std::uint64_t> ended_;  // accounts, by the seq of their last end
  bool overlaps_ = false;
};

// Passes findings on and keeps the first that the state cannot be told for.
class Watch final : public FindingSink {
 public:
  explicit Watch(FindingSink& next) : next_(next) {}
  void add(Finding finding) override {
    if (finding.code == "segment-gap" && finding.severity == Severity::warning) {
      return;  // check_complete() decides about gaps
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
  const std::optional<Error>& refusal() const { return refusal_; }

 private:
  FindingSink& next_;
  std::optional<Error> refusal_;
};

// A missing segment may hold the delete or update of any record. Fails unless the fold is partial,
// in which case the gaps become findings.
Result<Verdict> check_complete(Archive& archive, bool partial, FindingSink& findings) {
  VARVE_ASSIGN(auto gaps, missing_segments(archive));
  if (!gaps.empty() && !partial) {
    Error error = to_error(gaps.front());
    error.message = "rows are missing, so the state is not known: " + error.message +
                    "; restore the segment, or use `state --partial`";
    return std::unexpected(std::move(error));
  }
  for (Finding& gap : gaps) {
    findings.add(std::move(gap));
  }
  return gaps.empty() ? Verdict::clean : Verdict::damaged;
}

// The log that must be folded for a request: filters on accounts and collections leave whole paths
// out and every marker in; all others are asked of what is left.
ScanRequest log_request(const ScanRequest& request) {
  ScanRequest log;
  for (const FilterTerm& term : request.predicate.terms) {
    if (term.name == "did" || term.name == "collection") {
      log.predicate.terms.push_back(term);
    }
  }
  log.columns = {"seq",  "witnessed_at", "kind",    "did",        "collection",
                 "rkey", "rev",          "payload", "at.segment", "at.block"};
  log.partial = request.partial;
  log.threads = request.threads;
  log.max_memory_bytes = request.max_memory_bytes;
  return log;
}

Result<bool> add_state_row(model::RowBatcher& rows, const LiveRecord& record) {
  const auto text = [&](StateColumn column, std::string_view value) {
    if (rows.wants(column)) {
      rows.builder().add_bytes(column, value);
    }
  };
  text(k_state_did, record.did);
  text(k_state_collection, record.collection);
  text(k_state_rkey, record.rkey);
  text(k_state_rev, record.rev);
  text(k_state_payload, record.payload);
  const base::ByteSpan payload = base::as_bytes(record.payload);
  std::string json;
  if ((rows.wants(k_state_cid) || rows.wants(k_state_record)) && !payload.empty() &&
      !append_dag_cbor_json(json, payload)) {
    text(k_state_record, json);
    std::string cid;
    append_record_cid(cid, payload);
    text(k_state_cid, cid);
  }
  rows.builder().add_u64(k_state_seq, record.seq);
  rows.builder().end_row();
  return rows.row_added();
}

}  // namespace

const Schema& state_schema() {
  static const Schema schema{{
      {.name = "did", .type = ColumnType::text, .repeated_text = true},
      {.name = "collection", .type = ColumnType::text, .repeated_text = true},
      {.name = "rkey", .type = ColumnType::text},
      {.name = "rev", .type = ColumnType::text},
      {.name = "cid", .nullable = true, .computed = true, .role = ColumnRole::derived},
      {.name = "record", .nullable = true, .computed = true, .role = ColumnRole::derived},
      {.name = "payload", .type = ColumnType::bytes},
      {.name = "seq", .type = ColumnType::uint64},
  }};
  return schema;
}

void render_state(const Batch& batch, const RenderOptions& options, std::string& out) {
  model::JsonLine line(out, options);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    line.columns(batch, k_state_did, k_state_rev, row);
    append_payload_members(out, true, base::as_bytes(batch.columns[k_state_payload].bytes(row)),
                           options);
    line.column(batch, k_state_seq, row);
    line.end_line();
  }
}

Result<void> View::fold_what_came(ScanRequest log, Fold& fold, FindingSink& findings,
                                  ScanSummary& summary) const {
  std::unique_ptr<View> now;
  const Archive* seen = archive_.get();
  for (int pass = 1; seen->replaced(); ++pass) {
    if (pass == k_most_passes) {
      return fail(ErrorCode::locked, "changed-while-reading",
                  "segments are rewritten faster than their log can be followed; try again",
                  archive_->path());
    }
    VARVE_ASSIGN(auto archive, seen->as_it_is_now());
    now = std::make_unique<View>(std::move(archive), options_);
    seen = now->archive_.get();
    log.predicate.seq_first = fold.next_seq();
    fold.go_on(*seen);
    VARVE_ASSIGN(const ScanSummary more, now->scan_log(log, fold, findings, false));
    summary.verdict = worse(summary.verdict, more.verdict);
  }
  VARVE_ASSIGN(const Verdict gaps,
               check_complete(now ? *now->archive_ : *archive_, log.partial, findings));
  summary.verdict = worse(summary.verdict, gaps);
  return {};
}

Result<ScanSummary> View::scan_state(const ScanRequest& request, BatchSink& sink,
                                     FindingSink& findings) {
  VARVE_ASSIGN(const RowQuery query, RowQuery::compile(request.predicate));
  VARVE_TRY(model::check_columns(state_schema(), request.columns, "state"));
  if (auto overlap = archive_->overlap(); overlap && !request.partial) {
    return std::unexpected(*std::move(overlap));
  }
  if (!request.partial) {
    VARVE_TRY(check_complete(*archive_, false, findings));  // before the long scan
  }
  // Half of the budget is for the scan's blocks.
  LiveRecords records(request.max_memory_bytes / 2);
  Folder folder(*archive_, records);
  PartialFolder partial(*archive_, records, findings);
  Fold& fold = request.partial ? static_cast<Fold&>(partial) : folder;
  Watch watch(findings);
  VARVE_ASSIGN(ScanSummary summary, scan_log(log_request(request), fold, watch, false));
  VARVE_TRY(fold_what_came(log_request(request), fold, watch, summary));
  if (watch.refusal() && !request.partial) {
    return std::unexpected(*watch.refusal());
  }
  if (partial.overlaps()) {
    summary.verdict = Verdict::damaged;
  }
  summary.rows = 0;
  if (request.limit == 0) {
    return summary;
  }
  model::RowBatcher rows(state_schema(), request, sink, k_batch_rows, k_batch_bytes);
  VARVE_TRY(records.visit([&](const LiveRecord& record) -> Result<bool> {
    return (!request.partial || partial.is_live(record)) &&
                   query.wants(record.seq, record.witnessed_at, record.kind, record.did,
                               record.collection)
               ? add_state_row(rows, record)
               : Result<bool>(true);
  }));
  VARVE_ASSIGN(summary.rows, rows.finish());
  return summary;
}

}  // namespace varve::jss
