// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/fill_copies.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iterator>
#include <map>
#include <set>

#include "base/reasons.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/piece.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/hard_link.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

// TreeCopy would hash the holes, which are most of a young log.
Result<void> copy_sparsely(io::FileSystem& files, const std::string& source,
                           const std::string& target) {
  VARVE_ASSIGN(const auto from, files.open_file(source, io::OpenMode::read));
  VARVE_ASSIGN(const auto to, files.open_file(target, io::OpenMode::create_exclusive));
  VARVE_ASSIGN(const io::FileIdentity identity, from->identity());
  base::Bytes piece;
  for (std::uint64_t at = 0; at < identity.size_bytes; at += piece.size()) {
    VARVE_ASSIGN(const auto data, from->next_data(at));
    at = std::min(data.value_or(UINT64_MAX), identity.size_bytes);
    VARVE_ASSIGN(const std::uint64_t hole, at < identity.size_bytes ? from->next_hole(at) : at);
    const std::uint64_t end = std::min(hole > at ? hole : UINT64_MAX, identity.size_bytes);
    piece.resize(std::min<std::uint64_t>(end - at, k_piece_bytes));
    VARVE_TRY(reader_of(*from)(piece, at));
    VARVE_TRY(piece.empty() ? Result<void>() : to->write_at(piece, at));
  }
  VARVE_TRY(to->truncate(identity.size_bytes));
  return to->sync();
}

// Copies or shares the files that have ranges in the report.
Result<void> copy_log_files(const Format& format, io::FileSystem& files, const std::string& path,
                            const SalvageRequest& request, const SalvageReport& report,
                            const std::string& target) {
  std::map<std::string, std::vector<std::string>> folders = {{"", {}}};  // files in log order
  std::map<std::string, std::uint64_t> lengths;
  for (const SalvageRange& range : report.ranges) {
    if (!lengths.contains(range.file)) {
      folders[range.file.substr(0, range.file.rfind('/') + 1)].push_back(range.file);
    }
    lengths[range.file] += range.length;
  }
  for (const auto& [folder, members] : folders) {
    VARVE_ASSIGN(const auto from, files.open_directory(path_in(path, folder)));
    VARVE_ASSIGN(const auto to, files.make_directories(path_in(target, folder)));
    for (const std::string& file : members) {
      const std::string name = file.substr(folder.size());
      if (from->identity_of(name).value_or(io::FileIdentity()).size_bytes != lengths[file]) {
        return fail(ErrorCode::locked, reasons::k_changed,
                    "the store changed while it was being filled; stop its writer and try again",
                    path);
      }
      const bool is_final = file != members.back() && !format.descriptor().owns_directory;
      if (!is_final || !may_share(request, file) || !io::hard_link(*from, name, *to, name)) {
        VARVE_TRY(copy_sparsely(files, io::join(path, file), io::join(target, file)));
      }
    }
    VARVE_TRY(to->sync());
  }
  return {};
}

// Of a store that is a directory.
bool has_unreadable_cache(const Format& format, io::FileSystem& files, const std::string& path,
                          const io::Directory& root) {
  const auto tree =
      survey_tree(root, [](const TreeEntry&) { return Treatment{}; }, Unreadable::leave);
  return tree && std::ranges::any_of(tree->items, [&](const TreeSurvey::Item& item) {
           return item.entry.is_file() &&
                  kind_of(format.descriptor().entries, item.entry.path) == EntryKind::cache &&
                  has_unreadable_sector(files, io::join(path, item.entry.path));
         });
}

struct FoundBackup {
  FillCopy copy;
  std::optional<BackupName> name;
  std::uint64_t created_us = 0;
  std::uint64_t birth = 0;  // of the store's files; see io::birth_of()
};

using BackupsByOrigin = std::map<std::string, std::vector<FoundBackup>>;

bool is_unverified(const std::string& backup) {
  return io::split_path(backup).name.ends_with(k_unverified_suffix);
}

// The numbers of a series count, whatever the clock did. Other names say nothing about age.
std::vector<FillCopy> newest_first(std::vector<FoundBackup> backups) {
  const bool is_series = std::ranges::all_of(backups, [&backups](const FoundBackup& one) {
    return one.name && one.name->stem == backups.front().name->stem;
  });
  std::ranges::stable_sort(backups, std::greater(), [is_series](const FoundBackup& one) {
    return is_series ? one.name->number : one.created_us;
  });
  std::vector<FillCopy> out;
  std::ranges::transform(backups, std::back_inserter(out), &FoundBackup::copy);
  return out;
}

