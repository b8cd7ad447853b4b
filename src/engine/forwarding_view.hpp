// SPDX-License-Identifier: MIT OR Apache-2.0
// A view that passes every call to another one: the base of views that change a few calls.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "model/growing_view.hpp"
#include "model/label_set.hpp"
#include "model/snapshot.hpp"
#include "varve/store.hpp"

namespace varve::model {

class ForwardingView : public StoreView,
                       public SnapshotView,
                       public GrowingView,
                       public LabeledView {
 public:
  explicit ForwardingView(std::unique_ptr<StoreView> inner) : inner_(std::move(inner)) {}

  Result<StoreInfo> info() override {
    VARVE_TRY(prepare());
    return inner_->info();
  }
  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override {
    VARVE_TRY(prepare());
    return inner_->verify(request, findings);
  }
  const Schema& schema(Face face) const override { return inner_->schema(face); }
  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    VARVE_TRY(prepare());
    return inner_->scan(request, sink, findings);
  }
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    inner_->render(face, batch, options, out);
  }
  Result<Json> plan(const ScanRequest& request) override {
    VARVE_TRY(prepare());
    return inner_->plan(request);
  }
  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override {
    VARVE_TRY(prepare());
    return inner_->get(key, options, findings);
  }
  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override {
    VARVE_TRY(prepare());
    return inner_->explain(request, sink, findings);
  }
  Result<StatsReport> stats(FindingSink& findings) override {
    VARVE_TRY(prepare());
    return inner_->stats(findings);
  }
  Result<Json> snapshot_plan(const ScanRequest& request, std::string_view body) override {
    VARVE_TRY(prepare());
    return inner_->snapshot_plan(request, body);
  }
  Result<Snapshot> hold() override {
    VARVE_TRY(prepare());
    return hold_snapshot(*inner_);
  }
  Result<void> share(Snapshot& snapshot) override {
    VARVE_TRY(prepare());
    return share_snapshot(*inner_, snapshot);
  }
  bool can_grow() const override { return model::can_grow(*inner_); }
  ViewGrowth grow() override { return model::grow(*inner_); }
  Result<std::shared_ptr<const LabelSet>> labels() override { return labels_of(*inner_); }

 protected:
  StoreView& inner() const { return *inner_; }
  std::unique_ptr<StoreView> exchange_inner(std::unique_ptr<StoreView> next) {
    return std::exchange(inner_, std::move(next));
  }
  // Runs before each call that reads the store. Its error is the call's.
  virtual Result<void> prepare() { return {}; }

 private:
  std::unique_ptr<StoreView> inner_;
};

}  // namespace varve::model
