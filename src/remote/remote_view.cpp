// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_view.hpp"

#include <algorithm>
#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/reasons.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/snapshot_plan.hpp"
#include "jss/state/active_accounts.hpp"
#include "remote/reconnecting_view.hpp"
#include "remote/remote_extent.hpp"
#include "remote/remote_files.hpp"
#include "remote/remote_scan.hpp"
#include "varve/salvage.hpp"

namespace varve::serve {

namespace {

constexpr unsigned k_most_new_beginnings = 2;  // section 17.5
// Of the memory limit, for each block that waits for its confirmation. A usual one takes an eighth.
constexpr std::uint64_t k_bytes_per_held_block = std::uint64_t{16} << 20;

// Pass on, and remember that something was.
class NotedFindings final : public FindingSink {
 public:
  explicit NotedFindings(FindingSink& to) : to_(to) {}
  void add(Finding finding) override {
    used = true;
    to_.add(std::move(finding));
  }
  bool used = false;

 private:
  FindingSink& to_;
};

class NotedBatches final : public BatchSink {
 public:
  explicit NotedBatches(BatchSink& to) : to_(to) {}
  Result<bool> consume(Batch batch) override {
    used = true;
    return to_.consume(std::move(batch));
  }
  model::ResumableSink* resumable_sink() override { return to_.resumable_sink(); }
  bool used = false;

 private:
  BatchSink& to_;
};

class NotedRows final : public ExplainSink {
 public:
  explicit NotedRows(ExplainSink& to) : to_(to) {}
  bool add(ExplainRow row) override {
    used = true;
    return to_.add(std::move(row));
  }
  bool used = false;

 private:
  ExplainSink& to_;
};

// Holds batches back until `confirm` has succeeded after their arrival. That costs a request, so
// each round is twice as large as the last one, up to a limit.
class ConfirmedBatches final : public BatchSink {
 public:
  ConfirmedBatches(BatchSink& to, std::function<Result<void>()> confirm, std::uint64_t max_batches)
      : to_(to), confirm_(std::move(confirm)), max_batches_(max_batches) {}

  Result<bool> consume(Batch batch) override {
    held_.push_back(std::move(batch));
    if (held_.size() >= round_) {
      round_ = std::min(2 * round_, max_batches_);
      VARVE_TRY(flush());
    }
    return wants_more_;
  }

  // Call it after the last batch too.
  Result<void> flush() {
    if (!std::exchange(wants_more_, false)) {
      return {};
    }
    VARVE_TRY(confirm_());
    for (Batch& batch : std::exchange(held_, {})) {
      VARVE_ASSIGN(const bool more, to_.consume(std::move(batch)));
      if (!more) {
        return {};
      }
    }
    wants_more_ = true;
    return {};
  }

 private:
  BatchSink& to_;
  const std::function<Result<void>()> confirm_;
  const std::uint64_t max_batches_;
  std::vector<Batch> held_;
  std::uint64_t round_ = 1;
  bool wants_more_ = true;
};

// A view of a local format over remote files, opened when it is first needed.
class GuardedView : public StoreView, public model::SnapshotView {
 public:
  GuardedView(std::unique_ptr<RemoteFileSystem> files, std::string path, ViewOpener opener)
      : files_(std::move(files)), path_(std::move(path)), opener_(std::move(opener)) {}

  Result<void> open() {
    if (inner_ == nullptr) {
      VARVE_ASSIGN(inner_, guarded([&] { return opener_(*files_); }, [] { return false; }));
    }
    return {};
  }

  // These two need open().
  const Schema& schema(Face face) const override { return inner_->schema(face); }
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    inner_->render(face, batch, options, out);
  }

  Result<StoreInfo> info() override {
    VARVE_TRY(open());
    return guarded([&] { return inner_->info(); }, [] { return false; });
  }

  Result<VerifyReport> verify(const VerifyRequest& request, FindingSink& findings) override {
    VARVE_TRY(open());
    NotedFindings noted(findings);
    return guarded([&] { return inner_->verify(request, noted); }, [&] { return noted.used; });
  }

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    VARVE_TRY(open());
    NotedFindings noted(findings);
    NotedBatches batches(sink);
    return guarded([&] { return inner_->scan(request, batches, noted); },
                   [&] { return noted.used || batches.used; });
  }

