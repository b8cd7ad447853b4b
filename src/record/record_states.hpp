// SPDX-License-Identifier: MIT OR Apache-2.0
// The recorder's state machine. Each step does its work and returns a cause; the table names the
// next step. An attempt begins at `choose_host` and uses one host.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <optional>
#include <utility>

#include "varve/result.hpp"

namespace varve::serve {

enum class RecordStep : std::uint8_t {
  choose_host,  // begin an attempt
  stream,       // subscribe at the position, check the source, and append its events
  backfill,     // copy the rows after the position from the host's sealed segments
  bridge,       // the stream is too short and the segments are unreadable: find another way
  rewind,       // resume by time, before the last row, and drop repeats by content
  widen,        // rewind further
  start_over,   // join the live stream, and fetch all earlier records again
  reload,       // read the list of accounts again
  wait,         // report the cause, and pause until a host may be tried
  stopped,
  failed,
};

enum class Cause : std::uint8_t {
  ready,             // the step has done its part
  history_needed,    // the next events are, or may be, in sealed segments
  too_old,           // the stream does not reach back to the cursor
  no_archive,        // the sealed segments cannot be listed
  seqs_unusable,     // another host, one without seqs, or one whose last rows changed
  no_overlap,        // a rewind did not reach an event that the archive has
  no_common_place,   // neither a seq nor a time relates the host to the archive
  bootstrap,         // the position has moved past the host's download of all accounts
  renewal,           // the connection is replaced although nothing is wrong
  stalled,           // it answers pings, but delivers no events
  behind,            // its events are old and do not catch up
  lost,              // any fault of the network or the host
  key_refused,       // the host refuses the API key
  events_missing,    // the host lacks the next events, but another attempt may find them
  different_source,  // the host contradicts the archive
  accounts_changed,  // the file of DIDs changed, or a signal asked to read it
  finished,          // a signal or a limit
  fatal,             // no retry can help
};

struct Transition {
  std::optional<RecordStep> from;  // absent: any step
  Cause cause;
  RecordStep to;
};

// clang-format off
inline constexpr std::array k_record_transitions = std::to_array<Transition>({
    {RecordStep::choose_host, Cause::ready,            RecordStep::stream},
    {RecordStep::choose_host, Cause::history_needed,   RecordStep::backfill},
    {RecordStep::choose_host, Cause::seqs_unusable,    RecordStep::rewind},

    {RecordStep::stream,      Cause::history_needed,   RecordStep::backfill},
    {RecordStep::stream,      Cause::too_old,          RecordStep::backfill},
    {RecordStep::stream,      Cause::seqs_unusable,    RecordStep::rewind},
    {RecordStep::stream,      Cause::no_overlap,       RecordStep::widen},
    {RecordStep::stream,      Cause::bootstrap,        RecordStep::stream},
    {RecordStep::stream,      Cause::renewal,          RecordStep::choose_host},
    {RecordStep::stream,      Cause::stalled,          RecordStep::wait},
    {RecordStep::stream,      Cause::behind,           RecordStep::wait},

    {RecordStep::backfill,    Cause::ready,            RecordStep::stream},
    {RecordStep::backfill,    Cause::history_needed,   RecordStep::backfill},
    {RecordStep::backfill,    Cause::no_archive,       RecordStep::bridge},
    {RecordStep::backfill,    Cause::seqs_unusable,    RecordStep::rewind},
    {RecordStep::backfill,    Cause::no_overlap,       RecordStep::widen},

    {RecordStep::bridge,      Cause::ready,            RecordStep::stream},
    {RecordStep::bridge,      Cause::seqs_unusable,    RecordStep::rewind},
    {RecordStep::bridge,      Cause::no_overlap,       RecordStep::widen},

    {RecordStep::rewind,      Cause::ready,            RecordStep::stream},
    {RecordStep::widen,       Cause::ready,            RecordStep::stream},
    {RecordStep::widen,       Cause::history_needed,   RecordStep::backfill},

    {RecordStep::start_over,  Cause::ready,            RecordStep::stream},
    {RecordStep::reload,      Cause::ready,            RecordStep::choose_host},
    {RecordStep::wait,        Cause::ready,            RecordStep::choose_host},

    {std::nullopt,            Cause::no_common_place,  RecordStep::start_over},
    {std::nullopt,            Cause::lost,             RecordStep::wait},
    {std::nullopt,            Cause::key_refused,      RecordStep::wait},
    {std::nullopt,            Cause::events_missing,   RecordStep::wait},
    {std::nullopt,            Cause::different_source, RecordStep::wait},
    {std::nullopt,            Cause::accounts_changed, RecordStep::reload},
    {std::nullopt,            Cause::finished,         RecordStep::stopped},
    {std::nullopt,            Cause::fatal,            RecordStep::failed},
});
// clang-format on

// Nullopt for a cause that the step never returns.
constexpr std::optional<RecordStep> next_step(RecordStep from, Cause cause) {
  for (const Transition& transition : k_record_transitions) {
    if (transition.from.value_or(from) == from && transition.cause == cause) {
      return transition.to;
    }
  }
  return std::nullopt;
}

// Why a step ended early. A plain error converts to one, so that VARVE_TRY passes it on.
struct Turn {
  Turn(Cause why, Error fault = {}) : cause(why), error(std::move(fault)) {}
  Turn(Error fault) : Turn(Cause::lost, std::move(fault)) {}

  Cause cause;
  Error error;
};

// The result of a step, or of a part of one. A step that succeeds has the cause `ready`.
template <class T = void>
using Flow = std::expected<T, Turn>;

inline std::unexpected<Turn> turn(Cause cause, Error error = {}) {
  return std::unexpected(Turn(cause, std::move(error)));
}

}  // namespace varve::serve
