// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/live_table.hpp"

#include <algorithm>
#include <tuple>

#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "engine/function_sink.hpp"
#include "io/read_meter.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/read/log_order.hpp"
#include "jss/read/select.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/backward_fold.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/kept_rows.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/referring_records.hpp"
#include "jss/state/table_fold.hpp"
#include "jss/state/wanted_records.hpp"
#include "model/lost_records.hpp"
#include "model/options.hpp"
#include "model/snapshot.hpp"
#include "model/state_census.hpp"
#include "model/table_options.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// A backward pass that holds its rows runs on one thread, so beyond this size the fold is faster.
constexpr std::uint64_t k_max_backward_bytes = std::uint64_t{32} << 20;
// The first rows of a table may no longer be live, and so few cost little to keep.
constexpr std::uint64_t k_min_kept_rows = 4096;
// More accounts than this occur in most blocks.
constexpr std::uint64_t k_max_rows_by_accounts = 128;
constexpr unsigned k_max_rounds_by_accounts = 3;
// So many references cost little in any archive. Some of them will turn out to be deleted.
constexpr std::uint64_t k_max_unplanned_references = 256;
constexpr std::uint64_t k_spare_references = 8;
// Each round is four times as large as the last, unless memory limits it.
constexpr unsigned k_max_rounds_by_reference = 10;

// The fold's request, which needs only the rows that decide about the wanted URIs, if there are
// any.
ScanRequest lookup_request(const ScanRequest& request) {
  ScanRequest log = fold_request(request);
  if (const auto uris = request.options.find(model::k_uris_option); uris != request.options.end()) {
    log.options.insert(*uris);
  }
  return log;
}

// How many references to find at once, for a caller that expects `rows` of them.
std::uint64_t references_of_round(std::uint64_t rows, unsigned round) {
  return rows > UINT32_MAX ? UINT64_MAX : (rows + rows / 8 + k_spare_references) << (2 * round);
}

// Its scans overlap, so it passes each of their findings on once.
class LiveTableScan final : private FindingSink {
 public:
  LiveTableScan(StoreView& archive, bool is_local, const TableRowMaker& maker,
                const ScanRequest& request, const ScanRequest& versions, BatchSink& sink,
                FindingSink& findings)
      : archive_(archive),
        is_local_(is_local),
        maker_(maker),
        wanted_(versions),
        request_(request),
        findings_(findings),
        delivery_(request, sink, findings, summary_) {}

  Result<ScanSummary> run(ScanRequest rest) {
    VARVE_ASSIGN(const auto held, model::hold_snapshot(archive_));
    VARVE_ASSIGN(
        expected_rows_,
        model::number_option(request_.options, model::k_expected_rows_option, request_.limit));
    const Predicate& asked = request_.predicate;
    const bool is_narrow =
        request_.reverse || std::ranges::count(asked.terms, "did", &FilterTerm::name) != 0;
    // An account can have more rows than a backward pass can hold, so it is folded.
    const bool one_pass =
        request_.reverse || (is_narrow && rest.options.contains(model::k_uris_option));
    const std::uint64_t span = asked.seq_last.value_or(UINT64_MAX) - asked.seq_first.value_or(0);
    const std::uint64_t rows = span < expected_rows_ ? span + 1 : expected_rows_;
    bool done = false;
    const bool by_candidates =
        wanted_.only_threads() ? is_local_ : !is_narrow && rows <= k_max_rows_by_accounts;
    if (one_pass || by_candidates) {
      VARVE_ASSIGN(const bool in_order, check_order(rest));
      if (in_order && by_candidates) {
        VARVE_ASSIGN(done, wanted_.only_threads() ? read_by_reference(rest, rows)
                                                  : read_by_candidates(rest, rows));
      }
      if (in_order && one_pass && !done && wants_more_) {
        VARVE_ASSIGN(done, read_backwards(rest));
      }
    }
    if (!done && wants_more_) {
      VARVE_TRY(read_folded(rest));
    }
    return summary_;
  }

 private:
  void add(Finding finding) override {
    if (reported_.emplace(finding.file, finding.offset, finding.code, finding.message).second) {
      findings_.add(std::move(finding));
    }
  }
  void note(const ScanSummary& read) { summary_.verdict = worse(summary_.verdict, read.verdict); }

  // Refuses what the state refuses. False if a partial scan cannot rely on the order of the log.
  Result<bool> check_order(ScanRequest state) {
    VARVE_ASSIGN(const ScanSummary checked, check_foldable(archive_, state, *this));
    note(checked);
    if (!std::exchange(state.partial, false)) {
      return true;
    }
    const auto whole = check_foldable(archive_, state, *this);
    return !request_.strict && (whole || whole.error().reason != reasons::k_segment_overlap);
  }

