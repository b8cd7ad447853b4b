// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/feed.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "feed/app_defaults.hpp"
#include "feed/damaged_bytes.hpp"
#include "feed/round.hpp"
#include "feed/tables.hpp"
#include "model/repair_advice.hpp"
#include "record/accounts/account_search.hpp"
#include "record/stream/stream_address.hpp"
#include "varve/repair.hpp"

namespace varve::feed {

namespace {

constexpr std::int64_t k_recent_repairs_us = serve::in_us(std::chrono::hours(24));
constexpr std::int64_t k_full_disk_pause_us = serve::in_us(std::chrono::seconds(10));

// A repair names its original after the time, which so shows that the original is the feed's own.
class StoppedClock final : public io::Environment {
 public:
  explicit StoppedClock(io::Environment& machine) : machine_(machine), now_ns_(machine.now_ns()) {}

  std::int64_t now_us() override { return now_ns_ / 1000; }
  std::int64_t now_ns() override { return now_ns_; }
  void random(std::span<std::byte> out) override { machine_.random(out); }
  std::uint64_t process_id() override { return machine_.process_id(); }
  std::int64_t monotonic_ns() override { return machine_.monotonic_ns(); }

 private:
  io::Environment& machine_;
  std::int64_t now_ns_;
};

class Supervisor {
 public:
  Supervisor(serve::RecordWorld& world, const FeedOptions& options,
             database::DatabaseObserver& observer, FeedCounters& counters)
      : world_(world), options_(options), observer_(observer), counters_(counters) {}

  Result<void> run() {
    for (std::optional<PartFault> fault = run_round(); fault;) {
      const Remedy remedy = judge_fault(facts_of(*fault));
      if (remedy == Remedy::stop) {
        return std::unexpected(std::move(fault->error));
      }
      if (remedy == Remedy::give_up) {
        return std::unexpected(returning_damage(fault->error));
      }
      if (stop_()) {
        break;  // the next run meets the fault again
      }
      fault = apply(remedy, fault->error);
      if (!fault && !stop_()) {
        fault = run_round();
      }
    }
    return {};
  }

 private:
  // A server, or a database that was down, can refuse a command only after its settings are stored.
  bool is_at_start(const PartFault& fault) const {
    const bool has_worked = fault.part == Part::exporter ? counters_.database.transactions != 0
                                                         : counters_.record.recorded != 0;
    return !has_worked;
  }

  // If a history has begun all the same, the recorder's note shows that at the next start.
  void undo_refused(const PartFault& fault, const std::optional<Note>& earlier,
                    Settings& settings) const {
    if (earlier && is_at_start(fault)) {
      const bool has_switched = settings.has_switched;
      settings = earlier->settings;
      settings.has_switched = has_switched;
    } else if (fault.error.reason == serve::k_max_accounts_reason) {
      settings.has_history =
          earlier ? earlier->settings.has_history : !options_.record.from.empty();
      settings.has_listings = earlier && earlier->settings.has_listings;
    }
  }

  std::optional<PartFault> run_round() {
    const std::optional<Note> earlier = read_note(world_.files, options_.archive);
    auto home = ArchiveHome::open(world_, options_);
    if (!home) {
      return PartFault{Part::preparation, std::move(home).error()};
    }
    for (const std::string& message : (*home)->messages) {
      if (said_.insert(message).second) {
        options_.record.notify(message);
      }
    }
    if ((*home)->has_lost_all_rows) {
      return PartFault{
          Part::check,
          fail(ErrorCode::damaged, "no-rows", "no row is left", options_.archive).error()};
    }
    auto fault = Round({world_, **home, options_, observer_, counters_}).run();
    if (fault && refuses_command(fault->error)) {
      std::ignore =
          (*home)->change_note([&](Note& note) { undo_refused(*fault, earlier, note.settings); });
    }
    return fault;
  }

  FaultFacts facts_of(const PartFault& fault) {
    std::erase_if(repaired_us_, [now_us = world_.steady_us()](std::int64_t time_us) {
      return now_us - time_us > k_recent_repairs_us;
    });
    return {.part = fault.part,
            .error = fault.error,
            .content = content_of(world_.files, options_.archive),
            .had_archive = fault.had_archive,
            .recent_repairs = static_cast<unsigned>(repaired_us_.size()),
            .ends_by_itself = options_.record.ends_by_itself()};
  }

  const std::string& place_of(const Error& error) const {
    return error.path.empty() ? options_.archive : error.path;
  }

  Error returning_damage(const Error& last) const {
    return fail(ErrorCode::damaged, "damage-returns",
                base::format("the archive is damaged again after {} repairs within a day ({}: {}); "
                             "check the disk, and whether another program changes these files, and "
                             "then start the command again",
                             k_max_recent_repairs, place_of(last), last.reason),
                options_.archive)
        .error();
  }

