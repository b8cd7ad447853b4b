// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history_keeper.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/interrupt.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/state/tombstones.hpp"
#include "record/account_history.hpp"
#include "record/history_diff.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_incomplete_accounts = "incomplete";
constexpr const char* k_recorded_gaps = "gaps";
// The pause after a failure doubles, to about eight minutes.
constexpr unsigned k_max_pause_doublings = 10;
// An incomplete refetch of gaps is repeated as a whole, so its pauses grow to about a day.
constexpr unsigned k_min_gap_pause_doublings = 3;
constexpr unsigned k_max_gap_pause_doublings = 17;

jss::RefetchTimes times_of(const jss::RecordNote& note, const std::string& name) {
  const auto found = note.refetch_times.find(name);
  return found != note.refetch_times.end() ? found->second : jss::RefetchTimes();
}

void set_refetch(jss::RecordNote& note, const std::string& name, const jss::RefetchTimes& times) {
  note.refetch.insert(name);
  note.refetch_times.erase(name);
  if (times != jss::RefetchTimes()) {
    note.refetch_times[name] = times;
  }
}

std::string spans_text(const std::vector<TimeSpan>& spans) {
  const TimeSpan all{spans.front().since_us, spans.back().until_us};
  return (spans.size() > 1 ? fmt::format(", in {} periods", spans.size()) : "") +
         (all.since_us != INT64_MIN ? ", since " + time_in_words(all.since_us) : "") +
         (all.until_us != INT64_MAX ? ", until " + time_in_words(all.until_us) : "");
}

}  // namespace

struct HistoryKeeper::Job : Work {
  enum class State : std::uint8_t { waiting, fetching, compared, paused };

  Job(RecordedArchive& archive, Work work, HistoryDiff::Terms terms)
      : Work(std::move(work)), changed(archive.make_table()), diff(archive, std::move(terms)) {}

  std::string host;
  std::vector<TimeSpan> spans;
  bool has_all_collections = true;
  bool only_gaps = false;
  std::optional<std::int64_t> ordered_until_us;  // set for an order
  jss::MaxTable changed;  // the subjects, ended accounts and survivors of the stream's rows
  Result<void> watched;
  std::uint64_t records = 0;
  std::uint64_t deletes = 0;
  std::uint64_t failed_at_seq = 0;

  // The task owns these while the state is `waiting` or `fetching`.
  std::optional<Subscriber> server;
  std::optional<HistoryFetch> download;
  HistoryDiff diff;
  Result<FetchedLog> outcome;

  std::atomic<State> state = State::waiting;
  std::atomic<bool> is_cancelled = false;
  std::shared_ptr<void> task;  // last, so that it ends first

  void fetch() {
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
      if (const auto compared = outcome ? diff.compare(*outcome, stop) : Result<void>();
          !compared) {
        outcome = std::unexpected(compared.error());
      }
    } catch (const std::bad_alloc&) {
      outcome = fail_errno(ENOMEM, "record", host);
      download.reset();
    }
    state = State::compared;
  }

  void watch(const jss::Event& row) {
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
};

Result<void> check_refetch(const RecordOptions& options, const FeedFilter& filter) {
  const NameSet accounts = HistoryScope::of(filter.terms()).accounts;
  for (const std::string& name : options.refetch) {
    if (name != jss::k_all_accounts && name != k_incomplete_accounts && name != k_recorded_gaps &&
        !(jss::is_did(name) && accounts.includes(name))) {
      return fail(ErrorCode::invalid_argument, "refetch",
                  fmt::format("--refetch '{}': expected all, incomplete, or the DID of an account "
                              "that is being recorded; or gaps, for only the recorded gaps",
                              name));
    }
  }
  const char* problem = nullptr;
  if (options.since_us && options.refetch.empty() && !options.history) {
    problem = "--since limits --history or --refetch; --from sets the start of a new archive";
  } else if (options.until_us &&
             (options.refetch.empty() ||
              std::ranges::count(options.refetch, std::string(k_recorded_gaps)) != 0)) {
    problem = "--until limits only --refetch all, or that of an account";
  } else if (options.until_us && options.since_us >= options.until_us) {
    problem = "--until must be later than --since";
  }
  return problem == nullptr ? Result<void>() : fail(ErrorCode::invalid_argument, "usage", problem);
}

