// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/durable.hpp"

#include <cerrno>
#include <thread>

namespace varve::arena {

namespace {

// A medium that cannot be written has nothing to sync, and neither has a remote store. The explorer
// forbids itself every sync: it only displays records, and must not slow their writer down.
Result<void> unless_unsyncable(Result<void> synced) {
  if (!synced && (synced.error().system_errno == EINVAL || synced.error().system_errno == EROFS ||
                  synced.error().reason == "read_only")) {
    return {};
  }
  return synced;
}

}  // namespace

Result<LogPlace> make_durable(const StoreMap& map, LogPlace end, const SyncPatience& patience) {
  if (const LogPlace last{map.segments.back().number, 0}; end <= last) {
    return last;
  }
  constexpr std::chrono::microseconds k_sync_pause{50};
  for (const auto deadline = std::chrono::steady_clock::now() + patience.wait;;) {
    const auto note = read_small_file(*map.live, k_committed_end_name).value_or(std::nullopt);
    const auto committed = parse_committed_end(note.value_or(""));
    if (committed && end <= *committed) {
      return *committed;
    }
    if (committed < patience.settled || std::chrono::steady_clock::now() >= deadline) {
      break;
    }
    std::this_thread::sleep_for(k_sync_pause);
  }
  VARVE_ASSIGN(const auto file, map.live->open_file(map.segments.back().name, io::OpenMode::read));
  VARVE_TRY(unless_unsyncable(file->data_sync()));
  return end;
}

Result<void> make_generation_durable(const StoreMap& map) {
  return unless_unsyncable(map.arena->sync());
}

}  // namespace varve::arena
