// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/table_fold.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/fold_scan.hpp"

namespace varve::jss {

namespace {

// The pass predicts its memory once it has used this fraction of it, which evens out bursts.
constexpr std::uint64_t k_prediction_divisor = 8;
// The tables grow in steps, so a prediction can be too high by about this factor.
constexpr double k_prediction_error = 1.25;

}  // namespace

TableFold::TableFold(const ScanRequest& versions, const TableRowMaker& maker,
                     const WantedRecords& wanted, KeptRows& kept)
    : versions_(versions),
      collection_(table_collection(versions)),
      wanted_(wanted),
      kept_(kept),
      keeping_(keeping_request_, kept, no_findings_, keeping_summary_),
      conversion_(
          [this, &maker](const Batch& log, std::size_t row) {
            return !kept_.is_full() && maker.is_version(log, row) && wants_row(query_, log, row) &&
                   wanted_.contains(log, row);
          },
          [this, &maker](const Batch& log, std::span<const std::uint32_t> rows) {
            return KeptRows::make(maker, log, rows, keeps_keys_);
          },
          nullptr, keeping_, nullptr) {
  std::vector<std::string> columns = maker.log_columns();
  wanted.add_columns(columns);
  makes_of_records_ = std::ranges::count(columns, "payload") != 0;
}

Result<ScanSummary> TableFold::run(StoreView& archive, bool is_local, FindingSink& findings) {
  VARVE_ASSIGN(query_, RowQuery::compile(versions_.predicate));
  VARVE_ASSIGN(settings_, fold_settings(versions_));
  seen_.emplace(false, settings_.memory_bytes);
  // The seqs of a damaged log need not ascend. A server may drop rows before they are read again,
  // which only the sort's count reveals.
  if (versions_.partial || !is_local) {
    VARVE_TRY(begin_sort());
  }
  const FoldTap tap(*this);
  ScanRequest state = versions_;
  state.face = Face::state;
  state.reverse = false;
  state.columns = {"seq"};
  state.mapper = &tap;
  VARVE_ASSIGN(const ScanSummary folded,
               scan_batches(archive, state, findings, [](const Batch&) { return false; }));
  if (sort_) {
    VARVE_TRY(end_sort(archive));
  }
  return folded;
}

void TableFold::begin(ScanRequest& log, std::uint64_t last_sealed_seq) {
  std::erase(log.columns, "rev");
  log.mapper = this;
  log_ = log;
  last_sealed_seq_ = last_sealed_seq;
  if (sort_) {
    sort_.emplace(settings_);  // a remote scan starts again if the server has compacted meanwhile
  }
}

std::optional<FoldFields> TableFold::key_of(const Batch& log, std::size_t row) const {
  auto key = fold_key_of(log, row);
  if (!key || !concerns_table(*key)) {
    return std::nullopt;
  }
  key->collection = {};  // as in the kept rows
  // A record that the filters reject still replaces the older ones of its path.
  if (key->role == FoldRole::record && !wants_row(query_, log, row)) {
    key->role = FoldRole::tombstone;
  }
  return key;
}

Result<bool> TableFold::consume(Batch log) {
  if (seen_ && !remember(log)) {
    VARVE_TRY(begin_sort());
  }
  if (sort_) {
    VARVE_TRY(sort_keys(log));
  }
  VARVE_TRY(conversion_.consume(std::move(log)));
  if (seen_ && outgrows_memory()) {
    VARVE_TRY(begin_sort());
  }
  return true;
}

bool TableFold::remember(const Batch& log) {
  const auto* const seqs = static_cast<const std::uint64_t*>(log.columns[k_log_seq].values);
  const std::vector<std::size_t> rows = rows_by_seq(log);
  std::uint64_t last = read_.last;
  for (const std::size_t row : rows) {
    if (seqs[row] <= std::exchange(last, seqs[row])) {
      return false;
    }
  }
  for (const std::size_t row : rows) {
    read_ = {std::min(read_.first, seqs[row]), seqs[row]};
    if (const auto key = key_of(log, row)) {
      seen_->add(*key, log.columns[k_log_witnessed_at].value<std::int64_t>(row));
      if (key->role == FoldRole::record) {
        records_ = {std::min(records_.first, key->seq), key->seq};
      }
    }
  }
  return true;
}

bool TableFold::outgrows_memory() const {
  if (seen_->memory_bytes() > settings_.memory_bytes) {
    return true;
  }
  // While all rows are kept, a later start of the sort wastes no read.
  if (!kept_.is_full() || read_.last >= last_sealed_seq_ ||
      seen_->remembered_bytes() <= settings_.memory_bytes / k_prediction_divisor) {
    return false;
  }
  const double share_read = static_cast<double>(read_.last - read_.first + 1) /
                            static_cast<double>(last_sealed_seq_ - read_.first + 1);
  return static_cast<double>(seen_->remembered_bytes()) >
         share_read * k_prediction_error * static_cast<double>(settings_.memory_bytes);
}

Result<void> TableFold::begin_sort() {
  VARVE_ASSERT(seen_ && !sort_);
  sort_.emplace(settings_);
  VARVE_TRY(kept_.for_each_key([&](const FoldFields& record) -> Result<void> {
    if (!seen_->is_ended(record)) {
      VARVE_TRY(sort_->add(record));
    }
    return {};
  }));
  if (kept_.is_full() && kept_.last_seq() < read_.last) {
    unsorted_ = {kept_.last_seq() ? *kept_.last_seq() + 1 : read_.first, read_.last};
  }
  seen_.reset();
  keeps_keys_ = false;
  return {};
}

Result<void> TableFold::sort_keys(const Batch& log) {
  for (std::size_t row = 0; row < log.rows; ++row) {
    if (const auto key = key_of(log, row)) {
      VARVE_TRY(sort_->add(*key));
    }
  }
  return {};
}

Result<void> TableFold::end_sort(StoreView& archive) {
  if (unsorted_.first <= unsorted_.last) {
    ScanRequest again = log_;
    again.predicate.seq_first = unsorted_.first;
    again.predicate.seq_last = unsorted_.last;
    FindingList repeated(0);  // the pass has met its findings
    FoldWatch watch(repeated);
    VARVE_TRY(scan_batches(archive, again, watch, [&](const Batch& log) -> Result<bool> {
      VARVE_TRY(sort_keys(log));
      return true;
    }));
    if (watch.refusal()) {
      return std::unexpected(*watch.refusal());
    }
  }
  VARVE_ASSIGN(live_, LiveSeqs::of(*sort_, std::bind_front(&TableFold::is_hidden, this),
                                   versions_.max_memory_bytes));
  sort_.reset();
  return {};
}

bool TableFold::is_hidden(FoldFields version) const {
  version.collection = collection_;
  return hidden_.hides(version);
}

bool TableFold::is_live(const FoldFields& version) const {
  return live_ ? live_->contains(version.seq) : !seen_->is_ended(version) && !is_hidden(version);
}

TableFold::SeqRange TableFold::live_range() const {
  return live_ ? SeqRange{live_->first(), live_->last()} : records_;
}

std::optional<std::uint64_t> TableFold::live_count() const {
  return live_ ? std::optional(live_->count()) : std::nullopt;
}

}  // namespace varve::jss