  Result<Json> plan(const ScanRequest& request) override {
    VARVE_TRY(open());
    return guarded([&] { return inner_->plan(request); }, [] { return false; });
  }

  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override {
    VARVE_TRY(open());
    NotedFindings noted(findings);
    return guarded([&] { return inner_->get(key, options, noted); }, [&] { return noted.used; });
  }

  Result<ScanSummary> explain(const ExplainRequest& request, ExplainSink& sink,
                              FindingSink& findings) override {
    VARVE_TRY(open());
    NotedFindings noted(findings);
    NotedRows rows(sink);
    return guarded([&] { return inner_->explain(request, rows, noted); },
                   [&] { return noted.used || rows.used; });
  }

  Result<StatsReport> stats(FindingSink& findings) override {
    VARVE_TRY(open());
    NotedFindings noted(findings);
    return guarded([&] { return inner_->stats(noted); }, [&] { return noted.used; });
  }

  Result<Json> snapshot_plan(const ScanRequest& request, std::string_view body) override {
    VARVE_TRY(open());
    return guarded([&] { return inner_->snapshot_plan(request, body); }, [] { return false; });
  }

  Result<model::Snapshot> hold() override {
    VARVE_TRY(open());
    return model::hold_snapshot(*inner_);
  }
  Result<void> share(model::Snapshot& snapshot) override {
    VARVE_TRY(open());
    return model::share_snapshot(*inner_, snapshot);
  }

 protected:
  RemoteFileSystem& files() { return *files_; }

 private:
  // Runs a call again from its start if a file was replaced under it, unless it has delivered
  // something. A request that failed takes the place of its result.
  template <class Call, class Used>
  std::invoke_result_t<Call> guarded(Call call, Used used) {
    for (unsigned again = 0;; ++again) {
      files_->take_failure(path_);
      auto result = call();
      if (auto failure = files_->take_failure(path_)) {
        result = std::unexpected(*std::move(failure));
      }
      if (result || !is_changed_generation(result.error()) || used() ||
          again == k_most_new_beginnings) {
        return result;
      }
    }
  }

  std::unique_ptr<RemoteFileSystem> files_;
  std::string path_;
  ViewOpener opener_;
  std::unique_ptr<StoreView> inner_;
};

// Whether the listing alone shows that no segment is missing and that none overlap.
bool is_contiguous(const std::vector<RemoteSegment>& segments) {
  std::uint64_t last_seq = 0;
  for (const RemoteSegment& segment : segments) {
    if (segment.bounds.max_seq != 0 &&
        segment.bounds.min_seq <= std::exchange(last_seq, segment.bounds.max_seq)) {
      return false;
    }
  }
  return segments.back().index - segments.front().index == segments.size() - 1;
}

// An archive behind a server's services, whose listing and planner say what need not be fetched.
class ArchiveView final : public GuardedView {
 public:
  ArchiveView(const std::shared_ptr<RemoteArchive>& archive, const std::string& path,
              const OpenOptions& options, RemoteScanSource source)
      : GuardedView(std::make_unique<RemoteFileSystem>(
                        archive, std::min(options.max_memory_bytes, k_most_segment_bytes)),
                    path,
                    [path, options](io::FileSystem& remote) {
                      return jss::format().open(remote, path, options);
                    }),
        source_(std::move(source)),
        plans_folds_(!source_.single && is_contiguous(source_.segments)),
        planned_(jss::Archive::of_log(
                     files(), path,
                     [this](const ScanRequest& log, BatchSink& sink, FindingSink& findings) {
                       return scan_remote_log_to_tip(scan_source(), log, sink, findings);
                     }),
                 options) {
    source_.files = &files();
    source_.archive = archive.get();
  }

