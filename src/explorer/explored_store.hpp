// SPDX-License-Identifier: MIT OR Apache-2.0
// A store as the explorer keeps it: where it is, whether it has changed, what its check found.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "explorer/store_check.hpp"
#include "varve/store.hpp"

namespace varve::serve {

// Thread-safe. Views are opened for each answer: a view takes one call at a time, and an open one
// does not see what was appended.
class ExploredStore {
 public:
  // `id` names the store in paths of the interface; `files` and `clock` outlive the store.
  ExploredStore(io::FileSystem& files, const Format& format, std::string path, std::string id,
                OpenOptions open = {}, io::Environment& clock = io::system_environment());

  const std::string& id() const { return id_; }
  const std::string& path() const { return path_; }
  const Format& format() const { return format_; }
  io::FileSystem& files() const { return files_; }
  const OpenOptions& open_options() const { return open_; }

  // What tells this state of the store's files from another: names, sizes, times. Looked up anew
  // when the last look is older than a third of a second. Of a remote archive what was last heard,
  // at first nothing: nobody waits for the network. It is asked every five seconds at most.
  std::string generation();

  // For an answer, not for a check: what an earlier answer learned of unchanged files is not read
  // again.
  Result<std::unique_ptr<StoreView>> open(
      io::FileSystem& files, const std::map<std::string, std::string>& more_options = {}) const {
    OpenOptions options = open_;
    options.options.insert(more_options.begin(), more_options.end());
    return (remembering_ ? *remembering_ : format_).open(files, path_, options);
  }

  struct CheckState {
    std::shared_ptr<const CheckResult> result;  // the last one that was finished; may be null
    StoreCheck::Progress progress;              // of the one that runs, if one does
    bool changed = false;                       // the store is not what the result is about
    double age_s = 0;                           // since the check of `result` began
    bool needs_asking = false;                  // large: a check is begun only if asked for
  };
  // The check, begun if there is none yet and the store is not too large to be read unasked; a
  // small store that changed is checked again, as is a broken one, which may be repaired by now.
  CheckState check();
  // Begins a check, unless one runs.
  void begin_check();

 private:
  // What a look at the store's files gives.
  struct Seen {
    std::string generation;
    std::uint64_t bytes = 0;
    bool whole = true;  // false if something could not be listed
  };
  void look();
  Seen see() const;
  void take(Seen seen);
  void begin_check_locked();

  io::FileSystem& files_;
  const Format& format_;
  std::unique_ptr<const Format>
      remembering_;  // opens views that learn from each other; may be null
  std::string path_;
  std::string id_;
  OpenOptions open_;
  io::Environment& clock_;
  std::mutex mutex_;
  std::int64_t looked_ns_ = 0;
  std::string generation_;
  std::uint64_t bytes_ = 0;
  std::shared_ptr<const CheckResult> result_;
  std::unique_ptr<StoreCheck> check_;
  bool looking_ = false;
  std::jthread looker_;  // at a remote archive; last: it uses the others
};

}  // namespace varve::serve
