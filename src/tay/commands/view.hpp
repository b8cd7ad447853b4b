// SPDX-License-Identifier: MIT OR Apache-2.0
// The tay format as the store model sees it.
#pragma once

#include <string>

#include "engine/files/pinning_view.hpp"
#include "tay/format.hpp"
#include "tay/format_options.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/snapshot.hpp"
#include "varve/store.hpp"

namespace varve::tay {

class View final : public model::VersionView {
 public:
  View(Snapshot snapshot, OpenOptions options, ReadBudgets budgets);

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
  io::Pins pin() override { return pin_files(snapshot_); }

 private:
  // The state consists of the schedules instead of the jobs.
  bool shows_schedules() const { return options_.options.contains("schedules"); }
  ExamineRequest examine_request(unsigned threads) const;
  Result<GetResult> get_job(const std::string& key, const RenderOptions& options,
                            FindingSink& findings);
  // The sequence of the record that holds a byte of a segment, if one is proven.
  Result<std::optional<std::uint64_t>> sequence_at(std::uint64_t segment_id, std::uint64_t offset);

  Snapshot snapshot_;
  OpenOptions options_;
  ReadBudgets budgets_;
};

// `explain` of one file without the store around it.

// See Format::detect_member.
Confidence detect_member(io::FileSystem& files, const std::string& path);

// See Format::explain_member. Nothing is compared with other files; a segment without footer is
// taken for the highest one.
Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                   const ExplainRequest& request, unsigned threads,
                                   ExplainSink& sink, FindingSink& findings);

}  // namespace varve::tay
