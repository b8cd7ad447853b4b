// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/durable_note.hpp"

#include "arena/write/journal.hpp"
#include "base/bytes.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

// Where a writer would continue without cutting anything off; unset if there is no such place.
Result<std::optional<LogPlace>> intact_end_of(const StoreMap& map) {
  const auto plan = plan_opening(map, with_stored_choice({}, map), {});
  if (!plan && plan.error().code == ErrorCode::io) {
    return std::unexpected(plan.error());
  }
  if (!plan || plan->torn || plan->needs_consent || plan->cuts_frames) {
    return std::nullopt;
  }
  return LogPlace{map.segments.back().number, plan->tail.end};
}

}  // namespace

Result<void> note_durable_end(io::FileSystem& files, const std::string& path) {
  const auto map = map_bare_log(files, path);
  if (!map && map.error().code == ErrorCode::io) {
    return std::unexpected(map.error());
  }
  if (!map || !map->is_bare() || refusal_to_write(*map) || map->segments.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto end, intact_end_of(*map));
  if (!end || end <= map->committed_end) {
    return {};
  }
  // A note that ran ahead of the records would make opening refuse the log after a power failure.
  const std::string& last = map->segments.back().name;
  VARVE_ASSIGN(const auto segment, map->live->open_file(last, io::OpenMode::read));
  VARVE_TRY(segment->data_sync());

  const std::string bytes = committed_end_bytes(*end);
  VARVE_ASSIGN(const auto note, map->live->open_file(k_committed_end_name, io::OpenMode::create));
  VARVE_TRY(io::take_after(*note, *map->live, last, io::MadeFor::writing));
  VARVE_TRY(note->write_at(base::as_bytes(bytes), 0));
  VARVE_TRY(note->truncate(bytes.size()));
  VARVE_TRY(note->sync());
  return map->live->sync();
}

}  // namespace varve::arena
