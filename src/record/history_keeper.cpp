// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history_keeper.hpp"

#include <fmt/format.h>

#include <cerrno>

#include "base/interrupt.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/state/tombstones.hpp"
#include "record/history_diff.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_incomplete_accounts = "incomplete";
// In the note's list, so that any later run finishes what --history has begun.
constexpr const char* k_added_scope = "added accounts or collections";
// Of a run that ends by itself.
constexpr unsigned k_max_history_failures = 5;
// The pause after a failure doubles, to about eight minutes.
constexpr unsigned k_max_pause_doublings = 10;

}  // namespace

struct HistoryKeeper::Job {
  enum class State : std::uint8_t { waiting, fetching, compared };

  Job(RecordedArchive& archive, HistoryDiff::Terms terms)
      : scope(terms.scope), changed(archive.make_table()), diff(archive, std::move(terms)) {}

  std::string host;
  HistoryScope scope;  // what the filter has included ever since the job began
  std::set<std::string> refetched;
  bool widens_coverage = true;
  bool has_all_collections = true;
  jss::MaxTable changed;  // the subjects and the ended accounts of the stream's rows
  Result<void> watched;
  std::uint64_t records = 0;
  std::uint64_t deletes = 0;

  // The task owns these until the state is `compared`.
  std::optional<Subscriber> server;
  HistoryDiff diff;
  Result<FetchedLog> outcome;

  std::atomic<State> state = State::waiting;
  std::atomic<bool> is_cancelled = false;
  std::shared_ptr<void> task;  // last, so that it ends first

  void fetch(RecordWorld& world, const RecordOptions& options, std::uint64_t known_seq) {
    if (state != State::waiting) {
      return;
    }
    state = State::fetching;
    const base::Interruptible never(false);  // every step polls `is_cancelled`
    try {
      outcome = fetch_history(world, *server, options, diff.terms.scope, known_seq,
                              [this](const jss::Event& row) { return diff.add_fetched(row); });
      if (const auto compared =
              outcome ? diff.compare(*outcome, server->remote().interrupted) : Result<void>();
          !compared) {
        outcome = std::unexpected(compared.error());
      }
    } catch (const std::bad_alloc&) {
      outcome = fail_errno(ENOMEM, "record", host);
    }
    state = State::compared;
  }

  void watch(const jss::Event& row) {
    if (watched && scope.includes(row)) {
      watched = changed.raise(subject_hash(row), {1, 0});
      if (watched && jss::ends_account(row.kind, row.payload)) {
        watched = changed.raise(account_hash(row), {1, 0});
      }
    }
  }
};

Result<void> check_refetch(const RecordOptions& options, const FeedFilter& filter) {
  const NameSet accounts = HistoryScope::of(filter.terms()).accounts;
  for (const std::string& name : options.refetch) {
    if (name != jss::k_all_accounts && name != k_incomplete_accounts &&
        !(jss::is_did(name) && accounts.includes(name))) {
      return fail(ErrorCode::invalid_argument, "refetch",
                  fmt::format("--refetch '{}': expected all, incomplete, or the DID of an account "
                              "that is being recorded",
                              name));
    }
  }
  return {};
}

HistoryKeeper::HistoryKeeper(RecordWorld& world, RecordedArchive& archive, FeedPosition& position,
                             const FeedFilter& filter, const RecordOptions& options,
                             RecordCounters& counters)
    : world_(world),
      archive_(archive),
      position_(position),
      filter_(filter),
      options_(options),
      counters_(counters) {}

HistoryKeeper::~HistoryKeeper() { cancel(); }

void HistoryKeeper::cancel() {
  position_.watch(nullptr);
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
  return job_ || !position_.note().refetch.empty() ||
         (options_.history && (!is_covered_ || !incomplete_accounts(repaired_seq_).empty()));
}

Result<void> HistoryKeeper::load() {
  const HistoryScope everything = HistoryScope::of({});
  wanted_ = HistoryScope::of(filter_.terms());
  VARVE_ASSIGN(const auto stored, read_covered_scope(archive_, counters_.last_seq));
  HistoryScope scope = covered_ = stored.value_or(everything);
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
    VARVE_TRY(position_.change_note([this](jss::RecordNote& changed) {
      for (const std::string& name : options_.refetch) {
        changed.refetch.merge(name == k_incomplete_accounts ? incomplete_accounts(0)
                                                            : std::set{name});
      }
    }));
  }
  if ((options_.history || !note.refetch.empty()) && !options_.keep.empty()) {
    options_.notify(
        "warning: --keep also removes fetched history, which is not fetched again; to keep all "
        "live records, use only --compact-every");
  }
  return set_covered(std::move(scope));
}

