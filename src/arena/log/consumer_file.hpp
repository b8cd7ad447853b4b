// SPDX-License-Identifier: MIT OR Apache-2.0
// The files of a consumer: consumers/NAME.place, and the empty NAME.registered, which shows that
// the place was once complete.
//
//   byte 0      SavedPlace of an even save  \  only the consumer writes these; the later one counts
//   byte 512    SavedPlace of an odd save   /
//   byte 1024   Fence                          only the log's writer writes this
//
// Each is overwritten in place, so it needs no disk space, and neither process waits for the other.
// A place records which truncations and which fence the consumer knew when it read its batch. Later
// ones lower it, even if it was saved after them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::arena {

inline constexpr std::string_view k_consumers_directory = "consumers";

struct SavedPlace {
  std::uint64_t saves = 0;        // before this one
  std::uint64_t number = 0;       // of the next record to take
  std::uint64_t crc_before = 0;   // of the record before that; 0 if unknown
  std::uint64_t truncations = 0;  // in the name of the generation that was read
  std::uint64_t fence = 0;        // the Fence::serial of that time
  friend bool operator==(const SavedPlace&, const SavedPlace&) = default;
};

struct Fence {
  std::uint64_t serial = 0;
  std::uint64_t ceiling = UINT64_MAX;  // of a place that was saved under another serial
  std::uint64_t floor = 0;             // records before it were removed before they were taken
  bool is_void = false;                // the place was past the end of the log, for no known reason
  friend bool operator==(const Fence&, const Fence&) = default;
};

struct PlaceFile {
  std::string name;  // of the consumer
  bool is_registered = true;
  std::optional<Error> failure;  // to read the file; a missing one is taken as empty
  std::string bytes;
  std::optional<SavedPlace> saved;  // unset if invalid, as is the next
  std::optional<Fence> fence;
  bool is_intact = false;  // the earlier save is valid too

  bool is_valid() const { return saved && fence; }
  // From the log's directory.
  std::string path() const;
  // Of a valid file: the lowest number that was used again since the save, or UINT64_MAX.
  std::uint64_t ceiling_in(std::string_view generation) const;
  std::uint64_t number_in(std::string_view generation) const;
  // Of a valid file: its bytes, with another fence.
  std::string bytes_with(const Fence& new_fence) const;
  // Of a backup's file: whether the log, which now starts at `first_number`, is known to have every
  // record that the consumer had yet to take.
  bool has_all_untaken(std::string_view generation, std::uint64_t first_number) const;
};

PlaceFile read_place(const io::File& file, std::string name);
// Of all consumers, by name. Fails only if they cannot be listed.
Result<std::vector<PlaceFile>> read_places(const io::Directory& arena);

// All three are durable on return.
Result<void> write_place(io::File& file, const SavedPlace& place);
// Replaces both saves and the fence.
Result<void> reset_place(io::File& file, SavedPlace place);
Result<void> write_fence(const io::Directory& arena, const std::string& name, const Fence& fence);

enum class PlaceUse : std::uint8_t {
  resume,  // creates a consumer that is new
  rewind,  // moves an existing one to the log's first record, whatever its file contains
  remove,  // only locks the file, whatever it contains
};
// The locked file of a consumer. A new one starts at `initial`, and on a full disk it is made from
// the log's reserve. An existing file keeps its owner and mode.
Result<std::unique_ptr<io::File>> lock_place(io::Directory& arena, const std::string& name,
                                             PlaceUse use, const SavedPlace& initial = {});
// Whether the creation of this consumer has finished.
bool is_registered(const io::Directory& arena, const std::string& name);
// When it has finished, or when a copy of the log was made. Unset if that cannot be read.
std::optional<std::int64_t> registration_time_ns(const io::Directory& arena,
                                                 const std::string& name);
// Durable on return, but has no effect if the file system fails to set the time.
Result<void> set_registration_time(const io::Directory& arena, const std::string& name,
                                   std::int64_t time_ns);
// ErrorCode::locked if a handle is known to have this consumer open. It takes no lock.
Result<void> require_idle_consumer(const io::Directory& arena, const std::string& name);
// The caller holds the lock. After a crash, the consumer is gone or has skipped nothing.
Result<void> remove_place(const io::Directory& arena, const std::string& name);

}  // namespace varve::arena
