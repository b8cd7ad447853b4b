// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/open.hpp"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/shell_word.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/files/inner_swap.hpp"
#include "io/join.hpp"
#include "model/repair_advice.hpp"
#include "remote/common/address.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/remote_store.hpp"

namespace varve::store {

namespace {

// Only a remote file system has addresses as its paths.
bool is_unresolved_address(const io::FileSystem& files, const std::string& path) {
  return serve::is_remote(path) && &files == &io::posix_file_system();
}

Result<void> refuse_unfinished(io::FileSystem& files, const std::string& path) {
  return serve::is_remote(path) ? Result<void>() : model::refuse_inner_swap(files, path);
}

Located best_claim(std::span<const Format* const> formats, io::FileSystem& files,
                   const std::string& path) {
  Located best{nullptr, path, Confidence::none};
  for (const Format* format : formats) {
    const Confidence confidence = format->detect(files, path);
    if (confidence > best.confidence) {
      best.format = format;
      best.confidence = confidence;
    }
  }
  return best;
}

// Formats answer "no" also where they may not look; this tells that case apart.
Result<void> check_readable(io::FileSystem& files, const std::string& path,
                            const io::FileIdentity& identity) {
  if (identity.type == io::FileType::directory) {
    VARVE_ASSIGN(const auto directory, files.open_directory(path));
    VARVE_TRY(directory->list());
  } else if (identity.type == io::FileType::regular) {
    VARVE_ASSIGN(const auto file, files.open_file(path, io::OpenMode::read));
    std::byte first{};
    auto read = file->read_at({&first, 1}, 0);
    if (!read) {
      read.error().message += ", so the file's format is unknown; name it with --format";
    }
    VARVE_TRY(read);
  }
  return {};
}

// No format claims the store that a backup's catalogue names: the catalogue proves a loss.
Result<void> refuse_lost_store(io::FileSystem& files, const std::string& path) {
  const auto identity = files.identity_of(path);
  VARVE_TRY(identity ? check_readable(files, path, *identity) : Result<void>());
  if (!identity && identity.error().system_errno != ENOENT) {
    return std::unexpected(identity.error());
  }
  return fail(
      ErrorCode::damaged, "catalogue-missing",
      "backup.json lists this store, but it is missing or unrecognisable; use another backup",
      path);
}

// What to do with a directory that `backup --into` fills; empty for any other path.
std::string advice_on_nightly_backups(io::FileSystem& files, const std::string& path) {
  const auto directory = files.open_directory(path);
  if (!directory) {
    return {};
  }
  std::optional<std::tuple<bool, std::uint64_t, std::string>> best;  // verified, then newest
  for (const auto& entry : (*directory)->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (const auto name = model::parse_backup_name(entry.name);
        name && entry.identity.type == io::FileType::directory) {
      best = std::max(best, std::optional(std::tuple(name->verified, name->number, entry.name)));
    }
  }
  if (!best) {
    return {};
  }
  return ", but backups; name one of them, such as " +
         base::shell_word(io::join(path, std::get<std::string>(*best))) +
         ", or run `varve repair STORE --restore " + base::shell_word(path) + "`; `varve verify " +
         base::shell_word(path) + " --max-age 2d` checks the newest of each store";
}

// `varve feed -o app.db` names only the database, so its user may take that for the store.
std::string advice_on_feed_archive(io::FileSystem& files, const std::string& path) {
  const std::string archive = path + ".archive";
  if (serve::is_remote(path) || !files.identity_of(archive)) {
    return "";
  }
  return "; for a feed's database, name its archive, " + archive;
}

}  // namespace

std::string format_names(std::span<const Format* const> formats) {
  std::string names;
  for (const Format* format : formats) {
    names += names.empty() ? "" : ", ";
    names += format->name();
  }
  return names;
}

const Format* find_format(std::span<const Format* const> formats, std::string_view name) {
  for (const Format* format : formats) {
    if (format->name() == name) {
      return format;
    }
  }
  return nullptr;
}

const Format* format_of_member(std::span<const Format* const> formats, io::FileSystem& files,
                               const std::string& path) {
  const Format* best = nullptr;
  Confidence most = Confidence::none;
  for (const Format* format : formats) {
    const Confidence confidence = format->detect_member(files, path);
    if (confidence > most) {
      best = format;
      most = confidence;
    }
  }
  return best;
}

Result<Located> locate(std::span<const Format* const> formats, io::FileSystem& files,
                       const std::string& path) {
  if (is_unresolved_address(files, path)) {
    return locate_remote(path, "");
  }
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  VARVE_TRY(refuse_unfinished(files, path));
  const Located direct = best_claim(formats, files, path);
  if (direct.confidence == Confidence::by_content) {
    return direct;
  }
  if (identity.type == io::FileType::directory) {
    if (const auto inner = store_in_backup(files, path)) {
      const Located held = best_claim(formats, files, *inner);
      if (held.format != nullptr) {
        return held;
      }
      if (direct.format == nullptr) {
        VARVE_TRY(refuse_lost_store(files, *inner));
      }
    }
  }
  if (direct.format != nullptr) {
    return direct;
  }
  VARVE_TRY(check_readable(files, path, identity));
  const char* what =
      identity.type == io::FileType::directory ? "this directory does not contain a store"
      : identity.type == io::FileType::regular ? "this file is not a store"
                                               : "this is a special file, not a store";
  const bool is_emptied = identity.type == io::FileType::regular && identity.size_bytes == 0;
  return fail(ErrorCode::not_a_store, "not_a_store",
              std::string(what) + " of a known format (" + format_names(formats) + ")" +
                  (is_emptied ? "; it is empty, so if it was a store, run `" +
                                    model::repair_command(path) + "` with --backups DIR"
                              : "") +
                  advice_on_nightly_backups(files, path) + advice_on_feed_archive(files, path),
              path);
}

Result<Located> locate(std::span<const Format* const> formats, io::FileSystem& files,
                       const std::string& path, std::string_view format_name) {
  if (format_name.empty()) {
    return locate(formats, files, path);
  }
  const Format* format = find_format(formats, format_name);
  if (format == nullptr) {
    return fail(ErrorCode::invalid_argument, "format",
                "unknown format '" + std::string(format_name) + "'; the formats are " +
                    format_names(formats));
  }
  if (is_unresolved_address(files, path)) {
    return locate_remote(path, format_name);
  }
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  VARVE_TRY(refuse_unfinished(files, path));
  Located located{format, path, format->detect(files, path)};
  if (located.confidence == Confidence::none && identity.type == io::FileType::directory) {
    if (auto inner = store_in_backup(files, path)) {
      located.path = *std::move(inner);
      located.confidence = format->detect(files, located.path);
    }
  }
  return located;
}

}  // namespace varve::store

namespace varve {

const Format* find_format(std::string_view name) { return store::find_format(formats(), name); }

Result<const Format*> detect_format(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const store::Located located, store::locate(formats(), files, path));
  return located.format;
}

Result<std::unique_ptr<StoreView>> open_store(const std::string& path, const OpenOptions& options) {
  io::FileSystem& files = io::posix_file_system();
  VARVE_ASSIGN(const store::Located located, serve::is_remote(path)
                                                 ? store::locate_remote(path, "", options.options)
                                                 : store::locate(formats(), files, path));
  return store::open_view(*located.format, files, located.path, options);
}

}  // namespace varve
