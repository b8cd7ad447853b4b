// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads all rows of some accounts and collections from one server, up to its newest event.
//
// 1. Find that event, the tip.
// 2. Read the sealed segments, by the server's plan.
// 3. Read the rest from the stream. Nothing marks the end of a replay, so the request also admits
//    the tip, whose arrival shows that no row is missing.
#pragma once

#include "record/history_scope.hpp"
#include "record/subscriber.hpp"

namespace varve::serve {

struct FetchedLog {
  bool is_complete = false;   // it begins at seq 1, and has lost no rows
  bool has_download = false;  // and it begins with the server's download of all accounts
};

// `visit` gets the rows in order. `known_seq`: one that the server has reached, or 0.
Result<FetchedLog> fetch_history(RecordWorld& world, Subscriber& server,
                                 const RecordOptions& options, const HistoryScope& scope,
                                 std::uint64_t known_seq,
                                 const std::function<Result<void>(const jss::Event&)>& visit);

}  // namespace varve::serve
