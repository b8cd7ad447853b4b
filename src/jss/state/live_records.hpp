// SPDX-License-Identifier: MIT OR Apache-2.0
// Folds a log into its live records in bounded memory, by an external sort. The result depends on
// the rows' seq and not on the order in which they are added.
//
// 1. Rows are copied into memory, and indexed in parts that fit a core's cache.
// 2. When memory is full, the parts are sorted and merged into one compressed run on disk.
// 3. When one level has too many runs, they are merged into one run of the next level.
// 4. At the end, all runs on disk and in memory are merged (run_merge.hpp).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jss/state/run_merge.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

struct FoldSettings {
  std::uint64_t memory_bytes = 0;  // for rows and their index
  unsigned threads = 1;
  bool end_wins_ties = false;  // see MergeSettings
  io::FileSystem* scratch_files = &io::posix_file_system();
  std::string scratch_directory = {};  // see ScratchFile::create
  // If set, only about so many records with the lowest keys are wanted; see LiveRecords::cutoff().
  std::optional<std::uint64_t> wanted_records = std::nullopt;
};

// The settings for a request. Fails if its option `scratch-dir` names no usable directory.
Result<FoldSettings> fold_settings(const ScanRequest& request);

// The role and key of a row of the log; nullopt if the row does not affect the state. The batch
// needs the columns seq, kind, did, collection, rkey and payload.
std::optional<FoldFields> fold_key_of(const Batch& log, std::size_t row);

// Errors are those of ScratchFile.
class LiveRecords {
 public:
  explicit LiveRecords(FoldSettings settings);

  Result<void> add(const FoldFields& fields);

  // Ends the input. The ranges, once merged, hold the live records among rows of other roles; they
  // must not outlive this object.
  Result<RangeCutter> finish();
  // Ends the input, and passes each live record to `visit` in key order, on the calling thread.
  Result<void> for_each(const std::function<void(const FoldRow&)>& visit);

  // If set, rows with a higher key were dropped to honour FoldSettings::wanted_records. The result
  // is exact up to this key, but later deletions may have left fewer records than were wanted.
  const std::optional<FoldKey>& cutoff() const { return cutoff_; }

 private:
  struct Slab {
    std::unique_ptr<char[]> memory;
    std::size_t bytes = 0;
  };
  struct Level {
    std::unique_ptr<ScratchFile> file;
    std::vector<DiskRun> runs;
  };

  char* allocate(std::size_t bytes);
  void index(FoldRow row);
  void clear_memory();
  void drop_above_cutoff();
  void sort_parts();
  Result<void> spill();
  Result<void> write_run(RangeCutter cutter, std::size_t level);
  MergeSettings merge_settings(bool discard_input) const;

  FoldSettings settings_;
  std::size_t chunk_bytes_;
  std::size_t slab_bytes_;
  std::size_t part_rows_;
  std::size_t max_runs_;  // of one level

  std::vector<Slab> slabs_;        // the last one is being filled
  std::vector<Slab> spare_slabs_;  // reused, so that their pages are not faulted in again
  std::size_t slab_used_ = 0;
  std::vector<std::vector<FoldRow>> parts_;
  std::uint64_t used_bytes_ = 0;
  std::uint32_t next_arrival_ = RangeCutter::k_first_memory_arrival;
  std::vector<Level> levels_;  // a higher level has older rows

  std::uint64_t records_ = 0;  // in memory
  std::uint64_t max_records_;  // before a cutoff is chosen
  std::optional<FoldKey> cutoff_;
  std::uint64_t cutoff_rank_ = UINT64_MAX;
};

}  // namespace varve::jss
