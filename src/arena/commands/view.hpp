// SPDX-License-Identifier: MIT OR Apache-2.0
// The arena journal as a store of the model.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "arena/format.hpp"
#include "arena/payload/payload.hpp"
#include "arena/read/pinned_log.hpp"
#include "arena/read/store_map.hpp"
#include "arena/read/walker.hpp"
#include "arena/state/state.hpp"
#include "engine/files/pinning_view.hpp"
#include "varve/store.hpp"

namespace varve::arena {

struct ScanStart;  // log/scan_start.hpp

// Where a frame of the log lies, and the index that `cat` gives it.
struct FramePlace {
  std::uint64_t index = 0;
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;  // in the segment
};

class ArenaView final : public model::VersionView {
 public:
  static Result<std::unique_ptr<ArenaView>> open(io::FileSystem& files, const std::string& path,
                                                 const OpenOptions& options,
                                                 const std::optional<Geometry>& geometry = {});

  Result<StoreInfo> info() override;
  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override;
  const Schema& schema(Face face) const override;
  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override;
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override;
  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override;
  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override;
  Result<StatsReport> stats(FindingSink& findings) override;
  Result<Json> plan(const ScanRequest& request) override;
  io::Pins pin() override { return pin_log(map_); }
  // Holds the pins for as long as the view lives.
  void keep(io::Pins pins) { map_.pins = std::move(pins); }

  const StoreMap& map() const { return map_; }
  const PayloadContext& payloads() const { return payloads_; }
  // Waits before a second look at a tail that was just written; 0 switches that off.
  void set_settle_ms(unsigned settle_ms) { settle_ms_ = settle_ms; }

 private:
  ArenaView(io::FileSystem& files, StoreMap map, const OpenOptions& options)
      : files_(files),
        map_(std::move(map)),
        options_(options),
        payloads_(PayloadContext::of(map_.schema, map_.key)) {}

  WalkOptions walk_options(Policy policy, unsigned threads) const;
  // What makes the format refuse the log before a frame is read; also reported to `findings`.
  Verdict report_structure(FindingSink& findings) const;
  // From `start` if that is not null, and otherwise from where the request needs it.
  Result<ScanSummary> scan_log(const ScanRequest& request, BatchSink& sink, FindingSink& findings,
                               const ScanStart* start = nullptr);
  Result<ScanSummary> scan_log_reverse(const ScanRequest& request, BatchSink& sink,
                                       FindingSink& findings);
  Result<void> explain_generations(
      const ExplainRequest& request, ExplainSink& sink, FindingSink& findings, ScanSummary& summary,
      const std::function<bool(const std::string&, std::uint64_t)>& wanted);
  Result<ScanSummary> scan_state(const ScanRequest& request, BatchSink& sink,
                                 FindingSink& findings);
  // Folds the log. With `partial` what can be read is folded although the format refuses the log.
  Result<Verdict> fold(LiveState& state, bool partial, unsigned threads, FindingSink& findings,
                       bool is_optional = false);
  // Without an index the frame is none of the log's: it stands behind an end, or in a payload.
  Result<GetResult> get_frame(std::size_t position, std::uint64_t offset,
                              std::optional<std::uint64_t> index, const RenderOptions& options);
  // Scans the log from `start` for the first frame that is wanted.
  Result<std::optional<FramePlace>> find_frame(const ScanStart& start,
                                               const std::function<bool(const FramePlace&)>& wanted,
                                               FindingSink& findings);
  Result<GetResult> get_by_index(std::uint64_t index, const RenderOptions& options,
                                 FindingSink& findings);
  Result<GetResult> get_by_number(const std::string& digits, const RenderOptions& options,
                                  FindingSink& findings);
  Result<GetResult> get_by_id(const std::string& id, FindingSink& findings);

  io::FileSystem& files_;
  StoreMap map_;
  OpenOptions options_;
  PayloadContext payloads_;
  unsigned settle_ms_ = 20;
};

// `explain` of one file without the store around it.

// See Format::detect_member.
Confidence detect_member(io::FileSystem& files, const std::string& path);

// See Format::explain_member. A segment is taken for the last one of its log, with room for the
// largest frame; payloads are told apart as far as that needs no store.json.
Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                   const ExplainRequest& request, const OpenOptions& options,
                                   ExplainSink& sink, FindingSink& findings);

}  // namespace varve::arena
