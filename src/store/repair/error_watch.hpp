// SPDX-License-Identifier: MIT OR Apache-2.0
// A file system that remembers which reading calls have failed. A reader of damaged stores must
// tolerate much, and so may take a failed call for an absent file or an open question. A repair
// therefore asks this object before it believes what it has read.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "io/forwarding.hpp"

namespace varve::store {

// Thread-safe. It must outlive what it opens.
class ErrorWatch final : public io::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<io::FileIdentity> identity_of(const std::string& path) override;
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override;
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override;

  // Fails with a remembered error of the system. A bad sector is damage, and a denied access is
  // left to the caller that met it, so neither counts.
  Result<void> check() const;
  // The files with a sector that the disk could not read.
  std::vector<std::string> unreadable_files() const;
  // A remembered error which shows that this user cannot use the backup at `directory`.
  // All errors there are then forgotten.
  std::optional<Error> take_obstacle_in(const std::string& directory);

 private:
  class WatchedDirectory;
  class WatchedReads;

  void remember(const Error& error);
  template <class T>
  Result<T> seen(Result<T> result);
  Result<std::unique_ptr<io::File>> watched(Result<std::unique_ptr<io::File>> file);
  Result<std::unique_ptr<io::Directory>> watched(Result<std::unique_ptr<io::Directory>> directory);

  mutable base::Mutex mutex_;
  std::vector<Error> errors_ VARVE_GUARDED_BY(mutex_);  // one for each path and kind
};

}  // namespace varve::store
