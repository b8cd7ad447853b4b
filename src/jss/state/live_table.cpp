// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/live_table.hpp"

#include <algorithm>
#include <tuple>
#include <unordered_map>
#include <unordered_set>

#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "io/read_meter.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/read/log_order.hpp"
#include "jss/read/select.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/kept_rows.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/state.hpp"
#include "model/options.hpp"
#include "model/snapshot.hpp"
#include "model/state_census.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// The backward pass runs on one thread, so beyond this size the fold is faster.
constexpr std::uint64_t k_max_backward_bytes = std::uint64_t{32} << 20;
// More accounts than this occur in most blocks.
constexpr std::uint64_t k_max_rows_by_accounts = 128;
constexpr unsigned k_max_rounds_by_accounts = 3;

// A set of seqs in about two bytes each.
class LiveSeqs final : public BatchSink {
 public:
  explicit LiveSeqs(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  Result<bool> consume(Batch state) override {
    for (std::size_t row = 0; row < state.rows; ++row) {
      // A commit without a collection passes every filter, but is in no table.
      if (state.columns[k_state_collection].bytes(row).empty()) {
        continue;
      }
      ++count_;
      const auto seq = state.columns[k_state_seq].value<std::uint64_t>(row);
      pages_[seq >> k_page_bits].push_back(static_cast<std::uint16_t>(seq));
      first_ = std::min(first_, seq);
      last_ = std::max(last_, seq);
    }
    if (count_ * sizeof(std::uint16_t) + pages_.size() * k_page_overhead_bytes > max_bytes_) {
      return fail(ErrorCode::limit, "max-memory",
                  "the table has too many live records for the memory limit; raise --max-memory, "
                  "or read it in parts with --partition");
    }
    return true;
  }
  // Call it before contains().
  void sort() {
    for (auto& [number, page] : pages_) {
      std::ranges::sort(page);
    }
  }

  bool contains(std::uint64_t seq) const {
    const auto page = pages_.find(seq >> k_page_bits);
    return page != pages_.end() &&
           std::ranges::binary_search(page->second, static_cast<std::uint16_t>(seq));
  }
  std::uint64_t count() const { return count_; }
  std::uint64_t first() const { return first_; }
  std::uint64_t last() const { return last_; }

 private:
  static constexpr unsigned k_page_bits = 16;
  static constexpr std::uint64_t k_page_overhead_bytes = 80;

  std::uint64_t max_bytes_;
  std::unordered_map<std::uint64_t, std::vector<std::uint16_t>> pages_;
  std::uint64_t count_ = 0;
  std::uint64_t first_ = UINT64_MAX;
  std::uint64_t last_ = 0;
};

// The paths and accounts that the rows seen so far have ended. Takes rows from the newest on.
class EndedPaths {
 public:
  // True if the row is a live record.
  bool add(const FoldFields& row) {
    std::string key(row.did);
    if (accounts_.contains(key)) {
      return false;
    }
    constexpr std::size_t k_node_bytes = 64;
    bytes_ += row.bytes() + k_node_bytes;
    if (row.role == FoldRole::account_end) {
      accounts_.insert(std::move(key));
      return false;
    }
    key.append(row.collection).append(row.rkey);
    key += {static_cast<char>(row.collection.size()), static_cast<char>(row.rkey.size())};
    return paths_.insert(std::move(key)).second && row.role == FoldRole::record;
  }
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::unordered_set<std::string> accounts_;
  std::unordered_set<std::string> paths_;
  std::uint64_t bytes_ = 0;
};

// Replaces the content of `out`, and returns it.
const std::string& record_uri(const FoldFields& row, std::string& out) {
  out.assign("at://").append(row.did).append("/");
  return out.append(row.collection).append("/").append(row.rkey);
}

// The records that a scan asks for by URI, if it does. Takes rows from the newest on.
class SoughtRecords {
 public:
  explicit SoughtRecords(const ScanRequest& request)
      : undecided_(model::wanted_uris(request)), all_(undecided_.empty()) {}

  // False if the row cannot matter.
  bool add(const FoldFields& row) {
    return all_ || row.role == FoldRole::account_end ||
           undecided_.erase(record_uri(row, uri_)) != 0;
  }
  bool are_decided() const { return !all_ && undecided_.empty(); }

 private:
  std::set<std::string> undecided_;
  bool all_;
  std::string uri_;
};

// Its scans overlap, so it passes each of their findings on once.
class LiveTableScan final : private FindingSink {
 public:
  LiveTableScan(StoreView& archive, const TableRowMaker& maker, const ScanRequest& request,
                BatchSink& sink, FindingSink& findings)
      : archive_(archive),
        maker_(maker),
        request_(request),
        findings_(findings),
        delivery_(request, sink, findings, summary_) {}

