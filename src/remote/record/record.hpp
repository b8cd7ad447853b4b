// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps a local jss archive current from a Jetstream server. record.cpp has the
// algorithm, and docs/record.md the behaviour.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "remote/remote_http.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"
#include "varve/scan.hpp"

namespace varve::serve {

// A cursor of at least this value is a time in microseconds, not a seq (section 19.2).
inline constexpr std::uint64_t k_min_time_cursor = 1'000'000'000'000'000;

// The first event that an empty archive gets. At most one member is set.
struct RecordStart {
  std::optional<std::uint64_t> seq;
  std::optional<std::int64_t> time_us;

  bool empty() const { return !seq && !time_us; }
  static RecordStart of_cursor(std::uint64_t cursor);
  friend bool operator==(const RecordStart&, const RecordStart&) = default;
};

// Limits on the sealed segments that are kept. Without either, nothing is ever removed.
struct Retention {
  std::optional<std::chrono::microseconds> age;
  std::optional<std::uint64_t> bytes;  // of all segments, the active one included
};

struct RecordOptions {
  std::vector<FilterTerm> filters;  // "did", "collection" and "kind"
  RecordStart from;                 // empty: the live end of the stream
  bool allow_gap = false;           // continue past events that the source cannot supply
  bool compress = false;
  std::string dictionary_file;  // replaces the server's dictionary

  // The defaults are 64 MiB and one hour, or a quarter of what `keep` allows if that is less.
  std::optional<std::uint64_t> seal_bytes;
  std::optional<std::chrono::microseconds> seal_age;
  Retention keep;

  std::chrono::milliseconds silence{30'000};  // after which a connection counts as dead
  std::optional<std::uint64_t> limit;         // stop after this many rows
  // Stop once the live stream has delivered no event for this long.
  std::optional<std::chrono::milliseconds> idle_exit;
  unsigned threads = 2;

  // Both may be null, and are called from any thread. `tick` is called ten times per second.
  std::function<void(const std::string& message)> notify;
  std::function<void()> tick;
};

enum class RecordState : std::uint8_t { connecting, backfill, live };
std::string_view to_text(RecordState state);

// What a run has done so far. Any thread may read it at any time.
struct RecordCounters {
  using Count = std::atomic<std::uint64_t>;
  std::atomic<RecordState> state = RecordState::connecting;
  Count recorded = 0;
  Count durable = 0;     // of the recorded rows
  Count backfilled = 0;  // of the recorded rows
  Count repeated = 0;
  Count rejected = 0;
  Count gaps = 0;
  Count retries = 0;
  Count stream_bytes = 0;
  Count segments_sealed = 0;
  Count segments_removed = 0;
  Count last_seq = 0;                          // of the archive; 0 if it has no rows
  std::atomic<std::int64_t> last_time_us = 0;  // witnessed_at of the last row; 0 if unknown

  // The document varve.record/1.
  Json to_json(const std::string& url, const std::string& path) const;
};

// Records until `remote.interrupted` returns true or a limit of `options` is reached, and makes all
// recorded rows durable before it returns. Network faults are retried for ever.
//
// Errors: those of jss::Writer; locked if another recorder has the archive; io with reason
// "different-source" (EEXIST) if the source contradicts the archive, or "gap" (ENOENT) if it cannot
// supply the next events; damaged if its archive is; a refusal that a retry cannot change.
Result<void> record(io::FileSystem& files, io::Environment& environment, const std::string& url,
                    const std::string& path, RemoteOptions remote, RecordOptions options,
                    RecordCounters& counters);

}  // namespace varve::serve