  bool is_wanted_version(const Batch& log, std::size_t row) const {
    return maker_.is_version(log, row) && wanted_.contains(log, row);
  }

  bool is_selected(const RowQuery& query, const Batch& log, std::size_t row) const {
    return is_wanted_version(log, row) && wants_row(query, log, row);
  }

  Result<void> deliver(Batch batch) {
    if (request_.mapper != nullptr) {
      request_.mapper->map(batch);
    }
    VARVE_ASSIGN(wants_more_, delivery_.deliver(std::move(batch)));
    return {};
  }

  // False if it has given up; `rest` then selects the rows that were not delivered. A scan in
  // log order holds its rows until the pass ends.
  Result<bool> read_backwards(ScanRequest& rest) {
    VARVE_ASSIGN(const RowQuery query, RowQuery::compile(rest.predicate));
    ScanRequest log = lookup_request(rest);
    VARVE_TRY(skip_to_time(archive_, query.since_us, log));
    log.reverse = true;
    FoldWatch watch(*this);
    HiddenAccounts hidden;
    if (hides_accounts(rest)) {
      VARVE_TRY(hidden.read(archive_, rest));
      ScanSummary statuses;
      hidden.report(watch, statuses);
      note(statuses);
    }
    SoughtRecords sought(rest);
    const std::uint64_t max_bytes =
        std::min(rest.reverse ? UINT64_MAX : k_max_backward_bytes, rest.max_memory_bytes / 4);
    BackwardFold fold(archive_, is_local_, log, max_bytes);
    std::vector<Batch> held;
    std::uint64_t held_bytes = 0;
    bool fits = true;
    const auto take = [&](const Batch& batch) -> Result<bool> {
      if (watch.refusal() && !rest.partial) {
        return false;
      }
      const std::vector<Column>& c = batch.columns;
      std::vector<std::size_t> newest_first = rows_by_seq(batch);
      std::ranges::reverse(newest_first);
      std::vector<std::uint32_t> rows;
      fits = fold.memory_bytes() + held_bytes <= max_bytes;
      if (fits) {
        for (const std::size_t row : newest_first) {
          const auto key = fold_key_of(batch, row);
          if (key && sought.add(batch, row, key->role) && fold.add(batch, row, *key) &&
              is_selected(query, batch, row) && !hidden.hides(*key)) {
            rows.push_back(static_cast<std::uint32_t>(row));
            held_bytes += rest.reverse ? 0 : key->bytes() + c[k_log_payload].bytes(row).size();
          }
        }
        std::ranges::sort(rows);
        VARVE_ASSIGN(fits, fold.settle(batch, rows));
      }
      if (!fits) {
        if (rest.reverse) {
          rest.predicate.seq_last = std::min(query.seq_last.value_or(UINT64_MAX),
                                             c[k_log_seq].value<std::uint64_t>(newest_first[0]));
        }
        return false;
      }
      if (rows.empty()) {
        return !sought.are_decided();
      }
      if (rest.reverse) {
        VARVE_TRY(deliver(maker_.make(batch, rows)));
      } else {
        constexpr std::size_t k_batch_bytes = 4096;
        std::ranges::reverse(rows);
        held.push_back(maker_.make(batch, rows));
        held_bytes += k_batch_bytes;
      }
      return wants_more_ && !sought.are_decided();
    };
    VARVE_ASSIGN(const ScanSummary read, scan_batches(archive_, log, watch, take));
    if (watch.refusal() && !rest.partial) {
      return std::unexpected(*watch.refusal());
    }
    note(read);
    for (; fits && wants_more_ && !held.empty(); held.pop_back()) {
      VARVE_TRY(deliver(std::move(held.back())));
    }
    return fits;
  }

  bool reads_most_blocks(const ScanRequest& log) {
    const Json plan = archive_.plan(log).value_or(Json());
    const auto number = [](const Json& object, const char* key) {
      const Json* const value = object.find(key);
      return base::whole_number<std::uint64_t>(value != nullptr ? value->text() : "").value_or(0);
    };
    if (2 * number(plan, "segments_to_read") <= number(plan, "segments_in_all")) {
      return false;
    }
    std::uint64_t blocks = 0;
    for (const Json& segment : *plan.find("segments")->as_array()) {
      blocks += number(segment, "blocks");
    }
    return 2 * number(plan, "blocks_to_read") > blocks;
  }

  // The next versions that a scan selects, in its direction.
  struct Candidates {
    ScanRequest lookup;  // the scan, narrowed to them
    std::uint64_t count = 0;
    bool usable = true;  // false at damage, an open gap, or an account that is no valid filter
  };

