// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/active_accounts.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <numeric>
#include <set>
#include <tuple>

#include "base/assert.hpp"
#include "jss/codec/layout.hpp"
#include "jss/index/references.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/options.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// The first lookup of statuses covers a page of records, and each further one more.
constexpr std::uint64_t k_min_checked_records = 64;
constexpr std::uint64_t k_checked_records_growth = 4;
// Beyond these, a lookup reads the whole index and many blocks, and one pass is cheaper.
constexpr std::uint64_t k_max_checked_records = 2048;
constexpr unsigned k_max_status_lookups = 8;
// Each keeps its decoded block in memory.
constexpr std::size_t k_max_unchecked_batches = 32;

bool is_record_row(const Batch& log, std::size_t row) {
  return is_materialization(log.columns[k_log_kind].value<std::uint8_t>(row));
}

// The blocks of a lookup by reference have thousands of other records, whose statuses do not
// matter.
bool is_wanted_record(const WantedReferences& references, const Batch& log, std::size_t row) {
  return is_record_row(log, row) &&
         (references.empty() || references.contains(log.columns[k_log_payload].bytes(row)));
}

Batch rows_between(Batch batch, std::size_t begin, std::size_t end) {
  std::vector<std::uint32_t> rows(end - begin);
  std::iota(rows.begin(), rows.end(), static_cast<std::uint32_t>(begin));
  pick_rows(batch, rows);
  return batch;
}

