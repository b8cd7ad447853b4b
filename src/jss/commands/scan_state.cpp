// SPDX-License-Identifier: MIT OR Apache-2.0
// Folding the log into its live records: the newest create or update of each path that no later
// delete of the path, and no later sync or deletion of the account, has ended (section 14.3).
#include "jss/state/state.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/reasons.hpp"
#include "base/sha256/sha256_each.hpp"
#include "engine/state_order.hpp"
#include "io/read_meter.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/read/key_mapper.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/select.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/fold.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/live_marks.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/table_fold.hpp"

namespace varve::jss {

namespace {

// How often the log is followed because a compaction ran meanwhile.
constexpr int k_most_passes = 10;
// Up to this limit the sorted fold is the cheaper one, also where no order is asked for.
constexpr std::uint64_t k_max_sorted_limit = 50'000;

// Hashes the wanted records on the threads of the scan, so that a fold for their CIDs sorts 32
// bytes in place of each payload. Batch::mapped gets a digest for each row, or zeros if it has no
// CID.
class RecordHasher final : public BatchMapper {
 public:
  explicit RecordHasher(const RowQuery& query) : query_(query) {}

  void map(Batch& log) const override {
    std::vector<base::ByteSpan> records(log.rows);
    for (std::size_t row = 0; row < log.rows; ++row) {
      const base::ByteSpan payload = base::as_bytes(log.columns[k_log_payload].bytes(row));
      if (is_materialization(log.columns[k_log_kind].value<std::uint8_t>(row)) &&
          wants_row(query_, log, row) && !check_dag_cbor(payload)) {
        records[row] = payload;
      }
    }
    const std::vector<base::Sha256> digests = base::sha256_each(records);
    log.mapped = base::as_text(std::as_bytes(std::span(digests)));
  }
  // Empty if the row has no CID.
  static std::string_view digest(const Batch& log, std::size_t row) {
    constexpr base::Sha256 k_no_digest{};
    const auto found =
        std::string_view(log.mapped).substr(row * sizeof k_no_digest, sizeof k_no_digest);
    return found == base::as_text(k_no_digest) ? std::string_view() : found;
  }

 private:
  const RowQuery& query_;
};

// Lets the scan of a fold that keeps no payload stop before them.
class KeysOnlyMapper final : public KeyMapper {
 public:
  void map(Batch& /*log*/) const override {}
  bool needs_records() const override { return false; }
};

// What is kept of a record in addition to its key.
struct FoldedValue {
  KeptPayload payload = KeptPayload::none;
  LiveMarks* marks = nullptr;  // if set, only the row's number
};

// Passes the log on, and collects its statuses in `hidden` unless that is null. Blocks that do not
// ascend are an error, or a finding if the request is partial.
class OrderedFold final : public Fold {
 public:
  OrderedFold(const Archive& archive, BatchSink& next, HiddenAccounts* hidden,
              FindingSink* overlaps_to)
      : Fold(archive), next_(next), hidden_(hidden), overlaps_to_(overlaps_to) {}

  Result<bool> consume(Batch batch) override {
    if (auto follows = follow(batch); !follows) {
      if (overlaps_to_ == nullptr) {
        return std::unexpected(std::move(follows).error());
      }
      if (!std::exchange(overlaps_, true)) {
        overlaps_to_->add(to_finding(follows.error()));
      }
    }
    if (hidden_ != nullptr) {
      hidden_->collect(batch);
    }
    return next_.consume(std::move(batch));
  }

  bool overlaps() const { return overlaps_; }

 private:
  BatchSink& next_;
  HiddenAccounts* hidden_;
  FindingSink* overlaps_to_;
  bool overlaps_ = false;
};

// Adds the rows of the log to the live records.
class Folder final : public BatchSink {
 public:
  Folder(const RowQuery& query, FoldedValue value, LiveRecords& records)
      : query_(query), value_(value), records_(records) {}

  Result<bool> consume(Batch batch) override {
    if (value_.payload == KeptPayload::digest && batch.mapped.empty()) {
      RecordHasher(query_).map(batch);  // a scan need not map its batches
    }
    const std::uint64_t first = value_.marks != nullptr ? value_.marks->number_rows(batch) : 0;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (auto fields = fold_key_of(batch, row)) {
        if (fields->role == FoldRole::record) {
          add_value(batch, row, first + row, *fields);
        }
        VARVE_TRY(records_.add(*fields));
      }
    }
    return true;
  }

