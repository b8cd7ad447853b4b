// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/view_pool.hpp"

#include <filesystem>
#include <utility>

#include "base/interrupt.hpp"
#include "remote/common/address.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::store {

namespace {

ViewSource settled(ViewSource source) {
  source.files = &source.files->anchored();
  std::error_code failure;
  if (source.live && !serve::is_remote(source.path)) {
    const auto path = std::filesystem::absolute(source.path, failure);
    source.path = failure ? source.path : path.string();
  }
  return source;
}

}  // namespace

struct ViewPool::Idle {
  std::unique_ptr<StoreView> take() {
    const std::scoped_lock lock(mutex);
    if (views.empty()) {
      return nullptr;
    }
    auto view = std::move(views.back());
    views.pop_back();
    return view;
  }
  void put(std::unique_ptr<StoreView> view) {
    const std::scoped_lock lock(mutex);
    views.push_back(std::move(view));
  }

  std::mutex mutex;
  std::vector<std::unique_ptr<StoreView>> views;
};

ViewPool::ViewPool(ViewSource source) : source_(settled(std::move(source))) {}

Result<std::shared_ptr<StoreView>> ViewPool::take() {
  std::shared_ptr<Idle> idle;
  {
    Current& current = current_.get();
    const std::scoped_lock lock(current.mutex);
    if (!current.watch) {
      current.watch.emplace(*source_.files, source_.path);
    }
    if (source_.live && current.watch->changed()) {
      current.idle.reset();
    }
    if (!current.idle) {
      current.idle = std::make_shared<Idle>();
    }
    idle = current.idle;
  }
  auto view = idle->take();
  if (view == nullptr) {
    VARVE_ASSIGN(view, open_view(*source_.format, *source_.files, source_.path, source_.open));
  }
  // Given back to a state that has passed, the view goes with it.
  return std::shared_ptr<StoreView>(view.release(), [idle = std::move(idle)](StoreView* done) {
    base::best_effort([&] { idle->put(std::unique_ptr<StoreView>(done)); });
  });
}

void ViewPool::clear() {
  Current& current = current_.get();
  const std::scoped_lock lock(current.mutex);
  current.idle.reset();
}

}  // namespace varve::store
