// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs the state machine of record_states.hpp until the recording ends or the archive fails.
//
//   recorder.cpp           the loop, and the steps that choose a host, rewind and wait
//   recorder_stream.cpp    the step `stream`
//   recorder_live_end.cpp  whether a stream has caught up
//   recorder_history.cpp   `backfill` and `bridge`, and gaps
//   recorder_source.cpp    whether a host continues the archive by its seqs
//   recorder_place.cpp     whether it has witnessed the time of the last row, and `start_over`
//
// They collect facts and act; the hard choices are the tables of decisions.hpp.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>

#include "model/continuity.hpp"
#include "record/decisions.hpp"
#include "record/history/download_signs.hpp"
#include "record/history/history_keeper.hpp"
#include "record/history/source_archive.hpp"
#include "record/stream/feed_position.hpp"
#include "record/stream/host_pool.hpp"

namespace varve::serve {

class Recorder {
 public:
  // All outlive the recorder.
  struct Parts {
    RecordWorld& world;
    RecordedArchive& archive;
    HostPool& hosts;
    FeedFilter& filter;
    const RecordOptions& options;
    RecordCounters& counters;
  };
  explicit Recorder(const Parts& parts);

  // Errors as of record().
  Result<void> run();

 private:
  enum class Replay : std::uint8_t { stream, archive };

  // The time at which an attempt resumes. The host must have witnessed every change since then.
  struct Place {
    enum class Stage : std::uint8_t {
      assumed,   // nothing has given a reason to read the start of the host's log
      examined,  // `start` is known
      given_up,  // a gap is listed from here on, and `start` is known
    };
    std::int64_t time_us = 0;
    Stage stage = Stage::assumed;
    std::set<Replay> probed = {};  // those whose rows at that time were sampled
    LogStart start = {};
  };

  // What is known about the current host since `choose_host`.
  struct Attempt {
    // It is not the archive's source, and may not replace it: it must show that it has moved here.
    bool foreign = false;
    bool verified = false;      // its seqs are those of the archive's source
    bool is_other_log = false;  // than the one that the last row came from
    // Absent if it resumes by seq, or within the download of the archive's own source.
    std::optional<Place> place;
    bool needs_key = false;  // to read its archive
    std::uint64_t sealed_seq = 0;
    bool tried_archive = false;
    bool listed_archive = false;
    bool skips_anchor = false;  // the anchor itself is too old for the stream
    bool skips_gap = false;     // the events before its oldest one are given up
    bool skips_damage = false;
    bool began_with_rejection = false;        // a stream did, before its first event
    std::optional<std::uint64_t> too_old_at;  // the position when the stream was too short; 0: none
    std::deque<RewindPlan> plans;             // the rewinds that are left
    std::optional<RowMark> first_unknown;     // of the last rewind
    std::optional<std::int64_t> known_from_us;  // the first rewind that met a known event
    bool replayed = false;                      // a rewind has had events
    bool outdated = false;                      // the last rewind reached past the stream's start
    unsigned steps = 0;                         // since the position last moved
    std::uint64_t rows_before = 0;
    std::int64_t began_us = 0;
  };

  // Where the host's log ended when a connection began.
  struct StatedEnd {
    enum class Stage : std::uint8_t {
      ahead,
      probed,   // in vain, since the connection's last event
      reached,  // no wanted event before it is left
    };
    std::uint64_t next_seq = 0;
    Stage stage = Stage::ahead;
    bool is_marked = false;  // the host has said that it has sent all wanted events before it
  };

  // How far the recording had come when it began to read from a host.
  struct Reached {
    std::optional<std::int64_t> time_us;
    std::optional<std::uint64_t> seq;

    bool precedes(const model::Gap& upstream_gap) const;
  };

  // Times are steady ones, except `opened_at_us` and that of `reached`.
  struct Connection {
    std::optional<std::uint64_t> cursor;
    std::int64_t opened_at_us = 0;  // by the server's clock if it states one
    std::int64_t opened_us = 0;
    std::int64_t active_us = 0;
    bool has_event = false;
    bool checked = false;    // it continues the archive
    bool caught_up = false;  // it has had a recent event, or a pause
    bool probed_end = false;
    bool saved_filter = false;
    // Only for `catch_up`, and only if the host states it.
    std::optional<StatedEnd> stated_end;
    std::optional<RowMark> live_event;  // one that the host sent after the connection began
    std::optional<std::int64_t> live_probed_us;  // when it was last asked for one
    bool is_live = false;                        // it has delivered all that preceded that event
    bool probed_rest = false;                    // since its last event
    bool vouched = false;                        // its silence is in the note
    std::optional<bool> ends_earlier;  // than its cursor; absent until the host was probed
    std::int64_t lag_checked_us = 0;
    std::optional<std::int64_t> lag_us;  // at that check
    DownloadSigns first_events;          // those that a replay by time might store
    Reached reached;
    std::vector<model::Gap> upstream_gaps;  // that the host has named, until it is `checked`
  };

  // Events that the current host cannot supply. The seqs are the host's.
  struct Hole {
    std::string cause;
    std::optional<std::uint64_t> next_seq = {};  // the first event after it
    std::optional<std::int64_t> next_us = {};
    bool doubtful = false;
    bool is_listed = false;        // the host records it as a loss
    const char* remedy = nullptr;  // that loses nothing
    bool is_unwitnessed = false;   // the host was set up later
    // Its own start, if a rewind has met it. That may be before the last row.
    std::optional<std::int64_t> since_us = {};
  };

