// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/durable.hpp"

#include <cerrno>
#include <thread>

namespace varve::arena {

namespace {

// A medium without syncs has nothing to sync, and neither has a remote store, which refuses the
// call as a write. The explorer forbids itself every sync: it only displays records, and must not
// slow their writer down. But EROFS from the sync itself means that a disk error has made the file
// system read-only, so its cached records will never be stored.
Result<void> unless_unsyncable(Result<void> synced) {
  if (synced) {
    return {};
  }
  const Error& error = synced.error();
  const bool is_remote = error.system_errno == EROFS && error.reason == "write";
  if (error.system_errno == EINVAL || is_remote || error.reason == "read_only") {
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