Result<void> HistoryKeeper::set_covered(HistoryScope scope) {
  scope.narrow(wanted_);
  if (scope != covered_) {
    VARVE_TRY(write_covered_scope(archive_, scope, counters_.last_seq));
    covered_ = std::move(scope);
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
  return set_covered(covered_);
}

Result<void> HistoryKeeper::begin(const RecordHost& host) {
  std::set<std::string> refetched = position_.note().refetch;
  const bool adds = (options_.history || refetched.contains(k_added_scope)) && !is_covered_;
  const bool takes_all = refetched.contains(jss::k_all_accounts) || (adds && covered_.empty());
  HistoryScope scope = wanted_;
  if (!takes_all && adds) {
    // One side grows at a time, so that the covered scope stays a product of two sets.
    const NameSet collections = wanted_.collections.without(covered_.collections);
    scope = collections.empty()
                ? HistoryScope{wanted_.accounts.without(covered_.accounts), wanted_.collections}
                : HistoryScope{covered_.accounts, collections};
    refetched.clear();
  } else if (!takes_all) {
    refetched.merge(incomplete_accounts(options_.history ? repaired_seq_ : UINT64_MAX));
    scope.accounts.narrow({false, {refetched.begin(), refetched.end()}});
  }
  std::erase_if(scope.accounts.names, std::not_fn(jss::is_did));
  job_ = std::make_unique<Job>(
      archive_, HistoryDiff::Terms{scope, counters_.last_seq, position_.note().incomplete});
  Job& job = *job_;
  job.host = host.name;
  job.refetched = std::move(refetched);
  job.widens_coverage = takes_all || adds;
  job.has_all_collections = scope.collections == wanted_.collections;
  if (scope.empty()) {
    return finish();  // those accounts are no longer recorded
  }
  if (adds) {
    VARVE_TRY(
        position_.change_note([](jss::RecordNote& note) { note.refetch.insert(k_added_scope); }));
  }
  StreamAddress address = host.subscriber.address();
  address.legacy = false;  // that stream leaves out resyncs
  address.version_given = true;
  RemoteOptions remote = host.subscriber.remote();
  remote.interrupted = [&job] { return job.is_cancelled.load(); };
  remote.attempts = RemoteOptions().attempts;
  remote.max_wait = RemoteOptions().max_wait;
  job.server.emplace(world_, std::move(address), std::move(remote), options_);
  position_.watch([&job](const jss::Event& row) { job.watch(row); });
  VARVE_ASSIGN(job.task, world_.repeat([this, &job, seq = position_.seq().value_or(0)] {
    job.fetch(world_, options_, seq);
  }));
  return {};
}

Result<void> HistoryKeeper::append_block() {
  Job& job = *job_;
  VARVE_TRY(job.outcome);
  VARVE_TRY(job.watched);
  VARVE_ASSIGN(const auto block, job.diff.changes.next());
  if (block.empty()) {
    options_.notify(fmt::format("fetched the history of {}: added {} record{} and deleted {}",
                                job.diff.terms.scope.text(), job.records,
                                job.records == 1 ? "" : "s", job.deletes));
    if (job.diff.fetched == 0) {
      options_.notify("warning: the server has no event of " + job.diff.terms.scope.text());
    }
    if (!job.outcome->is_complete) {
      options_.notify("warning: " + job.host +
                      " lacks some of its earlier events, so the history may be incomplete");
    }
    if (job.diff.unknown_records != 0) {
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
    if (change.high == 0 && (end.high == 0 || !jss::is_commit(row.kind)) &&
        job.scope.includes(row) && filter_.rows().wants_kind(row.kind)) {
      rows.push_back(row);
      job.records += jss::is_materialization(row.kind) ? 1U : 0U;
      job.deletes += is_kind(row.kind, jss::Kind::remove) ? 1U : 0U;
    }
  }
  return position_.append_unplaced(rows);
}

Result<void> HistoryKeeper::finish() {
  const Job& job = *job_;
  if (job.widens_coverage) {
    HistoryScope scope = covered_;
    scope.accounts.add(job.scope.accounts);
    scope.collections.add(job.scope.collections);
    VARVE_TRY(set_covered(std::move(scope)));
  } else if (options_.history) {
    repaired_seq_ = job.diff.terms.last_seq;
  }
  VARVE_TRY(position_.change_note([&](jss::RecordNote& note) {
    std::erase_if(note.refetch, [&](const std::string& name) {
      return name == k_added_scope ? is_covered_ : job.refetched.contains(name);
    });
    std::erase_if(note.incomplete, [&](const jss::IncompleteAccount& one) {
      return job.has_all_collections && job.scope.accounts.includes(one.did) &&
             std::ranges::count(job.diff.repaired, one) != 0;
    });
  }));
  failures_ = 0;
  cancel();
  return {};
}

Flow<> HistoryKeeper::advance(const RecordHost& host) {
  if (job_ && job_->host != host.name) {
    cancel();
  }
  const bool is_due = job_ ? job_->state == Job::State::compared
                           : is_pending() && world_.steady_us() >= not_before_us_;
  if (!is_due || position_.at_limit()) {
    return {};
  }
  counters_.history_pending = 1;
  Result<void> done = job_ ? append_block() : begin(host);
  if (done) {
    return {};
  }
  const bool has_appended = job_->state == Job::State::compared && job_->outcome;
  cancel();
  Error& error = done.error();
  error.message = "the history cannot be fetched: " + error.message;
  if ((++failures_ >= k_max_history_failures || !is_transient(error)) &&
      options_.ends_by_itself()) {
    return turn(Cause::fatal, std::move(error));
  }
  const std::int64_t pause_us = in_us(host.subscriber.remote().first_pause)
                                << std::min(failures_, k_max_pause_doublings);
  not_before_us_ = world_.steady_us() + pause_us;
  if (has_appended) {
    return std::unexpected(std::move(error));  // a rewind in progress may have lost its index
  }
  options_.notify(fmt::format("warning: {}; retrying in {} s", error.text(), pause_us / 1'000'000));
  return {};
}

}  // namespace varve::serve
