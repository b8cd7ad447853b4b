// SPDX-License-Identifier: MIT OR Apache-2.0
// Snapshots (model/snapshot.hpp) for formats whose writer replaces a whole set of files at once.
//
// 1. An idle view holds no file, and so none of the space that its writer frees.
// 2. Each call pins the files of the view's version, unless a snapshot holds them already.
// 3. If one of them is gone by then, the view first moves to the store's current version.
#pragma once

#include <functional>
#include <memory>

#include "io/file_pins.hpp"
#include "model/snapshot.hpp"

namespace varve::model {

// Each failed attempt to list or pin a version means that the writer completed a new one meanwhile.
inline constexpr int k_max_version_attempts = 100;

// One version of a store. Apart from pin(), its calls change nothing, so threads may share it.
class VersionView : public StoreView {
 public:
  // The view reads through the result for as long as that lives.
  virtual io::Pins pin() = 0;
};

using OpenVersion = std::function<Result<std::unique_ptr<VersionView>>()>;

// `open` is kept, and opens the current version of the store at `path` with `options`.
Result<std::unique_ptr<StoreView>> open_pinning_view(const io::FileSystem& files,
                                                     const std::string& path,
                                                     const OpenOptions& options, OpenVersion open);

// Pins `version`, which is replaced by open() for as long as pin(version) misses a file.
template <class Version, class Open, class Pin>
Result<io::Pins> pin_current(Version& version, const Open& open, const Pin& pin) {
  for (int attempt = 1;; ++attempt) {
    if (io::Pins pins = std::invoke(pin, version);
        !pins->missed_any() || attempt == k_max_version_attempts) {
      return pins;  // a file that is still missing is an error only for a read that needs it
    }
    VARVE_ASSIGN(version, open());
  }
}

}  // namespace varve::model