  Result<ScanSummary> run(ScanRequest rest) {
    VARVE_ASSIGN(const auto held, model::hold_snapshot(archive_));
    VARVE_ASSIGN(
        const std::uint64_t expected,
        model::number_option(request_.options, model::k_expected_rows_option, request_.limit));
    const Predicate& asked = request_.predicate;
    const bool one_pass =
        request_.reverse || std::ranges::count(asked.terms, "did", &FilterTerm::name) != 0;
    const std::uint64_t span = asked.seq_last.value_or(UINT64_MAX) - asked.seq_first.value_or(0);
    const std::uint64_t rows = span < expected ? span + 1 : expected;
    bool done = false;
    if (one_pass || rows <= k_max_rows_by_accounts) {
      VARVE_ASSIGN(const bool in_order, check_order(rest));
      if (in_order) {
        VARVE_ASSIGN(done, one_pass ? read_backwards(rest) : read_by_accounts(rest, rows));
      }
    }
    if (!done && wants_more_) {
      VARVE_TRY(read_folded(std::move(rest), expected));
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

  bool is_selected(const RowQuery& query, const Batch& log, std::size_t row) const {
    const std::vector<Column>& c = log.columns;
    return maker_.is_version(log, row) &&
           query.wants(c[k_log_seq].value<std::uint64_t>(row),
                       c[k_log_witnessed_at].value<std::int64_t>(row),
                       c[k_log_kind].value<std::uint8_t>(row), c[k_log_did].bytes(row),
                       c[k_log_collection].bytes(row));
  }

  Result<void> deliver(Batch batch) {
    if (request_.mapper != nullptr) {
      request_.mapper->map(batch);
    }
    VARVE_ASSIGN(wants_more_, delivery_.deliver(std::move(batch)));
    return {};
  }

  // False if it ran out of memory; `rest` then selects the rows that were not delivered. A scan in
  // log order holds its rows until the pass ends.
  Result<bool> read_backwards(ScanRequest& rest) {
    VARVE_ASSIGN(const RowQuery query, RowQuery::compile(rest.predicate));
    VARVE_ASSIGN(const HiddenAccounts hidden, HiddenAccounts::find(archive_, rest));
    ScanRequest log = fold_request(rest);
    VARVE_TRY(skip_to_time(archive_, query.since_us, log));
    log.reverse = true;
    FoldWatch watch(*this);
    hidden.report_damage(watch, summary_);
    SoughtRecords sought(rest);
    EndedPaths ended;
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
      fits =
          ended.bytes() + held_bytes <= std::min(k_max_backward_bytes, rest.max_memory_bytes / 4);
      if (!fits) {
        if (rest.reverse) {
          rest.predicate.seq_last = std::min(query.seq_last.value_or(UINT64_MAX),
                                             c[k_log_seq].value<std::uint64_t>(newest_first[0]));
        }
        return false;
      }
      std::vector<std::uint32_t> rows;
      for (const std::size_t row : newest_first) {
        const auto key = fold_key_of(batch, row);
        if (key && sought.add(*key) && ended.add(*key) && is_selected(query, batch, row) &&
            !hidden.contains(key->did)) {
          rows.push_back(static_cast<std::uint32_t>(row));
          held_bytes += rest.reverse ? 0 : key->bytes() + c[k_log_payload].bytes(row).size();
        }
      }
      if (rows.empty()) {
        return !sought.are_decided();
      }
      std::ranges::sort(rows);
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

  // Delivers the first rows and advances `rest` past them. True if no row remains.
  Result<bool> read_by_accounts(ScanRequest& rest, std::uint64_t rows) {
    for (unsigned round = 0;
         round < k_max_rounds_by_accounts && wants_more_ && summary_.rows < rows; ++round) {
      std::uint64_t wanted = (rows - summary_.rows) << round;  // some are no longer live
      ScanRequest window = rest;
      ScanRequest probe = rest;
      probe.options.erase(model::k_active_only_option);
      probe.columns = fold_request(rest).columns;
      probe.threads = 1;  // more would read ahead
      bool can_filter = true;
      std::string uri;
      FindingList met(0);
      VARVE_TRY(scan_batches(archive_, probe, met, [&](const Batch& batch) {
        for (const std::size_t row : rows_by_seq(batch)) {
          if (wanted != 0 && maker_.is_version(batch, row)) {
            --wanted;
            const std::string_view did = batch.columns[k_log_did].bytes(row);
            can_filter = can_filter && is_did(did);
            window.predicate.terms.push_back({"did", std::string(did)});
            model::want_uri(window, record_uri(*fold_key_of(batch, row), uri));
            window.predicate.seq_last = batch.columns[k_log_seq].value<std::uint64_t>(row);
          }
        }
        return wanted != 0;
      }));
      if (!can_filter || met.errors() != 0) {
        return false;
      }
      if (window.predicate.terms.size() == rest.predicate.terms.size()) {
        return true;
      }
      if (wanted == 0 && reads_most_blocks(fold_request(window))) {
        return false;  // each further round would cost another pass
      }
      VARVE_ASSIGN(const bool delivered, read_backwards(window));
      if (!delivered || wanted != 0 ||
          window.predicate.seq_last == rest.predicate.seq_last.value_or(UINT64_MAX)) {
        return delivered;
      }
      rest.predicate.seq_first = *window.predicate.seq_last + 1;
    }
    return false;
  }

  Result<void> fold(ScanRequest state, LiveSeqs& live, KeptRows& kept) {
    VARVE_ASSIGN(const RowQuery query, RowQuery::compile(state.predicate));
    ScanSummary made;
    model::ScanDelivery keeping(state, kept, *this, made);
    BatchConversion conversion(
        [&](const Batch& batch, std::size_t row) {
          return !kept.is_full() && is_selected(query, batch, row);
        },
        std::bind_front(&KeptRows::make, std::cref(maker_)), nullptr, keeping, nullptr);
    const FoldTap tap(conversion);
    state.face = Face::state;
    state.reverse = false;
    state.columns = {"seq", "collection"};
    state.mapper = &tap;
    VARVE_ASSIGN(const ScanSummary folded, archive_.scan(state, live, *this));
    note(folded);
    live.sort();
    // A strict scan ends at its first fault, and the seqs of a damaged log need not ascend.
    if (folded.verdict > (request_.strict ? Verdict::clean : Verdict::torn)) {
      kept.abandon();
    }
    return {};
  }

  Result<void> read_folded(ScanRequest log, std::uint64_t expected_rows) {
    VARVE_ASSIGN(const std::uint64_t folds,
                 model::number_option(log.options, model::k_concurrent_folds_option, 1));
    LiveSeqs live(log.max_memory_bytes);
    // A join has two tables, their folds, and the engine's own memory.
    KeptRows kept(log.max_memory_bytes / 4 / std::max<std::uint64_t>(folds, 1),
                  log.reverse ? UINT64_MAX : expected_rows);
    VARVE_TRY(fold(log, live, kept));
    const std::uint64_t total = summary_.rows + live.count();
    if (log.reverse) {
      VARVE_TRY(read_again(log, live, kept.last_seq()));
    }
    if (wants_more_) {
      VARVE_TRY(kept.drain(request_, std::bind_front(&LiveSeqs::contains, &live),
                           [&](Batch batch) -> Result<bool> {
                             VARVE_ASSIGN(wants_more_, delivery_.deliver(std::move(batch)));
                             return wants_more_;
                           }));
    }
    if (wants_more_ && !log.reverse) {
      VARVE_TRY(read_again(log, live, kept.last_seq()));
    }
    if (wants_more_ && summary_.rows < total &&
        !(request_.strict && summary_.verdict != Verdict::clean)) {
      return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                  "a compaction or retention removed records while the table was read; run the "
                  "command again");
    }
    return {};
  }

  // Delivers the live rows that were not kept.
  Result<void> read_again(ScanRequest log, const LiveSeqs& live,
                          std::optional<std::uint64_t> last_kept) {
    if (live.count() == 0 || last_kept >= live.last()) {
      return {};
    }
    io::read_meter().expect_passes(1);
    BatchConversion conversion(
        [&](const Batch& batch, std::size_t row) {
          return maker_.is_version(batch, row) &&
                 live.contains(batch.columns[k_log_seq].value<std::uint64_t>(row));
        },
        std::bind_front(&TableRowMaker::make, &maker_), request_.mapper, delivery_, nullptr);
    log.options.erase(model::k_active_only_option);
    log.predicate.seq_first = std::max(live.first(), last_kept ? *last_kept + 1 : 0);
    log.predicate.seq_last = live.last();
    log.columns = maker_.log_columns();
    log.mapper = &conversion;
    FindingList repeated(0);  // the second scan meets the findings of the first
    VARVE_TRY(archive_.scan(log, conversion, repeated));
    wants_more_ = conversion.wants_more();
    return {};
  }

  StoreView& archive_;
  const TableRowMaker& maker_;
  const ScanRequest& request_;
  FindingSink& findings_;
  ScanSummary summary_;
  model::ScanDelivery delivery_;
  bool wants_more_ = true;
  std::set<std::tuple<std::string, std::uint64_t, std::string, std::string>> reported_;
};

}  // namespace

Result<ScanSummary> scan_live_table(StoreView& archive, const TableRowMaker& maker,
                                    const ScanRequest& request, const ScanRequest& versions,
                                    BatchSink& sink, FindingSink& findings) {
  return LiveTableScan(archive, maker, request, sink, findings).run(versions);
}

}  // namespace varve::jss
