// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/shared_history.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "engine/function_sink.hpp"
#include "model/cursor.hpp"
#include "model/extra_columns.hpp"

namespace varve::model {

namespace {

// The numbered records of one copy.
struct NumberedCopy {
  using Take = std::function<Result<bool>(std::uint64_t number, std::uint64_t fingerprint)>;

  // Passes on the records in [first, last] until `take` returns false.
  Result<ScanSummary> read(std::uint64_t first, std::uint64_t last, const Take& take) const {
    ScanRequest scan;
    scan.threads = request.threads;
    scan.max_memory_bytes = request.max_memory_bytes;
    if (maker.has_sequence()) {
      scan.predicate.seq_first = first;
      scan.predicate.seq_last = last;
    } else if (first > extent.first && seeks) {
      scan.predicate.terms = {{std::string(k_number_column), std::to_string(first) + ".."}};
    } else if (first > extent.first) {
      scan.options["from"] = std::to_string(first);
    }
    FunctionSink sink([&](const Batch& batch) -> Result<bool> {
      for (std::size_t row = 0; row < batch.rows; ++row) {
        const std::uint64_t number = maker.number(batch, row, 0, extent);
        if (number > last) {
          return false;  // only a log without a predicate gets here, and its numbers ascend
        }
        const Cursor record = maker.after(batch, row, number, extent);
        VARVE_ASSIGN(const bool more, take(number, record.fingerprint.value_or(0)));
        if (!more) {
          return false;
        }
      }
      return true;
    });
    FindingList findings(0);
    return view.scan(scan, sink, findings);
  }

  StoreView& view;
  const HistoryRequest& request;
  CursorMaker maker;
  LogExtent extent;
  // A read that seeks leaves out the records whose numbers damage hides. That is safe only in the
  // later copy, where they then count as lacking.
  bool seeks = false;
};

class HistoryComparison {
 public:
  // `later_last`: the number of the later copy's last record, if it has any.
  HistoryComparison(const NumberedCopy& later, std::optional<std::uint64_t> later_last)
      : later_(later), later_last_(later_last) {}

  // Takes the earlier copy's next record. False once the histories have parted.
  Result<bool> add(std::uint64_t number, std::uint64_t fingerprint) {
    window_.push_back({number, fingerprint});
    if (window_.size() >= later_.request.window_records) {
      VARVE_TRY(compare_window());
    }
    return !shared_.parted_at;
  }

  Result<SharedHistory> finish() {
    if (!window_.empty()) {
      VARVE_TRY(compare_window());
    }
    return std::move(shared_);
  }

 private:
  struct Record {
    std::uint64_t number = 0;
    std::uint64_t fingerprint = 0;
    enum : std::uint8_t { lacking, different, equal } in_later = lacking;
  };

  Result<void> compare_window() {
    VARVE_ASSERT(!shared_.parted_at);
    std::ranges::sort(window_, {}, &Record::number);  // an archive's rows need not ascend
    const std::uint64_t first = std::max(window_.front().number, later_.extent.first);
    // A scan by position fails if it starts past the end.
    if (first <= window_.back().number && (later_.maker.has_sequence() || first <= later_last_)) {
      VARVE_ASSIGN(const ScanSummary read,
                   later_.read(first, window_.back().number,
                               std::bind_front(&HistoryComparison::match, this)));
      shared_.later_is_damaged = shared_.later_is_damaged || read.verdict > Verdict::torn;
    }
    judge_window();
    window_.clear();
    return {};
  }

  bool match(std::uint64_t number, std::uint64_t fingerprint) {
    for (Record& record : std::ranges::equal_range(window_, number, {}, &Record::number)) {
      record.in_later = std::max(
          record.in_later, record.fingerprint == fingerprint ? Record::equal : Record::different);
    }
    return true;
  }

  void judge_window() {
    std::vector<std::uint64_t> contents(window_.size());
    std::ranges::transform(window_, contents.begin(), &Record::fingerprint);
    std::ranges::sort(contents);
    for (const Record& record : window_) {
      if (record.in_later == Record::different) {
        shared_.parted_at = record.number;
        return;
      }
      if (record.in_later == Record::lacking) {
        add_lacking(record.number);
      } else if (std::ranges::equal_range(contents, record.fingerprint).size() == 1 &&
                 !std::ranges::binary_search(contents_before_, record.fingerprint)) {
        shared_.proven_to = record.number;
      }
    }
    contents_before_ = std::move(contents);
  }

