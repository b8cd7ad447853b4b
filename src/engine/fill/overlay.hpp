// SPDX-License-Identifier: MIT OR Apache-2.0
// A view of a file system in which some files read differently, so that every format's reader sees
// a store as it would be after a repair. Nothing is written: a file that is opened for writing is
// the real one.
//
//   a patch                replaces a range of a file, or supplies a file that is missing
//   an unreadable sector   is recorded, and reads as bytes 0xFF; zeros could pass for a log's end
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.hpp"
#include "engine/salvage_output.hpp"
#include "io/forwarding.hpp"

namespace varve::model {

struct Patch {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  ReadAt read = {};                  // takes offsets of the patched file
  std::uint64_t min_file_bytes = 0;  // a shorter file is extended by a hole
  bool replaces_file = false;        // nothing of the file's own bytes or length remains
};

struct UnreadableRange {
  std::string path;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};

// Whether the device failed to read a file's bytes.
bool is_unreadable(const Error& error);

// Reading is thread-safe. Patches change only while no other thread uses the overlay, and do not
// affect open files. It must outlive what it opens.
class Overlay final : public io::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  // The parent of `path` must exist. A later patch covers an earlier one. Each gives the file a
  // time of modification that it has had with no other bytes.
  Result<void> add(const std::string& path, Patch patch);
  std::size_t patch_count() const { return patches_.size(); }
  // Withdraws all but the first `count` patches.
  void keep_patches(std::size_t count) { patches_.resize(count); }

  // By file and offset.
  std::vector<UnreadableRange> unreadable() const;
  // From now on, a sector that has not failed before fails its read as usual.
  void admit_no_more_unreadable();

  Result<io::FileIdentity> identity_of(const std::string& path) override;
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override;
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override;
  Result<std::unique_ptr<io::Directory>> make_directories(const std::string& path) override;

 private:
  class Folder;
  class TolerantFile;
  using Opened = Result<std::unique_ptr<io::File>>;

  struct FilePatch {
    io::FileIdentity file;    // made up if the file is missing
    io::FileIdentity parent;  // set, with `name`, if the file is missing
    std::string name;
    Patch patch;
    std::int64_t serial = 0;  // unique in this process
  };
  struct BadSectors {
    std::string path;
    std::map<std::uint64_t, std::uint64_t> lengths;  // by offset
  };

  const FilePatch* supplied(const io::FileIdentity& parent, std::string_view name) const;
  io::FileIdentity patched(io::FileIdentity identity) const;
  // `file` is null for a missing one.
  Opened present(std::unique_ptr<io::File> file, const io::FileIdentity& identity,
                 const std::string& path);
  Opened present(Opened file);

  std::vector<FilePatch> patches_;
  mutable base::Mutex mutex_;
  // By device and inode.
  std::map<std::pair<std::uint64_t, std::uint64_t>, BadSectors> bad_ VARVE_GUARDED_BY(mutex_);
  std::uint64_t bad_count_ VARVE_GUARDED_BY(mutex_) = 0;
  bool admits_more_ VARVE_GUARDED_BY(mutex_) = true;
};

}  // namespace varve::model
