// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps a local jss archive current from one or more Jetstream servers. record_states.hpp has the
// algorithm, and docs/guide/archive.md the behaviour.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remote/remote_http.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"
#include "varve/scan.hpp"

namespace varve::serve {

class HostShare;
class RecordWorld;
class RepairOrders;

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

  bool empty() const { return !age && !bytes; }
};

// Where a history finds the accounts and their own servers (account_history.hpp).
struct AccountOptions {
  // The directory of did:plc, and the relay that lists a collection's accounts. Empty: Bluesky's,
  // or none if a stream is on loopback.
  std::string plc;
  std::string relay;
  std::vector<std::string> trusted_hosts;  // as in AddressRule
  bool only_trusted = false;               // record() sets it if a stream is on loopback
  std::uint64_t max_accounts = 100'000;    // of one request
  std::string handle_resolver = {};       // for a feed's authors; its default is like that of `plc`
  std::shared_ptr<HostShare> share = {};  // may be null
};

struct RecordOptions {
  std::vector<FilterTerm> filters;  // "did", "collection" and "kind"
  std::string did_file;             // more DIDs, one per line; read again when it changes
  RecordStart from;                 // empty: the live end of the stream
  bool allow_gap = false;           // continue past events that no source can supply
  bool switch_source = false;       // continue an archive that came from another server
  // The caller knows that the archive has no backfill, even if its note is lost.
  bool began_live = false;
  bool history = false;                  // fetch the earlier records of what the filter gains
  std::vector<std::string> refetch;      // DIDs, "incomplete", "gaps" or "all"
  std::optional<std::int64_t> since_us;  // limits `history` and `refetch`
  std::optional<std::int64_t> until_us;  // limits `refetch`; exclusive
  // If set, `history` and `refetch` ask the accounts' servers, and so does an order that the
  // stream's server cannot fill.
  std::optional<AccountOptions> accounts;
  // If it is not empty, the accounts' servers are asked only for these collections of the filter.
  // One that a feed adds to those goes without a history if it has too many accounts.
  std::vector<std::string> listed_collections;
  bool has_listed_before = false;  // the feed has, even if this archive is new
  bool compress = false;
  std::string dictionary_file;  // replaces the server's dictionary

  // The defaults are 64 MiB and one hour, or a quarter of what `keep` allows if that is less.
  std::optional<std::uint64_t> seal_bytes;
  std::optional<std::chrono::microseconds> seal_age;
  Retention keep;
  std::optional<std::chrono::microseconds> compact_every;
  bool index = false;  // give each sealed segment a side index

  std::chrono::milliseconds silence{30'000};  // after which a connection counts as dead
  // How far before the last row a stream is resumed by time, at first.
  std::chrono::microseconds rewind = std::chrono::minutes(1);
  // A rewind indexes this many rows at a time. Four times as many fit into its memory, at about
  // 100 bytes per row; more go to a scratch file.
  std::uint64_t window_rows = 32'768;
  std::optional<std::uint64_t> limit;  // stop after this many rows
  // Stop once the live stream has delivered no event for this long.
  std::optional<std::chrono::milliseconds> idle_exit;
  // Stop once the archive has what the server had after the connection began, and no history is
  // pending. The stream need not pause for that.
  bool catch_up = false;
  unsigned threads = 2;

  // All may be null, and are called from any thread. `tick` is called ten times per second once
  // the archive is open. `reload` returns true once for each request to read `did_file` again.
  std::function<void(const std::string& message)> notify;
  std::function<void()> tick;
  std::function<bool()> reload;
  // A reader awaits the records of these collections, so they are synced early
  // (archive/sync_schedule.hpp). `synced_early` is called after that, and must not wait.
  std::set<std::string, std::less<>> awaited_collections;
  std::function<void()> synced_early;
  // May be null. It gets each new filter, before any row is recorded with it.
  std::function<void(const std::vector<FilterTerm>& terms)> filter_loaded;
  RepairOrders* orders = nullptr;  // may be null; it outlives the run

  // Such a run has a caller who waits for it, so it reports faults that a service would wait out.
  bool ends_by_itself() const { return limit || idle_exit || catch_up; }
};

enum class RecordState : std::uint8_t { connecting, backfill, live };
std::string_view to_text(RecordState state);
// For messages: "1.5 GiB", and "6 minutes".
std::string size_in_words(std::uint64_t bytes);
std::string age_in_words(std::chrono::microseconds age);

// What a run has done so far. Any thread may read it at any time.
struct RecordCounters {
  using Count = std::atomic<std::uint64_t>;
  std::atomic<RecordState> state = RecordState::connecting;
  Count recorded = 0;
  Count durable = 0;     // of the recorded rows
  Count backfilled = 0;  // of the recorded rows
  Count restated = 0;    // likewise; they came from a history
  Count repeated = 0;
  Count rejected = 0;
  Count gaps = 0;
  Count retries = 0;
  Count switches = 0;  // of the server that supplies the rows
  Count stream_bytes = 0;
  Count segments_sealed = 0;
  Count segments_removed = 0;
  Count compactions = 0;
  Count maintenance_failures = 0;              // of retention, compaction and indexing
  Count last_seq = 0;                          // of the archive; 0 if it has no rows
  std::atomic<std::int64_t> last_time_us = 0;  // witnessed_at of the last row; 0 if unknown
  Count history_seq = 0;  // as in jss::RecordNote; it rises before those rows can be read
  Count incomplete_accounts = 0;
  Count listed_accounts = 0;   // whose own servers have supplied their records
  Count missing_accounts = 0;  // whose servers have yet to
  Count failed_accounts = 0;   // of those; their last attempt has failed, and they are not inactive
  Count overlong_records = 0;  // listed ones whose key does not fit into a row
  Count last_gap_s = 0;        // when the archive last recorded a gap; 0 if never
  Count replayed_s = 0;        // the time of the event that the last rewind has reached

  // 1 while the condition lasts.
  // The connection has reached the server's live end. Only `catch_up` and `orders` look for that.
  Count caught_up = 0;
  Count stalled = 0;
  Count catching_up = 0;  // a rewind is still before the last row
  Count rewind_stuck = 0;
  Count history_pending = 0;
  Count key_refused = 0;
  Count disk_full = 0;
  Count heartbeat = 0;  // rises unless the recorder hangs

  // The document varve.record/1.
  Json to_json(const std::string& url, const std::string& path) const;
};

// Records until `remote.interrupted` returns true or a limit of `options` is reached, and makes all
// recorded rows durable before it returns. `urls` has at least one address. Faults of a source that
// has worked are retried for ever, and so is a full disk if `options.keep` can free it.
//
// Errors: those of jss::Writer; locked if another recorder has the archive; io with reason
// "different-source" (EEXIST) if every source contradicts the archive, or "gap" (ENOENT) if none
// can supply the next events; damaged if their archive is; the refusal of a source that has never
// worked; invalid_argument with reason "max-accounts" if a history concerns too many.
Result<void> record(RecordWorld& world, const std::vector<std::string>& urls,
                    const std::string& path, RemoteOptions remote, RecordOptions options,
                    RecordCounters& counters);

}  // namespace varve::serve
