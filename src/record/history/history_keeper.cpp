// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/history_keeper.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "record/accounts/account_history.hpp"
#include "record/history/history_job.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_incomplete_accounts = "incomplete";
constexpr const char* k_recorded_gaps = "gaps";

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

// A damaged note covers nothing, and so does the new one.
Result<void> replace_damaged_scope(RecordedArchive& archive, const RecordOptions& options) {
  VARVE_ASSIGN(const std::string text, archive.read_file(jss::k_scope_note_name));
  if (text.empty() || !jss::is_damaged_note(text)) {
    return {};
  }
  options.notify("warning: " + std::string(jss::k_scope_note_name) +
                 " is damaged, so the feed begins a new one, and may fetch a history again");
  return write_covered_scope(archive, {}, 0);
}

}  // namespace

Result<void> check_refetch(const RecordOptions& options, const FeedFilter& filter) {
  const NameSet accounts = HistoryScope::of(filter.terms()).accounts;
  for (const std::string& name : options.refetch) {
    if (name != jss::k_all_accounts && name != k_incomplete_accounts && name != k_recorded_gaps &&
        !(jss::is_did(name) && accounts.includes(name))) {
      return fail(ErrorCode::invalid_argument, "refetch",
                  base::format("--refetch '{}': expected all, incomplete, or the DID of an account "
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
  recorded_ = HistoryScope::of(filter_.terms());
  wanted_ = recorded_.listed(options_.listed_collections);
  if (options_.orders != nullptr) {  // a feed's archive need not have a backup to put it back
    VARVE_TRY(replace_damaged_scope(archive_, options_));
  }
  VARVE_ASSIGN(const auto stored, read_covered_scope(archive_, counters_.last_seq));
  HistoryScope scope = covered_ = stored ? stored->scope : everything;
  covered_after_seq_ = stored ? stored->after_seq : 0;
  const jss::RecordNote& note = position_.note();
  // The scope does not record which kinds the archive has.
  has_narrowed_filter_ =
      !note.source.empty() && note.filters != filter_.hash() &&
      (!recorded_.covers(covered_) ||
       std::ranges::count(options_.filters, std::string_view("kind"), &FilterTerm::name) != 0);
  if (counters_.last_seq == 0) {
    const bool begins_with_history = options_.history && options_.from.empty() && !note.from_seq;
    scope = begins_with_history && wanted_ != everything ? HistoryScope() : recorded_;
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
        "live records, pass --keep all with --compact-every");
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

Result<void> HistoryKeeper::refetch_all() {
  return position_.change_note(
      [](jss::RecordNote& note) { set_refetch(note, jss::k_all_accounts, {}); });
}

Result<void> HistoryKeeper::set_covered(HistoryScope scope) {
  scope.narrow(recorded_);
  if (scope != covered_) {
    VARVE_TRY(write_covered_scope(archive_, scope, counters_.last_seq));
    covered_ = std::move(scope);
    covered_after_seq_ = counters_.last_seq;
  }
  is_covered_ = covered_.covers(wanted_);
  if (is_covered_ && options_.history && options_.orders != nullptr) {
    options_.orders->lacks_history(too_popular_.names);
  }
  counters_.history_pending = is_pending() ? 1 : 0;
  return {};
}

Result<void> HistoryKeeper::follow_filter() {
  recorded_ = HistoryScope::of(filter_.terms());
  wanted_ = recorded_.listed(options_.listed_collections);
  wanted_.collections = wanted_.collections.without(too_popular_);
  if (job_) {
    job_->scope.narrow(recorded_);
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

std::optional<std::uint64_t> HistoryKeeper::covered_after(const HistoryScope& scope) const {
  return covered_.covers(scope) ? std::optional(covered_after_seq_) : std::nullopt;
}

Result<void> HistoryKeeper::begin(const RecordHost& host) {
  Work work = choose_work();
  std::erase_if(work.scope.accounts.names, std::not_fn(jss::is_did));
  const SpanRequest request{work.times,
                            !work.widens_coverage && work.refetched.contains(k_recorded_gaps),
                            covered_after(work.scope), host.name};
  VARVE_ASSIGN(const auto first_segment, first_segment_of(archive_));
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
  terms.first_segment = first_segment;
  job_ = std::make_unique<Job>(archive_, std::move(work), std::move(terms));
  Job& job = *job_;
  job.host = host.name;
  job.spans = std::move(spans);
  job.has_all_collections = job.scope.collections == wanted_.collections;
  job.only_gaps = request.only_gaps;
  if (has_lost && (job.only_gaps || position_.note().refetches_all())) {
    VARVE_ASSIGN(job.gaps, gaps_within(archive_, position_.note(), request, job.spans));
  }
  if (has_narrowed_filter_ && !job.gaps.empty()) {
    options_.notify(
        "warning: the gaps stay open, because this filter leaves out some of what was recorded; "
        "refetch them with the earlier filter, or accept them with `varve gaps`");
  }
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

Result<void> HistoryKeeper::close_gaps(const std::vector<SpannedGap>& gaps, const FetchedLog& log) {
  std::vector<std::string> ids;
  bool leaves_open = false;
  for (const SpannedGap& gap : gaps) {
    if (gap.span.since_us >= log.witnessed_since_us) {
      ids.push_back(gap.id);
    } else {
      leaves_open |= gap.is_open;
    }
  }
  if (leaves_open && log.unwitnessed) {
    options_.notify("warning: a gap stays open: " + log.unwitnessed->text());
  }
  if (ids.empty()) {
    return {};
  }
  return archive_.mark_refetched(ids);
}

Result<void> HistoryKeeper::finish() {
  const Job& job = *job_;
  if (job.widens_coverage) {
    VARVE_TRY(widen_coverage(job.scope));
  } else if (options_.history && !job.diff.terms.is_partial) {
    repaired_seq_ = job.diff.terms.last_seq;
  }
  const bool is_done = !job.only_gaps || !gap_refusal_;
  if (is_done && !has_narrowed_filter_ && job.outcome && job.outcome->is_complete) {
    VARVE_TRY(close_gaps(job.gaps, *job.outcome));
  }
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

Flow<> HistoryKeeper::advance(const RecordHost& host, bool is_live) {
  const bool may_retry = world_.steady_us() >= not_before_us_;
  if (job_ && job_->state == Job::State::paused && may_retry) {
    job_->state = Job::State::waiting;
  }
  abandon_order_if_outdated();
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
    if (counters_.history_pending != 0 && !is_pending()) {
      counters_.history_pending = 0;  // retention has removed an order's gap
    }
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

}  // namespace varve::serve
