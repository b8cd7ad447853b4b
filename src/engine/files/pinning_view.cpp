// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/pinning_view.hpp"

#include "base/mutex.hpp"
#include "io/ability.hpp"
#include "io/unpinnable_files.hpp"

namespace varve::model {

namespace {

struct PinnedVersion final : PinnedFiles {
  std::shared_ptr<VersionView> view;
  io::Pins pins;
  std::string path;
  std::map<std::string, std::string> options;
};

class PinningView final : public StoreView, public SnapshotView {
 public:
  PinningView(std::string path, const OpenOptions& options, OpenVersion open,
              std::unique_ptr<VersionView> first)
      : path_(std::move(path)),
        options_(options.options),
        open_(std::move(open)),
        view_(std::move(first)) {}

  Result<StoreInfo> info() override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->info();
  }
  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->verify(request, findings);
  }
  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->scan(request, sink, findings);
  }
  Result<Json> plan(const ScanRequest& request) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->plan(request);
  }
  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->get(key, options, findings);
  }
  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->explain(request, sink, findings);
  }
  Result<StatsReport> stats(FindingSink& findings) override {
    VARVE_ASSIGN(const auto held, pinned());
    return held->view->stats(findings);
  }
  const Schema& schema(Face face) const override { return version()->schema(face); }
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    version()->render(face, batch, options, out);
  }

  Result<Snapshot> hold() override { return pinned(); }

  Result<void> share(Snapshot& snapshot) override {
    if (!snapshot) {
      VARVE_ASSIGN(snapshot, pinned());
      return {};
    }
    const auto other = std::dynamic_pointer_cast<const PinnedVersion>(snapshot);
    if (!other || other->path != path_) {
      return fail(ErrorCode::invalid_argument, "snapshot", "the snapshot is of another store",
                  path_);
    }
    // Other options may select other files or columns.
    if (other != held_.lock() && other->options == options_) {
      use(other);
      borrowed_ = true;
    }
    return {};
  }

 private:
  std::shared_ptr<VersionView> version() const {
    const base::MutexLock lock(mutex_);
    return view_;
  }

  void use(const std::shared_ptr<const PinnedVersion>& held) {
    held_ = held;
    const base::MutexLock lock(mutex_);
    view_ = held->view;
  }

  Result<std::shared_ptr<const PinnedVersion>> pinned() {
    if (auto held = held_.lock()) {
      return held;
    }
    const auto made = std::make_shared<PinnedVersion>();
    made->path = path_;
    made->options = options_;
    made->view = version();
    if (borrowed_) {  // only the view that opened a version may pin it
      VARVE_ASSIGN(made->view, open_());
    }
    VARVE_ASSIGN(made->pins, pin_current(made->view, open_, &VersionView::pin));
    use(made);
    borrowed_ = false;
    return made;
  }

  std::string path_;
  std::map<std::string, std::string> options_;
  OpenVersion open_;
  std::weak_ptr<const PinnedVersion> held_;
  bool borrowed_ = false;
  mutable base::Mutex mutex_;  // other threads render during a scan
  std::shared_ptr<VersionView> view_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace

Result<std::unique_ptr<StoreView>> open_pinning_view(const io::FileSystem& files,
                                                     const std::string& path,
                                                     const OpenOptions& options, OpenVersion open) {
  VARVE_ASSIGN(auto first, open());
  // Remote files cannot be pinned, and a shared version would outlive its view's connection.
  if (io::ability<io::UnpinnableFiles>(files) != nullptr) {
    return first;
  }
  return std::make_unique<PinningView>(path, options, std::move(open), std::move(first));
}

}  // namespace varve::model
