// SPDX-License-Identifier: MIT OR Apache-2.0
// A month of recording on a stepped clock, from three hosts that keep failing. The oracle is the
// accounts' true repositories; an account that no host resyncs must also have each event once.
// VARVE_RECORD_SEEDS sets the number of months, VARVE_RECORD_SEED
// the first seed, and VARVE_RECORD_LOG prints the recorder's messages. VARVE_RECORD_EVENTS prints
// the streams.
#include <gtest/gtest.h>

#include <format>
#include <map>
#include <print>
#include <set>

#include "jss/commands/set_aside.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/scan_events.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/record_note.hpp"
#include "tests/record/simulated_network.hpp"

namespace varve::serve::test {
namespace {

constexpr std::int64_t k_month_keep_us = 10 * k_day;
// The recorder is off for longer than any host remembers, and the hosts are calm when it returns.
constexpr std::int64_t k_off_from_us = k_month_start_us + 16 * k_day;
constexpr std::int64_t k_off_until_us = k_off_from_us + 9 * k_day / 2;

class Month final : public SimulatedNetwork {
 public:
  // `drifts`: hosts miss commits, resync accounts and limit their replays.
  Month(std::uint64_t seed, bool drifts) : SimulatedNetwork(seed), drifts_(drifts) {
    using Version = SimulatedHost::Version;
    hosts_.emplace_back(truth_, Version::v2_with_archive, 1, 0);
    hosts_.emplace_back(truth_, Version::v2, 7'000'000, 9 * k_minute);
    hosts_.emplace_back(truth_, Version::legacy, 1, -7 * k_minute);
    for (SimulatedHost& host : hosts_) {
      host.limits_replays = drifts;
      host.dice.seed(3 * seed + static_cast<std::uint64_t>(host.version));
    }
  }

  // As a service manager: starts the recorder again after each kill.
  void run() {
    while (now() < k_month_end_us && !testing::Test::HasFailure()) {
      while (is_off()) {
        nap({});
      }
      RecordCounters counters;
      RemoteOptions remote;
      remote.interrupted = [this] {
        return is_off() || now() >= k_month_end_us || testing::Test::HasFailure();
      };
      const Result<void> outcome = record(*this, {"http://host0", "http://host1", "http://host2"},
                                          "/feed", remote, options(), counters);
      const bool was_killed = killing_ && disk.faults_met() != 0;
      ASSERT_TRUE(outcome || was_killed) << outcome.error().text();
      seen["kills"] += was_killed ? 1 : 0;
      seen["switches"] += counters.switches;
      seen["backfilled rows"] += counters.backfilled;
      seen["removed segments"] += counters.segments_removed;
      seen["rejected events"] += counters.rejected;
      killing_ = false;
      disk.set_fault(std::nullopt);
    }
    seen["jumps"] = jumps_;
    for (const SimulatedHost& host : hosts_) {
      seen["dropped replays"] += host.dropped_replays;
    }
  }

  void nap(std::chrono::microseconds /*time*/) override {
    clock.advance_ns(k_month_step_us * 1000);
    produce();
    disturb();
    const bool is_midnight = (now() - k_month_start_us) % k_day == 0;
    for (SimulatedHost& host : hosts_) {
      host.step(now());
      EXPECT_TRUE(!is_midnight || host.seal());
    }
    for (const auto& task : tasks_) {
      task();
    }
    if (is_midnight) {
      check_archive();
    }
  }

 private:
  bool is_off() { return now() >= k_off_from_us && now() < k_off_until_us; }
  RecordOptions options() {
    RecordOptions out;
    out.from.time_us = k_month_start_us - k_hour;
    out.allow_gap = true;
    out.keep.age = std::chrono::microseconds(k_month_keep_us);
    out.seal_age = std::chrono::hours(24);
    out.compact_every = std::chrono::hours(12);
    out.silence = std::chrono::minutes(5);
    out.rewind = std::chrono::minutes(30);
    out.window_rows = 48;
    out.threads = 1;
    out.notify = [this](const std::string& message) {
      if (month_setting("VARVE_RECORD_LOG", 0) != 0) {
        std::print("{:.3f}: {}\n", static_cast<double>(now() - k_month_start_us) / k_day, message);
      }
      for (const char* part :
           {"has sent no event", "segment expires", "server answered", "may be unfinished"}) {
        seen[part] += message.contains(part) ? 1 : 0;
      }
      if (message.contains("continuing without them")) {
        note_gap();
      }
    };
    return out;
  }

