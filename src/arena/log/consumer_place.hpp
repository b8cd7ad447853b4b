// SPDX-License-Identifier: MIT OR Apache-2.0
// Where a consumer continues, for the consumer itself, the writer and the commands.
//
//   since the place was saved                      evidence            the consumer continues
//   a truncation or restart below it               generation's name   at the first number reused
//   a recovery cut the log below it                Fence::ceiling      at the first number reused
//   the log was compacted, or a save was lost      the first number    at the first record
//   a salvage gave the records new numbers         its new place       there
//   records were removed before they were taken    Fence::floor        not: consumer-place
//   other records, or none, are before it          their CRC           not: consumer-place
#pragma once

#include <functional>

#include "arena/log/consumer_file.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/store_map.hpp"
#include "model/lost_consumer.hpp"
#include "varve/store.hpp"

namespace varve::arena {

// One state of a log. It must be later than the reading of the places that are judged against it.
struct NumberedLog {
  std::string path;
  std::string generation;
  std::uint64_t first_number = 0;  // of the oldest record that was not dropped
  SegmentRun run;
  std::function<Result<RecordMark>(const RecordMark&)> seek;  // as RecordIndex::seek()

  // `map` must have a live directory, and outlive the result.
  static NumberedLog of(const StoreMap& map);
};

struct Place {
  std::uint64_t number = 0;      // of the next record to take
  std::uint64_t crc_before = 0;  // as in SavedPlace
  bool is_verified = true;       // false if the record before it is damaged
};

inline constexpr const char* k_consumer_place = "consumer-place";
inline constexpr const char* k_recovery_refused = "recovery-refused";

// ErrorCode::damaged with the reason k_consumer_place if the consumer cannot continue.
Result<Place> judge_place(const PlaceFile& file, const NumberedLog& log);

// The place after the log's last complete record, which is durable on return. ErrorCode::locked
// (changing) if a drop has outdated the map.
Result<SavedPlace> place_at_end(const StoreMap& map);

// ErrorCode::invalid_argument unless this is a bare log, or the reason why it cannot be read.
Result<void> require_bare_log(const StoreMap& map);

// Precedes the removal of the records before `removed_end`, and of later ones if it `truncates`.
Result<void> fence_before_trim(const io::Directory& arena, const NumberedLog& log,
                               std::uint64_t removed_end, bool truncates);
// Precedes the recovery of a log that then ends at `end`, with `last_frames` in its last segment.
// `has_lost`: it may have had more. If damage then hides the number of that end, the result is
// ErrorCode::damaged with the reason k_recovery_refused, and no place is changed.
Result<std::vector<WriteReport::Action>> fence_before_recovery(const StoreMap& map, LogPlace end,
                                                               std::uint64_t last_frames,
                                                               bool has_lost, bool dry_run);

// Carries out the request's option rewind-consumer or remove-consumer, whatever the state of that
// consumer's place. The log's writer may be running, but the consumer may not (ErrorCode::locked).
Result<WriteReport> change_consumer(io::FileSystem& files, const std::string& path,
                                    const WriteRequest& request);

// Where change_consumer() would register `name` with model::k_place_from_option. Changes nothing.
Result<model::PlaceFromBackup> place_from_backup(io::FileSystem& files, const std::string& path,
                                                 const std::string& backup,
                                                 const std::string& name);

struct ConsumerSurvey {
  Json places = Json::object();   // by name: "place" and "lag", or "problem"
  std::vector<Finding> findings;  // warnings
};
// Of the log that `mapped` names, as it is now.
Result<ConsumerSurvey> survey_consumers(io::FileSystem& files, const StoreMap& mapped);

}  // namespace varve::arena
