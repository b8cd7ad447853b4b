// SPDX-License-Identifier: MIT OR Apache-2.0
// Removes the oldest segments of an archive, by a time that no single clock decides.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "jss/read/archive.hpp"
#include "record/record.hpp"

namespace varve::serve {

// The present, as the median of three clocks: the local one, the source's, and one that counts
// steadily from the last moment at which those two agreed. Each call takes a reading of a steady
// clock.
class RetentionClock {
 public:
  // Clocks that differ by less than this agree.
  static constexpr std::int64_t k_tolerance_us = 3'600'000'000;

  // `written_us`: when the archive was last written, which is the third clock's first reading.
  RetentionClock(std::int64_t written_us, std::int64_t steady_us)
      : counted_offset_us_(written_us - steady_us) {}

  // The time of the last row stands for the source's clock until a server states its own.
  void saw_row(std::int64_t time_us, std::int64_t steady_us);
  void saw_server_time(std::int64_t time_us, std::int64_t local_us, std::int64_t steady_us);
  std::int64_t now_us(std::int64_t local_us, std::int64_t steady_us);

 private:
  std::int64_t counted_offset_us_;
  std::optional<std::int64_t> source_offset_us_;
  bool has_server_time_ = false;
};

// Whether the rows up to this seq may be removed now.
using RemovalGuard = std::function<Result<bool>(std::uint64_t last_seq)>;

// Removes sealed segments, oldest first, while `keep` is exceeded, and returns their number. Each
// removal is durable before the next, so a crash leaves no hole in the archive. It needs no free
// space. The events that were set aside expire with the segments.
//
// It stops at the newest segment with rows, from which recording resumes, and at one that a
// compaction has locked. ErrorCode::damaged for a segment whose metadata checksum does not match:
// its times cannot be trusted. `archive` is a current snapshot of `directory`. `guard` may be null;
// it is asked once, about all segments that are due.
Result<std::uint64_t> apply_retention(io::Directory& directory, jss::Archive& archive,
                                      const Retention& keep, std::int64_t now_us,
                                      const RemovalGuard& guard = {});

// False if apply_retention() would neither remove a segment nor fail. Changes nothing.
bool has_retention_work(io::Directory& directory, jss::Archive& archive, const Retention& keep,
                        std::int64_t now_us);

// How `keep` is understood, and what apply_retention() would remove now.
std::string describe_retention(io::Directory& directory, jss::Archive& archive,
                               const Retention& keep, std::int64_t now_us);

// Which recorded rows `keep_bytes` removes if a fetch appends up to `added_bytes`. `remedy`:
// the options with which the command would spare them.
std::string describe_displacement(const jss::Archive& archive, std::uint64_t keep_bytes,
                                  std::uint64_t added_bytes, std::string_view remedy);

// Removes the bytes that recovery has cut off this segment, if there are any.
Result<void> remove_saved_tails(io::Directory& directory, const std::string& segment);

}  // namespace varve::serve