HistoryKeeper::HistoryKeeper(RecordWorld& world, RecordedArchive& archive, FeedPosition& position,
                             const FeedFilter& filter, const RecordOptions& options,
                             RecordCounters& counters)
    : world_(world),
      archive_(archive),
      position_(position),
      filter_(filter),
      options_(options),
      counters_(counters) {
  position_.watch([this](const jss::Event& row) {
    if (job_) {
      job_->watch(row);
    }
    if (accounts_) {
      accounts_->watch(row);
    }
  });
}

HistoryKeeper::~HistoryKeeper() {
  position_.watch(nullptr);
  cancel();
}

void HistoryKeeper::cancel() {
  if (job_) {
    job_->is_cancelled = true;
    job_.reset();
  }
  counters_.history_pending = is_pending() ? 1 : 0;
}

std::set<std::string> HistoryKeeper::incomplete_accounts(std::uint64_t after_seq) const {
  std::set<std::string> accounts;
  for (const jss::IncompleteAccount& one : position_.note().incomplete) {
    if (one.sync_seq > after_seq) {
      accounts.insert(one.did);
    }
  }
  return accounts;
}

bool HistoryKeeper::has_order() const {
  return options_.orders != nullptr && options_.orders->has_order();
}

bool HistoryKeeper::is_pending() const {
  return job_ || search_ || unfilled_ || (accounts_ && accounts_->is_pending()) ||
         !position_.note().refetch.empty() || has_order() ||
         (options_.history && (!is_covered_ || !incomplete_accounts(repaired_seq_).empty()));
}

bool HistoryKeeper::wants_gaps() const {
  return position_.note().refetch.contains(k_recorded_gaps) &&
         world_.steady_us() >= gaps_not_before_us_;
}

bool HistoryKeeper::has_due_work() const {
  const std::set<std::string>& refetch = position_.note().refetch;
  return wants_gaps() || refetch.size() > refetch.count(k_recorded_gaps) ||
         (options_.history && (!is_covered_ || !incomplete_accounts(repaired_seq_).empty()));
}

Result<void> HistoryKeeper::load(const RemoteOptions& remote) {
  const HistoryScope everything = HistoryScope::of({});
  wanted_ = HistoryScope::of(filter_.terms());
  VARVE_ASSIGN(const auto stored, read_covered_scope(archive_, counters_.last_seq));
  HistoryScope scope = covered_ = stored ? stored->scope : everything;
  covered_after_seq_ = stored ? stored->after_seq : 0;
  const jss::RecordNote& note = position_.note();
  if (counters_.last_seq == 0) {
    const bool begins_with_history = options_.history && options_.from.empty() && !note.from_seq;
    scope = begins_with_history && wanted_ != everything ? HistoryScope() : wanted_;
    if (begins_with_history && wanted_ == everything) {
      options_.notify(
          "warning: --history needs --did, --did-file or --collection; for all earlier events, "
          "begin a new archive with --from 1");
    }
  } else if (!stored && !note.filters.empty() && note.filters != filter_.hash()) {
    scope = {};  // an earlier release kept only a hash of its filter
  }
  if (!options_.refetch.empty()) {
    VARVE_TRY(position_.change_note([this](jss::RecordNote& to) { request_refetch(to); }));
  }
  const bool only_gaps = note.refetch.size() == note.refetch.count(k_recorded_gaps);
  if ((options_.history || !only_gaps) && !options_.keep.empty()) {
    options_.notify(
        "warning: --keep also removes fetched history, which is not fetched again; to keep all "
        "live records, use only --compact-every");
  }
  // A stored account is dropped only once the stored scope no longer covers it.
  VARVE_TRY(set_covered(std::move(scope)));
  VARVE_TRY(load_accounts(remote));
  counters_.history_pending = is_pending() ? 1 : 0;
  return {};
}

void HistoryKeeper::request_refetch(jss::RecordNote& note) const {
  const jss::RefetchTimes times{
      options_.since_us, options_.until_us ? std::optional(*options_.until_us - 1) : std::nullopt};
  // A recording that has started over needs all records. Otherwise a user who has stopped a long
  // refetch in favour of a short one must not get the long one too.
  const bool needs_all = note.refetches_all() && note.is_unplaced(1);
  for (const std::string& name : options_.refetch) {
    if (note.refetches_all() && !needs_all &&
        (name == k_recorded_gaps || times != jss::RefetchTimes())) {
      options_.notify("warning: this refetch replaces an unfinished --refetch all");
      note.refetch.erase(jss::k_all_accounts);
    }
  }
  for (const std::string& name : options_.refetch) {
    for (const std::string& one :
         name == k_incomplete_accounts ? incomplete_accounts(0) : std::set{name}) {
      set_refetch(note, one, needs_all ? jss::RefetchTimes() : times);
    }
  }
}

