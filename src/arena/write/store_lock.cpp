// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/store_lock.hpp"

#include <string>
#include <utility>

#include "arena/codec/layout.hpp"
#include "base/bytes.hpp"
#include "io/disk_reserve.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

Result<void> lock(io::File& file) {
  auto taken = file.lock(io::LockKind::exclusive);
  if (!taken && taken.error().code == ErrorCode::locked) {
    taken.error().reason = "locked";
    taken.error().message = "another process or handle has the store open for writing";
  }
  return taken;
}

Result<void> take_after_store(io::File& file, const StoreMap& map) {
  return map.store_is_arena && !map.segments.empty()
             ? io::take_after(file, *map.live, map.segments.back().name, io::MadeFor::writing)
             : io::take_after(file, *map.store, k_schema_name, io::MadeFor::writing);
}

Result<void> note_process(io::File& file, io::Environment& environment) {
  const std::string text = "pid=" + std::to_string(environment.process_id()) + "\n";
  VARVE_TRY(file.write_at(base::as_bytes(text), 0));  // first, so that the file keeps its block
  VARVE_TRY(file.truncate(text.size()));
  return file.sync();
}

}  // namespace

Result<StoreLock> StoreLock::take(const StoreMap& map, io::Environment& environment) {
  const io::Directory& store = *map.store;
  const auto present = store.identity_of(k_lock_name);
  VARVE_ASSIGN(auto file, store.open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(lock(*file));
  if (!present && is_missing(present.error())) {
    VARVE_TRY(take_after_store(*file, map));
  }
  // The note is only for people, and a log on a full disk must open in order to drop records.
  if (auto noted = note_process(*file, environment);
      !noted && !(map.store_is_arena && io::is_out_of_space(noted.error()))) {
    return std::unexpected(std::move(noted).error());
  }
  return StoreLock(std::move(file));
}

}  // namespace varve::arena
