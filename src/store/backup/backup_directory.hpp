// SPDX-License-Identifier: MIT OR Apache-2.0
// Directories that `varve backup` wrote: which store they contain, and verifying it against the
// catalogue.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "engine/backup/backed_up_store.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "io/join.hpp"
#include "varve/store.hpp"

namespace varve::store {

// The path of the copied store if `directory` holds a catalogue of schema varve.backup/1 that names
// one. The catalogue is not trusted: the name must be a single path component.
// Inline, so that the C log links nothing of this folder.
inline std::optional<std::string> store_in_backup(io::FileSystem& files,
                                                  const std::string& directory) {
  const auto name = model::backed_up_store(files, directory);
  return name ? std::optional(io::join(directory, *name)) : std::nullopt;
}

// Format::open(), except that for a store inside a backup directory the view's verify() also checks
// the catalogue.
Result<std::unique_ptr<StoreView>> open_view(const Format& format, io::FileSystem& files,
                                             const std::string& path, const OpenOptions& options);

// Of the backup in the directory `place`. ErrorCode::damaged if it is missing or invalid.
Result<model::Catalogue> read_valid_catalogue(io::FileSystem& files, const std::string& place);

// Whether the backup in the directory `place` differs from its catalogue in a way that no writer
// explains. It reads every file. Rot can make either of two copies seem to have lost records.
Result<bool> has_rotted(const Format& format, io::FileSystem& files, const std::string& place);

// Empty if the format has none, or the store does not show it.
std::string store_id_of(const Format& format, io::FileSystem& files, const std::string& path);

// The store that `path` stands for: the copy in it if it is a backup, and otherwise itself.
inline std::string store_path(io::FileSystem& files, const std::string& path) {
  return store_in_backup(files, path).value_or(path);
}

}  // namespace varve::store
