// SPDX-License-Identifier: MIT OR Apache-2.0
// Holds a store that is about to be replaced: writers stay out, and the replacement can take over
// its owners and modes. The store is never written to.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/files/tree_walk.hpp"
#include "varve/store.hpp"

namespace varve::model {

// ErrorCode::invalid_argument, naming the store, if `path` is the place of a part of a store's log:
// an inner directory or a segment. `path` need not exist.
Result<void> refuse_part_of_store(const Format& format, io::FileSystem& files,
                                  const std::string& path);

// ErrorCode::invalid_argument if the directory `copy` belongs one level above or below `path` in a
// server's data directory, so that the server would not find it there. `path` need not exist.
Result<void> refuse_other_level(const Format& format, io::FileSystem& files,
                                const std::string& copy, const std::string& path);

class StoreGuard {
 public:
  // ErrorCode::locked if a writer has the store. `probe` has the options for opening it.
  static Result<StoreGuard> take(const Format& format, io::FileSystem& files,
                                 const std::string& path, WriteRequest probe);

  // Whether a dry run of the format's own recovery succeeded. It cannot run while this exists.
  bool is_recoverable() const { return is_recoverable_; }
  // What the store occupies.
  std::uint64_t allocated_bytes() const;

  // Gives each entry of `copy` the owner and mode of the store's entry at the same place. Without
  // one, a directory takes after the store's own, and a file after the first of `log_files`, which
  // are relative to the store.
  Result<void> share_access(const std::string& copy, std::span<const std::string> log_files) const;

  // Shuts out a second replacement too. ErrorCode::locked if the store has changed since take().
  Result<void> confirm_unchanged();

 private:
  explicit StoreGuard(io::FileSystem& files, std::string path)
      : files_(&files), path_(std::move(path)), name_(io::split_path(path_).name) {}
  Result<void> lock_files();
  Result<void> refuse_idle_writer() const;
  const TreeEntry* entry_at(const std::string& path) const;

  io::FileSystem* files_;
  std::string path_;
  std::string name_;
  std::unique_ptr<io::Directory> parent_;
  std::vector<TreeEntry> entries_;  // the store itself first; paths are below `parent_`
  std::vector<std::unique_ptr<io::File>> locks_;
  bool is_recoverable_ = false;
};

}  // namespace varve::model
