// SPDX-License-Identifier: MIT OR Apache-2.0
// The servers of a recording: which one to try next and when, and when to give up on an event.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "record/history/server_log.hpp"
#include "record/stream/subscriber.hpp"

namespace varve::serve {

// Times are steady ones, except `resumes_us`.
struct RecordHost {
  Subscriber subscriber;
  std::string name;                      // its base address
  std::vector<std::string> spares = {};  // the names of the other hosts
  bool has_listed_archive = false;
  bool names_gaps = false;  // it is `varve serve`, whose streams end at a gap
  bool was_empty = false;   // at the last connection, it stated that its log had never had an event
  unsigned broken_messages = 0;  // that could not be decompressed, since its last row

  std::int64_t not_before_us = 0;
  std::int64_t pause_us = 0;          // the last one; 0 after progress
  std::optional<Error> refusal = {};  // of its last attempt, if a retry is unlikely to change it
  // While it lacks the next events:
  struct Lack {
    std::int64_t since_us = 0;
    std::int64_t resumes_us = 0;  // the time of the first event that it has
    unsigned reports = 0;
  };
  std::optional<Lack> lack = {};
  // How far its rewinds have come since the last row: the negated cursor, so that a longer rewind
  // counts more, and the time and seq of the furthest event.
  std::optional<std::tuple<std::int64_t, std::int64_t, std::uint64_t>> replayed = {};
  LogStart log_start = {};  // as it was last found; the server may have been rebuilt since
};

// Not thread-safe.
class HostPool {
 public:
  // The references outlive the object.
  HostPool(RecordWorld& world, const RecordOptions& options) : world_(world), options_(options) {}
  // An address that was already added is ignored.
  Result<void> add(StreamAddress address, RemoteOptions remote);

  std::size_t size() const { return hosts_.size(); }
  RecordHost& current() { return hosts_[current_]; }
  const std::string& first_name() const { return hosts_.front().name; }
  // Makes this host the current one. False if it is not in the pool.
  bool select(const std::string& name);
  bool contains(const std::string& name) const;

  // The current host has supplied rows, or has shown that there are none to supply.
  void progressed();
  // Pauses the current host, for longer each time; `slowly` for a fault that needs a person. With
  // `move_on`, the host that can be tried soonest becomes the current one. Returns the wait for it.
  std::int64_t back_off(bool slowly, bool move_on);
  bool all_refuse() const;

  // Notes that the current host lacks the next events. Returns whether they are lost: no other
  // host resumes earlier, and those that have not answered have had their time. `doubtful`: the
  // evidence may be one odd answer of a proxy.
  bool report_lack(std::int64_t resumes_us, bool doubtful);

 private:
  RecordWorld& world_;
  const RecordOptions& options_;
  std::deque<RecordHost> hosts_;
  std::size_t current_ = 0;
};

}  // namespace varve::serve
