// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/damage_advice.hpp"

#include <optional>

#include "base/words.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "io/join.hpp"
#include "model/repair_advice.hpp"
#include "remote/common/address.hpp"
#include "store/open.hpp"
#include "store/repair/repair_backups.hpp"

namespace varve::store {

namespace {

constexpr std::string_view k_bare_repair = "`varve repair`";

// The deepest file of any store is epochs/EPOCH/segments/SEGMENT.
constexpr int k_max_levels_in_store = 4;

// The outermost store that is, or contains, `path`.
std::optional<std::string> store_around(io::FileSystem& files, std::string path) {
  std::optional<std::string> store;
  for (int level = 0; level <= k_max_levels_in_store; ++level) {
    if (locate(formats(), files, path)) {
      store = path;
    }
    if (!path.contains('/')) {
      break;
    }
    path = io::split_path(path).parent;
  }
  return store;
}

// The path of the store of which `place` is a backup, or a placeholder if its catalogue has none.
std::string origin_of_backup(io::FileSystem& files, const std::string& place) {
  for (const std::string& directory : {place, io::split_path(place).parent}) {
    if (const auto catalogue = model::read_catalogue(files, directory);
        catalogue && !catalogue->origin.empty()) {
      return catalogue->origin;
    }
  }
  return "STORE";
}

}  // namespace

StoreUse use_of_store(io::FileSystem& files, const std::string& store) {
  if (serve::is_remote(store)) {
    return StoreUse::remote;
  }
  if (is_backup_or_its_store(files, store)) {
    return StoreUse::backup;
  }
  return files.identity_of(io::join(store, "varve-feed.json")) ? StoreUse::feed_archive
                                                               : StoreUse::ordinary;
}

std::string damage_advice(io::FileSystem& files, const std::string& store,
                          std::string_view options) {
  switch (use_of_store(files, store)) {
    case StoreUse::remote:
      return "this store is remote, so run `varve repair` on its source";
    case StoreUse::backup:
      return "this is a backup, so take a new one; if the store itself is damaged too, run `" +
             model::repair_command(origin_of_backup(files, store)) + "` first";
    case StoreUse::feed_archive:
      return "this is a feed's archive, so start the feed, or restart it if it is running; it then "
             "repairs the archive by itself, and fetches what is lost";
    case StoreUse::ordinary:
      break;
  }
  return model::repair_advice(store, options);
}

std::string with_repair_path(std::string text, io::FileSystem& files, const std::string& store) {
  if (!text.contains(k_bare_repair) || serve::is_remote(store)) {
    return text;
  }
  const bool is_backup = use_of_store(files, store) == StoreUse::backup;
  const std::string command =
      '`' + model::repair_command(is_backup ? origin_of_backup(files, store) : store) + '`';
  for (std::size_t at = text.find(k_bare_repair); at != std::string::npos;
       at = text.find(k_bare_repair, at + command.size())) {
    text.replace(at, k_bare_repair.size(), command);
  }
  return text;
}

std::string text_with_advice(const Error& error) {
  std::string text = error.text();
  const bool lacks_advice =
      error.code == ErrorCode::damaged && !text.contains("`varve repair") &&
      !text.contains("`varve gaps`") &&
      !base::lists_word("repair max_loss fill-from key-missing", error.reason);
  if (error.path.empty() || (!lacks_advice && !text.contains(k_bare_repair))) {
    return text;
  }
  io::FileSystem& files = io::posix_file_system();
  const auto store = serve::is_remote(error.path) ? error.path : store_around(files, error.path);
  if (!lacks_advice) {
    return with_repair_path(std::move(text), files, store.value_or(error.path));
  }
  if (store) {
    return text + "; " + damage_advice(files, *store);
  }
  // Some errors name only a file within the store.
  return files.identity_of(error.path) ? text : text + "; run `varve repair` on the store";
}

}  // namespace varve::store
