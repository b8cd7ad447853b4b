// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: every file under the store's lock, or beside a running writer the live generation up to
// the end that its log has now (section 14).
#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "arena/commands/append.hpp"
#include "arena/read/store_map.hpp"
#include "arena/write/store_lock.hpp"
#include "arena/write/write_back.hpp"
#include "engine/copy_catalogue.hpp"
#include "engine/tree_walk.hpp"

namespace varve::arena {

namespace {

// Of directories within each other: far more than a store has.
constexpr int k_most_levels = 32;

// Valid frames behind the end of a log that another process writes to. A writer that goes on
// appending there writes over them itself: then they are left out, so that the backup ends.
enum class Remains : std::uint8_t { copied, left_out };
constexpr std::string_view k_end_moved = "end-moved";

// Rebuilt from the journal, and of use only with the very log they were made for (section 12).
constexpr std::array<std::string_view, 4> k_cache_prefixes = {"documents.text", "indices.json",
                                                              "nsg_index", "ivf_index"};
bool is_cache(std::string_view name) {
  return std::ranges::any_of(k_cache_prefixes,
                             [&](auto prefix) { return name.starts_with(prefix); });
}

// Not part of the data: the lock, and what a writer has not given its name yet.
bool is_data(const model::TreeEntry& entry) { return !entry.name.starts_with('.'); }

Result<void> refuse_link(const io::Directory& root, const model::TreeEntry& entry) {
  if (entry.identity.type == io::FileType::symlink) {
    return fail(ErrorCode::unsupported, "symbolic-link",
                "a store with symbolic links is not copied: what they lead to is not part of it",
                root.path() + "/" + entry.path);
  }
  return {};
}

Result<void> add_tree(const io::Directory& root, const std::string& prefix, int levels,
                      model::CopyRequest& out) {
  return model::walk_tree(root, [&](const model::TreeEntry& entry) -> Result<bool> {
    if (!is_data(entry)) {
      return false;
    }
    VARVE_TRY(refuse_link(root, entry));
    if (entry.identity.type == io::FileType::directory && entry.depth + 1 == levels) {
      return fail(ErrorCode::limit, "limit", "there are too many directories within each other",
                  root.path() + "/" + entry.path);
    }
    return out.add(prefix + entry.path, entry.identity);
  });
}

// The plain files of one directory that a writer replaces as a whole, if ever.
Result<void> add_settled_files(const io::Directory& directory, const std::string& prefix,
                               model::CopyRequest& out) {
  return model::walk_tree(directory, [&](const model::TreeEntry& entry) -> Result<bool> {
    if (is_data(entry) && !is_cache(entry.name) && entry.name != k_pointer_name &&
        !segment_number(entry.name) && entry.identity.type != io::FileType::directory) {
      VARVE_TRY(refuse_link(directory, entry));
      out.add(prefix + entry.name, entry.identity);
    }
    return false;
  });
}

// How much of the final segment is copied.
struct FinalPart {
  std::uint64_t length = 0;
  // Set if bytes behind the log's end are copied too: worth something only if no append begins
  // here meanwhile.
  std::optional<std::uint64_t> end = {};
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
    return FinalPart{whole};
  }
  if (plan->needs_consent && remains == Remains::copied) {
    VARVE_ASSIGN(const bool stays, ends_at(map, plan->tail.end));
    if (stays) {
      return FinalPart{whole, plan->tail.end};
    }
  }
  return FinalPart{std::min(plan->tail.end, whole)};
}

Result<void> confirm_end(const StoreMap& map, std::uint64_t end) {
  VARVE_ASSIGN(const bool stays, ends_at(map, end));
  return stays ? Result<void>()
               : fail(ErrorCode::locked, std::string(k_end_moved),
                      "an append began while the bytes behind the log's end were copied", map.path);
}

// What recoveries have saved: each file appears complete, and stays as it is.
Result<void> add_saved(const io::Directory& store, model::CopyRequest& out) {
  const auto saved = store.open_directory(k_lost_and_found);
  if (!saved) {
    return is_missing(saved.error()) ? Result<void>() : std::unexpected(saved.error());
  }
  out.directories.emplace_back(k_lost_and_found);
  return add_tree(**saved, std::string(k_lost_and_found) + "/", k_most_levels - 1, out);
}

Result<void> add_live_log(const StoreMap& map, unsigned threads, Remains remains,
                          model::CopyRequest& out) {
  if (!map.live) {
    return std::unexpected(*map.refusal);
  }
  VARVE_TRY(add_settled_files(*map.store, "", out));
  VARVE_TRY(add_saved(*map.store, out));
  std::string prefix;
  if (!map.store_is_arena) {
    out.directories.emplace_back(k_arena_directory);
    prefix = std::string(k_arena_directory) + "/";
    VARVE_TRY(add_settled_files(*map.arena, prefix, out));
  }
  const std::string arena_prefix = prefix;
  if (!map.live_sub.empty()) {
    out.directories.push_back(prefix + map.live_sub);
    prefix += map.live_sub + "/";
    VARVE_TRY(add_settled_files(*map.live, prefix, out));
  }
  for (std::size_t i = 0; i < map.segments.size(); ++i) {
    const SegmentFile& segment = map.segments[i];
    model::CopyMember member;
    member.path = prefix + segment.name;
    member.length = segment.file_bytes;
    if (map.is_final(i)) {
      VARVE_ASSIGN(const FinalPart part, final_part(map, threads, remains));
      member.length = part.length;
      if (part.end) {
        out.confirm = [&map, end = *part.end] { return confirm_end(map, end); };
      }
    }
    VARVE_ASSIGN(member.identity, map.live->identity_of(segment.name));
    out.members.push_back(std::move(member));
  }
  if (map.pointer_present) {
    out.members.push_back(
        {arena_prefix + std::string(k_pointer_name), 0, map.live_sub, std::nullopt});
  }
  return {};
}

// A store without a lock file has no writer; one that begins makes the file.
Result<void> refuse_writer(const io::Directory& store) {
  const auto lock = store.identity_of(k_lock_name);
  if (lock) {
    return fail(ErrorCode::locked, "changed", "a writer began while the store was copied",
                store.path());
  }
  return is_missing(lock.error()) ? Result<void>() : std::unexpected(lock.error());
}

Result<WriteReport> copy_once(io::FileSystem& files, const std::string& path,
                              const std::string& target, const WriteRequest& request,
                              Remains remains) {
  VARVE_ASSIGN(const StoreMap map, map_store(files, path));
  if (map.unlockable) {
    return std::unexpected(*map.unlockable);
  }
  model::CopyRequest copy;
  copy.format = "arena";
  copy.source_path = path;
  copy.source_directory = map.store->path();
  copy.store_name = model::copy_name(copy.source_directory);
  copy.target = target;
  // Held to the end of the copy.
  auto lock = StoreLock::take_quietly(*map.store);
  if (!lock && lock.error().code != ErrorCode::locked) {
    return std::unexpected(std::move(lock).error());
  }
  const bool busy = !lock;
  copy.detail.set("lock", busy           ? "busy"
                          : lock->held() ? "held"
                                         : "missing")
      .set("caches", busy ? "left out" : "copied");
  if (busy) {
    VARVE_TRY(add_live_log(map, request.threads, remains, copy));
  } else {
    VARVE_TRY(add_tree(*map.store, "", k_most_levels, copy));
  }
  if (!busy && !lock->held()) {
    copy.confirm = [&map] { return refuse_writer(*map.store); };
  }
  return model::copy_with_catalogue(files, copy, request);
}

}  // namespace

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  Remains remains = Remains::copied;
  return model::retry_while_changing([&] {
    auto report = copy_once(files, path, target, request, remains);
    if (!report && report.error().reason == k_end_moved) {
      remains = Remains::left_out;
    }
    return report;
  });
}

}  // namespace varve::arena
