// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/store_guard.hpp"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/reasons.hpp"
#include "engine/fill/fill_rules.hpp"
#include "io/disk_reserve.hpp"
#include "io/join.hpp"
#include "io/range_lock.hpp"
#include "io/take_after.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

namespace {

constexpr std::size_t k_max_held_locks = 6;
// The deepest part of any store is epochs/EPOCH/segments/SEGMENT.
constexpr int k_max_part_depth = 4;

// The entry `name` and the files and directories in it, by their paths below `parent`.
Result<std::vector<TreeEntry>> list_with_root(const io::Directory& parent,
                                              const std::string& name) {
  VARVE_ASSIGN(const io::FileIdentity identity, parent.identity_of(name));
  std::vector<TreeEntry> out = {{name, "", name, identity}};
  if (!out.front().is_directory()) {
    return out;
  }
  VARVE_ASSIGN(const auto root, parent.open_directory(name));
  const auto everything = [](const TreeEntry&) { return Treatment{}; };
  VARVE_ASSIGN(const TreeSurvey survey, survey_tree(*root, everything, Unreadable::leave));
  for (const TreeSurvey::Item& item : survey.items) {
    const TreeEntry& entry = item.entry;
    out.push_back({io::join(name, entry.path),
                   entry.parent.empty() ? name : io::join(name, entry.parent), entry.name,
                   entry.identity});
  }
  return out;
}

bool is_unchanged_entry(const TreeEntry& before, const TreeEntry& now) {
  return before.path == now.path && before.identity.same_object(now.identity) &&
         (before.is_directory() || (before.identity.size_bytes == now.identity.size_bytes &&
                                    before.identity.modified_ns == now.identity.modified_ns));
}

constexpr const char* k_store_in_use = "another process is using the store";

Result<void> lock_against_writers(io::File& file, io::LockKind kind) {
  auto taken = file.lock(kind);
  if (!taken && taken.error().code == ErrorCode::locked) {
    taken.error().message = k_store_in_use;
  }
  return taken;
}

// The name of `directory` in `above`, however the path to it is spelled; empty if it has none.
std::string name_in(io::FileSystem& files, const std::string& above, const std::string& directory) {
  const auto identity = files.identity_of(directory);
  const auto parent = files.open_directory(above);
  if (identity && parent) {
    for (const auto& entry : (*parent)->list().value_or(std::vector<io::DirectoryEntry>())) {
      if (entry.identity.same_object(*identity)) {
        return entry.name;
      }
    }
  }
  return {};
}

// A nested store, such as a tenant, is whole unless reading it depends on the directory around it.
bool has_checked_metadata(io::FileSystem& files, const std::string& directory, EntryRules rules) {
  return std::ranges::any_of(rules, [&](const EntryRule& rule) {
    return rule.kind == EntryKind::metadata && rule.scope == EntryRule::checked &&
           files.identity_of(io::join(directory, rule.pattern));
  });
}

}  // namespace

Result<void> refuse_part_of_store(const Format& format, io::FileSystem& files,
                                  const std::string& path) {
  const EntryRules rules = format.descriptor().entries;
  auto [above, below] = io::split_path(path);
  std::string store;
  for (int depth = 0; depth < k_max_part_depth; ++depth) {
    const EntryRule* const rule = rule_for(rules, below);
    if (rule != nullptr && rule->kind == EntryKind::log && rule->scope != EntryRule::folder &&
        (rule->scope != EntryRule::store || has_checked_metadata(files, above, rules)) &&
        format.detect(files, above) != Confidence::none) {
      store = above;
    }
    const auto [parent, last] = io::split_path(above);
    const std::string higher = io::join(above, "..");
    const std::string name = name_in(files, higher, above);
    if (name.empty()) {
      break;
    }
    below = io::join(name, below);
    above = name == last ? parent : higher;
  }
  if (store.empty()) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, "replace",
              "this is only a part of the store " + store + "; name the whole store instead", path);
}

