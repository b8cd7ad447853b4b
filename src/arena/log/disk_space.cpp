// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/disk_space.hpp"

#include <algorithm>
#include <cerrno>

#include "arena/write/journal.hpp"
#include "io/disk_reserve.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_min_reserve_bytes = std::uint64_t{256} << 10;
constexpr std::uint64_t k_max_reserve_bytes = std::uint64_t{64} << 20;
constexpr std::uint64_t k_space_step_bytes = std::uint64_t{512} << 10;
// Of a generation beside its records: a directory, a manifest, CURRENT, and partial blocks.
constexpr std::uint64_t k_generation_overhead_bytes = std::uint64_t{32} << 10;
// An outbox leaves this much free. A consumer may keep its place in a second log, and appends must
// not take the space that this log frees from its own reserve.
constexpr std::uint64_t k_headroom_bytes = 4 * k_generation_overhead_bytes;

std::uint64_t reserved_bytes(const io::Directory& home) {
  return home.identity_of(io::k_reserve_name).value_or(io::FileIdentity()).size_bytes;
}

// On a nearly full disk, a smaller reserve is better than none.
void hold_largest_reserve(io::Directory& home, std::uint64_t bytes) {
  while (!io::hold_reserve(home, bytes) && bytes > k_generation_overhead_bytes) {
    bytes = bytes / 4 * 3;
  }
}

// What the log may still take; INT64_MAX if only the file system limits that.
std::uint64_t usable_bytes(const io::Directory& home, const JournalOptions& options) {
  const auto free = options.lazy_drop ? io::max_free_bytes(home) : std::nullopt;
  return free ? *free - std::min(*free, k_headroom_bytes) : INT64_MAX;
}

}  // namespace

bool lacks_only_space(const io::Directory& home, const Error& error) {
  return io::is_out_of_space(error) &&
         (error.reason != "sync" ||
          (error.path != home.path() && !home.open_directory(io::split_path(error.path).name)));
}

Result<void> use_reserve(io::Directory& home, std::uint64_t record_bytes,
                         const std::function<Result<void>()>& step) {
  const std::uint64_t held = reserved_bytes(home);
  // A copy that ran into the end of the disk would take the headroom for a moment.
  const bool is_released =
      record_bytes != 0 &&
      io::max_free_bytes(home).value_or(UINT64_MAX) < record_bytes + k_headroom_bytes &&
      io::release_reserve(home);
  int runs = 0;
  Result<void> last;
  auto done = io::with_reserve(home, record_bytes + k_generation_overhead_bytes, [&] {
    if (runs++ == 0 || lacks_only_space(home, last.error())) {
      last = step();
    }
    return last;
  });
  if (is_released || runs > 1) {
    hold_largest_reserve(home, held);
  }
  return done;
}

void make_reserve(io::FileSystem& files, const std::string& path) {
  if (const auto map = map_bare_log(files, path);
      map && map->store_is_arena && !map->schema_present) {
    // The command may still have to write its receipt, and to put the log in its place.
    const std::uint64_t spare = io::max_free_bytes(*map->store).value_or(UINT64_MAX) / 2;
    hold_largest_reserve(*map->store, std::min(k_min_reserve_bytes, spare));
  }
}

bool may_fit(const io::Directory& home, std::uint64_t bytes, bool is_outbox) {
  const auto free = io::max_free_bytes(home);
  return !free || bytes == 0 ||
         bytes + (is_outbox ? k_headroom_bytes : 0) <= *free + reserved_bytes(home);
}

void Journal::Impl::grow_reserve(std::uint64_t log_bytes) {
  const std::unique_lock<std::mutex> held(reserve_mutex, std::try_to_lock);
  if (held.owns_lock() && map.store_is_arena) {
    const std::uint64_t wanted = options.reserve_bytes.value_or(
        std::clamp(log_bytes / 4, k_min_reserve_bytes, k_max_reserve_bytes));
    hold_largest_reserve(*map.store, std::min(wanted, reserved_bytes(*map.store) +
                                                          usable_bytes(*map.store, options)));
  }
}

Result<void> Journal::Impl::make_space(std::uint64_t frame_bytes) {
  const auto wanted = static_cast<std::int64_t>(frame_bytes);
  if (!map.store_is_arena || options.reserve_bytes == 0 ||
      space_bytes.fetch_sub(wanted, std::memory_order_relaxed) >= wanted) {
    return {};
  }
  VARVE_TRY(writer_guard.check());
  const base::MutexLock held(tail_mutex);
  VARVE_TRY(refuse_if_dead());
  grow_reserve(writer->log_bytes() + frame_bytes);
  const std::uint64_t usable = usable_bytes(*map.store, options);
  const bool is_tight = usable < frame_bytes + k_space_step_bytes + zero_ahead_bytes();
  writer->pause_zero_ahead(is_tight);
  if (!is_tight && writer->reserve(frame_bytes + k_space_step_bytes)) {
    space_bytes = static_cast<std::int64_t>(k_space_step_bytes);
    return {};
  }
  space_bytes = 0;
  auto reserved =
      usable < frame_bytes ? fail_errno(ENOSPC, "reserve", path) : writer->reserve(frame_bytes);
  if (reserved || !io::is_out_of_space(reserved.error())) {
    return {};  // the write reports any other fault
  }
  must_copy = true;
  reserved.error().message += "; nothing was appended: drop old records or free disk space";
  return reserved;
}

}  // namespace varve::arena
