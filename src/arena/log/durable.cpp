// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/durable.hpp"

#include <cerrno>
#include <thread>

#include "arena/read/side_files.hpp"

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

std::optional<LogPlace> await_committed_end(const StoreMap& map, LogPlace end,
                                            const SyncPatience& patience) {
  constexpr std::chrono::microseconds k_sync_pause{50};
  for (const auto deadline = std::chrono::steady_clock::now() + patience.wait;;) {
    const auto committed = stored_committed_end(*map.live);
    if (committed && end <= *committed) {
      return committed;
    }
    if (committed < patience.settled || std::chrono::steady_clock::now() >= deadline) {
      return std::nullopt;
    }
    std::this_thread::sleep_for(k_sync_pause);
  }
}

Result<LogPlace> make_durable(const StoreMap& map, LogPlace end, const SyncPatience& patience) {
  if (const LogPlace last{map.segments.back().number, 0}; end <= last) {
    return last;
  }
  if (const auto committed = await_committed_end(map, end, patience)) {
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