  Result<Candidates> find_candidates(const ScanRequest& rest, std::uint64_t max_count) {
    Candidates found{rest};
    Predicate& range = found.lookup.predicate;
    found.lookup.options.erase(model::k_uris_option);
    ScanRequest probe = rest;
    probe.options.erase(model::k_active_only_option);
    probe.columns = fold_request(rest).columns;
    probe.strict = false;  // a torn tail would end it
    probe.threads = 1;     // more would read ahead
    FindingList met(0);
    model::FindingTap seen(&met, [&](Finding& one) { found.usable &= !model::is_open_gap(one); });
    std::string uri;
    const auto take = [&](const Batch& batch) {
      std::vector<std::size_t> rows = rows_by_seq(batch);
      if (rest.reverse) {
        std::ranges::reverse(rows);
      }
      for (const std::size_t row : rows) {
        if (found.count != max_count && is_wanted_version(batch, row)) {
          const std::string_view did = batch.columns[k_log_did].bytes(row);
          const auto seq = batch.columns[k_log_seq].value<std::uint64_t>(row);
          found.usable = found.usable && is_did(did);
          range.terms.push_back({"did", std::string(did)});
          model::want_uri(found.lookup, record_uri(batch, row, uri));
          if (found.count++ == 0) {
            range.seq_first = range.seq_last = seq;
          }
          (rest.reverse ? range.seq_first : range.seq_last) = seq;
        }
      }
      return found.count != max_count;
    };
    VARVE_ASSIGN(const ScanSummary read, scan_batches(archive_, probe, seen, take));
    found.usable = found.usable && met.errors() == 0 && read.verdict <= Verdict::torn;
    return found;
  }

  // Delivers the first rows and advances `rest` past them. True if no row remains.
  Result<bool> read_by_candidates(ScanRequest& rest, std::uint64_t rows) {
    for (unsigned round = 0;
         wants_more_ && round < k_max_rounds_by_accounts && summary_.rows < rows; ++round) {
      // Some candidates are no longer live.
      const std::uint64_t count = (rows - summary_.rows) << round;
      VARVE_ASSIGN(Candidates found, find_candidates(rest, count));
      if (!found.usable || found.count == 0) {
        return found.usable;
      }
      if (found.count == count && reads_most_blocks(lookup_request(found.lookup))) {
        return false;  // each further round would cost another pass
      }
      const std::uint64_t first = *found.lookup.predicate.seq_first;
      const std::uint64_t last = *found.lookup.predicate.seq_last;
      VARVE_ASSIGN(const bool delivered, read_backwards(found.lookup));
      if (!delivered && rest.reverse) {
        rest.predicate.seq_last = found.lookup.predicate.seq_last;
      }
      if (!delivered || found.count != count ||
          (rest.reverse ? first == rest.predicate.seq_first.value_or(0)
                        : last == rest.predicate.seq_last.value_or(UINT64_MAX))) {
        return delivered;
      }
      if (rest.reverse) {
        rest.predicate.seq_last = first - 1;
      } else {
        rest.predicate.seq_first = last + 1;
      }
    }
    return false;
  }

  // As read_by_candidates().
  Result<bool> read_by_reference(ScanRequest& rest, std::uint64_t rows) {
    for (unsigned round = 0; wants_more_ && round < k_max_rounds_by_reference; ++round) {
      const std::uint64_t count = references_of_round(rows, round);
      // One round never costs more than a scan, but a further one may read blocks again. A backward
      // pass can also deliver as it reads.
      const bool is_large =
          rest.reverse ? round != 0 || count > k_max_unplanned_references : round > 1;
      if (is_large && reads_most_blocks(rest)) {
        return false;
      }
      ReferringRecords records(archive_, maker_, wanted_, rest);
      VARVE_ASSIGN(const ScanSummary found, records.find(count, *this));
      note(found);
      if (!records.is_usable()) {
        return false;
      }
      VARVE_ASSIGN(const ScanSummary checked, records.check(*this));
      note(checked);
      VARVE_TRY(records.deliver([&](Batch batch) -> Result<bool> {
        VARVE_TRY(deliver(std::move(batch)));
        return wants_more_;
      }));
      const std::uint64_t last = records.last_seq();
      if (records.is_complete() ||
          last == (rest.reverse ? rest.predicate.seq_first.value_or(0)
                                : rest.predicate.seq_last.value_or(UINT64_MAX))) {
        return true;
      }
      if (rest.reverse) {
        rest.predicate.seq_last = last - 1;
      } else {
        rest.predicate.seq_first = last + 1;
      }
    }
    return false;
  }

