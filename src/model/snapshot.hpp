// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets several calls, and several views, read one version of a store whose files are being replaced
// or removed. A single call needs none of this.
#pragma once

#include <atomic>
#include <memory>

#include "base/reasons.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Keeps the files of one version open, and with them their disk space. Thread-safe. It may outlive
// its views.
struct PinnedFiles {
  virtual ~PinnedFiles() = default;

  // Called once per scan. Whether it must fail with outdated_snapshot() if files that are not
  // pinned have lost rows to newer ones. A single forward pass has nothing to disagree with.
  bool needs_same_rows(const ScanRequest& request) const {
    return request.limit != 0 && (scanned_.exchange(true) || request.reverse);
  }

 private:
  mutable std::atomic<bool> scanned_ = false;
};
using Snapshot = std::shared_ptr<const PinnedFiles>;

inline std::unexpected<Error> outdated_snapshot(const std::string& path) {
  return fail(ErrorCode::locked, reasons::k_changed_while_reading,
              "a compaction or retention removed records during the read; run the command again",
              path);
}

// A second base of the views that can pin their files. Call the functions below instead.
class SnapshotView {
 public:
  virtual ~SnapshotView() = default;
  virtual Result<Snapshot> hold() = 0;
  virtual Result<void> share(Snapshot& snapshot) = 0;
};

// While the result lives, all calls of the view read one version: the one that it holds already, or
// else a new one. Null if the format has no snapshots.
inline Result<Snapshot> hold_snapshot(StoreView& view) {
  auto* const pins = dynamic_cast<SnapshotView*>(&view);
  return pins != nullptr ? pins->hold() : Snapshot();
}

// Makes the view read `snapshot`, which came from a view of the same path, for as long as that
// lives. If it is null, it is first set to a new snapshot of this view.
inline Result<void> share_snapshot(StoreView& view, Snapshot& snapshot) {
  auto* const pins = dynamic_cast<SnapshotView*>(&view);
  return pins != nullptr ? pins->share(snapshot) : Result<void>();
}

}  // namespace varve::model
