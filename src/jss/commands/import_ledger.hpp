// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides which events of a saved stream a store already has, in bounded memory.
//
// 1. A collector that reconnects goes back in time. So an event that is later than all rows is new,
//    unless it closely follows a repeat or the start of an input: it may then come from a server
//    whose clock is ahead.
// 2. The keys of the last appended rows are kept in a list, and indexed only once an event needs
// it.
// 3. For an event that is older than those, the store's rows from its time on are read and indexed.
//    That index spills to scratch files in the store's directory.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "jss/read/scan_events.hpp"
#include "jss/state/max_table.hpp"

namespace varve::jss {

struct ImportKeys {
  std::uint64_t content = 0;
  std::uint64_t subject = 0;  // its record, or for a marker its account and kind
  std::uint64_t account = 0;
  std::int64_t time_us = 0;
  std::int64_t rev_us = 0;  // 0 unless the revision is a TID
  std::uint64_t seq = 0;    // of the row
  std::uint8_t kind = 0;
  bool ends_account = false;

  static ImportKeys of(const Event& event);
};

// Each appended row must be passed to add(), add_if_new() or pass(). Not thread-safe.
class ImportLedger {
 public:
  enum class Finding : std::uint8_t {
    absent,
    repeat,
    outdated,  // appending it would undo a later change of its record or account
  };
  // Visits the store's matching rows. The predicate always has a last seq.
  using Reader = std::function<Result<void>(const Predicate&, const EventVisitor&)>;

  // `scratch` outlives the object. `last_seq`: that of the store.
  ImportLedger(io::Directory& scratch, Reader read, std::uint64_t last_seq)
      : scratch_(scratch), read_(std::move(read)), unlisted_seq_(last_seq) {}

  Result<Finding> find(const ImportKeys& event);
  // After find(): whether the store has a row for which a compaction may have dropped this event.
  Result<bool> may_be_compacted(const ImportKeys& event);
  void add(const ImportKeys& row);
  // If all events are absent, calls `append`, and adds them if that returns true.
  Result<bool> add_if_new(std::span<const ImportKeys> events,
                          const std::function<Result<bool>()>& append);
  // For rows without keys: the last seq and the latest time among them.
  void pass(std::uint64_t seq, std::int64_t time_us);
  void begin_input() {
    doubtful_events_ = k_doubtful_events;
    lag_us_.reset();
  }
  // The latest time of any row, if that is not long before the last event given to find().
  std::int64_t latest_us() const { return std::max(listed_us_, unlisted_us_); }

 private:
  // Ten seconds of the whole network.
  static constexpr unsigned k_doubtful_events = 4096;

  Result<void> cover_store(std::int64_t time_us);
  Result<void> index_store(Predicate rows);
  void trim_list();

  io::Directory& scratch_;
  Reader read_;
  std::optional<std::int64_t> lag_us_;            // of the input's server, by its first commit
  unsigned doubtful_events_ = k_doubtful_events;  // the next ones, which are looked up in any case

  std::vector<ImportKeys> listed_;
  std::int64_t listed_us_ = INT64_MIN;  // the latest time
  std::optional<MaxTable> list_index_;
  std::size_t indexed_ = 0;  // of the listed rows

  std::uint64_t unlisted_seq_;  // all later rows are listed
  std::int64_t unlisted_us_ = INT64_MIN;
  struct StoreIndex {
    MaxTable table;
    std::int64_t since_us;  // it has the rows from this time on, up to `last_seq`
    std::int64_t latest_us;
    std::uint64_t last_seq = 0;
  };
  std::optional<StoreIndex> store_index_;
};

}  // namespace varve::jss
