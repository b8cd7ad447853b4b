// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs a job that the keeper has chosen: downloads it, appends its rows, and retries it.
#include "record/history/history_job.hpp"

#include <algorithm>
#include <cerrno>
#include <new>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "jss/state/tombstones.hpp"
#include "record/accounts/account_history.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

// The pause after a failure doubles, to about eight minutes.
constexpr unsigned k_max_pause_doublings = 10;
// An incomplete refetch of gaps is repeated as a whole, so its pauses grow to about a day.
constexpr unsigned k_min_gap_pause_doublings = 3;
constexpr unsigned k_max_gap_pause_doublings = 17;

std::string spans_text(const std::vector<TimeSpan>& spans) {
  const TimeSpan all{spans.front().since_us, spans.back().until_us};
  return (spans.size() > 1 ? base::format(", in {} periods", spans.size()) : "") +
         (all.since_us != INT64_MIN ? ", since " + time_in_words(all.since_us) : "") +
         (all.until_us != INT64_MAX ? ", until " + time_in_words(all.until_us) : "");
}

}  // namespace

void HistoryKeeper::Job::fetch() {
  if (state != State::waiting || !server || !download) {
    return;
  }
  state = State::fetching;
  const base::Interruptible never(false);  // every step polls `is_cancelled`
  try {
    // The spans rely on the archive's deletions, which retention may remove during the download.
    const auto& stop = server->remote().interrupted;
    Result<void> folded;
    if (ordered_until_us && !download->can_resume()) {
      folded = download->check_reach(*ordered_until_us);  // spares most retries the fold
    }
    if (folded && diff.terms.is_partial) {
      folded = diff.fold_recorded(stop);
    }
    outcome = folded ? download->run() : std::unexpected(folded.error());
    if (outcome) {
      if (const auto compared = diff.compare(*outcome, stop); !compared) {
        outcome = std::unexpected(compared.error());
      }
    }
  } catch (const std::bad_alloc&) {
    outcome = fail_errno(ENOMEM, "record", host);
    download.reset();
  }
  state = State::compared;
}

void HistoryKeeper::Job::watch(const jss::Event& row) {
  const auto note = [this](std::uint64_t key) {
    watched = watched ? changed.raise(key, {1, 0}) : watched;
  };
  if (jss::is_materialization(row.kind) && scope.accounts.includes(row.did)) {
    note(survivor_hash(row));
  }
  if (scope.includes(row)) {
    note(subject_hash(row));
    if (jss::ends_account(row.kind, row.payload)) {
      note(account_hash(row));
    }
  }
}

void HistoryKeeper::announce(const Job& job, std::uint64_t bytes) const {
  const bool is_partial = job.diff.terms.is_partial;
  options_.notify(base::format(
      "fetching the history of {} from {}{}{}", job.diff.terms.scope.text(), job.host,
      spans_text(job.spans),
      bytes == 0 ? "" : (is_partial ? ": up to " : ", whose archive has ") + size_in_words(bytes)));
  if (options_.keep.bytes && job.diff.terms.last_seq != 0) {
    if (const auto listed = archive_.list()) {
      const char* const remedy = options_.orders != nullptr
                                     ? "a larger --keep"
                                     : "a larger --keep, a later --since, or --refetch gaps";
      options_.notify(describe_displacement(**listed, *options_.keep.bytes, bytes, remedy));
    }
  }
}

