// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/store_lock.hpp"

#include <string>
#include <utility>

#include "arena/codec/layout.hpp"
#include "base/bytes.hpp"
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

}  // namespace

Result<StoreLock> StoreLock::take(const StoreMap& map, io::Environment& environment) {
  const io::Directory& store = *map.store;
  const auto present = store.identity_of(k_lock_name);
  VARVE_ASSIGN(auto file, store.open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(lock(*file));
  if (!present && is_missing(present.error())) {
    VARVE_TRY(take_after_store(*file, map));
  }
  VARVE_TRY(file->truncate(0));
  VARVE_TRY(
      file->write_at(base::as_bytes("pid=" + std::to_string(environment.process_id()) + "\n"), 0));
  VARVE_TRY(file->sync());
  return StoreLock(std::move(file));
}

}  // namespace varve::arena
