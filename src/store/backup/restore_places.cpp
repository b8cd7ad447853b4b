// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/restore_places.hpp"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/shell_word.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/replace/store_guard.hpp"
#include "io/join.hpp"
#include "model/common_entries.hpp"
#include "model/descriptor.hpp"
#include "model/missing_product.hpp"
#include "model/repair_advice.hpp"
#include "store/open.hpp"
#include "store/output_place.hpp"

namespace varve::store {

namespace {

// To the store at `prefix`, which ends in a slash, of a server's data directory.
Result<void> narrow_to_tenant(io::FileSystem& files, const std::string& prefix,
                              RestoreSource& source) {
  model::Catalogue& catalogue = source.catalogue;
  const std::string inner = prefix.substr(0, prefix.size() - 1);
  source.store = io::join(source.store, inner);
  catalogue.history = catalogue.history.part(inner);
  VARVE_TRY(model::refuse_part_of_store(*source.format, files, source.store));
  const model::EntryRule* const rule = model::rule_for(source.format->descriptor().entries, inner);
  if (rule == nullptr || rule->scope != model::EntryRule::store) {
    return fail(ErrorCode::invalid_argument, "replace",
                "this is not a store of its own; name the whole backup, " + source.directory,
                source.store);
  }
  std::erase_if(catalogue.files,
                [&](const model::ListedFile& file) { return !file.path.starts_with(prefix); });
  for (model::ListedFile& file : catalogue.files) {
    file.path.erase(0, prefix.size());
  }
  for (const auto& [path, access] : std::exchange(catalogue.access, {})) {
    if (path == inner || path.starts_with(prefix)) {
      catalogue.access.emplace(path.substr(std::min(path.size(), prefix.size())), access);
    }
  }
  if (!catalogue.origin.empty()) {
    catalogue.origin = io::join(catalogue.origin, inner);
  }
  return {};
}

std::unexpected<Error> target_in_the_way(const std::string& target, std::string message) {
  auto refusal = fail_errno(EEXIST, "create", target);
  refusal.error().message = std::move(message);
  return refusal;
}

// A badly damaged store is not detected: a file may be anything, and a directory may have only its
// metadata left.
bool may_be_the_store(std::span<const Format* const> formats, io::FileSystem& files,
                      const Format& format, const std::string& target, io::FileType type) {
  if (const auto found = locate(formats, files, target)) {
    return found->format == &format && found->path == target;
  }
  const model::EntryRules rules = format.descriptor().entries;
  const auto root = files.open_directory(target);
  const auto entries = root ? (*root)->list() : std::unexpected(root.error());
  const bool only_its_remains =
      entries && std::ranges::none_of(*entries, [&](const io::DirectoryEntry& entry) {
        return model::kind_of(rules, entry.name) == model::EntryKind::unknown;
      });
  return type == io::FileType::regular || only_its_remains ||
         std::ranges::any_of(rules, [&](const model::EntryRule& rule) {
           return (rule.kind == model::EntryKind::metadata ||
                   rule.kind == model::EntryKind::lock) &&
                  files.identity_of(io::join(target, rule.pattern));
         });
}

}  // namespace

Result<RestoreSource> find_restore_source(std::span<const Format* const> formats,
                                          io::FileSystem& files, const std::string& backup) {
  VARVE_TRY(files.identity_of(backup));
  std::string directory = backup;
  auto catalogue = model::read_catalogue(files, directory);
  std::string below;  // from the catalogue to what was named, with a final slash
  for (int level = 0; !catalogue && level < model::k_max_levels_in_backup; ++level) {
    const auto file =
        files.open_file(io::join(directory, model::k_backup_catalogue_name), io::OpenMode::read);
    if (!file && file.error().system_errno == EACCES) {
      Error denied = file.error();
      denied.message += "; restore as root or as the user who made the backup";
      return std::unexpected(std::move(denied));
    }
    const io::SplitPath split = io::split_path(directory);
    below.insert(0, split.name + '/');
    directory = split.parent;
    catalogue = model::read_catalogue(files, directory);
    catalogue = catalogue && below.starts_with(catalogue->store + '/') ? catalogue : std::nullopt;
  }
  if (!catalogue) {
    return fail(ErrorCode::not_a_store, "catalogue-missing",
                "there is no valid backup.json here; name a directory that `varve backup` wrote, "
                "or one of the backups inside an --into directory; --latest takes the newest good "
                "one",
                backup);
  }
  const Format* const format = find_format(formats, catalogue->format);
  if (format == nullptr) {
    return fail(ErrorCode::unsupported, "format",
                "backup.json names the unknown format '" + catalogue->format + "'", directory);
  }
  VARVE_TRY(model::require_built(*format, directory));
  below.erase(0, catalogue->store.size() + 1);
  RestoreSource source{directory, io::join(directory, catalogue->store), *std::move(catalogue),
                       format};
  // No copy gets these, but an earlier release that did not know one has backed it up.
  std::erase_if(source.catalogue.files, [](const model::ListedFile& file) {
    return !file.path.empty() &&
           model::rule_for(model::k_uncopied_entries, io::split_path(file.path).name) != nullptr;
  });
  if (!below.empty()) {
    VARVE_TRY(narrow_to_tenant(files, below, source));
  }
  return source;
}

Result<bool> check_restore_target(std::span<const Format* const> formats, io::FileSystem& files,
                                  const RestoreSource& source, const io::Directory& parent,
                                  const RestoreRequest& request) {
  const Format& format = *source.format;
  const std::string& target = request.target;
  VARVE_TRY(model::refuse_part_of_store(format, files, target));
  if (!request.write.dry_run) {
    VARVE_TRY(model::finish_inner_swap(files, target));
  }
  if (const auto found = locate(formats, files, target); !found || found->format == &format) {
    VARVE_TRY(model::refuse_other_level(format, files, source.store, target));
  }
  VARVE_TRY(keep_output_outside({}, files, source.directory, target));
  VARVE_TRY(keep_out_of_stores(formats, files, target));
  const auto saved = files.identity_of(source.store);
  if (saved && saved->type != io::FileType::directory && target.ends_with('/')) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the store is one file, but this names a directory; add a file name", target);
  }
  if (!request.write.dry_run) {
    model::StagingDirectory::clear_abandoned(files, target);
  }
  const auto old = files.identity_of(target);
  if (!old) {
    return false;  // replace_whole() reports anything but absence
  }
  if (old->type == io::FileType::directory) {
    VARVE_ASSIGN(const auto directory, files.open_directory(target));
    VARVE_ASSIGN(const bool vacant, model::is_vacant(*directory));
    if (vacant) {
      return false;
    }
  }
  if ((saved && saved->type != old->type) ||
      !may_be_the_store(formats, files, format, target, old->type)) {
    return target_in_the_way(target, "this exists and is not a store like the one in the backup (" +
                                         source.catalogue.format +
                                         "); move it away, or choose another path");
  }
  if (!request.replace) {
    return target_in_the_way(
        target, "a store is already here; to put the backup in its place, run `" +
                    model::repair_command(target) + " --restore " + base::shell_word(source.store) +
                    '`');
  }
  const auto named = parent.identity_of(io::split_path(target).name);
  if (!named || !named->same_object(*old)) {
    return fail(ErrorCode::invalid_argument, "replace",
                "give a path that ends in the store's own name, not in a link or a dot", target);
  }
  if (!keep_output_outside({}, files, target, source.store)) {
    return fail(ErrorCode::invalid_argument, "replace",
                "the backup is inside the store that it would replace; move it out first", target);
  }
  return true;
}

}  // namespace varve::store
