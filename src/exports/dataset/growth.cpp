// SPDX-License-Identifier: MIT OR Apache-2.0
// A log continues at the cursor in the dataset's marker. The rows of a state, or of several
// tenants' logs, have no order to continue in: they are read from the start, and those that were
// exported are compared by digest.
// With --apply-deletes, a state instead gains the live records after the cursor, in one commit, and
// then loses those that the log has ended since.
//
// Times need not ascend with the log. When --until moves forward, the rows before the cursor that
// the old value excluded are therefore added first, in one commit that also records the new value.
#include "exports/dataset/growth.hpp"

#include <algorithm>
#include <bit>
#include <functional>
#include <utility>

#include "base/format.hpp"
#include "engine/function_sink.hpp"
#include "exports/dataset/deletes.hpp"
#include "exports/dataset/rebuild.hpp"
#include "exports/export_resume.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "store/continued_scan.hpp"

namespace varve::exports {

namespace {

constexpr std::size_t k_commit_bytes = std::size_t{256} << 20;

std::unexpected<Error> other_source(const std::string& why) {
  return fail(ErrorCode::invalid_argument, std::string(k_changed),
              "the store does not continue the rows of this dataset (" + why +
                  "); export to a new directory, or pass --force to rebuild the dataset from only "
                  "the records that the store still has");
}

// One run over an open dataset.
class DatasetExport final : public BatchSink, public FindingSink {
 public:
  // `hidden` may be null.
  DatasetExport(const ExportJob& job, output::DatasetDirectory& directory,
                output::DatasetLayout layout, const HiddenRows* hidden)
      : job_(job),
        directory_(directory),
        is_deletable_(check_deletable(job, layout).has_value()),
        hidden_(hidden),
        hidden_rows_(job.view.schema(job.face), layout),
        rows_(job.view.schema(job.face), std::move(layout)),
        before_(directory.state()),
        state_(before_) {}

  // Adds the rows that an earlier run passed because of its --until, without committing them.
  Result<void> catch_up(ScanRequest request, std::int64_t earlier_until_us) {
    Predicate& rows = request.predicate;
    rows.since_us = std::max(rows.since_us.value_or(earlier_until_us), earlier_until_us);
    rows.seq_last = before_.cursor ? before_.cursor->last.value_or(0) : before_.last_seq;
    note_place_ = [] {};
    may_commit_ = false;
    VARVE_ASSIGN(const ScanSummary summary, job_.view.scan(request, *this, *this));
    may_commit_ = true;
    if (summary.verdict > Verdict::torn) {
      const std::string lost = rows_beyond_store(job_);
      return fail(
          error_code(summary.verdict), "incomplete",
          "the store could not be read in full, so --until was not moved; repair the store, "
          "or pass --force to rebuild the dataset" +
              (lost.empty() ? "" : "; " + lost + ", which --force would lose"),
          job_.options.output);
    }
    // Deletions that were applied before may concern these rows.
    return lowest_seq_ <= directory_.deletes_place().seq
               ? directory_.move_deletes_place({.seq = std::max<std::uint64_t>(lowest_seq_, 1) - 1})
               : Result<void>();
  }

  Result<void> run(const ScanRequest& request) {
    // The first release kept a digest also for a log without sequence numbers.
    const bool by_cursor = job_.face == Face::log &&
                           !store::has_several_logs(job_.format, job_.view) &&
                           (before_.cursor || before_.rows == 0 || job_.format.has_seq());
    VARVE_ASSIGN(const ScanSummary summary, by_cursor                    ? continue_log(request)
                                            : job_.options.apply_deletes ? continue_state(request)
                                                                         : read_again(request));
    VARVE_TRY(record_source_gaps(request));
    if (rows_.shortened_a_name()) {
      job_.observer.warn(
          "a partition value is too long for a directory name; it was shortened and ends in '~' "
          "and a hash");
    }
    job_.report.rows = state_.rows - before_.rows - hidden_count_;
    job_.report.earlier_damage = before_.has_gaps;
    job_.report.verdict = before_.has_gaps ? Verdict::damaged : summary.verdict;
    return {};
  }

 private:
  // Every run does it, since a recorder can also list a gap behind the cursor.
  Result<void> record_source_gaps(const ScanRequest& request) {
    VARVE_ASSIGN(auto gaps, source_gaps(job_, request.predicate, 0, UINT64_MAX));
    for (model::Gap& gap : gaps) {
      if (!gap.first && gap.since_us) {  // a dataset's gaps have only numbers
        VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, job_.format, job_.view));
        gap.first = place.after + 1;
      }
      VARVE_TRY(directory_.record_gap(gap));
    }
    return {};
  }

