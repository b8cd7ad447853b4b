// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/reconnecting_view.hpp"

#include <tuple>
#include <utility>

#include "engine/forwarding_view.hpp"
#include "io/fork.hpp"

namespace varve::serve {

namespace {

class ReconnectingView final : public model::ForwardingView {
 public:
  ReconnectingView(std::unique_ptr<StoreView> connected, Connect connect)
      : ForwardingView(std::move(connected)), connect_(std::move(connect)) {}
  ReconnectingView(const ReconnectingView&) = delete;
  ReconnectingView& operator=(const ReconnectingView&) = delete;
  ~ReconnectingView() override {
    if (process_.inherited()) {
      leak_inner_for(nullptr);
    }
  }

 private:
  Result<void> prepare() override {
    if (process_.inherited()) {
      VARVE_ASSIGN(auto own, connect_());
      leak_inner_for(std::move(own));
      process_ = io::ProcessTag();
    }
    return {};
  }

  // This also keeps the schemas that the caller got before the fork valid.
  void leak_inner_for(std::unique_ptr<StoreView> next) {
    std::ignore = exchange_inner(std::move(next)).release();
  }

  Connect connect_;
  io::ProcessTag process_;  // that opened the inner view
};

}  // namespace

Result<std::unique_ptr<StoreView>> open_reconnecting(Connect connect) {
  VARVE_ASSIGN(auto connected, connect());
  return std::make_unique<ReconnectingView>(std::move(connected), std::move(connect));
}

}  // namespace varve::serve