  void add_lacking(std::uint64_t number) {
    if (number < later_.extent.first) {
      shared_.removed_to = std::max(shared_.removed_to.value_or(0), number);
    } else if (++shared_.lacking_count <= later_.request.max_listed) {
      shared_.lacking.push_back(number);
    }
  }

  const NumberedCopy& later_;
  std::optional<std::uint64_t> later_last_;
  std::vector<Record> window_;
  // The previous window's fingerprints, sorted. The last window may be too short to show a repeat.
  std::vector<std::uint64_t> contents_before_;
  SharedHistory shared_;
};

// A damaged store may have lost its identity.
bool are_of_different_stores(const LogExtent& one, const LogExtent& other) {
  return one.store != 0 && other.store != 0 && one.store != other.store;
}

Result<Kinship> compare_ends(const Format& format, StoreView& copy, StoreView& store,
                             const OpenOptions& options) {
  constexpr std::uint64_t k_few_numbers = 16;
  constexpr std::uint64_t k_many_numbers = 4096;
  VARVE_ASSIGN(const LogExtent then, read_extent(copy));
  VARVE_ASSIGN(const LogExtent now, read_extent(store));
  if (are_of_different_stores(then, now)) {
    return Kinship::other_store;
  }
  if (then.epoch != now.epoch) {
    return Kinship::unknown;
  }
  VARVE_ASSIGN(const auto copy_end, cursor_up_to(UINT64_MAX, then, format, copy));
  VARVE_ASSIGN(const auto store_end, cursor_up_to(UINT64_MAX, now, format, store));
  if (!copy_end || !store_end) {
    return Kinship::unknown;
  }
  const std::uint64_t last = std::min(copy_end->last, store_end->last).value_or(0);
  for (const std::uint64_t numbers : {k_few_numbers, k_many_numbers}) {
    // Only a record with a time cannot be a repeat of one outside a short window.
    if (numbers == k_few_numbers && !copy_end->time_us) {
      continue;
    }
    VARVE_ASSIGN(const auto shared, shared_history(format, copy, store,
                                                   {.first = last - std::min(last, numbers - 1),
                                                    .last = last,
                                                    .threads = options.threads,
                                                    .max_memory_bytes = options.max_memory_bytes}));
    if (shared && shared->parted_at) {
      return Kinship::parted;
    }
    if (shared && shared->proven_to) {
      return store_end->last >= copy_end->last ? Kinship::continued : Kinship::ahead;
    }
  }
  return Kinship::unknown;
}

}  // namespace

Result<std::optional<SharedHistory>> shared_history(const Format& format, StoreView& earlier,
                                                    StoreView& later,
                                                    const HistoryRequest& request) {
  VARVE_ASSERT(request.window_records != 0);
  NumberedCopy then{earlier, request, {format, earlier.schema(Face::log)}, {}};
  NumberedCopy now{later, request, {format, later.schema(Face::log)}, {}, true};
  VARVE_ASSIGN(then.extent, read_extent(earlier));
  VARVE_ASSIGN(now.extent, read_extent(later));
  if (are_of_different_stores(then.extent, now.extent) || then.extent.epoch != now.extent.epoch ||
      then.maker.counts_rows()) {
    return std::nullopt;
  }
  std::optional<Cursor> end;
  if (!now.maker.has_sequence()) {
    VARVE_ASSIGN(end, cursor_up_to(UINT64_MAX, now.extent, format, later));
  }
  HistoryComparison comparison(now, end ? end->last : std::nullopt);
  VARVE_TRY(then.read(request.first, request.last,
                      std::bind_front(&HistoryComparison::add, &comparison)));
  VARVE_ASSIGN(SharedHistory shared, comparison.finish());
  std::ranges::sort(shared.lacking);
  return shared;
}

Result<Kinship> kinship_of(const Format& format, StoreView& copy, StoreView& store,
                           const OpenOptions& options) {
  const Result<Kinship> found = compare_ends(format, copy, store, options);
  return !found && is_caused_by_damage(found.error()) ? Kinship::unknown : found;
}

}  // namespace varve::model
