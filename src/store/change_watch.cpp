// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/change_watch.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/format.hpp"

namespace varve::store {

namespace {

// The times of files are coarse, and a write need not change their size: one that comes right after
// a look may leave no trace. No file system counts in longer steps.
constexpr std::chrono::nanoseconds k_coarsest_time = std::chrono::seconds(2);

struct Signature {
  void add(const std::string& name, const io::FileIdentity& identity) {
    // A restore can put back a file's size and modification time, but not its change time.
    text += base::format("{}:{}:{}:{}:{};", name, identity.inode, identity.size_bytes,
                         identity.modified_ns, identity.changed_ns);
    newest_ns = std::max(newest_ns, identity.modified_ns);
  }
  void add_members(const io::Directory& directory, int levels) {
    const auto entries = directory.list();
    if (!entries) {
      text += "?;";
      return;
    }
    for (const io::DirectoryEntry& entry : *entries) {
      add(entry.name, entry.identity);
      if (entry.identity.type == io::FileType::directory && levels > 0) {
        if (const auto below = directory.open_directory(entry.name)) {
          add_members(**below, levels - 1);
        }
      }
    }
  }

  std::string text;
  std::int64_t newest_ns = 0;
};

// Empty if there is nothing.
Signature signature_of(io::FileSystem& files, const std::string& path) {
  constexpr int k_levels = 8;  // twice as deep as any format keeps a segment
  Signature out;
  if (const auto identity = files.identity_of(path)) {
    out.add("", *identity);
    if (identity->type == io::FileType::directory) {
      if (const auto directory = files.open_directory(path)) {
        out.add_members(**directory, k_levels);
      }
    }
  }
  return out;
}

}  // namespace

bool ChangeWatch::changed() {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  Signature signature = signature_of(files_, path_);
  if (settled_ && signature.text == seen_) {
    return false;
  }
  seen_ = std::move(signature.text);
  settled_ = !seen_.empty() && signature.newest_ns < (now - k_coarsest_time).count();
  return true;
}

}  // namespace varve::store
