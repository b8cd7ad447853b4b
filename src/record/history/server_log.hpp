// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the time from which a server has witnessed every change.
//
// A new server begins its log with a bootstrap: a create for each record of each active account.
// That is a snapshot, which has no deletion and no takedown. Nothing marks its end.
//
// 1. Read the first rows, up to one that no bootstrap has.
// 2. If they are too many, bisect the seqs. Most accounts of a bootstrap have a revision that is
//    older than the log, and no later commit has.
// 3. Read from the last such place to the end of the bootstrap.
#pragma once

#include <cstdint>
#include <optional>

#include "record/history/source_archive.hpp"
#include "record/stream/subscriber.hpp"

namespace varve::serve {

struct LogStart {
  struct Bootstrap {
    std::uint64_t last_seq = 0;
    std::int64_t last_us = 0;
    // Single records in the order of their revisions are also what a lagging server has.
    bool may_be_lag = false;
  };

  std::uint64_t first_seq = 0;  // of the oldest row that can be read; 0 if there is none
  std::int64_t first_us = INT64_MIN;
  bool is_beginning = false;  // the log has never had an earlier row
  std::optional<Bootstrap> bootstrap = {};

  // A time among rows that may only lag counts as witnessed.
  LogStart judged_for(std::int64_t time_us) const {
    LogStart start = *this;
    if (bootstrap && bootstrap->may_be_lag && first_us <= time_us &&
        time_us <= bootstrap->last_us) {
      start.bootstrap.reset();
    }
    return start;
  }
  // INT64_MIN if the log's beginning is out of reach.
  std::int64_t witnessed_since_us() const {
    return bootstrap ? bootstrap->last_us : is_beginning ? first_us : INT64_MIN;
  }
};

// Reads a server's sealed segments where it can, and otherwise its stream. Not thread-safe.
class ServerLog {
 public:
  // Both outlive the object. `sealed` is null if the segments cannot be listed.
  ServerLog(const Subscriber& stream, SourceArchive* sealed)
      : stream_(stream),
        sealed_(sealed != nullptr && !sealed->empty() ? sealed : nullptr),
        has_never_sealed_(sealed != nullptr && sealed->empty()) {}

  // It does not search for a bootstrap that must have ended before `since_us`. An earlier result
  // for the same address spares it a long search.
  Result<LogStart> find_start(std::int64_t since_us, const LogStart& earlier = {});
  // Whether a row has exactly this time. Each server has its own times, so a recorded row with that
  // time came from this log.
  Result<bool> has_row_at(std::int64_t time_us);

 private:
  class Scan;

  Result<void> sample(std::uint64_t seq, const Subscriber::Visitor& visit);
  Result<void> read(std::uint64_t seq, Scan& scan);
  Result<void> search_end(std::int64_t first_us, Scan& scan);
  LogStart::Bootstrap end_of(const Scan& scan) const;

  const Subscriber& stream_;
  SourceArchive* sealed_;  // null unless it has rows
  bool has_never_sealed_;
};

}  // namespace varve::serve