Result<void> HistoryKeeper::set_covered(HistoryScope scope) {
  scope.narrow(wanted_);
  if (scope != covered_) {
    VARVE_TRY(write_covered_scope(archive_, scope, counters_.last_seq));
    covered_ = std::move(scope);
    covered_after_seq_ = counters_.last_seq;
  }
  is_covered_ = wanted_.accounts.without(covered_.accounts).empty() &&
                wanted_.collections.without(covered_.collections).empty();
  counters_.history_pending = is_pending() ? 1 : 0;
  return {};
}

Result<void> HistoryKeeper::follow_filter() {
  wanted_ = HistoryScope::of(filter_.terms());
  if (job_) {
    job_->scope.narrow(wanted_);
  }
  searched_.scope.narrow(wanted_);
  VARVE_TRY(set_covered(covered_));
  if (accounts_) {
    return accounts_->follow_filter();
  }
  return {};
}

HistoryKeeper::Work HistoryKeeper::choose_work() const {
  const jss::RecordNote& note = position_.note();
  Work work{.scope = wanted_, .refetched = note.refetch, .last_seq = counters_.last_seq};
  work.adds = (options_.history || note.refetch.contains(k_added_scope)) && !is_covered_;
  work.widens_coverage = work.adds || note.refetches_all();
  if (work.adds && !note.refetches_all()) {
    work.times =
        options_.history ? jss::RefetchTimes{options_.since_us} : times_of(note, k_added_scope);
  }
  if (note.refetches_all() || (work.adds && covered_.empty() && !work.times.since_us)) {
    return work;
  }
  if (work.adds) {
    // One side grows at a time, so that the covered scope stays a product of two sets.
    const NameSet collections = wanted_.collections.without(covered_.collections);
    if (!covered_.empty()) {
      work.scope = collections.empty() ? HistoryScope{wanted_.accounts.without(covered_.accounts),
                                                      wanted_.collections}
                                       : HistoryScope{covered_.accounts, collections};
    }
    work.refetched.clear();
  } else if (wants_gaps()) {
    work.refetched = {k_recorded_gaps};
    work.times = times_of(note, k_recorded_gaps);
  } else {
    work.refetched.erase(k_recorded_gaps);
    work.times = work.refetched.empty() ? work.times : times_of(note, *work.refetched.begin());
    std::erase_if(work.refetched,
                  [&](const std::string& name) { return times_of(note, name) != work.times; });
    const bool repairs = options_.history && work.times == jss::RefetchTimes();
    work.refetched.merge(incomplete_accounts(repairs ? repaired_seq_ : UINT64_MAX));
    work.scope.accounts.narrow({work.refetched.contains(jss::k_all_accounts),
                                {work.refetched.begin(), work.refetched.end()}});
  }
  return work;
}

void HistoryKeeper::announce(const Job& job, std::uint64_t bytes) const {
  const bool is_partial = job.diff.terms.is_partial;
  options_.notify(fmt::format(
      "fetching the history of {} from {}{}{}", job.diff.terms.scope.text(), job.host,
      spans_text(job.spans),
      bytes == 0 ? "" : (is_partial ? ": up to " : ", whose archive has ") + size_in_words(bytes)));
  if (options_.keep.bytes && job.diff.terms.last_seq != 0) {
    if (const auto listed = archive_.list()) {
      options_.notify(describe_displacement(**listed, *options_.keep.bytes, bytes));
    }
  }
}

std::optional<std::uint64_t> HistoryKeeper::covered_after(const HistoryScope& scope) const {
  const bool is_covered = scope.accounts.without(covered_.accounts).empty() &&
                          scope.collections.without(covered_.collections).empty();
  return is_covered ? std::optional(covered_after_seq_) : std::nullopt;
}