  // Returns the fault that the remedy itself has met.
  std::optional<PartFault> apply(Remedy remedy, const Error& error) {
    const auto& notify = options_.record.notify;
    if (remedy == Remedy::wait_for_space) {
      if (counters_.record.disk_full.exchange(1) == 0) {
        notify("warning: " + error.text() + "; waiting for free space");
      }
      world_.wait(k_full_disk_pause_us, stop_);
      return std::nullopt;
    }
    const bool replaces = remedy == Remedy::replace_archive;
    // The error's own advice is for a person who has no such supervisor.
    notify(replaces ? base::format("warning: {}: the archive is lost; beginning a new one",
                                   options_.archive)
                    : base::format("warning: {}: found damage ({}); repairing the archive",
                                   place_of(error), error.reason));
    counters_.repairing = 1;
    Result<void> done = replaces ? replace_archive() : repair_archive();
    counters_.repairing = 0;
    if (!done) {
      return PartFault{replaces ? Part::preparation : Part::repair, std::move(done).error()};
    }
    repaired_us_.push_back(world_.steady_us());
    ++counters_.repairs;
    return std::nullopt;
  }

  Result<void> replace_archive() {
    VARVE_ASSIGN(const auto home, ArchiveHome::open(world_, options_));
    if (content_of(world_.files, options_.archive) != ArchiveContent::no_rows) {
      return {};
    }
    return set_remains_aside(home->directory(), world_.environment.now_us());
  }

  // The next ArchiveHome::open() removes the original, as it does after a crash.
  Result<void> repair_archive() {
    StoppedClock clock(world_.environment);
    {
      VARVE_ASSIGN(const auto home, ArchiveHome::open(world_, options_));
      VARVE_TRY(home->change_note([&](Note& note) { note.repair_us = clock.now_us(); }));
    }
    // Without backups there is nothing to restore, and what is lost is fetched again.
    RepairRequest request;
    request.consent = {.harm = true, .discard_newer = true, .unproven = false};
    request.skip_unreadable = false;
    request.files = &world_.files;
    request.environment = &clock;
    request.threads = options_.record.threads;
    try {
      const base::InterruptScope scope(stop_);
      VARVE_ASSIGN(const RepairReport report, repair(options_.archive, request));
      if (report.outcome == RepairOutcome::needs_consent) {
        return fail(
            ErrorCode::damaged, "consent",
            "the repair needs a decision; run `" + model::repair_command(options_.archive) + '`',
            options_.archive);
      }
      options_.record.notify(base::format(
          "{}: {}", options_.archive,
          report.original.empty()
              ? "the archive is intact now"
              : base::format("repaired the archive, and will fetch what it has lost; the damaged "
                             "bytes stay in its folder {}",
                             k_damaged_folder)));
    } catch (const base::Interrupted&) {
      return {};
    }
    VARVE_ASSIGN(const auto home, ArchiveHome::open(world_, options_));
    if (home->has_lost_all_rows) {
      return set_remains_aside(home->directory(), world_.environment.now_us());
    }
    return {};
  }

  serve::RecordWorld& world_;
  const FeedOptions& options_;
  database::DatabaseObserver& observer_;
  FeedCounters& counters_;
  // Between two rounds every wait polls this, so it also shows that the feed is alive.
  const std::function<bool()> stop_ = [this] {
    ++counters_.heartbeat;
    return options_.remote.interrupted && options_.remote.interrupted();
  };
  std::vector<std::int64_t> repaired_us_;  // steady times
  std::set<std::string> said_;             // about the settings
};

Result<void> check_refetch_request(const serve::RecordOptions& record) {
  if (std::ranges::count(record.refetch, "gaps") != 0) {
    return fail(ErrorCode::invalid_argument, "refetch",
                "a feed fetches its gaps by itself at each start; --refetch takes a DID, or all");
  }
  // Only then does the database know which rows the application has deleted.
  if (!record.refetch.empty() && !record.history) {
    return fail(ErrorCode::invalid_argument, "refetch",
                "--refetch asks the accounts' own servers, so it needs --history");
  }
  return {};
}

}  // namespace

Result<void> run(serve::RecordWorld& world, FeedOptions options,
                 database::DatabaseObserver& observer, FeedCounters& counters) {
  // A mistake in these must not leave an archive behind, or widen its stored filter.
  for (const std::string& url : options.urls) {
    serve::RecordOptions unused = options.record;  // the recorder applies the address's query
    VARVE_TRY(serve::StreamAddress::parse(url, unused));
  }
  VARVE_TRY(choose_tables(options));
  counters.lexicon_fault = options.lexicon_fault ? 1 : 0;
  VARVE_TRY(apply_app_defaults(options));
  VARVE_TRY(check_refetch_request(options.record));
  std::erase_if(options.record.filters, [](const FilterTerm& term) { return term.name != "did"; });
  options.asked.database_lists_accounts = !options.record.filters.empty();
  options.asked.lists_accounts =
      options.asked.database_lists_accounts || !options.record.did_file.empty();
  options.asked.fetches_history = options.record.history;
  options.database.notes_deliveries = options.record.history;
  options.database.has_bluesky_history =
      options.record.history && options.record.listed_collections.empty();
  options.database.source.path = options.archive;
  VARVE_TRY(check_filter(world, options));

  std::shared_ptr<void> ticker;
  if (options.record.tick) {
    VARVE_ASSIGN(ticker, world.repeat(std::exchange(options.record.tick, nullptr)));
  }
  VARVE_TRY(Supervisor(world, options, observer, counters).run());
  // Nobody asks /healthz about such a run.
  if (options.lexicon_fault && options.record.ends_by_itself()) {
    return std::unexpected(*options.lexicon_fault);
  }
  return {};
}

}  // namespace varve::feed