  // The scan of a state only warns of the losses that a salvage has listed. Call this before the
  // cursor passes them.
  Result<void> record_salvaged_gaps(const ScanRequest& request) {
    if (!job_.options.allow_gap || !job_.format.descriptor().log.sparse) {
      return {};
    }
    const model::Cursor had = before_.cursor.value_or(model::Cursor());
    VARVE_ASSIGN(const auto gaps, model::list_gaps(job_.view));
    for (const model::LogGap& gap : gaps) {
      const bool is_passed = gap.last <= had.last ||
                             std::ranges::count(job_.report.gaps, gap.last, &model::Gap::last) != 0;
      if (gap.origin == model::GapOrigin::own_loss && !is_passed &&
          gap.may_hold(request.predicate)) {
        VARVE_TRY(pass_gap(job_, {model::Continuity::Kind::hole, gap}));
        VARVE_TRY(directory_.record_gap(gap));
      }
    }
    return {};
  }

  Result<ScanSummary> continue_log(const ScanRequest& request) {
    model::Cursor cursor = before_.cursor.value_or(model::Cursor());
    if (!before_.cursor && before_.rows != 0) {
      cursor = {.last = before_.last_seq, .time_us = std::bit_cast<std::int64_t>(before_.check)};
    }
    store::ContinuedScan scan(job_.format, cursor, std::bind_front(&DatasetExport::on_break, this));
    if (job_.options.allow_gap) {
      scan.repeat_up_to(0);  // a new dataset records the gaps that the store lists, too
    }
    if (needs_every_row(job_, request)) {
      scan.ask_about_open_gaps();
    }
    note_place_ = [&] { state_.cursor = scan.cursor(); };
    // A dataset that already lacks damaged rows has to be rebuilt in any case.
    stops_at_damage_ = needs_every_row(job_, request) && !before_.has_gaps;
    VARVE_ASSIGN(const ScanSummary summary, scan.run(job_.view, request, *this, *this));
    if (is_stopped()) {
      job_.observer.warn(
          "the export stopped before the damage; repair the store and repeat the command, or pass "
          "--allow-gap to continue without the damaged rows");
    } else {
      const auto reached = state_.cursor ? state_.cursor->last : cursor.last;
      state_.has_gaps =
          state_.has_gaps || (met_damage_ && !request.strict && scan.cursor().last > reached);
      note_place_();
    }
    VARVE_TRY(commit());
    return summary;
  }

  // The cursor at the end of the request, after checking that the log continues up to there.
  Result<model::Cursor> pass_log(const ScanRequest& request) {
    model::FunctionSink skip([](const Batch&) -> Result<bool> { return true; });
    ScanRequest log;
    log.predicate = request.predicate;
    log.columns = {"seq"};
    log.threads = request.threads;
    log.max_memory_bytes = request.max_memory_bytes;
    std::optional<model::Cursor> start = before_.cursor;
    if (!start) {
      VARVE_ASSIGN(start, last_row(request));
    }
    store::ContinuedScan scan(job_.format, start.value_or(model::Cursor()),
                              std::bind_front(&DatasetExport::on_break, this));
    if (needs_every_row(job_, request)) {
      scan.ask_about_open_gaps();
    }
    FindingList ignored(0);  // the scan of the state meets the same findings
    VARVE_TRY(scan.run(job_.view, log, skip, ignored));
    return scan.cursor();
  }

