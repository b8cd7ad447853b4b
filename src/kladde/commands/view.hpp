// SPDX-License-Identifier: MIT OR Apache-2.0
// The kladde format as the store model sees it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kladde/format.hpp"
#include "kladde/read/checked_pages.hpp"
#include "kladde/read/reader.hpp"
#include "varve/store.hpp"

namespace varve::kladde {

// What the format's own options say.
Result<Dialect> dialect_option(const std::map<std::string, std::string>& options);
Result<Generation> generation_option(const std::map<std::string, std::string>& options);

class SettledSink;
struct SpanObserver;
struct SpanWorld;

class View final : public StoreView {
 public:
  static Result<std::unique_ptr<View>> open(io::FileSystem& files, const std::string& path,
                                            const OpenOptions& options);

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

  // Has verify keep the world it looked at, so that a pass behind it need neither load it nor hash
  // its pages again.
  void keep_world() { keeps_world_ = true; }
  // The world of the last verify, if it hashed the data pages and the address table held whole.
  std::optional<World> take_world() { return std::exchange(kept_world_, std::nullopt); }
  const io::File& file() const { return *file_; }

 private:
  View(io::FileSystem& files, std::unique_ptr<io::File> file, std::string path, OpenOptions options,
       Dialect dialect, Generation generation)
      : files_(files),
        file_(std::move(file)),
        path_(std::move(path)),
        options_(std::move(options)),
        dialect_(dialect),
        generation_(generation) {}

  LoadRequest load_request(bool check_data, unsigned threads = 0) const;
  std::size_t max_pieces() const;
  // Loads one world; a refusal says so if the other dialect would read the file.
  Result<std::optional<World>> load(const LoadRequest& request, const Policy& policy) const;
  // " (it parses as dialect b: --dialect b)", or nothing.
  std::string dialect_hint() const;
  // A loaded world with its journal replayed.
  struct Snapshot {
    const World& world;
    const State& state;
    CheckedPages& pages;
  };
  Result<std::string> bytes_of(const Snapshot& snapshot, Id id) const;
  Result<Json> get_allocation(const Snapshot& snapshot, Id id, const RenderOptions& options,
                              std::string& bytes) const;
  Result<GetResult> get_root(const Snapshot& snapshot, const std::string& path,
                             const RenderOptions& options, FindingSink& findings) const;
  // One look each, whatever a writer does meanwhile (live.hpp).
  Result<StoreInfo> info_once();
  Result<void> describe_document(const World& world, StoreInfo& info) const;
  Result<VerifyReport> verify_once(const VerifyRequest& request, FindingSink& findings);
  Result<VerifyReport> verify_any_revision(const VerifyRequest& request, FindingSink& findings);
  // Whether the file requires a newer reader, but passes every check that this one has.
  Result<bool> is_intact_for_newer_reader(const VerifyRequest& request);
  Result<Json> plan_once(const ScanRequest& request);
  Result<GetResult> get_once(const std::string& key, const RenderOptions& options,
                             FindingSink& findings);
  Result<ScanSummary> explain_once(const ExplainRequest& request, ExplainSink& sink,
                                   FindingSink& findings);
  Result<StatsReport> stats_once(FindingSink& findings);
  Result<ScanSummary> scan_log(const ScanRequest& request, SettledSink& sink,
                               FindingSink& findings);
  Result<ScanSummary> scan_state(const ScanRequest& request, BatchSink& sink,
                                 FindingSink& findings);

  // The same for typed files of the span revision (span_view.cpp). A caller of keep_world() needs
  // allocations, so it gets the refusal instead.
  Result<bool> reads_spans() const;
  // Loads and validates `world`; a fault of the file becomes a finding.
  Result<Verdict> check_spans(const SpanObserver& observer, SpanWorld& world,
                              FindingSink& findings) const;
  Result<void> describe_spans(StoreInfo& info) const;
  Result<VerifyReport> verify_spans(FindingSink& findings) const;
  Result<ScanSummary> scan_spans(const ScanRequest& request, BatchSink& sink,
                                 FindingSink& findings) const;
  Result<GetResult> get_spans(const std::string& key, const RenderOptions& options,
                              FindingSink& findings) const;
  Result<ScanSummary> explain_spans(const ExplainRequest& request, ExplainSink& sink,
                                    FindingSink& findings) const;

  io::FileSystem& files_;
  std::unique_ptr<io::File> file_;
  std::string path_;
  OpenOptions options_;
  Dialect dialect_;
  Generation generation_;
  bool ignores_reader_version_ = false;
  bool keeps_world_ = false;
  std::optional<World> kept_world_;
};

}  // namespace varve::kladde
