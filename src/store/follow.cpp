// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/follow.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "base/whole_number.hpp"
#include "store/change_watch.hpp"
#include "store/continued_scan.hpp"

namespace varve::store {

namespace {

using FollowClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds k_shortest_wait{20};
constexpr std::chrono::milliseconds k_longest_wait{500};
// A writer may put another file in the place of one: so long a look may fail.
constexpr std::chrono::seconds k_max_failing_time{5};

// Names each finding once: a look at the store meets the same ones as the look before.
class NewFindings final : public FindingSink {
 public:
  explicit NewFindings(FindingSink& next) : next_(next) {}
  void add(Finding finding) override {
    // The end of a live log is not yet whole; the next look tells.
    if (finding.severity == Severity::error && finding.verdict == Verdict::torn) {
      return;
    }
    if (told_.size() < k_most && told_.emplace(finding.file, finding.offset, finding.code).second) {
      next_.add(std::move(finding));
    }
  }

 private:
  static constexpr std::size_t k_most = 100'000;
  FindingSink& next_;
  std::set<std::tuple<std::string, std::uint64_t, std::string>> told_;
};

// Prints the rows, up to a limit.
class FollowSink final : public BatchSink {
 public:
  FollowSink(FollowOutput& output, StoreView& view, const RenderOptions& render,
             std::uint64_t& left)
      : output_(output), view_(view), render_(render), left_(left) {}

  Result<bool> consume(Batch batch) override {
    std::string text;
    view_.render(Face::log, batch, render_, text);
    for (std::size_t at = 0; at < text.size();) {
      const std::size_t end = std::min(text.find('\n', at), text.size() - 1) + 1;
      VARVE_ASSIGN(const bool more, output_.write(std::string_view(text).substr(at, end - at)));
      if (!more || --left_ == 0) {
        return false;
      }
      at = end;
    }
    return true;
  }

 private:
  FollowOutput& output_;
  StoreView& view_;
  const RenderOptions& render_;
  std::uint64_t& left_;
};

// Worth another try: the store changed under the look.
bool passes(const Error& error) {
  return error.code == ErrorCode::locked ||
         (error.code == ErrorCode::io && error.system_errno == ENOENT);
}

class Follower {
 public:
  Follower(const Format& format, io::FileSystem& files, const FollowRequest& request,
           FollowOutput& output, FindingSink& findings)
      : format_(format),
        files_(files),
        request_(request),
        output_(output),
        findings_(findings),
        scan_(format, {}, std::bind_front(&Follower::on_break, this)) {
    // A given start resumes an earlier run, which has not seen the gaps after it.
    if (const auto first = request.scan.predicate.seq_first) {
      scan_.repeat_up_to(std::max<std::uint64_t>(*first, 1) - 1);
    }
  }

  Result<Verdict> run() {
    ChangeWatch store(files_, request_.path);
    FollowClock::time_point last_news = FollowClock::now();
    std::chrono::milliseconds wait = k_shortest_wait;
    while (left_ != 0) {
      if (store.changed()) {
        auto looked = look();
        const bool has_reader = output_.flush();
        VARVE_ASSIGN(const bool settled, std::move(looked));
        if (!settled) {
          store.forget();
        }
        if (!has_reader || left_ == 0) {
          break;
        }
        if (news_) {
          last_news = FollowClock::now();
          wait = k_shortest_wait;
        }
      }
      if ((request_.idle_exit && !failing_since_ &&
           FollowClock::now() - last_news >= *request_.idle_exit) ||
          !output_.wait(wait)) {
        break;
      }
      wait = std::min(wait * 2, k_longest_wait);
    }
    return verdict_;
  }

 private:
  // One look from the cursor on. False if the store changed under it: look again.
  Result<bool> look() {
    const std::optional<std::uint64_t> last_before = scan_.cursor().last;
    const std::uint64_t left_before = left_;
    auto looked = look_once();
    news_ = left_ != left_before || scan_.cursor().last != last_before;
    if (looked) {
      failing_since_.reset();
      return true;
    }
    if (broken_ || !passes(looked.error())) {
      return std::unexpected(std::move(looked).error());
    }
    const FollowClock::time_point now = FollowClock::now();
    if (!failing_since_ || news_) {
      failing_since_ = now;
    }
    if (now - *failing_since_ > k_max_failing_time) {
      return std::unexpected(std::move(looked).error());
    }
    return false;
  }

  Result<void> look_once() {
    VARVE_ASSIGN(const auto view, format_.open(files_, request_.path, request_.open));
    if (view->schema(Face::log).find("tenant") >= 0) {
      return fail(ErrorCode::invalid_argument, "tenants",
                  "this directory contains one log per tenant; follow one tenant's directory",
                  request_.path);
    }
    ScanRequest request = request_.scan;
    request.limit = UINT64_MAX;  // the rows that are skipped must not count
    FollowSink sink(output_, *view, request_.render, left_);
    VARVE_ASSIGN(const ScanSummary summary, scan_.run(*view, request, sink, findings_));
    if (summary.verdict != Verdict::torn) {
      verdict_ = worse(verdict_, summary.verdict);
    }
    if (!has_looked_ && left_ == request_.scan.limit) {
      VARVE_TRY(warn_if_start_is_ahead(*view));
    }
    has_looked_ = true;
    return {};
  }

  // Waiting for a later record is allowed, but a resumed run is ahead only if the log went back.
  Result<void> warn_if_start_is_ahead(StoreView& view) {
    const auto from = request_.scan.options.find("from");
    const auto start = from != request_.scan.options.end()
                           ? base::whole_number<std::uint64_t>(from->second)
                           : request_.scan.predicate.seq_first;
    if (!start) {
      return {};
    }
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(view));
    VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, format_, view));
    std::optional<std::uint64_t> last = end ? end->last : std::nullopt;
    if (!extent.segments.empty()) {  // a compaction may have dropped its last records
      last = std::max(last.value_or(0), extent.segments.back().last);
    }
    const std::uint64_t next =
        last ? *last + 1 : std::max<std::uint64_t>(extent.first, format_.has_seq() ? 1 : 0);
    if (*start > next && last != UINT64_MAX) {
      Finding finding;
      finding.severity = Severity::warning;
      finding.code = "start-unavailable";
      finding.message = "the log has not reached this start, and may have gone back; records " +
                        std::to_string(next) + " to " + std::to_string(*start - 1) +
                        " will not be printed";
      findings_.add(std::move(finding));
    }
    return {};
  }

  Result<void> on_break(const model::Continuity& how) {
    if (how.kind == model::Continuity::Kind::restarted || request_.allow_gap) {
      output_.interrupted(how);
      return {};
    }
    broken_ = true;
    Error error = how.error(request_.path);
    error.message += "; pass --allow-gap to continue in such a case";
    return std::unexpected(std::move(error));
  }

  const Format& format_;
  io::FileSystem& files_;
  const FollowRequest& request_;
  FollowOutput& output_;
  NewFindings findings_;
  ContinuedScan scan_;
  bool has_looked_ = false;
  bool broken_ = false;
  std::uint64_t left_ = request_.scan.limit;
  std::optional<FollowClock::time_point> failing_since_;
  bool news_ = false;
  Verdict verdict_ = Verdict::clean;
};

}  // namespace

Result<Verdict> follow(const Format& format, io::FileSystem& files, const FollowRequest& request,
                       FollowOutput& output, FindingSink& findings) {
  return Follower(format, files, request, output, findings).run();
}

}  // namespace varve::store
