// SPDX-License-Identifier: MIT OR Apache-2.0
// One download of a history from the stream's server. Only the keeper's files include it.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "record/history/history_diff.hpp"
#include "record/history/history_keeper.hpp"

namespace varve::serve {

struct HistoryKeeper::Job : Work {
  enum class State : std::uint8_t { waiting, fetching, compared, paused };

  Job(RecordedArchive& archive, Work work, HistoryDiff::Terms terms)
      : Work(std::move(work)), changed(archive.make_table()), diff(archive, std::move(terms)) {}

  std::string host;
  std::vector<TimeSpan> spans;
  bool has_all_collections = true;
  bool only_gaps = false;
  std::vector<SpannedGap>
      gaps;  // that it repairs if the server has witnessed them and has all spans
  std::optional<std::int64_t> ordered_until_us;  // set for an order
  jss::MaxTable changed;  // the subjects, ended accounts and survivors of the stream's rows
  Result<void> watched;
  std::uint64_t records = 0;
  std::uint64_t deletes = 0;
  std::uint64_t failed_at_seq = 0;

  // The task owns these while the state is `waiting` or `fetching`.
  std::optional<Subscriber> server;
  std::optional<HistoryFetch> download;
  HistoryDiff diff;
  Result<FetchedLog> outcome;

  std::atomic<State> state = State::waiting;
  std::atomic<bool> is_cancelled = false;
  std::shared_ptr<void> task;  // last, so that it ends first

  // The task's step: downloads and compares, if the state is `waiting`.
  void fetch();
  // Takes each row of the stream, on the recorder's thread.
  void watch(const jss::Event& row);
};

}  // namespace varve::serve
