// SPDX-License-Identifier: MIT OR Apache-2.0
// The local side of a recording: appends rows, syncs them on time, seals and applies retention.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "jss/read/segment_directory.hpp"
#include "remote/record/record_note.hpp"
#include "remote/record/row_mark.hpp"
#include "varve/jss.hpp"

namespace varve::serve {

// Thread-safe. The first failure of a call that writes is final: all later ones return it.
class RecordedArchive {
 public:
  // Creates the archive if needed, and recovers it. The arguments outlive the object.
  static Result<std::unique_ptr<RecordedArchive>> open(io::FileSystem& files,
                                                       io::Environment& environment,
                                                       const std::string& path,
                                                       const RecordOptions& options,
                                                       RecordCounters& counters);

  // Seqs must ascend; a row with seq 0 gets the next one.
  Result<void> append(std::span<const jss::Event> events);
  // Saves a message that cannot become a row, durably, as a line of k_rejected_file.
  Result<void> reject(std::string_view message);
  // Syncs, seals and removes whatever is due. Rows are durable within a second if this is called
  // several times per second.
  Result<void> maintain();
  Result<void> close();
  bool failed() const { return failed_; }

  Result<RecordNote> note();
  Result<void> set_note(const RecordNote& note);
  // As scan_marks(), over all rows that were appended.
  Result<std::vector<RowMark>> marks(const Predicate& predicate, std::uint64_t limit, bool reverse);

  static constexpr std::string_view k_rejected_file = "varve-record-rejected.jsonl";

 private:
  using Clock = std::chrono::steady_clock;

  RecordedArchive(io::FileSystem& files, io::Environment& environment, std::string path,
                  const RecordOptions& options, RecordCounters& counters);
  template <class Step>
  Result<void> guarded(Step step);
  Result<void> start();
  Result<void> open_writer();
  Result<std::string> last_segment() const;
  Result<std::unique_ptr<io::File>> open_side_file(std::string_view name);
  Result<void> do_due_work();
  Result<void> sync();
  Result<void> seal();
  void remove_expired();

  io::FileSystem& files_;
  io::Environment& environment_;
  std::string path_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  std::chrono::microseconds seal_age_;

  std::mutex mutex_;
  std::optional<Error> failure_;
  std::atomic<bool> failed_ = false;
  jss::StorePlace place_;
  std::unique_ptr<io::File> lock_;  // against a second recorder, also between two segments
  std::unique_ptr<jss::Writer> writer_;
  std::size_t sealed_by_writer_ = 0;
  std::optional<Clock::time_point> unsynced_since_;
  std::optional<std::int64_t> active_since_us_;  // when the active segment got its first row
  Clock::time_point retention_due_;
  std::string retention_problem_;  // the one that was reported last
};

}  // namespace varve::serve