Result<void> refuse_other_level(const Format& format, io::FileSystem& files,
                                const std::string& copy, const std::string& path) {
  const EntryRules rules = format.descriptor().entries;
  const auto has = [&](const std::string& directory, std::string_view name) {
    return files.identity_of(io::join(directory, name)).has_value();
  };
  const auto refuse = [&](const std::string& message) {
    return fail(ErrorCode::invalid_argument, "replace", message, path);
  };
  const io::SplitPath split = io::split_path(path);
  const bool above_has_metadata = std::ranges::any_of(rules, [&](const EntryRule& rule) {
    return rule.kind == EntryKind::metadata && has(split.parent, rule.pattern);
  });
  const auto top_of = [](std::string_view pattern) { return pattern.substr(0, pattern.find('/')); };
  const bool copy_is_one_store =
      has_checked_metadata(files, copy, rules) ||
      std::ranges::none_of(rules, [&](const EntryRule& rule) {
        return rule.scope == EntryRule::store && has(copy, top_of(rule.pattern));
      });
  const std::string above = name_in(files, io::join(split.parent, ".."), split.parent);
  for (const EntryRule& rule : rules) {
    if (rule.scope != EntryRule::store) {
      continue;
    }
    const std::string_view pattern = rule.pattern;
    const std::string top(top_of(pattern));
    if (pattern == split.name && above_has_metadata) {
      return refuse(
          "this is a part of a server's data directory, whose other files would not match it "
          "afterwards; restore a backup of the whole data directory in that directory's place");
    }
    if (top != pattern && top == above && has(copy, top)) {
      return refuse("the backup is of a whole data directory, but this is one store in " + top +
                    "/; name the data directory instead, or restore only " +
                    io::join(io::join(copy, top), split.name));
    }
    if (has(path, top) && copy_is_one_store && !has(copy, top) &&
        !has_checked_metadata(files, path, rules)) {
      return refuse("this is a data directory with " + top +
                    "/, but the backup has only one of its stores; name that store's place, or "
                    "use a backup of the whole directory");
    }
  }
  return {};
}

// Only the format knows every sign of a writer, and its recovery looks for them. Writers lock a
// lock file or the file that they append to, so those are held from then on.
Result<StoreGuard> StoreGuard::take(const Format& format, io::FileSystem& files,
                                    const std::string& path, WriteRequest probe) {
  probe.dry_run = true;
  auto probed = fill_rules_of(format).probe_recovery(format, files, path, probe);
  if (!probed && probed.error().code == ErrorCode::locked) {
    return std::unexpected(std::move(probed).error());
  }
  StoreGuard guard(files, path);
  guard.is_recoverable_ = probed.has_value();
  VARVE_ASSIGN(guard.parent_, files.open_directory(io::split_path(path).parent));
  VARVE_ASSIGN(guard.entries_, list_with_root(*guard.parent_, guard.name_));
  VARVE_TRY(guard.lock_files());
  VARVE_TRY(guard.refuse_idle_writer());
  return guard;
}

Result<void> StoreGuard::refuse_idle_writer() const {
  constexpr std::uint64_t k_signal = io::k_directory_writer_signal;
  for (const TreeEntry& entry : entries_) {
    if (!entry.is_directory()) {
      continue;
    }
    const auto directory = open_directory_below(*parent_, entry.path);
    if (directory && io::RangeLocks(**directory).held_elsewhere(k_signal, k_signal + 1)) {
      return fail(ErrorCode::locked, "locked", k_store_in_use, path_);
    }
  }
  return {};
}

