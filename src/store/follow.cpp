// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/follow.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "model/resumable_sink.hpp"
#include "store/change_watch.hpp"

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

// Behind the rows that were printed.
struct FollowCursor {
  // Rows need not ascend: in overlapping segments, or within a block.
  void pass(std::uint64_t seq) {
    at_last_seq = at_last_seq || seq == UINT64_MAX;
    next_seq = std::max(next_seq.value_or(0), at_last_seq ? seq : seq + 1);
  }

  std::optional<std::uint64_t> next_seq;  // of formats with sequences
  bool at_last_seq = false;               // none can follow
  std::uint64_t rows = 0;                 // of others: rows of the log so far...
  std::size_t digest = 0;                 // ...and what they were, to know the log again
  std::optional<std::uint64_t> epoch;  // of the log that they stand in, if the format counts them
};

// Where the format may resume its scan, with FollowCursor's count and digest at that place.
struct FollowBookmark {
  std::any place;
  std::uint64_t rows = 0;
  std::size_t digest = 0;
};

// A log that restarted between two polls may look like the previous one, above all if both are
// empty. Returns true if it did.
bool enter_epoch(std::uint64_t epoch, FollowCursor& cursor, FollowOutput& output) {
  const bool restarted = cursor.epoch && cursor.epoch != epoch;
  if (restarted) {
    output.restarted(
        "the log restarted since the last poll; records appended just before that may be missing "
        "here (`varve state` includes their effect)");
    cursor = {};
  }
  cursor.epoch = epoch;
  return restarted;
}

// Prints the rows behind the cursor and moves it on.
class FollowSink final : public model::ResumableSink {
 public:
  FollowSink(FollowOutput& output, StoreView& view, const RenderOptions& render,
             FollowCursor& cursor, FollowBookmark& bookmark, std::uint64_t& left)
      : output_(output),
        view_(view),
        render_(render),
        cursor_(cursor),
        bookmark_(bookmark),
        left_(left) {}

  void resume() override {
    seen_ = bookmark_.rows;
    digest_ = bookmark_.digest;
    resumed_ = true;
  }
  void set_bookmark(std::any place) override { reached_ = std::move(place); }
  void set_epoch(std::uint64_t epoch) override {
    // The format may begin its scan again, as long as it has delivered nothing.
    seen_ = digest_ = 0;
    resumed_ = false;
    reached_.reset();
    enter_epoch(epoch, cursor_, output_);
  }
  // To be called after a successful scan.
  void move_bookmark() {
    if (reached_.has_value() && !stopped_) {
      bookmark_ = {std::move(reached_), seen_, digest_};
    } else if (!resumed_) {
      bookmark_ = {};
    }
  }

  Result<bool> consume(Batch batch) override {
    stopped_ = true;
    std::string text;
    view_.render(Face::log, batch, render_, text);
    const std::vector<Field>& fields = batch.schema->fields;
    const auto column = static_cast<std::size_t>(
        std::ranges::find(fields, ColumnRole::sequence, &Field::role) - fields.begin());
    std::size_t at = 0;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::size_t end = std::min(text.find('\n', at), text.size() - 1) + 1;
      const std::string_view line = std::string_view(text).substr(at, end - at);
      at = end;
      if (column < fields.size()) {
        cursor_.pass(batch.columns[column].value<std::uint64_t>(row));
      } else if (!is_new(line)) {
        if (rewritten_) {
          return false;
        }
        continue;
      }
      VARVE_ASSIGN(const bool more, output_.write(line));
      if (!more || --left_ == 0) {
        return false;
      }
    }
    stopped_ = false;
    return true;
  }
  // Whether the log, looked at to its end, is another one than that whose rows were printed.
  bool rewritten() const { return rewritten_ || seen_ < cursor_.rows; }

 private:
  const std::any& last_bookmark() const override { return bookmark_.place; }

  // Of a log without sequences: whether the row is behind those that were printed.
  bool is_new(std::string_view line) {
    const bool is_behind = seen_++ >= cursor_.rows;
    digest_ = digest_ * 31 + std::hash<std::string_view>()(line);
    if (is_behind) {
      cursor_.rows = seen_;
      cursor_.digest = digest_;
    } else {
      rewritten_ = seen_ == cursor_.rows && digest_ != cursor_.digest;
    }
    return is_behind;
  }

  FollowOutput& output_;
  StoreView& view_;
  const RenderOptions& render_;
  FollowCursor& cursor_;
  FollowBookmark& bookmark_;
  std::uint64_t& left_;
  std::any reached_;
  bool resumed_ = false;
  bool stopped_ = false;
  std::uint64_t seen_ = 0;
  std::size_t digest_ = 0;
  bool rewritten_ = false;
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
      : format_(format), files_(files), request_(request), output_(output), findings_(findings) {}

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
      if ((request_.idle_exit && FollowClock::now() - last_news >= *request_.idle_exit) ||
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
    const std::optional<std::uint64_t> seq_before = cursor_.next_seq;
    const std::uint64_t left_before = left_;
    auto looked = look_once();
    news_ = left_ != left_before || cursor_.next_seq != seq_before;
    if (looked) {
      failing_since_.reset();
      return true;
    }
    if (!passes(looked.error())) {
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
    if (cursor_.at_last_seq) {
      return {};
    }
    VARVE_ASSIGN(const auto view, format_.open(files_, request_.path, request_.open));
    if (view->schema(Face::log).find("tenant") >= 0) {
      return fail(ErrorCode::invalid_argument, "tenants",
                  "this directory contains one log per tenant; follow one tenant's directory",
                  request_.path);
    }
    ScanRequest request = request_.scan;
    request.limit = UINT64_MAX;  // the rows that are skipped must not count
    note_epoch(*view, request);
    if (cursor_.next_seq) {
      request.predicate.seq_first =
          std::max(*cursor_.next_seq, request.predicate.seq_first.value_or(0));
    }
    FollowSink sink(output_, *view, request_.render, cursor_, bookmark_, left_);
    VARVE_ASSIGN(const ScanSummary summary, view->scan(request, sink, findings_));
    if (!format_.has_seq() && left_ != 0 && summary.verdict <= Verdict::torn && sink.rewritten()) {
      output_.restarted("the log was rewritten; printing it from the beginning");
      cursor_ = {};
      bookmark_ = {};
      return look_once();
    }
    sink.move_bookmark();
    if (summary.verdict != Verdict::torn) {
      verdict_ = worse(verdict_, summary.verdict);
    }
    return {};
  }

  // Of a log with sequence numbers; the scan of any other reports the epoch itself.
  void note_epoch(StoreView& view, ScanRequest request) {
    if (!format_.has_seq() || (std::exchange(asked_for_epoch_, true) && !cursor_.epoch)) {
      return;
    }
    request.predicate.seq_first = UINT64_MAX;  // the cheapest plan
    const auto plan = view.plan(request);
    const Json* const member = plan ? plan->find("epoch") : nullptr;
    const std::uint64_t* const epoch = member != nullptr ? member->as_uint64() : nullptr;
    if (epoch != nullptr && enter_epoch(*epoch, cursor_, output_)) {
      bookmark_ = {};
    }
  }

  bool asked_for_epoch_ = false;
  const Format& format_;
  io::FileSystem& files_;
  const FollowRequest& request_;
  FollowOutput& output_;
  NewFindings findings_;
  FollowCursor cursor_;
  FollowBookmark bookmark_;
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
