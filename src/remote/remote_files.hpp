// SPDX-License-Identifier: MIT OR Apache-2.0
// A remote source as a read-only file system, so that the code that opens a store on disk also
// opens a remote one. An open file is one generation: once the server has another, reads fail with
// the reason "changed-while-reading", and opening the file again gives the new one.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "jss/read/archive.hpp"
#include "remote/remote_source.hpp"
#include "remote/remote_window.hpp"
#include "varve/file_system.hpp"

namespace varve::serve {

// Must outlive its files and directories.
class RemoteFileSystem final : public io::FileSystem, public jss::UnpinnableFiles {
 public:
  // Whether listing a directory also fetches the first bytes of its files, concurrently.
  enum class Prefetch : std::uint8_t { nothing, headers };

  // `max_whole_bytes`: the largest file that is held in memory if the server has no ranges or no
  // ETags.
  RemoteFileSystem(std::shared_ptr<RemoteSource> source, std::uint64_t max_whole_bytes,
                   Prefetch prefetch = Prefetch::headers);

  // A path is the source's address, optionally followed by a slash and a name.
  Result<io::FileIdentity> identity_of(const std::string& path) override;
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override;
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override;
  Result<std::unique_ptr<io::Directory>> make_directories(const std::string& path) override;

  RemoteSource& source() { return *source_; }
  // These two take names, not paths.
  Result<std::vector<io::DirectoryEntry>> list(const std::string& directory);
  Result<std::unique_ptr<io::File>> open_member(const std::string& name, io::OpenMode mode);

  // The first request that failed since the last call. A reader may have mistaken that failure for
  // an absent or damaged file. Missing files do not count, nor does access that was denied outside
  // the directory `store`.
  std::optional<Error> take_failure(const std::string& store);
  // Passes on the result of a request and remembers its failure.
  template <class T>
  Result<T> noted(Result<T> result) {
    if (!result) {
      note(result.error());
    }
    return result;
  }
  // True if the source is one file that came without a stated length.
  bool may_be_cut();

 private:
  struct Look {
    io::FileIdentity listed;
    RangeAnswer start;
  };

  Result<std::string> name_of(const std::string& path) const;
  bool is_below_file(const std::string& name);
  void note(const Error& error);
  Result<std::shared_ptr<const RangeAnswer>> first_look(const std::string& name);
  void look_at_all(const std::string& directory, const std::vector<io::DirectoryEntry>& entries);

  std::shared_ptr<RemoteSource> source_;
  std::uint64_t max_whole_bytes_;
  Prefetch prefetch_;
  std::mutex mutex_;
  std::map<std::string, Look> looks_;             // prefetched; each is used once
  std::shared_ptr<const RangeAnswer> only_file_;  // of a source that is one file without ranges
  // Nothing lies below a file, but a bucket that may not be listed answers 403 for such keys.
  std::optional<std::string> first_file_;
  std::vector<Error> failures_;
  FetchPool pool_;  // last: its threads end before what they use
};

}  // namespace varve::serve