  Result<std::optional<model::Cursor>> last_row(const ScanRequest& request) const {
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(job_.view));
    return model::cursor_up_to(request.predicate.seq_last.value_or(UINT64_MAX), extent, job_.format,
                               job_.view);
  }

  Result<ScanSummary> continue_state(ScanRequest request) {
    if (!before_.cursor && before_.rows != 0) {
      return fail(
          ErrorCode::invalid_argument, "resume",
          "this dataset does not record its place in the log; add --force once to rebuild it",
          job_.options.output);
    }
    VARVE_ASSIGN(const model::Cursor end, pass_log(request));
    VARVE_TRY(record_salvaged_gaps(request));
    const std::uint64_t had = before_.cursor ? before_.cursor->last.value_or(0) : 0;
    const std::uint64_t last = end.last.value_or(0);
    ScanSummary summary;
    if (last > had || had == 0) {
      request.predicate.seq_first = std::max(request.predicate.seq_first.value_or(0), had + 1);
      request.predicate.seq_last = last;
      note_place_ = [] {};
      may_commit_ = false;
      // In a later run, pass_log() has decided about the new gaps.
      VARVE_ASSIGN(summary, scan_rows(job_, request, *this, *this, had != 0));
      may_commit_ = true;
      state_.has_gaps = state_.has_gaps || met_damage_;
    }
    state_.cursor = end;
    VARVE_TRY(commit());
    if (before_.rows == 0 && !met_damage_) {
      VARVE_TRY(directory_.move_deletes_place({.seq = last}));  // all rows are live
    }
    return summary;
  }

  Result<ScanSummary> read_again(const ScanRequest& asked, bool recognised = false) {
    ScanRequest request = asked;
    const ExportMark mark{before_.rows, base::format("{:016x}", before_.check)};
    ResumingSink sink(*this, request, {.from = mark, .keep = {}, .recognised = recognised});
    note_place_ = [&] {
      state_.check = sink.digest().value();
      state_.cursor.reset();
    };
    auto summary = scan_rows(job_, request, sink, *this);
    if (sink.differed() && lacks_only_galleries(job_.view, asked, mark)) {
      job_.observer.warn(
          "the rows that release 0.3 exported lack the images of galleries; the store still has "
          "them all, so --force corrects them");
      return read_again(asked, true);
    }
    if ((!summary && summary.error().reason == k_changed) || (summary && !sink.end())) {
      const bool can_follow = before_.cursor && is_deletable_;
      return other_source(std::string("its first rows are not the exported ones") +
                          (can_follow ? "; --apply-deletes keeps live records current" : ""));
    }
    VARVE_TRY(summary);
    VARVE_TRY(record_salvaged_gaps(asked));
    if (is_deletable_ && !met_damage_) {
      state_.cursor = last_row(request).value_or(std::nullopt);  // for a later --apply-deletes
    }
    VARVE_TRY(commit());
    return summary;
  }

  Result<void> on_break(const model::Continuity& how) {
    using enum model::Continuity::Kind;
    if (how.kind == went_back || how.kind == another_store) {
      return other_source(how.text());
    }
    if (how.kind == restarted) {
      return job_.options.allow_gap
                 ? Result<void>()
                 : other_source(how.text() + "; --allow-gap adds the new log to the dataset");
    }
    VARVE_TRY(commit());  // the rows before the gap
    VARVE_TRY(pass_gap(job_, how));
    return directory_.record_gap(how.gap);
  }

  void add(Finding finding) override {
    met_damage_ =
        met_damage_ || (finding.severity == Severity::error && finding.verdict != Verdict::torn);
    job_.observer.add(std::move(finding));
  }

  bool is_stopped() const { return stops_at_damage_ && met_damage_; }

  Result<bool> consume(Batch batch) override {
    if (is_stopped()) {
      return false;
    }
    const int seq = batch.schema->find("seq");
    const Column* const seqs = seq < 0 ? nullptr : &batch.columns[static_cast<std::size_t>(seq)];
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const bool hides = hidden_ != nullptr && hidden_->hides(batch, row);
      (hides ? hidden_rows_ : rows_).add(batch, row);
      hidden_count_ += hides ? 1 : 0;
      if (!may_commit_ && seqs != nullptr && seqs->layout != Column::Layout::absent) {
        lowest_seq_ = std::min(lowest_seq_, seqs->value<std::uint64_t>(row));
      }
    }
    state_.rows += batch.rows;
    state_.has_gaps = state_.has_gaps || met_damage_;
    note_place_();
    job_.observer.progress(state_.rows - before_.rows);
    if (rows_.memory_bytes() + hidden_rows_.memory_bytes() >= k_commit_bytes ||
        rows_.rows() >= job_.options.batch.value_or(UINT64_MAX)) {
      VARVE_TRY(commit());
    }
    return true;
  }

  Result<void> commit() {
    for (output::DatasetRows* const rows : {&hidden_rows_, &rows_}) {
      if (rows->rows() != 0) {
        VARVE_TRY(rows->flush([&](const std::string& partition, std::string_view file) {
          return directory_.add(partition, file, rows == &hidden_rows_);
        }));
      }
    }
    directory_.next_files();
    return may_commit_ ? directory_.commit(state_) : Result<void>();
  }

  const ExportJob& job_;
  output::DatasetDirectory& directory_;
  bool is_deletable_;
  const HiddenRows* hidden_;
  output::DatasetRows hidden_rows_;
  output::DatasetRows rows_;
  std::uint64_t hidden_count_ = 0;
  const output::DatasetState before_;      // of the earlier runs
  output::DatasetState state_;             // including the buffered rows
  std::function<void()> note_place_;       // in state_, after the rows so far
  std::uint64_t lowest_seq_ = UINT64_MAX;  // of the rows that catch_up() added
  bool met_damage_ = false;
  bool stops_at_damage_ = false;
  bool may_commit_ = true;
};

}  // namespace

Result<void> add_new_rows(const ExportJob& job, const ScanRequest& request,
                          const output::DatasetLayout& layout, output::DatasetDirectory& directory,
                          const HiddenRows* hidden, std::optional<std::int64_t> earlier_until_us) {
  DatasetExport run(job, directory, layout, hidden);
  if (earlier_until_us) {
    VARVE_TRY(run.catch_up(request, *earlier_until_us));
  }
  return run.run(request);
}

}  // namespace varve::exports