// An original that a repair has kept beside the store has that store's backups.
std::string backed_up_path(const std::string& origin) {
  const io::SplitPath place = io::split_path(origin);
  const std::size_t at =
      std::min(place.name.find(".before-salvage-"), place.name.find(".before-restore-"));
  return at == std::string::npos || is_inner_original(place.name)
             ? origin
             : io::join(place.parent, place.name.substr(0, at));
}

// The paths at which the store's own files were backed up before they were moved or renamed. Stores
// that were created together can have one birth, so those with its name come first.
std::set<std::string> former_paths(io::FileSystem& files, const std::string& origin,
                                   std::uint64_t birth, const BackupsByOrigin& by_origin) {
  std::set<std::string> all;
  std::set<std::string> with_its_name;
  for (const auto& [former, backups] : by_origin) {
    if (birth != 0 && former != origin &&
        std::ranges::count(backups, birth, &FoundBackup::birth) != 0 &&
        (has_left(files, former, origin) || birth_at(files, former).value_or(birth) != birth)) {
      all.insert(former);
      if (copy_name(former) == copy_name(origin)) {
        with_its_name.insert(former);
      }
    }
  }
  return with_its_name.empty() ? all : with_its_name;
}

// Adds the backups of the store's own files under other paths or names. A store of the same name is
// taken for this one too if it has gone, and its backups ended before those of `origin` began.
Result<void> add_backups_before_move(io::FileSystem& files, const std::string& origin,
                                     Namesakes namesakes, BackupsByOrigin& by_origin) {
  auto own = by_origin.contains(origin) ? by_origin[origin] : std::vector<FoundBackup>();
  const std::uint64_t first_us =
      own.empty() ? 0 : std::ranges::min_element(own, {}, &FoundBackup::created_us)->created_us;
  const auto is_earlier = [&](const FoundBackup& one) {
    return one.created_us < first_us && io::split_path(one.copy.store).name == copy_name(origin);
  };
  const bool may_be_copy = namesakes == Namesakes::moved_or_copied &&
                           std::ranges::all_of(own, &FillCopy::is_unverified, &FoundBackup::copy);
  VARVE_ASSIGN(const std::uint64_t birth, may_be_copy ? birth_at(files, origin) : 0);
  const std::set<std::string> its_own = former_paths(files, origin, birth, by_origin);
  for (const auto& [former, backups] : by_origin) {
    if (its_own.contains(former)) {
      // If another store has taken the path, that one's backups have it too.
      const bool is_vacant = has_left(files, former, origin);
      std::ranges::copy_if(backups, std::back_inserter(own),
                           [&](const FoundBackup& one) { return is_vacant || one.birth == birth; });
    } else if (former != origin && std::ranges::all_of(backups, is_earlier) &&
               (may_be_copy || has_left(files, former, origin))) {
      own.insert(own.end(), backups.begin(), backups.end());
    }
  }
  if (!own.empty()) {
    by_origin[origin] = std::move(own);
  }
  return {};
}

}  // namespace

bool has_left(io::FileSystem& files, const std::string& former, const std::string& origin) {
  const auto there = files.identity_of(former);
  return there ? absolute_origin(files, former) == origin : there.error().system_errno == ENOENT;
}