Result<void> HistoryKeeper::start_download(const RecordHost& host) {
  Job& job = *job_;
  StreamAddress address = host.subscriber.address();
  address.legacy = false;  // that stream leaves out resyncs
  address.version_given = true;
  RemoteOptions remote = host.subscriber.remote();
  remote.interrupted = [&job] { return job.is_cancelled.load(); };
  remote.attempts = RemoteOptions().attempts;
  remote.max_wait = RemoteOptions().max_wait;
  job.server.emplace(world_, std::move(address), std::move(remote), options_);
  HistoryFetch::Terms terms{job.scope,
                            job.spans,
                            position_.seq().value_or(0),
                            [this, &job](std::uint64_t bytes) { announce(job, bytes); },
                            [&job](const jss::Event& row) { return job.diff.add_fetched(row); },
                            job.only_gaps || job.ordered_until_us.has_value()};
  for (const SpannedGap& gap : job.gaps) {
    terms.gaps.push_back(gap.span);
  }
  const jss::RecordNote& note = position_.note();
  const bool has_past = wants_all_records(note, options_) || (note.has_history && !accounts_);
  // An order for an open gap is repeated, and a snapshot would never close it.
  terms.takes_bootstrap = !job.ordered_until_us && (!job.only_gaps || has_past);
  terms.live_since_us = began_live(note) && !has_past ? note.from_time_us : std::nullopt;
  terms.spares = host.spares;
  terms.server_names_gaps = host.names_gaps;
  job.download.emplace(world_, *job.server, options_, std::move(terms));
  VARVE_ASSIGN(job.task, world_.repeat([&job] { job.fetch(); }));
  return {};
}

Result<void> HistoryKeeper::append_block() {
  Job& job = *job_;
  VARVE_TRY(job.outcome);
  VARVE_TRY(job.watched);
  if (accounts_ && job.diff.fetched != 0) {
    accounts_->cancel();  // the listings may be older than these events, and do not watch them
  }
  VARVE_ASSIGN(const auto block, job.diff.changes.next());
  if (block.empty()) {
    options_.notify(base::format("fetched the history of {}: added {} record{} and deleted {}",
                                 job.diff.terms.scope.text(), job.records,
                                 job.records == 1 ? "" : "s", job.deletes));
    if (job.ordered_until_us) {
      const auto& lack = job.outcome->refusal ? job.outcome->refusal : job.outcome->unwitnessed;
      if (lack && !accounts_) {
        options_.notify("warning: a part of the missing time cannot be fetched: " + lack->text());
      }
      return finish_order({.complete_since_us = std::max(job.outcome->complete_since_us,
                                                         job.outcome->witnessed_since_us)});
    }
    if (job.diff.fetched == 0 && !job.diff.terms.is_partial) {
      options_.notify("warning: the server has no event of " + job.diff.terms.scope.text());
    }
    if (job.outcome->refusal) {
      gap_refusal_ = job.outcome->refusal;
    } else if (!job.outcome->is_complete) {
      options_.notify("warning: " + job.host +
                      " lacks some of its earlier events, so the history may be incomplete");
    }
    if (job.diff.unknown_records != 0 && !job.outcome->refusal) {
      options_.notify(
          base::format("warning: the server lacks {} of the recorded records, but does not show "
                       "that they were deleted; they are kept",
                       job.diff.unknown_records));
    }
    return finish();
  }
  std::vector<jss::Event> rows;
  for (const jss::Event& row : block) {
    VARVE_ASSIGN(const auto change, job.changed.get(subject_hash(row)));
    VARVE_ASSIGN(const auto end, job.changed.get(account_hash(row)));
    VARVE_ASSIGN(const auto survivor, jss::ends_account(row.kind, row.payload)
                                          ? job.changed.get(survivor_hash(row))
                                          : jss::MaxTable::Value());
    if (change.high == 0 && survivor.high == 0 && (end.high == 0 || !jss::is_commit(row.kind)) &&
        job.scope.includes(row) && filter_.rows().wants_kind(row.kind)) {
      rows.push_back(row);
      if (accounts_) {
        accounts_->watch(row);  // an account may have returned, or begun to write
      }
      job.records += jss::is_materialization(row.kind) ? 1U : 0U;
      job.deletes += is_kind(row.kind, jss::Kind::remove) ? 1U : 0U;
    }
  }
  return job.ordered_until_us ? position_.append_unplaced(rows) : position_.append_history(rows);
}

