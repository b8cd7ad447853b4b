// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the rows of some accounts and collections from one server, in some spans of time.
//
// 1. Find the server's newest event, the tip, and for gaps whether the server has witnessed them.
// 2. Find the seqs of a span, and read its sealed segments by the server's plan.
// 3. Read its rest from the stream. Nothing marks the end of a replay, so the request also admits
//    the tip, whose arrival shows that no row is missing.
#pragma once

#include <algorithm>
#include <optional>

#include "record/history/history_scope.hpp"
#include "record/history/history_spans.hpp"
#include "record/history/server_log.hpp"
#include "record/stream/subscriber.hpp"

namespace varve::serve {

struct FetchedLog {
  bool is_complete = false;   // the server has all rows of the spans
  bool has_download = false;  // and they include its entire download of all accounts
  std::int64_t complete_since_us = INT64_MIN;  // it has all rows of the spans from this time on
  std::optional<Error> refusal = {};           // why a part of a span was left out
  // Of Terms::gaps, it closes none that begins earlier, whatever rows it has. `unwitnessed` says
  // so.
  std::int64_t witnessed_since_us = INT64_MIN;
  std::optional<Error> unwitnessed = {};

  // The server lacks rows before this time.
  void lacks_before(std::int64_t time_us) {
    is_complete = has_download = false;
    complete_since_us = std::max(complete_since_us, time_us);
  }
};

// Not thread-safe.
class HistoryFetch {
 public:
  struct Terms {
    HistoryScope scope;
    std::vector<TimeSpan> spans;  // at least one
    std::uint64_t known_seq = 0;  // one that the server has reached, or 0
    // Called once before the first row is requested, with the size of the sealed segments to read.
    std::function<void(std::uint64_t bytes)> announce;
    std::function<Result<void>(const jss::Event&)> visit;  // gets each row once, in order
    // If the server's archive is closed, leave out what its stream does not reach.
    bool takes_reachable_part = false;
    std::vector<TimeSpan> gaps = {};  // that the fetch is to close, without margins
    // Otherwise it is read only to replace rows that came from it.
    bool takes_bootstrap = true;
    std::optional<std::int64_t> live_since_us = {};  // if the recording began with the next event
    std::vector<std::string> spares = {};            // the command's other servers, for the advice
    bool server_names_gaps = false;                  // such a server also states where its log ends
  };

  // The references outlive the object.
  HistoryFetch(RecordWorld& world, Subscriber& server, const RecordOptions& options, Terms terms);
  HistoryFetch(const HistoryFetch&) = delete;
  HistoryFetch& operator=(const HistoryFetch&) = delete;
  ~HistoryFetch() { server_.watch_gaps(nullptr); }

  // Fails if the server has witnessed no event before this time. It costs only a few probes.
  Result<void> check_reach(std::int64_t until_us);
  // A download may take days. After a failure, another call continues it if can_resume().
  Result<FetchedLog> run();
  bool can_resume() const { return can_resume_; }
  // It rises with the progress.
  std::uint64_t read_seq() const { return read_seq_; }
  // The span in which the last call failed; nullopt if the failure was not that of a span.
  std::optional<TimeSpan> failed_span() const {
    return can_resume_ ? std::optional(span()) : std::nullopt;
  }

 private:
  using Source = Result<SourceArchive>;
  // What the start of the server's log means for the gaps.
  struct Coverage {
    std::int64_t since_us = INT64_MIN;  // as FetchedLog::witnessed_since_us
    std::uint64_t skipped_seq = 0;      // the end of a bootstrap that is not read
  };

  void note_upstream_gap(const model::Gap& gap);
  Result<Coverage> judge_gaps(Source& source);
  Error unwitnessed(std::int64_t since_us) const;
  std::unexpected<Error> fault(const char* message) const;
  Result<void> start(Source& source);
  Result<void> check_resumable(const Source& source);
  Result<void> examine_start(Source& source);
  Result<void> find_tip(std::uint64_t sealed_seq);
  Result<std::uint64_t> find_first_seq(Source& source);
  Result<std::uint64_t> begin_at_oldest(const Error& refusal, const std::optional<RowMark>& oldest);
  Result<void> read_span(Source& source);
  Result<void> read_sealed(SourceArchive& source, std::uint64_t last_seq);
  Flow<> read_stream(std::uint64_t last_seq);
  Result<void> take(const jss::Event& row);
  const TimeSpan& span() const { return terms_.spans[span_]; }
  // Another server's resync may begin at the end of a span, so the fetch reads a little further.
  std::int64_t end_us() const;

  RecordWorld& world_;
  Subscriber& server_;
  const RecordOptions& options_;
  const Terms terms_;
  FetchedLog log_;
  std::optional<Coverage> coverage_;
  RowMark tip_;
  std::string tip_did_;
  std::string tip_collection_;
  std::optional<model::SegmentBounds> witness_;  // the last sealed segment at the start
  std::uint64_t first_kept_seq_ = 0;             // at the start
  bool can_resume_ = false;

  std::size_t span_ = 0;
  std::optional<std::uint64_t> last_seq_;  // of that span, at most; absent until it was located
  bool is_in_span_ = false;
  std::uint64_t read_seq_ = 0;
};

}  // namespace varve::serve