// With a filter for accounts, HiddenAccounts::find() is a lookup already.
bool may_need_few_statuses(const ScanRequest& request) {
  const Predicate& asked = request.predicate;
  if (request.limit == 0 || request.strict ||
      std::ranges::count(asked.terms, "did", &FilterTerm::name) != 0) {
    return false;
  }
  return request.reverse || request.limit != ScanRequest().limit || asked.seq_first ||
         asked.seq_last || asked.since_us || asked.until_us ||
         request.options.contains(model::k_expected_rows_option) ||
         request.options.contains(model::k_threads_option) || !WantedReferences(request).empty();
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

// The mapper and sinks of a scan. It passes each row on once the status of its account is known:
//
// 1. Batches wait until they have enough records for one lookup.
// 2. The accounts of those records are looked up, and the rows up to the next unknown one pass.
// 3. If the caller keeps reading, all statuses are read in one pass, and no row waits any more.
//
// Damage never overtakes a waiting row, because the caller may stop before it.
class StatusGate final : public BatchMapper, public BatchSink, public FindingSink {
 public:
  // Returns the hidden ones among some accounts, or among all if it is given none.
  using Find = std::function<Result<HiddenAccounts>(const model::HiddenSet::Dids&)>;

  // `next` reads `hidden`, which the gate fills. All references outlive it.
  StatusGate(Find find, const WantedReferences& references, HiddenAccounts& hidden,
             BatchConversion& next, FindingSink& findings, bool reverse,
             std::uint64_t expected_rows)
      : find_(std::move(find)),
        references_(references),
        hidden_(hidden),
        next_(next),
        findings_(findings),
        reverse_(reverse),
        records_per_lookup_(std::max(k_min_checked_records, with_spare_rows(expected_rows))) {}

  void map(Batch& log) const override {
    if (knows_all_) {
      next_.map(log);
    }
  }
  Result<bool> consume(Batch log) override {
    waiting_.push_back(std::move(log));
    VARVE_TRY(release(waiting_.size() >= k_max_unchecked_batches));
    return next_.wants_more();
  }
  model::ResumableSink* resumable_sink() override { return next_.resumable_sink(); }

  void add(Finding finding) override {
    if (finding.severity == Severity::error) {
      if (!waiting_.empty() && next_.wants_more()) {
        released_ = release(true);
        stopped_before_damage_ = !next_.wants_more();
      }
      if (stopped_before_damage_) {
        return;
      }
      reported_ = worse(reported_, finding.verdict);
    }
    findings_.add(std::move(finding));
  }

  // The scan's verdict, as far as the caller has read.
  Verdict verdict_of(const ScanSummary& read) const {
    return stopped_before_damage_ ? reported_ : read.verdict;
  }

  Result<void> learn_all() {
    VARVE_ASSIGN(hidden_, find_({}));
    knows_all_ = true;
    return {};
  }

  // Passes rows on while the sink wants more. Without `all`, too few for a lookup keep waiting.
  Result<void> release(bool all) {
    if (!released_) {
      return released_;
    }
    while (!waiting_.empty() && next_.wants_more()) {
      if (auto ready = take_known_rows()) {
        VARVE_TRY(next_.consume(*std::move(ready)));
        continue;
      }
      model::HiddenSet::Dids accounts;
      const bool is_full = collect_unknown(accounts);
      if (!is_full && !all) {
        break;
      }
      VARVE_TRY(learn(std::move(accounts)));
      records_per_lookup_ *= is_full ? k_checked_records_growth : 1;
    }
    return {};
  }

 private:
  // Some of the records will turn out to be hidden or deleted.
  static std::uint64_t with_spare_rows(std::uint64_t rows) {
    rows = std::min(rows, k_max_checked_records);
    return rows + rows / 4;
  }

  bool is_unknown(const Batch& log, std::size_t row) const {
    return is_wanted_record(references_, log, row) &&
           !known_.contains(log.columns[k_log_did].bytes(row));
  }

  // Batches must follow each other by seq, whereas the rows of a block can have any order.
  bool can_split(const Batch& log) const {
    const auto* const seqs = static_cast<const std::uint64_t*>(log.columns[k_log_seq].values);
    return reverse_ ? std::is_sorted(seqs, seqs + log.rows, std::greater())
                    : std::is_sorted(seqs, seqs + log.rows);
  }

  std::optional<Batch> take_known_rows() {
    Batch& first = waiting_.front();
    std::size_t count = knows_all_ ? first.rows : 0;
    while (count < first.rows && !is_unknown(first, count)) {
      ++count;
    }
    std::optional<Batch> taken;
    if (count == first.rows) {
      taken = std::move(first);
      waiting_.pop_front();
    } else if (count != 0 && can_split(first)) {
      taken = rows_between(first, 0, count);
      first = rows_between(first, count, first.rows);
    }
    return taken;
  }

  // Adds the accounts for the next lookup. False if that could cover more records.
  bool collect_unknown(model::HiddenSet::Dids& accounts) const {
    std::uint64_t records = 0;
    for (const Batch& log : waiting_) {
      for (std::size_t row = 0; row < log.rows; ++row) {
        if (!is_unknown(log, row)) {
          continue;
        }
        accounts.emplace(log.columns[k_log_did].bytes(row));
        if (++records == records_per_lookup_) {
          return true;
        }
      }
    }
    return false;
  }

  Result<void> learn(model::HiddenSet::Dids accounts) {
    VARVE_ASSERT(!knows_all_ && !accounts.empty());
    const bool are_filters =
        std::ranges::all_of(accounts, [](const std::string& did) { return is_did(did); });
    if (++lookups_ > k_max_status_lookups || records_per_lookup_ > k_max_checked_records ||
        !are_filters) {
      return learn_all();
    }
    VARVE_ASSIGN(const HiddenAccounts found, find_(accounts));
    hidden_.add(found);
    known_.merge(accounts);
    return {};
  }

  Find find_;
  const WantedReferences& references_;
  HiddenAccounts& hidden_;  // the decoding threads read it only once knows_all_ is set
  BatchConversion& next_;
  FindingSink& findings_;
  bool reverse_;
  std::uint64_t records_per_lookup_;
  unsigned lookups_ = 0;
  model::HiddenSet::Dids known_;
  std::atomic<bool> knows_all_ = false;
  std::deque<Batch> waiting_;
  Result<void> released_;  // by add(), which cannot return a failure
  Verdict reported_ = Verdict::clean;
  bool stopped_before_damage_ = false;
};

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

void HiddenAccounts::add(const HiddenAccounts& others) {
  for (const std::string& did : others.accounts_.dids()) {
    accounts_.apply({.did = did, .active = false, .hidden = true});
  }
  damage_ = damage_ ? damage_ : others.damage_;
}

void HiddenAccounts::report_damage(FindingSink& findings, ScanSummary& summary) const {
  if (damage_ && summary.verdict <= Verdict::torn) {
    summary.verdict = damage_->verdict;
    findings.add(*damage_);
  }
}

Result<ScanSummary> scan_active_log(StoreView& view, const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings,
                                    const std::function<bool()>& is_indexed) {
  VARVE_ASSIGN(const Projection wanted, make_projection(request.columns));
  VARVE_ASSIGN(const std::uint64_t expected_rows,
               model::number_option(request.options, model::k_expected_rows_option,
                                    request.limit == ScanRequest().limit ? 0 : request.limit));
  const WantedReferences references(request);
  HiddenAccounts hidden;
  ScanSummary summary;
  model::ScanDelivery delivery(request, sink, findings, summary);
  BatchConversion conversion(
      [&](const Batch& batch, std::size_t row) {
        return !is_record_row(batch, row) ||
               (is_wanted_record(references, batch, row) &&
                !hidden.contains(batch.columns[k_log_did].bytes(row)));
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
  const auto find = [&](const model::HiddenSet::Dids& accounts) {
    ScanRequest narrowed = request;
    for (const std::string& did : accounts) {
      narrowed.predicate.terms.push_back({"did", did});
    }
    auto found = HiddenAccounts::find(view, narrowed);
    // Such a caller may not wait for the end, and a fold must know of damage before any row.
    if (found && (request.reverse || !accounts.empty()) && !request.strict) {
      found->report_damage(distinct, summary);
    }
    return found;
  };
  StatusGate gate(find, references, hidden, conversion, distinct, request.reverse, expected_rows);
  // A follower's position must not get ahead of its rows, so those cannot wait.
  if (sink.resumable_sink() != nullptr || !may_need_few_statuses(request) || !is_indexed ||
      !is_indexed()) {
    VARVE_TRY(gate.learn_all());
  }

  ScanRequest log = request;
  log.options.erase(model::k_active_only_option);
  log.limit = request.limit == 0 ? 0 : ScanRequest().limit;
  log.mapper = &gate;
  if (!log.columns.empty()) {
    log.columns.insert(log.columns.end(), {"seq", "kind", "did"});
    if (!references.empty()) {
      log.columns.emplace_back("payload");
    }
  }
  VARVE_ASSIGN(const ScanSummary read, view.scan(log, gate, gate));
  VARVE_TRY(gate.release(true));
  summary.verdict = worse(summary.verdict, gate.verdict_of(read));
  hidden.report_damage(findings, summary);
  return summary;
}

}  // namespace varve::jss