// After a refetch that has repaired all other gaps.
void HistoryKeeper::note_unfetched_gaps(const RecordHost& host) {
  if (!gap_refusal_ || job_ || !failed_spans_.empty()) {
    return;
  }
  const std::int64_t pause_us =
      in_us(host.subscriber.remote().first_pause)
      << std::min(k_min_gap_pause_doublings + incomplete_refetches_, k_max_gap_pause_doublings);
  gaps_not_before_us_ = world_.steady_us() + pause_us;
  Error error = std::exchange(gap_refusal_, std::nullopt).value_or(Error());
  error.message = "the history cannot be fetched: " + error.message +
                  "; the gaps are repaired only as far as the server supplies them";
  if (options_.ends_by_itself()) {
    gaps_not_before_us_ = INT64_MAX;
    unfetched_gaps_ = std::move(error);
  } else {
    options_.notify(
        base::format("warning: {}; retrying in {} s", error.text(), pause_us / 1'000'000));
  }
}

// The rows so far may end within a resync, so the refetch begins again without that span.
bool HistoryKeeper::sets_span_aside(const Error& error) {
  const bool may_continue = job_ && job_->only_gaps && job_->state == Job::State::compared &&
                            !job_->outcome && job_->download &&
                            (job_->spans.size() > 1 || !failed_spans_.empty());
  const auto span = may_continue ? job_->download->failed_span() : std::nullopt;
  if (!span) {
    return false;
  }
  failed_spans_.push_back(*span);
  gap_refusal_ = error;
  failures_ = 0;
  cancel();
  return true;
}

std::int64_t HistoryKeeper::retry_pause_us(const RecordHost& host, unsigned failures) {
  return in_us(host.subscriber.remote().first_pause) << std::min(failures, k_max_pause_doublings);
}

Flow<> HistoryKeeper::retry(const RecordHost& host, Error error) {
  const bool has_fetched = job_ && job_->state == Job::State::compared;
  if (has_fetched && job_->diff.is_plan_outdated) {
    cancel();  // the next call plans it again
    return {};
  }
  const bool has_appended = has_fetched && job_->outcome;
  if (has_fetched && error.system_errno == EACCES && error.reason.starts_with("http-") &&
      !job_->diff.terms.is_partial && options_.orders == nullptr) {
    error.message += "; --history-from accounts needs no key";
  }
  const bool has_moved = job_ && job_->host != host.name;
  const std::uint64_t seq = has_fetched && !has_appended && job_->download &&
                                    job_->download->can_resume() && is_transient(error)
                                ? job_->download->read_seq()
                                : 0;
  failures_ = seq != 0 && std::exchange(job_->failed_at_seq, seq) < seq ? 1 : failures_ + 1;
  const bool gives_up = failures_ >= k_max_history_failures || !is_transient(error);
  if (gives_up && !has_moved && has_fetched && !has_appended && job_->ordered_until_us) {
    VARVE_TRY(give_up_order(error));
    return {};
  }
  if (gives_up && !has_moved && sets_span_aside(error)) {
    return {};
  }
  const bool resumes = seq != 0 && !(gives_up && (has_moved || options_.ends_by_itself()));
  if (resumes) {
    job_->state = Job::State::paused;
  } else {
    cancel();
    failures_ = has_moved ? 0 : failures_;
  }
  error.message = "the history cannot be fetched: " + error.message;
  if (gives_up && !has_moved && options_.ends_by_itself()) {
    return turn(Cause::fatal, std::move(error));
  }
  const std::int64_t pause_us = retry_pause_us(host, failures_);
  not_before_us_ = world_.steady_us() + pause_us;
  if (has_appended) {
    return std::unexpected(std::move(error));  // a rewind in progress may have lost its index
  }
  options_.notify(base::format("warning: {}; {} in {} s", error.text(),
                               resumes ? "continuing" : "retrying", pause_us / 1'000'000));
  return {};
}

}  // namespace varve::serve
