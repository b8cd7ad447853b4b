// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/durable.hpp"

#include <cerrno>

namespace varve::arena {

namespace {

// A medium that cannot be written has nothing to sync.
Result<void> unless_unsyncable(Result<void> synced) {
  return !synced && synced.error().system_errno == EINVAL ? Result<void>() : std::move(synced);
}

}  // namespace

Result<LogPlace> make_durable(const StoreMap& map, LogPlace end) {
  if (const LogPlace last{map.segments.back().number, 0}; end <= last) {
    return last;
  }
  const auto note = read_small_file(*map.live, k_committed_end_name).value_or(std::nullopt);
  if (const auto committed = parse_committed_end(note.value_or(""));
      committed && end <= *committed) {
    return *committed;
  }
  VARVE_ASSIGN(const auto file, map.live->open_file(map.segments.back().name, io::OpenMode::read));
  VARVE_TRY(unless_unsyncable(file->data_sync()));
  return end;
}

Result<void> make_generation_durable(const StoreMap& map) {
  return unless_unsyncable(map.arena->sync());
}

}  // namespace varve::arena
