// SPDX-License-Identifier: MIT OR Apache-2.0
// What an exporter shows of its progress, and what it keeps from one run to the next.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>

#include "database/interface/invalid_records.hpp"

namespace varve::database {

// The refusals that the exporter tries again by itself.
enum class OpenRefusal : std::uint8_t { none, waiting_record, deletion };
using OpenRefusals = std::unordered_map<std::uint64_t, OpenRefusal>;  // by a hash of table and key

// Any thread may read these during a run.
struct DatabaseCounters {
  using Count = std::atomic<std::int64_t>;
  Count loaded, changes, transactions, rejected, replaced, retries, gaps, invalid;
  Count connected, loading, open_resyncs, last_seq, last_time_us;
  Count settled;  // of the rejected changes, those that have since been applied or superseded
  Count waiting;  // of the others, the records that wait for their parent
  // In the database's lists, including those of earlier runs. They are counted now and then.
  Count rejected_rows, waiting_rows;
  Count oldest_change_us;  // when it was noted in varve_changes; 0 if there is none
  std::int64_t still_rejected() const { return rejected - settled; }
  // Only for the exporter: those that `rejected` includes. A feed runs it several times.
  OpenRefusals open_refusals;
  // Likewise. Once the last run has ended, its caller takes the remaining warnings.
  InvalidReport invalid_report;
  std::set<std::string> said;  // about the tables, which each connection would repeat

  enum class Health : std::uint8_t { waiting, writing, rejecting };
  std::atomic<Health> health;
  // When the transaction of the current changes began; the clock's epoch if there is none.
  std::atomic<std::chrono::steady_clock::time_point> writing_since;
  // Why the database is not being kept current; empty if it is.
  const char* trouble() const;
};

}  // namespace varve::database