Result<void> HistoryKeeper::begin(const RecordHost& host) {
  Work work = choose_work();
  std::erase_if(work.scope.accounts.names, std::not_fn(jss::is_did));
  const SpanRequest request{work.times,
                            !work.widens_coverage && work.refetched.contains(k_recorded_gaps),
                            covered_after(work.scope), host.name};
  VARVE_ASSIGN(auto spans, plan_spans(archive_, position_.note(), options_, request));
  if (request.only_gaps) {
    std::erase_if(spans,
                  [&](const TimeSpan& span) { return std::ranges::count(failed_spans_, span); });
  }
  const bool is_partial = spans.empty() || !spans.front().is_everything();
  VARVE_ASSIGN(const bool has_lost, has_lost_rows(archive_));
  const bool may_lack_read_rows =
      is_partial || request.only_gaps || has_lost || !options_.keep.empty();
  HistoryDiff::Terms terms{work.scope, counters_.last_seq, position_.note().incomplete, is_partial,
                           may_lack_read_rows && !work.adds};
  terms.listed = position_.note().listed;
  job_ = std::make_unique<Job>(archive_, std::move(work), std::move(terms));
  Job& job = *job_;
  job.host = host.name;
  job.spans = std::move(spans);
  job.has_all_collections = job.scope.collections == wanted_.collections;
  job.only_gaps = request.only_gaps;
  if (job.spans.empty() && !gap_refusal_) {
    options_.notify("the archive has no gap to fetch");
  }
  if (job.spans.empty() || job.scope.empty()) {
    return finish();  // an empty scope: those accounts are no longer recorded
  }
  VARVE_TRY(position_.change_note([&](jss::RecordNote& note) {
    note.has_history = note.has_history || job.widens_coverage;
    if (job.adds) {
      set_refetch(note, k_added_scope, job.times);
    }
  }));
  return start_download(host);
}

Result<void> HistoryKeeper::begin_order(const RecordHost& host) {
  RepairOrder order = order_ = options_.orders->take_order();
  std::erase_if(order.spans, [&](const TimeSpan& span) { return span.since_us < order_since_us_; });
  // The server's whole past may still lack the records that the accounts had supplied.
  const bool needs_accounts = accounts_ && !std::ranges::all_of(order.spans, &TimeSpan::has_start);
  if (order.spans.empty() || needs_accounts) {
    return finish_order({.complete_since_us = INT64_MAX});
  }
  const std::int64_t until_us = std::ranges::max(order.spans, {}, &TimeSpan::until_us).until_us;
  const SpanRequest request{{}, false, covered_after(wanted_), host.name, std::move(order.spans)};
  VARVE_ASSIGN(auto spans, plan_spans(archive_, position_.note(), options_, request));
  HistoryDiff::Terms terms{.scope = wanted_,
                           .last_seq = counters_.last_seq,
                           .incomplete = position_.note().incomplete,
                           .is_partial = !spans.front().is_everything(),
                           .adds_deletes = true,
                           .unread = std::move(order.unread),
                           .reader = options_.orders,
                           .unplaced = position_.note().unplaced,
                           .listed = position_.note().listed};
  job_ = std::make_unique<Job>(archive_, Work{wanted_, {}}, std::move(terms));
  job_->host = host.name;
  job_->spans = std::move(spans);
  job_->ordered_until_us = until_us;
  return start_download(host);
}

Result<void> HistoryKeeper::finish_order(RepairResult result) {
  result.complete_since_us =
      std::max(result.complete_since_us, std::exchange(order_since_us_, INT64_MIN));
  const auto is_open = [&](const TimeSpan& span) {
    return span.since_us < result.complete_since_us;
  };
  if (accounts_ && (order_.needs_listing || std::ranges::any_of(order_.spans, is_open))) {
    if (order_.needs_listing) {
      result.complete_since_us = INT64_MAX;
    }
    unfilled_ = result;
    is_order_listed_ = false;
  } else {
    VARVE_TRY(answer_order(result));
  }
  failures_ = 0;
  cancel();
  return {};
}

Result<void> HistoryKeeper::answer_order(RepairResult result) {
  VARVE_TRY(archive_.make_durable());
  result.last_seq = counters_.last_seq;
  unfilled_.reset();
  options_.orders->finish_order(result);
  return {};
}