Result<void> StoreGuard::lock_files() {
  std::vector<TreeEntry> lockable = entries_;
  std::erase_if(lockable, [](const TreeEntry& entry) { return !entry.is_file(); });
  std::ranges::sort(lockable, std::greater(), [](const TreeEntry& entry) {
    return std::tuple(entry.name.ends_with(".lock"), entry.identity.modified_ns,
                      std::string_view(entry.path));
  });
  for (const TreeEntry& entry : lockable) {
    // Over NFS an exclusive lock needs a descriptor that is open for writing.
    auto file = open_file_below(*parent_, entry.path, io::OpenMode::read_write);
    if (!file) {
      file = open_file_below(*parent_, entry.path, io::OpenMode::read);
    }
    VARVE_TRY(file);
    VARVE_TRY(lock_against_writers(**file, io::LockKind::shared));
    if (locks_.size() < k_max_held_locks) {
      locks_.push_back(*std::move(file));
    }
  }
  return {};
}

std::uint64_t StoreGuard::allocated_bytes() const {
  std::uint64_t total = 0;
  for (const TreeEntry& entry : entries_) {
    total += entry.identity.allocated_bytes;
  }
  return total;
}

const TreeEntry* StoreGuard::entry_at(const std::string& path) const {
  const auto found = std::ranges::find(entries_, path, &TreeEntry::path);
  return found == entries_.end() ? nullptr : &*found;
}

Result<void> StoreGuard::share_access(const std::string& copy,
                                      std::span<const std::string> log_files) const {
  const io::SplitPath split = io::split_path(copy);
  VARVE_ASSIGN(const auto home, files_->open_directory(split.parent));
  VARVE_ASSIGN(const auto made, list_with_root(*home, split.name));
  for (auto entry = made.rbegin(); entry != made.rend(); ++entry) {  // directories last
    const TreeEntry* like = entry_at(name_ + entry->path.substr(split.name.size()));
    if (like == nullptr || like->identity.type != entry->identity.type) {
      like = entry->is_file() && !log_files.empty() ? entry_at(io::join(name_, log_files.front()))
                                                    : nullptr;
    }
    like = like != nullptr ? like : &entries_.front();
    if (entry->is_directory()) {
      if (like->is_directory()) {
        VARVE_ASSIGN(const auto directory, open_directory_below(*home, entry->path));
        VARVE_ASSIGN(const auto pattern, open_directory_below(*parent_, like->path));
        VARVE_TRY(io::take_after(*directory, *pattern));
        VARVE_TRY(directory->sync());
      }
      continue;
    }
    if (entry->identity.links > 1) {
      continue;  // shared with the original
    }
    VARVE_ASSIGN(const auto file, open_file_below(*home, entry->path, io::OpenMode::read));
    std::unique_ptr<io::Directory> place;
    if (const std::string& folder = like->is_directory() ? like->path : like->parent;
        !folder.empty()) {
      VARVE_ASSIGN(place, open_directory_below(*parent_, folder));
    }
    // A sealed segment may have been made read-only, and its successor may be the active one.
    const bool reopened = (like->identity.mode & 0200U) == 0 &&
                          std::ranges::any_of(log_files, [&](const std::string& log) {
                            return !log.empty() && like->path == io::join(name_, log);
                          });
    VARVE_TRY(io::take_after(*file, place ? *place : *parent_, like->name,
                             reopened ? io::MadeFor::writing : io::MadeFor::reading));
    VARVE_TRY(file->sync());
  }
  // No listing has the reserve.
  if (const auto root = home->open_directory(split.name)) {
    if (const auto reserve = (*root)->open_file(io::k_reserve_name, io::OpenMode::read)) {
      VARVE_TRY(io::take_after(**reserve, **root, {}, io::MadeFor::writing));
    }
  }
  return {};
}

Result<void> StoreGuard::confirm_unchanged() {
  if (!locks_.empty()) {
    VARVE_TRY(lock_against_writers(*locks_.front(), io::LockKind::exclusive));
  }
  VARVE_ASSIGN(const auto now, list_with_root(*parent_, name_));
  if (!std::ranges::equal(entries_, now, is_unchanged_entry)) {
    return fail(ErrorCode::locked, reasons::k_changed,
                "the store changed while its replacement was being written; stop its writer and "
                "try again",
                path_);
  }
  return refuse_idle_writer();
}

}  // namespace varve::model