Result<std::vector<FillCopy>> find_copies(const Format& format, io::FileSystem& files,
                                          const std::string& store, const std::string& copy,
                                          Namesakes namesakes) {
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(copy));
  const auto own = files.identity_of(store);
  if (!own && own.error().system_errno != ENOENT) {  // a store that is gone still has its backups
    return std::unexpected(own.error());
  }
  const auto is_like_store = [&own](const io::FileIdentity& one) {
    return !own || one.type == own->type;
  };
  if (own && identity.same_object(*own)) {
    return fail(ErrorCode::invalid_argument, "fill-from", "this is the store itself, not a copy",
                copy);
  }
  // A backup's store may be too damaged to be recognised. It is then of no use, but no mistake.
  const auto is_in_backup = [&] {
    const io::SplitPath place = io::split_path(copy);
    const auto around = read_catalogue(files, place.parent);
    return around && around->store == place.name && around->format == format.name();
  };
  const bool is_plain = !read_catalogue(files, copy) &&
                        (format.detect(files, copy) != Confidence::none || is_in_backup());
  if (is_plain && is_like_store(identity)) {
    return std::vector<FillCopy>{{copy, is_unverified(io::split_path(copy).parent)}};
  }
  std::vector<std::string> places = {copy};
  if (identity.type == io::FileType::directory && !read_catalogue(files, copy)) {
    VARVE_ASSIGN(const auto directory, files.open_directory(copy));
    VARVE_ASSIGN(auto entries, directory->list());
    std::ranges::sort(entries, std::greater(), &io::DirectoryEntry::name);
    for (const io::DirectoryEntry& entry : entries) {
      places.push_back(io::join(copy, entry.name));
    }
  }
  std::string origin = absolute_origin(files, store);
  const auto is_own = [&](const std::string& place) {
    const auto catalogue = read_catalogue(files, place);
    return catalogue && catalogue->origin == origin;
  };
  if (backed_up_path(origin) != origin && std::ranges::none_of(places, is_own)) {
    origin = backed_up_path(origin);
  }
  BackupsByOrigin by_origin;
  for (const std::string& place : places) {
    const auto catalogue = read_catalogue(files, place);
    if (!catalogue || (catalogue->valid && catalogue->format != format.name())) {
      continue;
    }
    // A tenant is salvaged by itself, but backed up with its data directory.
    const bool is_inside =
        !catalogue->origin.empty() && origin.starts_with(catalogue->origin + '/');
    const std::string saved = io::join(place, catalogue->store) +
                              (is_inside ? origin.substr(catalogue->origin.size()) : "");
    if (const auto found = files.identity_of(saved); found && is_like_store(*found)) {
      by_origin[is_inside ? origin : catalogue->origin].push_back(
          {{saved, is_unverified(place)},
           parse_backup_name(io::split_path(place).name),
           catalogue->created_us,
           catalogue->history.birth});
    }
  }
  VARVE_TRY(add_backups_before_move(files, origin, namesakes, by_origin));
  if (by_origin.size() > 1 && !by_origin.contains(origin)) {  // the store may have moved
    std::erase_if(by_origin, [&](const auto& one) {
      return io::split_path(one.second.front().copy.store).name != copy_name(origin);
    });
  }
  if (by_origin.size() == 1 || by_origin.contains(origin)) {
    return newest_first(by_origin.size() == 1 ? by_origin.begin()->second : by_origin[origin]);
  }
  return fail(ErrorCode::not_a_store, "fill-from",
              "this is not a copy of the " + std::string(format.name()) +
                  " store; name one backup, a directory of this store's backups, a mirror or a "
                  "plain copy, or repair the store without one",
              copy);
}

bool has_unreadable_sector(io::FileSystem& files, const std::string& path) {
  const auto file = files.open_file(path, io::OpenMode::read);
  const Result<void> read = file ? read_all_data(**file) : std::unexpected(file.error());
  return !read && is_unreadable(read.error());
}

Result<SalvageReport> salvage_by_copying(const Format& format, io::FileSystem& files,
                                         io::FileSystem& disk, const std::string& path,
                                         const SalvageRequest& request,
                                         const SalvageReport& report) {
  bool leaves_caches = false;
  const auto rule = [&](const TreeEntry& entry) -> Treatment {
    const EntryKind kind = kind_of(format.descriptor().entries, entry.path);
    if (kind == EntryKind::cache && leaves_caches) {
      return {Treatment::leave, "cache"};
    }
    return kind == EntryKind::temporary ? Treatment{Treatment::leave, "temporary"} : Treatment{};
  };
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  std::unique_ptr<io::Directory> root;
  OtherFiles others;
  if (identity.type == io::FileType::directory) {
    VARVE_ASSIGN(root, files.open_directory(path));
    leaves_caches = !request.target.empty() && has_unreadable_cache(format, disk, path, *root);
    VARVE_ASSIGN(others, OtherFiles::find(*root, rule));
  }
  const auto pass = [&](SalvageOutput* output, FindingSink&) -> Result<SalvageReport> {
    if (output != nullptr) {
      const std::string target = output->store_path();
      VARVE_TRY(root ? copy_log_files(format, files, path, request, report, target)
                     : copy_sparsely(files, path, target));
    }
    return report;
  };
  FindingList none(0);
  const bool inside = root && !format.descriptor().owns_directory;
  auto copied = salvage_with(files, request, inside ? LostAndFound::inside : LostAndFound::beside,
                             others, none, pass);
  if (!copied || request.target.empty()) {
    return copied;
  }
  if (const auto note = format.descriptor().note_durable_end) {
    VARVE_TRY(note(disk, request.target));
  }
  if (format.descriptor().make_reserve != nullptr) {
    format.descriptor().make_reserve(files, request.target);
  }
  return copied;
}

}  // namespace varve::model