// The times after a span that has failed can still be fetched. Those before it cannot, because
// their records may have changed in it.
Result<void> HistoryKeeper::give_up_order(const Error& error) {
  options_.notify((accounts_ ? "the stream's server cannot supply a missing time: "
                             : "warning: a missing time cannot be fetched, and stays a gap: ") +
                  error.text());
  const auto span = job_->download ? job_->download->failed_span() : std::nullopt;
  if (!span || span == job_->spans.back()) {
    return finish_order(
        {.complete_since_us = INT64_MAX, .met_damage = error.code == ErrorCode::damaged});
  }
  order_since_us_ = span->until_us + 1;
  failures_ = 0;
  cancel();
  return {};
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
  job.download.emplace(
      world_, *job.server, options_,
      HistoryFetch::Terms{job.scope, job.spans, position_.seq().value_or(0),
                          [this, &job](std::uint64_t bytes) { announce(job, bytes); },
                          [&job](const jss::Event& row) { return job.diff.add_fetched(row); },
                          job.only_gaps || job.ordered_until_us.has_value()});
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
    options_.notify(fmt::format("fetched the history of {}: added {} record{} and deleted {}",
                                job.diff.terms.scope.text(), job.records,
                                job.records == 1 ? "" : "s", job.deletes));
    if (job.ordered_until_us) {
      if (job.outcome->refusal && !accounts_) {
        options_.notify("warning: a part of the missing time cannot be fetched: " +
                        job.outcome->refusal->text());
      }
      return finish_order({.complete_since_us = job.outcome->complete_since_us});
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
          fmt::format("warning: the server lacks {} of the recorded records, but does not show "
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
      job.records += jss::is_materialization(row.kind) ? 1U : 0U;
      job.deletes += is_kind(row.kind, jss::Kind::remove) ? 1U : 0U;
    }
  }
  return job.ordered_until_us ? position_.append_unplaced(rows) : position_.append_history(rows);
}

Result<void> HistoryKeeper::widen_coverage(const HistoryScope& added) {
  HistoryScope scope = covered_;
  scope.accounts.add(added.accounts);
  scope.collections.add(added.collections);
  return set_covered(std::move(scope));
}

void HistoryKeeper::forget_refetches(jss::RecordNote& note,
                                     const std::set<std::string>& done) const {
  std::erase_if(note.refetch, [&](const std::string& name) {
    return name == k_added_scope ? is_covered_ : done.contains(name);
  });
  std::erase_if(note.refetch_times,
                [&](const auto& one) { return !note.refetch.contains(one.first); });
}

Result<void> HistoryKeeper::finish() {
  const Job& job = *job_;
  if (job.widens_coverage) {
    VARVE_TRY(widen_coverage(job.scope));
  } else if (options_.history && !job.diff.terms.is_partial) {
    repaired_seq_ = job.diff.terms.last_seq;
  }
  const bool is_done = !job.only_gaps || !gap_refusal_;
  if (job.only_gaps) {
    failed_spans_.clear();
    incomplete_refetches_ = is_done ? 0 : incomplete_refetches_ + 1;
  }
  VARVE_TRY(position_.change_note([&](jss::RecordNote& note) {
    forget_refetches(note, is_done ? job.refetched : std::set<std::string>());
    std::erase_if(note.incomplete, [&](const jss::IncompleteAccount& one) {
      return job.has_all_collections && job.scope.accounts.includes(one.did) &&
             std::ranges::count(job.diff.repaired, one) != 0;
    });
  }));
  failures_ = 0;
  cancel();
  return {};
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
        fmt::format("warning: {}; retrying in {} s", error.text(), pause_us / 1'000'000));
  }
}

Flow<> HistoryKeeper::advance(const RecordHost& host, bool is_live) {
  const bool may_retry = world_.steady_us() >= not_before_us_;
  if (job_ && job_->state == Job::State::paused && may_retry) {
    job_->state = Job::State::waiting;
  }
  const bool takes_order = !job_ && !unfilled_ && is_live && has_order();
  if (accounts_ && !job_ && !takes_order) {
    return may_retry && !position_.at_limit() ? advance_accounts(host) : Flow<>();
  }
  const bool is_due =
      job_ ? job_->state == Job::State::compared : (takes_order || has_due_work()) && may_retry;
  if (unfetched_gaps_ && !job_ && !has_due_work()) {
    return turn(Cause::fatal, *unfetched_gaps_);
  }
  if (!is_due || position_.at_limit()) {
    return {};
  }
  counters_.history_pending = 1;
  Result<void> done = job_ ? append_block() : takes_order ? begin_order(host) : begin(host);
  if (!done) {
    return retry(host, std::move(done).error());
  }
  note_unfetched_gaps(host);
  return {};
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
  options_.notify(fmt::format("warning: {}; {} in {} s", error.text(),
                              resumes ? "continuing" : "retrying", pause_us / 1'000'000));
  return {};
}

}  // namespace varve::serve