  Result<void> check_invariants() const;
  // Call it only between two batches of events.
  Result<void> repeat_takedowns();
  Flow<> take_step(RecordStep step, const Turn& last);
  Flow<> choose_host();
  Flow<> rewind();
  Flow<> widen();
  void begin_next_plan();
  Flow<bool> has_older_events(const std::optional<RowMark>& first);
  void watch_rewind(bool has_new_rows);
  Flow<> reload();
  Flow<> wait(const Turn& last);
  bool is_refusal(const Turn& last);

  Flow<> stream();
  std::optional<std::uint64_t> choose_cursor() const;
  Flow<> take_chunk(StreamChunk& chunk);
  Flow<> take_rows(StreamChunk& chunk);
  Flow<> take_first(const jss::Event& event);
  Flow<> take_notice(const StreamChunk::Other& other);
  Result<void> trust_connection();
  Result<void> set_aside(const StreamChunk& chunk, bool is_replay);
  Flow<> take_silence();
  Flow<> vouch();
  SilenceFacts silence_facts(std::int64_t quiet_us) const;
  Flow<> rest(const SilenceFacts& facts, std::int64_t quiet_us);
  Flow<bool> probe_longer_rewinds();
  Flow<> end_quiet_connection();
  Flow<> check_lag(std::int64_t event_us);
  Flow<> advance_history();

  bool needs_live_end() const;
  Flow<> find_live_event();
  Flow<> watch_live_end(const RowMark& event);
  Flow<> watch_live_end(const SilenceFacts& facts);
  Flow<bool> skips_only_filtered_events(std::optional<std::uint64_t> end_seq);
  Flow<> watch_stated_end(const SilenceFacts& facts);
  bool is_at_stated_end() const;
  bool is_replay_over(const SilenceFacts& facts) const;
  void report_wait();
  bool has_caught_up() const;

  Flow<> backfill();
  Flow<> find_start(SourceArchive& source);
  void announce_backfill(const SourceArchive& source, std::uint64_t first, std::uint64_t last);
  Flow<> copy_run(SourceArchive& source, std::uint64_t last_seq);
  Flow<> bridge(const Error& archive_error);
  Flow<> check_stream(const std::optional<RowMark>& first);
  // `next_seq`: where the host's log ends. Cause::too_old if the cursor lies in one of its gaps.
  Flow<> check_time_cursor(std::uint64_t next_seq);
  Flow<> check_reach(const std::optional<RowMark>& first);
  Flow<model::History> identify(SourceArchive* source, const std::optional<RowMark>& first);
  Flow<model::Witness> compare_last(SourceArchive* source, const std::optional<RowMark>& last);
  Flow<model::Witness> compare_nearest(SourceArchive& source);
  Flow<std::optional<RowMark>> row_of_host(SourceArchive* source, std::uint64_t seq);
  Flow<> accept(model::History history);
  // Both succeed only if the recording continues as the caller intends.
  Flow<> obey(SourceFacts facts, const std::string& contradiction);
  Flow<> obey(RewindFacts facts);
  Result<bool> has_moved_events();
  Result<bool> ends_in_download();
  Flow<> probe_live_end();
  // `first`: the connection's first event; absent if it is silent.
  Flow<> check_start(const std::optional<RowMark>& first);

  // `first`: likewise, but null.
  Flow<> check_place_by_stream(const jss::Event* first);
  Flow<> check_place_by_archive(SourceArchive& source);
  // Before each event of a stream is offered.
  Flow<> watch_for_bootstrap(const jss::Event& event);
  // Both read the host's sealed segments or, without `source`, its stream.
  Flow<> probe_place(SourceArchive* source);
  Result<void> examine_log(SourceArchive* source);
  Flow<> judge_place(bool is_in_download = false);
  Hole unwitnessed_time() const;
  Flow<> give_up_place();
  // The last seq of the host's bootstrap if the recording must not take it, and otherwise 0.
  std::uint64_t unwanted_seq() const;
  Flow<> start_over();
  Flow<> cross(const Hole& hole);
  model::Gap gap_of(const Hole& hole) const;
  Result<void> record_gap(const Hole& hole);
  Result<void> list_gap(const model::Gap& gap, bool is_unwitnessed);
  Reached reached() const;
  // Lists those of the host's gaps that its own source has left, and that follow `from`.
  Result<void> inherit_gaps(std::span<const model::Gap> gaps, const Reached& from);
  Result<SourceArchive> list_source();
  std::unexpected<Turn> refuse(const std::string& why);
  // Ends the step because of a fault of the current host.
  std::unexpected<Turn> host_fault(std::string message, Cause cause = Cause::lost) const;

  RecordHost& host() const { return hosts_.current(); }
  bool is_legacy() const { return host().subscriber.address().legacy; }
  bool finished() const;
  // Whether a filter explains that no row was recorded for a while.
  bool was_quiet() const;
  bool awaits_first_live_row() const;
  std::int64_t stall_us() const;

  RecordWorld& world_;
  RecordedArchive& archive_;
  HostPool& hosts_;
  FeedFilter& filter_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  FeedPosition position_;
  HistoryKeeper history_;
  Attempt attempt_;
  Connection connection_;
  std::int64_t quiet_connections_ = 0;  // in a row; each makes the next one wait longer
  std::int64_t tolerated_lag_us_ = 0;   // no host was found to do better
  std::int64_t quiet_before_us_ = 0;    // the note's quiet time before this connection
  unsigned vain_replays_ = 0;           // attempts that ended since a rewind last got further
  std::optional<model::Gap> last_gap_;
  bool reported_unknown_key_ = false;
  bool reported_late_start_ = false;
  bool reported_wait_ = false;
};

Error source_error(int number, const char* reason, std::string message, const std::string& host);
// Whether a host's archive that could not be listed may be listed at the next attempt.
bool may_list_later(const Error& error);
std::string time_in_words(std::int64_t time_us);

}  // namespace varve::serve
