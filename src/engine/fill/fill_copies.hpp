// SPDX-License-Identifier: MIT OR Apache-2.0
// The two ends of a fill: the copies that a path stands for, and the exact copy that it makes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct FillCopy {
  std::string store;
  bool is_unverified = false;  // `backup --into` found it damaged
};

// Which stores of the same name may have been this one before its first backup.
enum class Namesakes : std::uint8_t {
  moved,
  // While this one has no verified backup, also those that are still there, and its own files under
  // other names. The caller must compare their contents.
  moved_or_copied,
};

// Whether the store at `origin` may be the one that was at `former`: nothing is there any more, or
// only a symbolic link that leads to it.
bool has_left(io::FileSystem& files, const std::string& former, const std::string& origin);

// The stores that `copy` stands for: itself, the one in a backup, or those in a directory of
// backups, the newest first. Of several stores' backups, only those of `store` count.
Result<std::vector<FillCopy>> find_copies(const Format& format, io::FileSystem& files,
                                          const std::string& store, const std::string& copy,
                                          Namesakes namesakes = Namesakes::moved);

// Reads the whole file.
bool has_unreadable_sector(io::FileSystem& files, const std::string& path);

// A salvage that changes no byte of the store at `path`, whose dry run gave `report`. `files` shows
// it as it is filled, and `disk` as it is stored. Its caches stay behind if one is unreadable.
Result<SalvageReport> salvage_by_copying(const Format& format, io::FileSystem& files,
                                         io::FileSystem& disk, const std::string& path,
                                         const SalvageRequest& request,
                                         const SalvageReport& report);

}  // namespace varve::model