  const Schema& schema(Face face) const override { return planned_.schema(face); }
  void render(Face face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    planned_.render(face, batch, options, out);
  }

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    if (request.face == Face::log && request.options.contains(model::k_active_only_option)) {
      return jss::scan_active_log(*this, request, sink, findings);
    }
    if (const auto listing = request.face == Face::log && request.reverse
                                 ? listing_to_confirm(request, sink)
                                 : nullptr) {
      return scan_backwards(*listing, request, sink, findings);
    }
    if (request.face == Face::log) {
      return checked(request, sink, scan_remote_log(scan_source(), request, sink, findings));
    }
    const auto wanted = plan_request_of(request.predicate);
    if (is_held_and_contiguous() ||
        (plans_folds_ && wanted && !(wanted->dids.empty() && wanted->collections.empty()))) {
      NotedFindings noted(findings);
      auto summary = planned_.scan(request, sink, noted);
      if (summary || noted.used || !lacks_planner(summary.error())) {
        return checked(request, sink, std::move(summary));
      }
    }
    return checked(request, sink, GuardedView::scan(request, sink, findings));
  }

  Result<model::Snapshot> hold() override {
    model::Snapshot snapshot = held_.lock();
    VARVE_TRY(share(snapshot));
    return snapshot;
  }
  Result<void> share(model::Snapshot& snapshot) override {
    if (!snapshot && !source_.single) {
      const auto listing = std::make_shared<Listing>();
      listing->segments = source_.segments;
      snapshot = listing;
    }
    held_ = std::dynamic_pointer_cast<const Listing>(snapshot);
    return {};
  }

  Result<GetResult> get(const std::string& key, const RenderOptions& options,
                        FindingSink& findings) override {
    if (plans_folds_ && !key.starts_with('@')) {
      NotedFindings noted(findings);
      auto record = planned_.get(key, options, noted);
      if (record || noted.used || !lacks_planner(record.error())) {
        return record;
      }
    }
    return GuardedView::get(key, options, findings);
  }

  // The server's own answer, one page, with the holes that its listing shows.
  Result<Json> snapshot_plan(const ScanRequest& request, std::string_view body) override {
    for (const char* name : {"max-entries", "whole-segment-share"}) {
      if (request.options.contains(name)) {
        return fail(ErrorCode::invalid_argument, name,
                    "--" + std::string(name) + " does not apply: the server makes the plan");
      }
    }
    VARVE_ASSIGN(const jss::SnapshotRequest wanted,
                 jss::snapshot_request_of(request.predicate, body));
    VARVE_ASSIGN(const jss::SnapshotPlan page, source_.archive->plan(wanted));
    Json document = page.to_json();
    Predicate range;
    range.seq_first = wanted.after_seq.value_or(0) + 1;
    range.seq_last = wanted.before_seq;
    const model::LogExtent extent = listed_extent(source_.segments);
    jss::add_holes(extent, range, document);
    jss::add_gap_warnings(listed_gaps(source_.segments), extent.segments, range, document);
    return document;
  }

 private:
  struct Listing final : model::PinnedFiles {
    std::vector<RemoteSegment> segments;
  };

  RemoteScanSource scan_source() const {
    const auto held = held_.lock();
    return held ? RemoteScanSource{source_.files, source_.archive, held->segments, false, true}
                : source_;
  }
  bool is_held_and_contiguous() const {
    const auto held = held_.lock();
    return held && is_contiguous(held->segments);
  }
  // A block does not show its generation, so only another listing can confirm a scan. A follower
  // gets the newer rows in its next run.
  std::shared_ptr<const Listing> listing_to_confirm(const ScanRequest& request,
                                                    BatchSink& sink) const {
    const auto held = held_.lock();
    return held && held->needs_same_rows(request) && sink.resumable_sink() == nullptr ? held
                                                                                      : nullptr;
  }
  Result<void> confirm(const Listing& listing, const Predicate& predicate) const {
    VARVE_ASSIGN(const bool outdated, is_outdated(*source_.archive, listing.segments, predicate));
    return outdated ? model::outdated_snapshot(source_.archive->url()) : Result<void>();
  }
  Result<ScanSummary> checked(const ScanRequest& request, BatchSink& sink,
                              Result<ScanSummary> summary) const {
    if (const auto listing = summary ? listing_to_confirm(request, sink) : nullptr) {
      VARVE_TRY(confirm(*listing, request.predicate));
    }
    return summary;
  }
  // A reader that has enough of the newest rows does not wait for an error after them. They would
  // lack a record whose new version follows the listing, and whose old one was dropped.
  Result<ScanSummary> scan_backwards(const Listing& listing, const ScanRequest& request,
                                     BatchSink& sink, FindingSink& findings) const {
    ConfirmedBatches confirmed(
        sink, [&] { return confirm(listing, request.predicate); },
        request.max_memory_bytes / k_bytes_per_held_block);
    auto summary = scan_remote_log(scan_source(), request, confirmed, findings);
    const Result<void> flushed = confirmed.flush();
    return summary && !flushed ? std::unexpected(flushed.error()) : summary;
  }

  static bool lacks_planner(const Error& error) {
    return error.reason == reasons::k_http_404 || error.reason == reasons::k_http_405 ||
           error.reason == reasons::k_http_501;
  }

  RemoteScanSource source_;
  std::weak_ptr<const Listing> held_;
  // Otherwise only the segments' own headers can say whether rows are missing.
  bool plans_folds_;
  jss::View planned_;  // folds the rows that the planner finds
};

