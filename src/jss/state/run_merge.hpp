// SPDX-License-Identifier: MIT OR Apache-2.0
// Merges sorted runs on several threads.
//
// 1. One thread steps through all runs in key order and cuts the keys into ranges of about equal
//    size. It reads the chunks of runs on disk but does not decompress them.
// 2. Any thread merges one range. A chunk that several ranges share is decompressed once.
// 3. Of each key only the newest row stays, and none that the end of its account supersedes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "jss/state/scratch_file.hpp"

namespace varve::jss {

// The chunks in [begin, end) of a file.
struct DiskRun {
  ScratchFile* file = nullptr;
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

struct MergeSettings {
  std::size_t chunk_bytes = 0;
  // The end of an account also supersedes rows of its own seq that arrived after it.
  bool end_wins_ties = false;
  bool discard_input = false;  // frees disk space as it goes
};

class RunChunk;

class KeyRange {
 public:
  // Fills `rows` and `account_end`. Different ranges may be merged concurrently.
  Result<void> merge(base::ZstdDecoder& decoder);

  // One row per key, in order. Valid while this object and the runs in memory live.
  std::vector<FoldRow> rows;
  // The end of the account in which the range begins, if it precedes the range.
  std::optional<FoldRow> account_end;

 private:
  friend class RangeCutter;
  void gather(std::span<const FoldRow> sorted, std::size_t run_begin);
  void find_account_end(std::span<const FoldRow> sorted);
  void reduce();

  std::optional<FoldKey> lower_;                                // inclusive
  std::optional<FoldKey> upper_;                                // exclusive
  std::vector<std::vector<std::shared_ptr<RunChunk>>> chunks_;  // by run
  bool end_wins_ties_ = false;
};

class RangeCutter {
 public:
  // `on_disk` is ordered from the oldest run to the newest. `in_memory` is newer still, and its
  // rows have arrivals of at least k_first_memory_arrival. The runs outlive the ranges.
  static Result<RangeCutter> open(std::span<const DiskRun> on_disk,
                                  std::span<const std::vector<FoldRow>> in_memory,
                                  const MergeSettings& settings);
  static constexpr std::uint32_t k_first_memory_arrival = std::uint32_t{1} << 16;

  // The next range in key order; null after the last.
  Result<std::shared_ptr<KeyRange>> next();

 private:
  struct Cursor {
    std::shared_ptr<RunChunk> chunk;  // the last one passed
    DiskRun disk;                     // `begin` is the first byte not discarded
    std::optional<ChunkHead> head;    // on disk: the next chunk
    std::span<const FoldRow> rest;    // in memory: the rows not passed yet

    bool ended() const { return !head && rest.empty(); }
    FoldRow key() const { return head ? head->first.row() : rest.front(); }
  };

  explicit RangeCutter(const MergeSettings& settings) : settings_(settings) {}
  // Both return about how many bytes of rows they passed.
  Result<std::size_t> pass_chunk(std::size_t run, KeyRange& range);
  std::size_t pass_rows(Cursor& cursor) const;
  auto later() const {
    return [this](std::size_t a, std::size_t b) {
      return compare_keys(cursors_[a].key(), cursors_[b].key()) > 0;
    };
  }

  MergeSettings settings_;
  std::vector<Cursor> cursors_;
  std::vector<std::size_t> heap_;  // of the cursors that have not ended, lowest key first
  std::optional<FoldKey> lower_;
};

}  // namespace varve::jss