  void add_event(TrueEvent::Oddity oddity) {
    const std::size_t index = truth_.size();
    std::size_t& account = accounts_.at(below(accounts_.size()));
    TrueEvent event{now(), Kind::create, account, index, oddity};
    const std::size_t roll = oddity == TrueEvent::Oddity::none ? below(100) : 99;
    const std::size_t earlier = index - std::min(index, 1 + below(roll % 2 == 0 ? 4 : 300));
    if (roll < 25 && earlier < index && truth_[earlier].has_record() &&
        !truth_[earlier].superseded_by) {
      event = {now(), roll < 10 ? Kind::update : Kind::remove, truth_[earlier].account,
               truth_[earlier].path};
      truth_[earlier].superseded_by = index;
    } else if (roll >= 25 && roll < 30) {
      event.kind = Kind::identity;
    } else if (roll == 30) {
      event.kind = Kind::account_deletion;
      for (TrueEvent& other : truth_) {
        if (other.account == account && other.has_record() && !other.superseded_by) {
          other.superseded_by = index;
        }
      }
      account = 100 + index;
    }
    truth_.push_back(event);
  }

  // Keeps the repository small, and changes its records often.
  void add_drifting_commit() {
    const std::size_t index = truth_.size();
    TrueEvent event{now(), Kind::create, k_first_drifting + below(k_drifting_accounts), index};
    std::vector<TrueEvent*> live;
    for (TrueEvent& other : truth_) {
      if (other.account == event.account && other.has_record() && !other.superseded_by) {
        live.push_back(&other);
      }
    }
    if (const std::size_t roll = below(10); roll < live.size()) {
      TrueEvent& changed = *live[below(2) == 0 ? roll : live.size() - 1];
      changed.superseded_by = index;
      event.kind = below(3) == 0 ? Kind::update : Kind::remove;
      event.path = changed.path;
    }
    truth_.push_back(event);
  }

  void produce() {
    using Oddity = TrueEvent::Oddity;
    if (drifts_ && once_per(40 * k_minute)) {
      add_drifting_commit();
    }
    if (now() >= next_event_us_) {
      next_event_us_ = now() + static_cast<std::int64_t>(2 + below(3)) * k_month_step_us;
      const std::size_t roll = below(30);
      add_event(roll == 0 ? Oddity::fraction : roll == 1 ? Oddity::wrong_cid : Oddity::none);
    }
    for (int n = 0; now() == k_month_start_us + 5 * k_day && n < 120; ++n) {
      add_event(Oddity::wrong_cid);
    }
  }

  void disturb() {
    const bool is_calm = now() < k_month_start_us + k_hour || now() > k_month_end_us - k_day ||
                         (now() > k_off_from_us - k_day / 2 && now() < k_off_until_us + k_day / 2);
    if (full_until_us_ != 0 && now() >= full_until_us_) {
      full_until_us_ = 0;
      disk.set_fault(std::nullopt);
    }
    if (is_calm) {
      return;
    }
    for (SimulatedHost& host : hosts_) {
      const bool legacy = host.version == SimulatedHost::Version::legacy;
      if (host.trouble == Trouble::none && once_per(host.is_resyncing() ? k_hour : 14 * k_hour)) {
        host.trouble = static_cast<Trouble>(1 + below(3));
        host.trouble_until_us = now() + some_hours(10);
      } else if (host.trouble == Trouble::none && legacy && once_per(k_hour)) {
        host.trouble = Trouble::jumps;
        host.trouble_until_us = now() + some_hours(2);
      } else if (!legacy && once_per(k_day)) {
        host.crash(1 + below(below(3) == 0 ? 30 : 6));
        ++seen["crashes"];
      }
    }
    // After a kill nothing more reaches the disk, whichever call it interrupts.
    if (!killing_ && full_until_us_ == 0 && once_per(k_day)) {
      killing_ = true;
      disk.set_fault(io::Fault{below(30), io::FaultKind::io_error, true, io::k_changing_calls});
    } else if (!killing_ && full_until_us_ == 0 && once_per(3 * k_day)) {
      full_until_us_ = now() + some_hours(4);
      disk.set_fault(
          io::Fault{0, io::FaultKind::short_write, true, io::mask_of(io::CallKind::write)});
    }
  }

