// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/follow.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "base/whole_number.hpp"
#include "engine/batch_slice.hpp"
#include "engine/forwarding_view.hpp"
#include "engine/function_sink.hpp"
#include "io/join.hpp"
#include "model/lost_records.hpp"
#include "model/make_finding.hpp"
#include "model/snapshot.hpp"
#include "model/typed_tables.hpp"
#include "model/whole_log_option.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/complete_scan.hpp"
#include "store/continued_scan.hpp"
#include "store/followed_store.hpp"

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
  NewFindings(FindingSink& next, io::FileSystem& files, std::string store)
      : next_(next), files_(files), store_(std::move(store)) {}
  void add(Finding finding) override {
    // The end of a live log is not yet whole; the next look tells. Durable records are not late.
    if (finding.severity == Severity::error && finding.verdict == Verdict::torn &&
        !model::shows_lost_records(finding)) {
      return;
    }
    // All listed gaps have one place, the start of their list, and a cursor's warning has none.
    const bool by_message =
        finding.code == model::k_recorded_gap || finding.code == "cursor-unchecked";
    if (told_.size() < k_most && told_
                                     .emplace(by_message ? finding.message : finding.file,
                                              finding.offset, finding.code, damaged_inode(finding))
                                     .second) {
      next_.add(std::move(finding));
    }
  }

 private:
  // A repair or a restore makes a new file, in which damage at the same place hides other records.
  std::uint64_t damaged_inode(const Finding& finding) const {
    if (finding.severity != Severity::error) {
      return 0;
    }
    const auto file = files_.identity_of(io::join(store_, finding.file));
    return (file ? file : files_.identity_of(store_)).value_or(io::FileIdentity()).inode;
  }

  static constexpr std::size_t k_most = 100'000;
  FindingSink& next_;
  io::FileSystem& files_;
  std::string store_;
  std::set<std::tuple<std::string, std::uint64_t, std::string, std::uint64_t>> told_;
};

