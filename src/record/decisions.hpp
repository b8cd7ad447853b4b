// SPDX-License-Identifier: MIT OR Apache-2.0
// The recorder's hard decisions, as pure functions of what it has observed. Each is a table in
// which the first row that applies decides.
#pragma once

#include <cstdint>
#include <optional>

#include "model/continuity.hpp"

namespace varve::serve {

template <class Facts, class Answer>
struct DecisionCase {
  bool (*applies)(const Facts&);
  Answer answer;
};

template <class Cases, class Facts, class Answer>
Answer decide(const Cases& cases, const Facts& facts, Answer otherwise) {
  for (const auto& one : cases) {
    if (one.applies(facts)) {
      return one.answer;
    }
  }
  return otherwise;
}

// A connection has had no event for a few seconds, or for --idle-exit.
struct SilenceFacts {
  bool is_idle = false;  // --idle-exit has passed
  bool is_long = false;  // --timeout has passed
  bool is_filtered = false;
  bool has_event = false;
  bool is_checked = false;     // it is known to continue the archive
  bool is_vouched = false;     // its silence is in the note
  bool was_overtaken = false;  // it has stored live events that jumped ahead of its replay

  // While a rewind has not met a recorded event:
  bool is_seeking = false;
  bool has_answered = false;
  bool began_late = false;                // its first event is later than the last row
  std::optional<bool> ends_earlier = {};  // the host's log, than the cursor; absent until probed
};

enum class SilenceRuling : std::uint8_t {
  wait,
  widen,
  probe_earlier,  // find out `ends_earlier`
  probe_live,     // widen unless the host has stalled
  check_source,
  replay,  // reconnect, to fetch the events that were overtaken
  vouch,   // note that nothing matched up to the moment of connecting
};
SilenceRuling judge_silence(const SilenceFacts& facts);

// A host was asked for the next seq, and did not simply continue.
struct SourceFacts {
  model::History history = model::History::unchecked;
  // Its first event after the missing seqs is older than the last row.
  bool is_renumbered = false;
  bool is_foreign = false;   // it is not the archive's source, and has not shown the same rows
  bool may_switch = false;   // --switch-source
  bool has_rewound = false;  // recently, so that only close rows could be compared
  // It has the source's address, and a crash can have undone every row that was compared.
  bool may_have_crashed = false;
  std::optional<bool> has_moved_events =
      {};  // the recorded ones, to close seqs; absent until probed
};

enum class SourceRuling : std::uint8_t {
  resume,
  rewind,
  warn_and_rewind,
  refuse,
  probe_moved,  // find out `has_moved_events`
};
SourceRuling judge_source(const SourceFacts& facts);

// The recording is to continue by time. A log begins with its server's download of all accounts,
// in that server's own order, so a time is a common place only after the downloads of both logs.
struct RewindFacts {
  bool is_same_log = false;
  bool ends_in_download = false;   // the archive may, in that of its source
  bool precedes_download = false;  // the last row does, or lies within that of this host
  bool may_switch = false;
  bool wants_all = false;     // the user asked for all earlier records, not only for new events
  bool precedes_log = false;  // the last row is older than the first that this host has ever had
  bool awaits_proof = false;  // the rewind fails unless it meets a recorded event
};

enum class RewindRuling : std::uint8_t { rewind, refuse, start_over, gap };
RewindRuling judge_rewind(const RewindFacts& facts);

// A gap is to be fetched from a server (history/server_log.hpp).
struct GapFacts {
  bool begins_after_start = false;  // of the server's log, and after its bootstrap
  bool has_row_before = false;      // the log has the archive's last row before the gap
  bool is_at_start = false;         // of the recording, so no row precedes the gap
  bool ends_in_log = false;
  bool has_bootstrap = false;
  bool began_live = false;  // the recording did, so it has no row of a bootstrap
};

enum class GapRuling : std::uint8_t {
  witnessed,
  recorded_here,  // the lost rows are this log's first ones, so even its bootstrap replaces them
  unwitnessed,
};
GapRuling judge_gap(const GapFacts& facts);

}  // namespace varve::serve