  Result<void> read_folded(const ScanRequest& log) {
    VARVE_ASSIGN(const std::uint64_t folds,
                 model::number_option(log.options, model::k_concurrent_folds_option, 1));
    // A join has two tables, their folds, and the engine's own memory.
    KeptRows kept(log.max_memory_bytes / 4 / std::max<std::uint64_t>(folds, 1),
                  log.reverse ? UINT64_MAX : std::max(expected_rows_, k_min_kept_rows));
    TableFold fold(log, maker_, wanted_, kept);
    VARVE_ASSIGN(const ScanSummary folded, fold.run(archive_, is_local_, *this));
    note(folded);
    // A strict scan ends at its first fault, and the seqs of a damaged log need not ascend.
    if (folded.verdict > (request_.strict ? Verdict::clean : Verdict::torn)) {
      kept.abandon();
    }
    const std::uint64_t min_total = summary_.rows + fold.live_count().value_or(0);
    if (log.reverse) {
      VARVE_TRY(read_again(log, fold, kept));
    }
    if (wants_more_) {
      VARVE_TRY(kept.drain(request_, std::bind_front(&TableFold::is_live, &fold),
                           [&](Batch batch) -> Result<bool> {
                             VARVE_ASSIGN(wants_more_, delivery_.deliver(std::move(batch)));
                             return wants_more_;
                           }));
    }
    if (wants_more_ && !log.reverse) {
      VARVE_TRY(read_again(log, fold, kept));
    }
    if (wants_more_ && summary_.rows < min_total && wanted_.takes_all() &&
        !(request_.strict && summary_.verdict != Verdict::clean)) {
      return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                  "a compaction or retention removed records while the table was read; run the "
                  "command again");
    }
    return {};
  }

  // Delivers the live rows that were not kept.
  Result<void> read_again(ScanRequest log, const TableFold& fold, const KeptRows& kept) {
    const auto [first, last] = fold.live_range();
    if (!kept.is_full() || first > last || kept.last_seq() >= last) {
      return {};
    }
    io::read_meter().expect_passes(1);
    const bool by_path = !fold.live_count();
    BatchConversion conversion(
        [&](const Batch& batch, std::size_t row) {
          FoldFields key{FoldRole::record, batch.columns[k_log_seq].value<std::uint64_t>(row)};
          if (by_path) {
            key.did = batch.columns[k_log_did].bytes(row);
            key.rkey = batch.columns[k_log_rkey].bytes(row);
          }
          return is_wanted_version(batch, row) && fold.is_live(key);
        },
        std::bind_front(&TableRowMaker::make, &maker_), request_.mapper, delivery_, nullptr);
    log.options.erase(model::k_active_only_option);
    log.predicate.seq_first = std::max(first, kept.last_seq() ? *kept.last_seq() + 1 : 0);
    log.predicate.seq_last = last;
    log.columns = maker_.log_columns();
    wanted_.add_columns(log.columns);
    if (by_path) {
      log.columns.insert(log.columns.end(), {"did", "rkey"});
    }
    log.mapper = &conversion;
    FindingList repeated(0);  // the second scan meets the findings of the first
    FoldWatch watch(repeated);
    // The first one may have stopped before damaged payloads. No later row may be delivered then,
    // because a reader that has enough rows does not wait for the error.
    const auto lacks_rows = [&] { return is_local_ && !log.partial && watch.refusal(); };
    VARVE_TRY(scan_batches(archive_, log, watch, [&](const Batch& batch) -> Result<bool> {
      if (lacks_rows()) {
        return false;
      }
      return conversion.consume(batch);
    }));
    wants_more_ = conversion.wants_more();
    if (lacks_rows()) {
      return std::unexpected(*watch.refusal());
    }
    return {};
  }

  StoreView& archive_;
  const bool is_local_;
  const TableRowMaker& maker_;
  const WantedRecords wanted_;
  const ScanRequest& request_;
  FindingSink& findings_;
  ScanSummary summary_;
  model::ScanDelivery delivery_;
  std::uint64_t expected_rows_ = 0;
  bool wants_more_ = true;
  std::set<std::tuple<std::string, std::uint64_t, std::string, std::string>> reported_;
};

}  // namespace

Result<ScanSummary> scan_live_table(StoreView& archive, bool is_local, const TableRowMaker& maker,
                                    const ScanRequest& request, const ScanRequest& versions,
                                    BatchSink& sink, FindingSink& findings) {
  return LiveTableScan(archive, is_local, maker, request, versions, sink, findings).run(versions);
}

}  // namespace varve::jss