// A typed table's options decide which rows it has, so they must also apply to the scans that
// look for a cursor's row.
class FollowedTable final : public model::ForwardingView {
 public:
  FollowedTable(std::unique_ptr<StoreView> table, const ScanRequest& followed)
      : ForwardingView(std::move(table)), followed_(followed) {}

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    ScanRequest own = request;
    if (!request.options.contains(model::k_whole_log_option)) {
      own.options = followed_.options;
    }
    return inner().scan(own, sink, findings);
  }

 private:
  const ScanRequest& followed_;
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
        findings_(findings, files, request.path) {
    rows_.limit = UINT64_MAX;  // the rows that are skipped must not count
    if (request.cursor || (!request.from_end && !request.from_time_us)) {
      start_at(request.cursor.value_or(model::Cursor()));
    }
  }

  Result<Verdict> run() {
    if (request_.from_time_us && !(format_.has_time() && format_.has_seq())) {
      return fail(ErrorCode::invalid_argument, "from",
                  std::string(format_.name()) + " records have no times; start at `now` instead");
    }
    FollowClock::time_point last_news = FollowClock::now();
    std::chrono::milliseconds wait = k_shortest_wait;
    while (left_ != 0) {
      if (store_.changed()) {
        Result<void> looked = look();
        const bool has_reader = output_.flush();
        VARVE_TRY(std::move(looked));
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
  // One look from the cursor on. If the store changed under it, the next one tries again.
  Result<void> look() {
    const std::optional<std::uint64_t> last_before = last_read();
    const std::uint64_t left_before = left_;
    auto looked = store_.read(std::bind_front(&Follower::look_once, this));
    news_ = left_ != left_before || last_read() != last_before;
    if (looked) {
      failing_since_.reset();
      return {};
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
    return {};
  }

  std::optional<std::uint64_t> last_read() const {
    return scan_ ? scan_->cursor().last : std::nullopt;
  }

  Result<std::unique_ptr<StoreView>> open() const {
    if (!request_.open.options.contains(model::k_table_option)) {
      return format_.open(files_, request_.path, request_.open);
    }
    VARVE_ASSIGN(auto table, open_view(format_, files_, request_.path, request_.open));
    return std::make_unique<FollowedTable>(std::move(table), rows_);
  }

  void start_at(const model::Cursor& cursor) {
    scan_.emplace(format_, cursor, std::bind_front(&Follower::on_break, this));
    if (!request_.allow_gap) {
      scan_->stop_at_damage(request_.path);
      scan_->ask_about_open_gaps();
    }
    // A given start resumes an earlier run, which has not seen the gaps after it.
    if (const auto first = rows_.predicate.seq_first) {
      scan_->repeat_up_to(std::max<std::uint64_t>(*first, 1) - 1);
    }
  }

  // Finds the last record from the end where the format can, and skips whatever follows it.
  Result<void> start_at_end(StoreView& view) {
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(view));
    VARVE_ASSIGN(const auto last, model::cursor_up_to(UINT64_MAX, extent, format_, view));
    ContinuedScan rest(format_, last.value_or(model::Cursor()),
                       [](const model::Continuity&) { return Result<void>(); });
    model::FunctionSink skip([](const Batch&) { return true; });
    VARVE_TRY(rest.run(view, rows_, skip, findings_));
    start_at(rest.cursor());
    return report(rest.cursor());
  }

  // Times need not ascend, so the time only selects the first record. For a time in the future, the
  // start stays open until there is such a record.
  Result<void> start_at_time(StoreView& view) {
    ScanRequest search;
    search.predicate.since_us = request_.from_time_us;
    search.limit = 1;
    search.threads = 1;
    search.max_memory_bytes = rows_.max_memory_bytes;
    std::optional<std::uint64_t> first;
    model::FunctionSink sink([&](const Batch& batch) {
      first = model::CursorMaker(format_, *batch.schema).number(batch, 0, 0, {});
      return false;
    });
    VARVE_ASSIGN(const ScanSummary summary, view.scan(search, sink, watched_));
    VARVE_TRY(outside_scan_);
    note_verdict(summary);
    if (first) {
      rows_.predicate.seq_first = first;
      start_at({});
    } else if (request_.from_time_us <= io::system_environment().now_us()) {
      return start_at_end(view);
    }
    return {};
  }

  Result<void> render(StoreView& view, const Batch& batch, FollowLines& lines) {
    if (!request_.convert && !request_.expand) {
      view.render(Face::log, batch, request_.render, lines.text);
      return {};
    }
    Result<void> converted = request_.expand ? request_.expand(batch, lines, watched_)
                                             : request_.convert(batch, lines.text, watched_);
    if (converted) {
      converted = outside_scan_;
    }
    broken_ = !converted.has_value();  // the cursor has passed the batch
    return converted;
  }

  Result<bool> print(StoreView& view, const Batch& batch) {
    FollowLines lines;
    bool more = true;
    lines.spill = [&]() -> Result<bool> {
      const std::string_view text = lines.text;
      for (std::size_t at = 0; at < text.size() && more; left_ -= left_ != 0 && more ? 1 : 0) {
        const std::size_t end = std::min(text.find('\n', at), text.size() - 1) + 1;
        VARVE_ASSIGN(more, output_.write(text.substr(at, end - at)));
        at = end;
      }
      lines.text.clear();
      return more;
    };
    // The limit counts lines, and a form such as `--as v1` prints none for some rows.
    const bool is_whole = left_ >= batch.rows;
    std::size_t row = 0;
    for (; row < batch.rows && left_ != 0 && more; row += is_whole ? batch.rows : 1) {
      VARVE_TRY(render(view, is_whole ? batch : model::slice_batch(batch, row, 1), lines));
      VARVE_TRY(lines.spill());
    }
    if (!more) {
      stopped_ = true;
      return false;
    }
    VARVE_TRY(report(is_whole ? scan_->cursor() : scan_->cursor_within(batch, row - 1)));
    stopped_ = left_ == 0;
    return !stopped_;
  }

  // A filter may match nothing for days. Once the segment of its last record is closed, the place
  // moves on, so that the removal of that segment is not a gap.
  model::Cursor place_after_poll() const {
    const model::Cursor& cursor = scan_->cursor();
    const auto& passed = scan_->passed();
    const bool moves_on = passed && passed->segment && passed->segment >= cursor.segment &&
                          passed->last > cursor.last;
    return moves_on ? *passed : cursor;
  }

  Result<void> report(const model::Cursor& cursor) {
    const Result<bool> more = output_.reached(cursor);
    broken_ = !more.has_value();
    VARVE_TRY(more);
    left_ = *more ? left_ : 0;
    return {};
  }

  void note_verdict(const ScanSummary& summary) {
    if (summary.verdict != Verdict::torn) {
      verdict_ = worse(verdict_, summary.verdict);
    }
  }

  Result<void> look_once(StoreView& view) {
    if (has_several_logs(format_, view)) {
      return fail(ErrorCode::invalid_argument, "tenants",
                  "this directory contains one log per tenant; follow one tenant's directory",
                  request_.path);
    }
    model::Snapshot held;  // the scans that find the start share what they learn about the files
    if (!has_looked_) {
      VARVE_ASSIGN(held, model::hold_snapshot(view));
    }
    if (!scan_) {
      VARVE_TRY(request_.from_end ? start_at_end(view) : start_at_time(view));
    }
    if (!scan_ || left_ == 0) {
      return {};
    }
    VARVE_TRY(report_listed_gaps(view));
    model::FunctionSink sink([&](const Batch& batch) { return print(view, batch); });
    VARVE_ASSIGN(const ScanSummary summary, scan_->run(view, rows_, sink, findings_));
    note_verdict(summary);
    if (!has_looked_ && !request_.cursor && left_ == request_.scan.limit) {
      VARVE_TRY(warn_if_start_is_ahead(view));
    }
    has_looked_ = true;
    // A start past the end may be a mistake, so it does not become a place to continue at.
    is_ahead_ = is_ahead_ && left_ == request_.scan.limit;
    if (!std::exchange(stopped_, false) && !is_ahead_) {
      VARVE_TRY(report(place_after_poll()));
    }
    return {};
  }

  // The scan warns only of the gaps after its cursor, but a poll can read the records that follow a
  // new gap before it sees the list.
  Result<void> report_listed_gaps(StoreView& view) {
    if (!format_.descriptor().log.sparse) {
      return {};  // only such a log can have its source's gaps
    }
    VARVE_ASSIGN(const auto gaps, model::list_gaps(view));
    for (const model::LogGap& gap : gaps) {
      if (gap.origin != model::GapOrigin::source || listed_.contains(gap.id())) {
        continue;
      }
      if (!gap.last) {
        VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, format_, view));
        if (model::awaits_recorder(gap, place)) {
          continue;
        }
      }
      VARVE_TRY(output_.listed(gap, view));
      listed_.insert(gap.id());
      // The scan goes by the gap's numbers, which are its source's.
      if (has_looked_ ||
          (request_.cursor && gap.since_us && gap.since_us >= request_.cursor->time_us)) {
        findings_.add(model::recorded_gap_finding(gap, request_.path));
      }
    }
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
      Finding finding = model::warning_finding(
          "start-unavailable", "",
          "the log has not reached this start, and may have gone back; records " +
              std::to_string(next) + " to " + std::to_string(*start - 1) + " will not be printed");
      constexpr std::uint64_t k_min_unix_seconds = 1'000'000'000;
      if (format_.has_time() && *start >= k_min_unix_seconds) {
        finding.message += "; for a time, add its unit (s, ms or us)";
      }
      is_ahead_ = true;
      findings_.add(std::move(finding));
    }
    return {};
  }

  void judge_outside_scan(const Finding& finding) {
    if (outside_scan_ && !request_.allow_gap && is_damage(finding)) {
      outside_scan_ = std::unexpected(damage_refusal(finding, request_.path, "--allow-gap"));
    }
  }

  Result<void> on_break(const model::Continuity& how) {
    if (how.kind == model::Continuity::Kind::restarted || how.is_closed_gap() ||
        request_.allow_gap) {
      output_.interrupted(how);
      return {};
    }
    broken_ = true;
    Error error = how.error(request_.path);
    error.message += how.gap.recorded ? "; `varve gaps` lists that gap" : "";
    error.message += "; pass --allow-gap to continue in such a case";
    return std::unexpected(std::move(error));
  }

  const Format& format_;
  io::FileSystem& files_;
  const FollowRequest& request_;
  FollowOutput& output_;
  FollowedStore store_{files_, request_.path, std::bind_front(&Follower::open, this)};
  NewFindings findings_;
  // For the reads that find the start or complete a batch, and the damage that they have met.
  model::FindingTap watched_{&findings_, std::bind_front(&Follower::judge_outside_scan, this)};
  Result<void> outside_scan_;
  ScanRequest rows_ = request_.scan;
  std::optional<ContinuedScan> scan_;  // once the start is known
  std::set<std::string> listed_;       // the gaps that the output has been given
  bool stopped_ = false;               // this poll did not reach the end of the log
  bool has_looked_ = false;
  bool is_ahead_ = false;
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