  void note_gap() {
    std::size_t oldest = truth_.size();
    for (const SimulatedHost& host : hosts_) {
      const auto kept = std::span(host.log).subspan(host.oldest());
      const auto is_event = [](const SimulatedHost::Row& row) { return !row.resync_rev; };
      oldest = std::min(oldest, std::ranges::find_if(kept, is_event)->index);
    }
    lost_before_ = oldest;
    ++seen["gaps"];
    EXPECT_GE(now(), k_off_until_us) << "a false gap";
    EXPECT_LT(now(), k_off_until_us + k_day / 2) << "a false gap";
  }

  struct Copies {
    std::vector<std::uint64_t> seqs;
    unsigned set_aside = 0;
  };

  // Applies a row to the recorded repositories, and returns its account.
  std::size_t fold(const jss::Event& row) {
    const std::size_t account = std::stoull(std::string(row.did.substr(row.did.find('u') + 1)));
    auto& records = repositories_[account];
    if (jss::ends_account(row.kind, row.payload)) {
      records.clear();
    } else if (jss::is_materialization(row.kind)) {
      records[std::string(row.rkey)] = std::stoull(std::string(row.rev));
    } else {
      records.erase(std::string(row.rkey));
    }
    last_account_ = account;
    return account;
  }

  // Compares the recorded state with each change that the recorder could have had.
  void check_repositories(const io::Directory& directory, std::int64_t settled_us) {
    const auto is_due = [&](std::size_t index) {
      const TrueEvent& event = truth_[index];
      return event.time_us < settled_us && (event.was_sent || !event.was_missed) &&
             (index >= lost_before_ || event.time_us < k_off_from_us - k_hour);
    };
    const auto incomplete = jss::read_record_note(directory).value().incomplete;
    for (std::size_t index = 0; index < truth_.size(); ++index) {
      const TrueEvent& event = truth_[index];
      if (!event.has_record() || event.oddity == TrueEvent::Oddity::wrong_cid) {
        continue;
      }
      const auto& records = repositories_[event.account];
      const auto found = records.find(std::format("k{}", event.path));
      if (const auto next = event.superseded_by) {
        EXPECT_FALSE(found != records.end() && !truth_[*next].has_record() && is_due(*next))
            << "record " << event.path << " is live, although event " << *next << " deleted it";
        continue;
      }
      // The archive may end in the middle of a resync.
      const bool is_excused =
          (is_drifting(event.account) && event.account == last_account_) ||
          std::ranges::count(incomplete, std::format("did:plc:u{}", event.account),
                             &jss::IncompleteAccount::did) != 0;
      if (is_due(index) && event.time_us > now() - k_month_keep_us + k_hour && !is_excused) {
        EXPECT_TRUE(found != records.end() && found->second >= index)
            << "record " << event.path << " of account " << event.account << " lacks event "
            << index;
        seen["resynced records checked"] += is_drifting(event.account) ? 1 : 0;
      }
    }
  }

