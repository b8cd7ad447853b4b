// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: every file of an idle store, or with a running writer the live generation up to the end
// that its log has now (section 14). It takes no lock, because a server opens its tenants on
// demand. If a writer starts during the copy of an idle store, the next attempt treats the store as
// live.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "arena/admin/segment_growth.hpp"
#include "arena/admin/store_entries.hpp"
#include "arena/admin/tenants.hpp"
#include "arena/codec/entries.hpp"
#include "arena/commands/append.hpp"
#include "arena/detect.hpp"
#include "arena/log/consumer_file.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/pinned_log.hpp"
#include "arena/write/write_back.hpp"
#include "base/reasons.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "io/join.hpp"
#include "io/read_meter.hpp"

namespace varve::arena {

namespace {

// Valid frames behind the end of a log that another process writes to. A writer that goes on
// appending there writes over them itself: then they are left out, so that the backup ends.
enum class Remains : std::uint8_t { copied, left_out };
struct BackupAttempt {
  Remains remains = Remains::copied;
  bool expects_writers = false;
};
constexpr std::string_view k_end_moved = "end-moved";

// While another process writes (`busy`), add_live_log() adds the live generation and what
// points into it. Any generation may be gone by the time that it is copied.
model::Treatment backup_treatment(const StoreMap& map, const model::TreeEntry& entry, bool busy) {
  using model::Treatment;
  if (entry.identity.type == io::FileType::symlink) {
    return {Treatment::member};  // refused, as by the format's own engine
  }
  const bool in_generation = entry.path != arena_entry(map, entry.name) && !entry.parent.empty();
  const bool is_live = entry.path == live_entry(map, entry.name);
  switch (role_of(map, entry)) {
    case EntryRole::lock:
    case EntryRole::counts:
      return {Treatment::handled};
    case EntryRole::temporary:
      return {Treatment::leave, "temporary"};
    case EntryRole::cache:
      return busy ? Treatment{Treatment::leave, "cache"} : Treatment{Treatment::member};
    case EntryRole::inactive_segment:
      return busy ? Treatment{Treatment::leave, "inactive-generation"}
                  : Treatment{Treatment::member};
    case EntryRole::segment:
    case EntryRole::pointer:
    case EntryRole::first_record:
    case EntryRole::log_directory:
      return {busy ? Treatment::handled : Treatment::member};
    case EntryRole::manifest:
    case EntryRole::checkpoint:
      if (busy && in_generation) {
        return is_live ? Treatment{Treatment::handled}
                       : Treatment{Treatment::leave, "inactive-generation"};
      }
      [[fallthrough]];
    case EntryRole::schema:
    case EntryRole::key:
      return {Treatment::member};
    case EntryRole::unknown:
      break;
  }
  if (busy && entry.name.starts_with(".CURRENT.") && entry.name.ends_with(".tmp")) {
    return {Treatment::leave, "temporary"};
  }
  return {Treatment::foreign};
}

// How much of the final segment is copied.
struct FinalPart {
  std::uint64_t length = 0;
  // Set if bytes behind the log's end are copied too: worth something only if no append begins
  // here meanwhile.
  std::optional<std::uint64_t> end = {};
  bool omits_frames = false;  // valid ones after the end
  bool lost_durable = false;  // the log may end before committed_end
};

Result<bool> ends_at(const StoreMap& map, std::uint64_t offset) {
  VARVE_ASSIGN(const auto image, map.open_segment(map.segments.size() - 1));
  base::Buffer data;
  base::Buffer room;
  VARVE_ASSIGN(const UnitCheck unit, check_at(*image, offset, data, room));
  return unit.kind == UnitKind::marker || unit.kind == UnitKind::zero_header;
}

// All frames before the end that the log has now. What is behind it may be changing, but valid
// frames behind an end that stays where it is can be the only copy of what a hurt header hides. A
// log that is refused is copied as it is.
Result<FinalPart> final_part(const StoreMap& map, unsigned threads, Remains remains) {
  const std::uint64_t whole = map.segments.back().file_bytes;
  WalkOptions walk;
  walk.threads = threads;
  const auto plan = plan_write_back(map, walk);
  if (!plan) {
    const ErrorCode code = plan.error().code;
    if (code == ErrorCode::io || code == ErrorCode::locked) {
      return std::unexpected(plan.error());
    }
    return FinalPart{.length = whole, .lost_durable = map.store_is_arena};
  }
  if (map.lost_durable_end({map.segments.back().number, plan->tail.end})) {
    return FinalPart{.length = whole, .lost_durable = true};
  }
  if (plan->needs_consent && remains == Remains::copied) {
    VARVE_ASSIGN(const bool stays, ends_at(map, plan->tail.end));
    if (stays) {
      return FinalPart{whole, plan->tail.end};
    }
  }
  return FinalPart{std::min(plan->tail.end, whole), {}, plan->needs_consent};
}

Result<void> confirm_end(const StoreMap& map, std::uint64_t end) {
  VARVE_ASSIGN(const bool stays, ends_at(map, end));
  return stays ? Result<void>()
               : fail(ErrorCode::locked, std::string(k_end_moved),
                      "an append began while the bytes past the end of the log were being copied",
                      map.path);
}

// A file of the live generation, to be read wherever the writer's drops have left it.
Result<model::CopyMember> live_member(const std::shared_ptr<StoreMap>& map,
                                      const std::string& name) {
  model::CopyMember member;
  member.path = live_entry(*map, name);
  VARVE_ASSIGN(const io::FileIdentity identity, map->live->identity_of(name));
  member.identity = identity;
  member.length = identity.size_bytes;
  if (map->store_is_arena) {
    member.open = [map, name](model::CopyMember&) {
      return map->live->open_file(name, io::OpenMode::read);
    };
  } else {  // its segments never move, and a map's descriptors would limit the number of tenants
    member.read_from(map->pins->find(name));
  }
  return member;
}

Result<void> add_live_log(const std::shared_ptr<StoreMap>& pinned, unsigned threads,
                          Remains remains, model::CopyRequest& out) {
  const StoreMap& map = *pinned;
  // The copy would be an empty log, which shows nothing of what is missing.
  if (!map.live || (map.store_is_arena && map.segments.empty() && map.refusal)) {
    return std::unexpected(*map.refusal);
  }
  if (!map.live_sub.empty()) {
    for (const std::string& name : map.generation_files) {
      VARVE_ASSIGN(out.members.emplace_back(), live_member(pinned, name));
    }
  }
  for (std::size_t i = 0; i < map.segments.size(); ++i) {
    const SegmentFile& segment = map.segments[i];
    VARVE_ASSIGN(model::CopyMember member, live_member(pinned, segment.name));
    member.length = segment.file_bytes;
    if (map.is_final(i)) {
      VARVE_ASSIGN(const FinalPart part, final_part(map, threads, remains));
      member.length = part.length;
      member.padded_length = segment.file_bytes;  // the engine's restore refuses a trimmed segment
      // Without this evidence, the copy would pass as complete.
      if (map.committed_end && (part.lost_durable || map.committed_end->segment < segment.number)) {
        out.members.push_back({live_entry(map, k_committed_end_name), 0,
                               committed_end_bytes(*map.committed_end), std::nullopt});
      }
      if (part.omits_frames) {
        out.left_behind.push_back({member.path, "frames-behind-end"});
      }
      if (part.end) {
        out.confirm = [&map, end = *part.end] { return confirm_end(map, end); };
      }
    }
    out.members.push_back(std::move(member));
  }
  if (map.start.ordinal != 0) {
    out.members.push_back({arena_entry(map, k_first_record_name), 0,
                           first_record_slot(map.live_name, map.start), std::nullopt});
  }
  if (map.pointer_present) {
    out.members.push_back({arena_entry(map, k_pointer_name), 0, map.live_sub, std::nullopt});
  }
  return {};
}

// A writer on another machine or in another container holds its lock unseen, and one that maps a
// segment need not change its times. So the end of the log is compared too.
Result<void> watch_idle_store(io::FileSystem& files, const StoreMap& map, unsigned threads,
                              model::CopyRequest& copy) {
  std::optional<std::uint64_t> end;
  if (!map.refusal && !map.segments.empty()) {
    VARVE_ASSIGN(const FinalPart part, final_part(map, threads, Remains::left_out));
    if (part.length < map.segments.back().file_bytes) {
      VARVE_ASSIGN(const bool is_end, ends_at(map, part.length));
      end = is_end ? std::optional(part.length) : std::nullopt;
    }
  }
  copy.confirm = [&files, end, had_lock = map.store->identity_of(k_lock_name).has_value(),
                  path = map.path, generation = map.live_name, segments = map.segments.size(),
                  unchanged = model::confirm_idle(files, copy)]() -> Result<void> {
    VARVE_TRY(unchanged());
    VARVE_ASSIGN(const StoreMap now, map_store(files, path));
    bool same = now.live_name == generation && now.segments.size() == segments &&
                now.store->identity_of(k_lock_name).has_value() == had_lock;
    if (same && end) {
      VARVE_ASSIGN(same, ends_at(now, *end));
    }
    if (!same) {
      return fail(ErrorCode::locked, reasons::k_changed,
                  "a writer started while the store was being copied", path);
    }
    return {};
  };
  return {};
}

// Recovery extends a trimmed segment in place, unless it is a bare log's and has a second link.
void mark_final_files(const StoreMap& map, model::CopyRequest& copy) {
  std::set<std::string> paths = {live_entry(map, k_document_checkpoint_name)};
  for (std::size_t i = 0; i + 1 < map.segments.size(); ++i) {
    if (map.store_is_arena || map.geometry.is_full_length(map.segments[i].file_bytes, false)) {
      paths.insert(live_entry(map, map.segments[i].name));
    }
  }
  for (model::CopyMember& member : copy.members) {
    member.is_final = paths.contains(member.path);
  }
}

// Hashing the hole of a segment that ended early would cost far more than copying its records. A
// hole that one frame could explain is kept, so a log of filled segments is copied as it is.
Result<void> omit_long_holes(const StoreMap& map, model::CopyRequest& copy) {
  for (model::CopyMember& member : copy.members) {
    if (!member.is_final || member.path == live_entry(map, k_document_checkpoint_name)) {
      continue;
    }
    VARVE_ASSIGN(const auto file,
                 map.live->open_file(io::split_path(member.path).name, io::OpenMode::read));
    VARVE_ASSIGN(const std::uint64_t end, model::end_of_data(*file));
    if (end != 0 && end + k_max_frame_bytes < member.length &&
        member.length == map.geometry.segment_bytes) {
      member.hole_bytes = member.length - end;
      member.length = end;
    }
  }
  return {};
}

// What to copy of one store. `copy` may refer to the map until the copy ends.
struct PlannedCopy {
  model::CopyRequest copy;
  std::shared_ptr<StoreMap> map;
};

// Precedes the mapping of the log, so that no place is past the end of its copy.
Result<void> add_consumer_places(io::FileSystem& files, const std::string& path,
                                 model::CopyRequest& copy) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(const auto places, read_places(*root));
  for (const PlaceFile& place : places) {
    if (!place.bytes.empty()) {
      copy.members.push_back({place.path(), 0, place.bytes, std::nullopt});
    }
  }
  return {};
}

Result<PlannedCopy> plan_copy(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request, BackupAttempt attempt) {
  PlannedCopy out;
  VARVE_TRY(add_consumer_places(files, path, out.copy));
  VARVE_ASSIGN(StoreMap found, pin_current_map([&] {
                 return map_store(files, path,
                                  {"", std::nullopt, MapOptions::of(request.options).key_file});
               }));
  if (found.unlockable) {
    return std::unexpected(*found.unlockable);
  }
  out.map = std::make_shared<StoreMap>(std::move(found));
  const StoreMap& map = *out.map;
  model::CopyRequest& copy = out.copy;
  copy.source_directory = map.store->path();
  const auto lock = map.store->open_file(k_lock_name, io::OpenMode::read);
  const bool busy =
      (lock && (*lock)->locked_elsewhere()) || (attempt.expects_writers && !map.refusal);
  copy.detail.set("lock", busy   ? "busy"
                          : lock ? "free"
                                 : "missing")
      .set("caches", busy ? "left out" : "copied");
  if (busy) {
    VARVE_TRY(add_live_log(out.map, request.threads, attempt.remains, copy));
  }
  const auto rule = [&](const model::TreeEntry& entry) {
    const bool added =
        (entry.name == k_committed_end_name || entry.parent == k_consumers_directory) &&
        std::ranges::count(copy.members, entry.path, &model::CopyMember::path) != 0;
    return added ? model::Treatment{model::Treatment::handled} : backup_treatment(map, entry, busy);
  };
  VARVE_ASSIGN(auto survey, model::survey_tree(*map.store, rule, model::Unreadable::fail));
  copy.add(std::move(survey));
  // Without the counts, the copy could be judged differently than the log.
  if (std::string counts = map.store_is_arena ? counts_to_back_up(map) : ""; !counts.empty()) {
    copy.members.push_back({arena_entry(map, k_counts_name), 0, std::move(counts), std::nullopt});
  }
  mark_final_files(map, copy);
  if (map.store_is_arena && !map.refusal) {
    VARVE_TRY(omit_long_holes(map, copy));
  }
  if (!busy) {
    VARVE_TRY(watch_idle_store(files, map, request.threads, copy));
  }
  if (!busy || !copy.confirm) {
    out.map.reset();  // its descriptors would limit the number of tenants
  }
  return out;
}

// Adds the stores of a data directory to `copy`, and everything around them as foreign files.
Result<void> plan_tenants(io::FileSystem& files, const std::vector<std::string>& tenants,
                          const WriteRequest& request, BackupAttempt attempt,
                          model::CopyRequest& copy, std::vector<PlannedCopy>& plans) {
  std::vector<std::string> stores;
  Json details = Json::array();
  for (const std::string& tenant : tenants) {
    auto plan = plan_copy(files, io::join(copy.source_directory, tenant), request, attempt);
    if (!plan && plan.error().code == ErrorCode::not_a_store) {
      continue;  // what is left of it is copied as foreign files
    }
    VARVE_ASSIGN(plans.emplace_back(), std::move(plan));
    model::CopyRequest& one = plans.back().copy;
    stores.push_back(tenant + "/");
    for (const std::string& directory : one.directories) {
      copy.directories.push_back(io::join(tenant, directory));
    }
    for (model::CopyMember& member : one.members) {
      member.path = io::join(tenant, member.path);
      copy.members.push_back(std::move(member));
    }
    for (const model::LeftBehind& left : one.left_behind) {
      copy.left_behind.push_back({io::join(tenant, left.file), left.reason});
    }
    details.push(std::move(one.detail.set("path", tenant)));
  }
  copy.detail.set("tenants", std::move(details));
  const auto rule = [&](const model::TreeEntry& entry) {
    using model::Treatment;
    const auto contains = [&](const std::string& store) { return entry.path.starts_with(store); };
    return Treatment{std::ranges::any_of(stores, contains)             ? Treatment::handled
                     : std::ranges::binary_search(tenants, entry.path) ? Treatment::member
                                                                       : Treatment::foreign};
  };
  VARVE_ASSIGN(const auto root, files.open_directory(copy.source_directory));
  VARVE_ASSIGN(auto survey, model::survey_tree(*root, rule, model::Unreadable::fail));
  copy.add(std::move(survey));
  copy.confirm = [&plans]() -> Result<void> {
    for (const PlannedCopy& plan : plans) {
      VARVE_TRY(plan.copy.confirm ? plan.copy.confirm() : Result<void>());
    }
    return {};
  };
  return {};
}

Result<WriteReport> copy_once(io::FileSystem& files, const std::string& path,
                              const std::string& target, const WriteRequest& request,
                              BackupAttempt attempt) {
  std::vector<PlannedCopy> plans;
  model::CopyRequest copy;
  if (const auto tenants = find_tenants(files, path); tenants.empty()) {
    VARVE_ASSIGN(plans.emplace_back(), plan_copy(files, path, request, attempt));
    copy = std::move(plans.back().copy);
  } else {
    copy.source_directory = path;
    VARVE_TRY(plan_tenants(files, tenants, request, attempt, copy, plans));
  }
  copy.format = "arena";
  copy.entries = k_entries;
  copy.growth = &segment_growth();
  copy.source_path = path;
  copy.store_name = model::copy_name(copy.source_directory);
  copy.target = target;
  return model::copy_with_catalogue(files, copy, request);
}

// Every writer creates the lock file, and no backup contains one. A writer never shortens or
// removes a live segment that has bytes, never changes a key, and never removes the schema.
// `prefix` leads from the backup's store to this one.
Result<void> explain_differences_in(model::ChangedBackup& backup, const std::string& prefix) {
  using model::Difference;
  const auto map = map_store(backup.files, io::join(backup.path, prefix));
  if (!map) {
    return map.error().code == ErrorCode::not_a_store ? Result<void>()
                                                      : std::unexpected(map.error());
  }
  if (const auto lock = map->store->identity_of(k_lock_name); !lock) {
    return is_missing(lock.error()) ? Result<void>() : std::unexpected(lock.error());
  }
  for (Difference& difference : backup.differences) {
    if (!difference.listed.path.starts_with(prefix)) {
      continue;
    }
    const std::string path = difference.listed.path.substr(prefix.size());
    const auto [parent, name] = io::split_path(path);
    const EntryRole role = role_of(*map, {path, name == path ? "" : parent, name, {}});
    const bool lost_bytes = difference.bytes < difference.listed.bytes;
    difference.by_writer = role == EntryRole::segment ? !lost_bytes
                           : role == EntryRole::pointer || role == EntryRole::schema
                               ? difference.kind != Difference::missing
                               : role != EntryRole::key;
  }
  return {};
}

}  // namespace

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  io::read_meter().expect_passes(1);  // the log is walked to its end, then copied
  BackupAttempt attempt;
  return model::retry_while_changing([&] {
    auto report = copy_once(files, path, target, request, attempt);
    attempt.expects_writers = true;
    if (!report && report.error().reason == k_end_moved) {
      attempt.remains = Remains::left_out;
    }
    return report;
  });
}

Result<void> explain_backup_differences(model::ChangedBackup& backup) {
  const std::vector<std::string> tenants = find_tenants(backup.files, backup.path);
  for (const std::string& tenant : tenants) {
    VARVE_TRY(explain_differences_in(backup, tenant + "/"));
  }
  return tenants.empty() ? explain_differences_in(backup, "") : Result<void>();
}

}  // namespace varve::arena