 private:
  void add_value(const Batch& log, std::size_t row, std::uint64_t number, FoldFields& fields) {
    // A record that the filters reject still replaces the older ones of its path.
    if (!wants_row(query_, log, row)) {
      fields.role = FoldRole::tombstone;
    } else if (value_.marks != nullptr) {
      base::store_le(number_.data(), number);
      fields.payload = {number_.data(), number_.size()};
    } else {
      fields.rev = log.columns[k_log_rev].bytes(row);
      if (value_.payload == KeptPayload::digest) {
        fields.payload = RecordHasher::digest(log, row);
      } else if (value_.payload == KeptPayload::whole) {
        fields.payload = log.columns[k_log_payload].bytes(row);
      }
    }
  }

  const RowQuery& query_;
  FoldedValue value_;
  LiveRecords& records_;
  std::array<char, sizeof(std::uint64_t)> number_{};
};

// Passes the batches of the second scan of an unordered state on.
class MarkedRowsSink final : public BatchSink {
 public:
  explicit MarkedRowsSink(model::ScanDelivery& delivery) : delivery_(delivery) {}
  Result<bool> consume(Batch batch) override {
    VARVE_ASSIGN(wants_more, delivery_.deliver(std::move(batch)));
    return wants_more;
  }
  bool wants_more = true;

 private:
  model::ScanDelivery& delivery_;
};

std::unexpected<Error> changed_between_scans(const Archive& archive) {
  return fail(ErrorCode::locked, reasons::k_changed_while_reading,
              "segments changed while the unordered state was read; try again, or omit --unordered",
              archive.path());
}

Result<void> check_hiding_options(const ScanRequest& request) {
  if (hides_accounts(request) && request.options.contains(model::k_include_hidden_option)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "pass either --active-only or --include-hidden");
  }
  return {};
}

std::uint64_t last_sealed_seq(const Archive& archive) {
  std::uint64_t last = 0;
  for (const Member& member : archive.members()) {
    if (member.head.state == SegmentState::sealed) {
      last = std::max(last, member.head.header.max_seq);
    }
  }
  return last;
}