  std::map<std::size_t, Copies> read_archive(const io::Directory& directory) {
    std::map<std::size_t, Copies> copies;
    repositories_.clear();
    std::map<std::size_t, std::size_t> last_of_path;
    const auto view = jss::format().open(disk, "/feed", {}).value();
    ScanRequest request;
    request.threads = 1;
    FindingList findings;
    std::uint64_t last_seq = 0;
    const auto take = [&](std::span<const jss::Event> rows) -> Result<bool> {
      for (const jss::Event& row : rows) {
        EXPECT_GT(row.seq, std::exchange(last_seq, row.seq));
        if (is_drifting(fold(row))) {
          continue;
        }
        const std::size_t index = std::stoull(
            std::string(row.rev.empty() ? jss::MarkerBody::read(row.payload).time : row.rev));
        copies[index].seqs.push_back(row.seq);
        EXPECT_GE(index, std::exchange(last_of_path[truth_.at(index).path], index))
            << "an older change of a record follows a newer one";
      }
      return true;
    };
    EXPECT_TRUE(jss::scan_events(*view, request, findings, take));
    EXPECT_TRUE(jss::read_set_aside(directory, [&](std::string_view line) {
      if (line.ends_with("}}")) {  // a full disk may cut a line
        ++copies[std::stoull(std::string(line.substr(line.find(R"("rev":")") + 7)))].set_aside;
      }
      return Result<void>();
    }));
    return copies;
  }

  // Runs once per day, which is two compaction periods.
  void check_archive() {
    if (now() > k_off_from_us && now() < k_off_until_us + k_day) {
      yesterday_.clear();
      return;
    }
    SCOPED_TRACE(std::format("day {}", (now() - k_month_start_us) / k_day));
    const auto directory = disk.open_directory("/feed").value();
    std::map<std::size_t, Copies> copies = read_archive(*directory);
    const std::vector<model::Gap> gaps = jss::read_gaps(*directory).value();
    const std::int64_t settled_us = now() - (now() == k_month_end_us ? k_hour : 3 * k_day / 2);
    check_repositories(*directory, settled_us);
    std::set<std::size_t> today;
    for (std::size_t index = 0; index < truth_.size(); ++index) {
      const TrueEvent& event = truth_[index];
      if (is_drifting(event.account)) {
        continue;
      }
      const Copies found = copies[index];
      const bool is_there = found.seqs.size() + found.set_aside != 0;
      EXPECT_TRUE(found.seqs.size() <= 1 && found.set_aside <= 1)
          << "event " << index << " of kind " << static_cast<int>(event.kind)
          << " is repeated, at seqs " << testing::PrintToString(found.seqs);
      // A segment expires with its last row, and one segment has the whole backlog.
      const bool is_backlog =
          event.time_us > k_off_from_us - 2 * k_day && event.time_us < k_off_until_us;
      EXPECT_FALSE(is_there && !is_backlog && event.time_us < now() - k_month_keep_us - 2 * k_day)
          << "event " << index << " has not expired";
      if (event.superseded_by && yesterday_.contains(*event.superseded_by)) {
        EXPECT_FALSE(is_there) << "event " << index << " was deleted, but is still stored"
                               << (found.seqs.empty() ? " aside" : " as a row");
        ++seen["deletions checked"];
      }
      if (is_there) {
        today.insert(index);
      } else if (!event.superseded_by && event.time_us < settled_us &&
                 event.time_us > now() - k_month_keep_us + k_hour) {
        const auto covers = [&](const model::Gap& gap) {
          constexpr std::int64_t k_skew_us = 15 * k_minute;
          return event.time_us >= gap.since_us.value() - k_skew_us &&
                 event.time_us <= gap.until_us.value() + k_skew_us;
        };
        EXPECT_TRUE(index < lost_before_ && std::ranges::any_of(gaps, covers))
            << "event " << index << " of day "
            << static_cast<double>(event.time_us - k_month_start_us) / k_day << " is lost";
      }
    }
    yesterday_ = std::move(today);
    std::set<std::string> tails;
    for (const std::string& path : disk.paths("/feed")) {
      if (path.contains("lost+found/") && !path.ends_with('/')) {
        EXPECT_FALSE(tails_.contains(path)) << path << " outlived two compactions";
        tails.insert(path);
      }
    }
    tails_ = std::move(tails);
  }

  bool drifts_;
  // As recorded: the revision of each live record, by account and key.
  std::map<std::size_t, std::map<std::string, std::size_t>> repositories_;
  std::size_t last_account_ = 0;
  std::array<std::size_t, 8> accounts_{0, 1, 2, 3, 4, 5, 6, 7};
  std::int64_t next_event_us_ = 0;
  bool killing_ = false;
  std::int64_t full_until_us_ = 0;
  std::size_t lost_before_ = 0;  // when a gap was recorded, no host had an earlier event
  std::set<std::size_t> yesterday_;
  std::set<std::string> tails_;
};

TEST(RecordMonth, NeedsNoPersonAndLosesOnlyWhatNoHostHad) {
  const std::uint64_t first = month_setting("VARVE_RECORD_SEED", 1);
  std::map<std::string, std::uint64_t> seen;
  for (std::uint64_t seed = first;
       seed < first + month_setting("VARVE_RECORD_SEEDS", 1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    Month month(seed, true);
    month.run();
    for (const auto& [what, count] : month.seen) {
      seen[what] += count;
    }
  }
  for (const char* what :
       {"kills", "switches", "backfilled rows", "removed segments", "jumps", "rejected events",
        "crashes", "gaps", "deletions checked", "segment expires", "has sent no event",
        "server answered", "may be unfinished", "dropped replays", "resynced records checked"}) {
    EXPECT_GT(seen[what], 0U) << what;
    std::print("{}: {}\n", what, seen[what]);
  }
}

// 74: a host's late times precede an event that overtook others. 77: a reordered replay begins
// before the window. 104: a crash puts an event that is rejected at the seq of the last row.
TEST(RecordMonth, RareReorderingsRepeatNothing) {
  for (const std::uint64_t seed : {74U, 77U, 104U}) {
    SCOPED_TRACE(std::format("seed {}", seed));
    Month(seed, false).run();
  }
}

}  // namespace
}  // namespace varve::serve::test
