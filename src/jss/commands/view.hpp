// SPDX-License-Identifier: MIT OR Apache-2.0
// The jss format as the store model sees it.
#pragma once

#include <memory>
#include <string>

#include "jss/format.hpp"
#include "jss/read/archive.hpp"
#include "jss/state/active_accounts.hpp"
#include "model/label_set.hpp"
#include "varve/store.hpp"

namespace varve::jss {

class Fold;

class View final : public StoreView,
                   public model::SnapshotView,
                   public model::GrowingView,
                   public model::LabeledView,
                   public IndexedView {
 public:
  View(std::unique_ptr<Archive> archive, OpenOptions options);

  Result<StoreInfo> info() override;
  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override;
  const Schema& schema(Face face) const override;
  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override;
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override;
  Result<Json> plan(const ScanRequest& request) override;
  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override;
  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override;
  Result<StatsReport> stats(FindingSink& findings) override;
  Result<Json> snapshot_plan(const ScanRequest& request, std::string_view body) override;
  Result<model::Snapshot> hold() override;
  Result<void> share(model::Snapshot& snapshot) override;
  bool can_grow() const override { return archive_->can_grow(); }
  model::ViewGrowth grow() override { return archive_->grow(); }
  Result<std::shared_ptr<const model::LabelSet>> labels() override;

  const Archive& archive() const { return *archive_; }
  Archive& indexed_archive() override { return *archive_; }

 private:
  // Pins the files for one call. Unlike hold(), it keeps the segments that earlier calls saw, so
  // that a caller which continues from their results cannot skip removed rows.
  Result<model::Snapshot> pin();
  // `tell_order`: whether blocks that do not ascend become a finding.
  Result<ScanSummary> scan_log(const ScanRequest& request, BatchSink& sink, FindingSink& findings,
                               bool tell_order);
  Result<ScanSummary> scan_state(const ScanRequest& request, BatchSink& sink,
                                 FindingSink& findings);

  // Where a rewrite dropped rows because of newer ones that the scan did not look at: folds those,
  // until nothing is rewritten meanwhile. ErrorCode::locked if that does not end. Then checks
  // for missing segments: ErrorCode::damaged, or findings if the request is partial.
  Result<void> fold_what_came(ScanRequest log, Fold& fold, FindingSink& findings,
                              ScanSummary& summary) const;

  std::unique_ptr<Archive> archive_;
  OpenOptions options_;
  bool borrowed_ = false;  // archive_ is another view's, and may be older than this one
};

}  // namespace varve::jss