class ArchiveFormat final : public RemoteFormat {
 public:
  ArchiveFormat() : RemoteFormat(jss::format()) {}

  Result<std::unique_ptr<StoreView>> open(io::FileSystem&, const std::string& path,
                                          const OpenOptions& given) const override {
    VARVE_ASSIGN(RemoteOptions remote, store_options(path, given.options));
    return open_reconnecting([path, given, remote] { return open_remote(path, given, remote); });
  }

  Result<std::unique_ptr<io::FileSystem>> open_files(
      const std::string& url, const OpenOptions& given,
      std::function<bool()> interrupted) const override {
    VARVE_ASSIGN(const RemoteAddress address, RemoteAddress::parse(url));
    VARVE_ASSIGN(RemoteOptions remote, store_options(url, given.options));
    remote.interrupted = std::move(interrupted);
    VARVE_ASSIGN(auto archive, RemoteArchive::connect(address, std::move(remote)));
    return std::make_unique<RemoteFileSystem>(
        std::move(archive), std::min(given.max_memory_bytes, k_most_segment_bytes));
  }
};

}  // namespace

RemoteFormat::RemoteFormat(const Format& local) : local_(local), descriptor_(local.descriptor()) {
  descriptor_.make_remembering = nullptr;
  descriptor_.explain_backup_differences = nullptr;
  descriptor_.job_queue = nullptr;
  descriptor_.open_remote_files = std::bind_front(&RemoteFormat::open_files, this);
}

std::unexpected<Error> RemoteFormat::refuse_to_write(const std::string& path) {
  return fail(ErrorCode::unsupported, reasons::k_not_offered,
              path.starts_with("s3://")
                  ? "a store in a bucket can only be read; copy it to a local directory first"
                  : "a remote archive can only be read; `varve mirror` makes a local copy of it",
              shown_address(path));
}

Result<SalvageReport> RemoteFormat::salvage(io::FileSystem&, const std::string& path,
                                            const SalvageRequest&, FindingSink&) const {
  return refuse_to_write(path);
}

const RemoteFormat& remote_format() {
  static const ArchiveFormat instance;
  return instance;
}

Result<std::unique_ptr<StoreView>> open_remote(const std::string& url, const OpenOptions& options,
                                               RemoteOptions remote) {
  VARVE_ASSIGN(const RemoteAddress address, RemoteAddress::parse(url));
  VARVE_ASSIGN(const auto archive, RemoteArchive::connect(address, std::move(remote)));
  RemoteScanSource source;
  source.single = !address.segment.empty();
  if (source.single) {
    // Reported now rather than by the first call: there is no such server or segment.
    VARVE_TRY(archive->probe(address.segment, jss::k_header_bytes, options.max_memory_bytes));
    source.segments.emplace_back().name = address.segment;
  } else {
    VARVE_ASSIGN(source.segments, archive->list());
    if (source.segments.empty()) {
      return fail(ErrorCode::not_a_store, "not_a_store", "the archive has no sealed segment yet",
                  url);
    }
  }
  const std::string path = address.archive_url() + (source.single ? "/" + address.segment : "");
  return std::make_unique<ArchiveView>(archive, path, without_remote_options(options),
                                       std::move(source));
}

Result<std::unique_ptr<StoreView>> open_guarded(std::unique_ptr<RemoteFileSystem> files,
                                                std::string path, ViewOpener open) {
  RemoteFileSystem& remote = *files;
  auto view = std::make_unique<GuardedView>(std::move(files), std::move(path), std::move(open));
  const Result<void> opened = view->open();
  if (remote.may_be_cut()) {
    FindingList ignored(0);
    const auto report = opened ? view->verify({}, ignored) : std::unexpected(opened.error());
    if (!report || report->verdict != Verdict::clean) {
      return fail(ErrorCode::io, reasons::k_remote_answer,
                  "the file does not verify, and the server states no length, so the download may "
                  "have been cut; try again, or verify a local copy",
                  remote.source().url());
    }
  }
  if (!opened) {
    return std::unexpected(opened.error());
  }
  return view;
}

}  // namespace varve::serve