// A missing segment may hold the delete or update of any record. Fails unless the fold is partial,
// in which case the gaps become findings.
Result<Verdict> check_complete(Archive& archive, bool partial, FindingSink& findings) {
  std::vector<Finding> gaps;
  for (std::size_t member = 1; member < archive.members().size(); ++member) {
    VARVE_ASSIGN(auto hole, hole_before(archive, member));
    if (hole && !hole->gap.recorded) {  // the operator has accepted a recorded one
      gaps.push_back(std::move(hole->finding));
    }
  }
  if (!gaps.empty() && !partial) {
    return fail(ErrorCode::damaged, gaps.front().code,
                "rows are missing, so the state is not known: " + gaps.front().message +
                    "; put the segment back, or run `varve repair`",
                archive.path());
  }
  for (Finding& gap : gaps) {
    findings.add(std::move(gap));
  }
  return gaps.empty() ? Verdict::clean : Verdict::damaged;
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

Result<void> View::fold_what_came(ScanRequest log, Fold& fold, FindingSink& findings,
                                  ScanSummary& summary) const {
  std::unique_ptr<View> now;
  const Archive* seen = archive_.get();
  for (int pass = 1; seen->replaced(); ++pass) {
    if (pass == k_most_passes) {
      return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                  "segments are being rewritten faster than they can be read; try again",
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
  VARVE_TRY(model::refuse_reversed_state(request));
  VARVE_TRY(model::check_columns(state_schema(), request.columns, "state"));
  VARVE_TRY(check_hiding_options(request));
  VARVE_ASSIGN(FoldSettings settings, fold_settings(request));
  if (auto overlap = archive_->overlap(); overlap && !request.partial) {
    return std::unexpected(*std::move(overlap));
  }
  if (!request.partial) {
    VARVE_TRY(check_complete(*archive_, false, findings));  // before the long scan
  }
  ScanSummary summary;
  model::ScanDelivery delivery(request, sink, findings, summary);
  // With a low limit, hardly any record is kept, so hashing all of them would be wasted.
  const bool is_large = request.limit > k_max_sorted_limit;
  const bool is_unordered = is_large && request.options.contains("unordered");
  const StateBatchMaker maker(request, is_large && !is_unordered);
  if (query.seq_first && query.seq_last && *query.seq_first > *query.seq_last) {
    VARVE_ASSIGN(summary.verdict, check_complete(*archive_, request.partial, findings));
    return summary;
  }
  ScanRequest log = fold_request(request);
  log.threads = settings.threads;
  if (!archive_->overlap()) {
    VARVE_TRY(skip_to_time(*this, query.since_us, log));
  }
  HiddenAccounts hidden;
  const bool hides = hides_accounts(request);
  if (hides && request.limit != 0 && log.predicate.seq_first > 1U) {
    VARVE_TRY(hidden.read(*this, request, 0, *log.predicate.seq_first - 1));
  } else if (hides && request.limit != 0) {
    VARVE_TRY(hidden.read_labels(*this));
  }
  const auto fold = [&](BatchSink& rows, FindingSink& to) -> Result<void> {
    OrderedFold folder(*archive_, rows, hides ? &hidden : nullptr, request.partial ? &to : nullptr);
    FoldWatch watch(to);
    VARVE_ASSIGN(ScanSummary folded, scan_log(log, folder, watch, false));
    VARVE_TRY(fold_what_came(log, folder, watch, folded));
    VARVE_TRY(hidden.read_skipped(*this, request));
    hidden.report(watch, folded);
    if (watch.refusal() && !request.partial) {
      return std::unexpected(*watch.refusal());
    }
    summary.verdict = worse(summary.verdict, folder.overlaps() ? Verdict::damaged : folded.verdict);
    return {};
  };
  if (const auto* const tap = dynamic_cast<const FoldTap*>(request.mapper)) {
    tap->fold.begin(log, last_sealed_seq(*archive_));
    VARVE_TRY(fold(tap->fold, findings));
    tap->fold.hide(std::move(hidden));
    return summary;
  }
  FindingList repeated(0);  // a second scan meets the findings of the first

  if (is_unordered) {
    for (const Member& member : archive_->members()) {
      io::read_meter().expect(member.identity.size_bytes);
    }
    LiveMarks marks(maker);
    {
      LiveRecords records(settings);
      Folder folder(query, {KeptPayload::none, &marks}, records);
      VARVE_TRY(fold(folder, findings));
      if (archive_->replaced()) {
        return changed_between_scans(*archive_);
      }
      VARVE_TRY(records.for_each([&](const FoldRow& row) {
        if (!hidden.hides(row.fields())) {
          marks.mark(base::u64le(row.fields().payload.data()));
        }
      }));
    }
    log.mapper = &marks;
    MarkedRowsSink marked(delivery);
    VARVE_TRY(scan_log(log, marked, repeated, false));
    if (marked.wants_more && summary.rows != marks.marked()) {
      return changed_between_scans(*archive_);
    }
    return summary;
  }

  // With a limit, only the lowest keys are folded. If too few of them stay live, a second fold
  // supplies the rest.
  settings.wanted_records = request.limit;
  std::optional<FoldKey> delivered_up_to;
  const RecordHasher hasher(query);
  const KeysOnlyMapper keys_only;
  if (maker.kept_payload() == KeptPayload::digest) {
    log.mapper = &hasher;
  } else if (maker.kept_payload() == KeptPayload::none) {
    log.mapper = &keys_only;
  }
  do {
    LiveRecords records(settings);
    Folder folder(query, {maker.kept_payload()}, records);
    VARVE_TRY(fold(folder, delivered_up_to ? repeated : findings));
    if (request.limit == 0) {
      break;
    }
    VARVE_ASSIGN(RangeCutter ranges, records.finish());
    VARVE_ASSIGN(const bool wants_more, deliver_sorted(std::move(ranges), delivered_up_to, hidden,
                                                       maker, settings.threads, delivery));
    delivered_up_to = wants_more ? records.cutoff() : std::nullopt;
    settings.wanted_records.reset();
  } while (delivered_up_to);
  return summary;
}

}  // namespace varve::jss
