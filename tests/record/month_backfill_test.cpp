// SPDX-License-Identifier: MIT OR Apache-2.0
// A month of `record --from 1 --did-file F --history`. Each host begins with its own download of
// the accounts, at its own time and in its own order. The first host fails during the backfill, in
// every third month for good. Accounts are added, removed and added again, amid kills, outages,
// crashes and resyncs. After each calm period, every listed account must equal its true repository.
// The variables are those of month_test.cpp.
#include <gtest/gtest.h>

#include <format>
#include <numeric>
#include <print>
#include <set>

#include "jss/read/scan_events.hpp"
#include "jss/state/tombstones.hpp"
#include "tests/record/simulated_network.hpp"

namespace varve::serve::test {
namespace {

class BackfillMonth final : public SimulatedNetwork {
 public:
  explicit BackfillMonth(std::uint64_t seed) : SimulatedNetwork(seed), loses_first_(seed % 3 == 0) {
    for (std::size_t account = 0; account < k_accounts; ++account) {
      for (std::size_t left = k_kept_records + below(5); left != 0; --left) {
        live_[account].push_back(truth_.size());
        truth_.push_back({now() - 99 * k_day, Kind::create, account, truth_.size()});
      }
      if (account < 4 || below(3) != 0) {
        listed_.insert(account);
      }
    }
    for (Download& download : downloads_) {
      hosts_
          .emplace_back(truth_, SimulatedHost::Version::v2_with_archive, 1,
                        static_cast<std::int64_t>(below(20'000'000)))
          .dice.seed(dice_());
      download = {now() + some_hours(below(2) == 0 ? 1 : 24), std::vector<std::size_t>(k_accounts)};
      std::iota(download.accounts.begin(), download.accounts.end(), 0U);
      std::ranges::shuffle(download.accounts, dice_);
    }
  }

  void run() {
    write_list();
    for (const std::int64_t start_us = now() + k_bootstrap_us + some_hours(48); now() < start_us;) {
      nap({});
    }
    run_once(1 + below(below(4) == 0 ? 200 : 60));
    hosts_[0].trouble = Trouble::outage;
    hosts_[0].trouble_until_us = loses_first_ ? INT64_MAX : now() + k_hour + some_hours(6);
    is_recording_ = true;
    while (!is_over()) {
      run_once(below(2) == 0 ? std::nullopt : std::optional(1 + below(100)));
    }
  }

  void nap(std::chrono::microseconds /*time*/) override {
    clock.advance_ns(k_month_step_us * 1000);
    const std::int64_t left_us = (k_month_end_us - now()) % k_period_us;
    if (left_us > k_day / 4 || !is_recording_) {
      produce();
    }
    for (std::size_t at = 0; at < hosts_.size(); ++at) {
      Download& download = downloads_.at(at);
      if (download.accounts.empty()) {
        hosts_[at].step(now());
        EXPECT_TRUE(left_us % k_day != 0 || hosts_[at].seal());
      } else if (now() >= download.start_us) {
        hosts_[at].download(download.accounts.back(), now());
        download.accounts.pop_back();
        EXPECT_TRUE(!download.accounts.empty() || hosts_[at].seal());
      }
    }
    if (is_recording_ && left_us > 3 * k_day / 2) {
      disturb();
    }
    for (const auto& task : tasks_) {
      task();
    }
    if (is_recording_ && left_us == 0) {
      check();
    }
  }

 private:
  static constexpr std::size_t k_accounts = 24;
  // Never deleted: a download has no row of an empty account, so nothing would show its deletions.
  static constexpr std::size_t k_kept_records = 2;
  static constexpr std::int64_t k_bootstrap_us = 30 * k_hour;
  static constexpr std::int64_t k_period_us = 6 * k_day;

  struct Download {
    std::int64_t start_us = 0;
    std::vector<std::size_t> accounts;  // that are left
  };

  bool is_over() { return now() >= k_month_end_us || testing::Test::HasFailure(); }

  void run_once(std::optional<std::uint64_t> limit) {
    RecordOptions options;
    options.from.seq = 1;
    options.did_file = "/dids";
    options.history = true;
    options.switch_source = loses_first_;
    options.limit = limit;
    options.seal_age = std::chrono::hours(72);
    options.compact_every = std::chrono::hours(72);
    options.silence = std::chrono::minutes(10);
    options.rewind = std::chrono::minutes(30);
    options.window_rows = 48;
    options.threads = 1;
    options.notify = [this](const std::string& message) {
      if (month_setting("VARVE_RECORD_LOG", 0) != 0) {
        std::print("{:.3f}: {}\n", static_cast<double>(now() - k_month_start_us) / k_day, message);
      }
      for (const char* part :
           {"can continue the backfill", "starting over", "fetched the history"}) {
        seen[part] += message.contains(part) ? 1 : 0;
      }
    };
    RemoteOptions remote;
    remote.interrupted = [this] { return is_over(); };
    RecordCounters counters;
    const Result<void> outcome = record(*this, {"http://host0", "http://host1", "http://host2"},
                                        "/feed", remote, options, counters);
    const bool was_killed = std::exchange(killing_, false) && disk.faults_met() != 0;
    ASSERT_TRUE(outcome || was_killed ||
                (limit && outcome.error().message.starts_with("the history")))
        << outcome.error().text();
    disk.set_fault(std::nullopt);
    seen["kills"] += was_killed ? 1 : 0;
    seen["switches"] += counters.switches;
    seen["restated rows"] += counters.restated;
  }

  void write_list() {
    std::string text;
    for (const std::size_t account : listed_) {
      text += std::format("did:plc:u{}\n", account);
    }
    const auto file = disk.open_file("/dids", io::OpenMode::create).value();
    EXPECT_TRUE(file->truncate(0) && file->write_at(base::as_bytes(text), 0));
  }

  void produce() {
    const std::size_t account = below(k_accounts);
    std::vector<std::size_t>& live = live_[account];
    if (!once_per(20 * k_minute) || live.empty()) {
      return;
    }
    const std::size_t index = truth_.size();
    TrueEvent event{now(), Kind::create, account, index};
    if (is_recording_ && below(1000) == 0) {
      event.kind = Kind::account_deletion;
      for (const std::size_t ended : std::exchange(live, {})) {
        truth_[ended].superseded_by = index;
      }
    } else if (const std::size_t at = k_kept_records + below(8); at < live.size()) {
      event.kind = below(3) == 0 ? Kind::update : Kind::remove;
      event.path = truth_[live[at]].path;
      truth_[live[at]].superseded_by = index;
      live.erase(live.begin() + static_cast<std::ptrdiff_t>(at));
    }
    if (event.has_record()) {
      live.push_back(index);
    }
    truth_.push_back(event);
  }

  void disturb() {
    const std::size_t account = below(k_accounts);
    for (SimulatedHost& host : hosts_) {
      if (host.trouble != Trouble::none) {
        continue;
      }
      if (once_per(host.is_resyncing() ? k_hour : k_day)) {
        host.trouble = below(3) == 0 ? Trouble::stall : Trouble::outage;
        host.trouble_until_us = now() + some_hours(6);
      } else if (once_per(4 * k_day)) {
        host.crash(1 + below(4));
      } else if (once_per(k_day) && !live_[account].empty()) {
        host.resync(account);
      }
    }
    if (killing_) {
      return;
    }
    if (once_per(12 * k_hour)) {
      if (listed_.insert(account).second) {
        ++seen[removed_.contains(account) ? "accounts added again" : "accounts added"];
      } else if (listed_.size() > 1) {
        removed_.insert(listed_.extract(account));
      }
      write_list();
    } else if (once_per(tasks_.size() > 2 ? k_hour : 2 * k_day)) {  // often during a fetch
      killing_ = true;
      disk.set_fault(io::Fault{below(30), io::FaultKind::io_error, true, io::k_changing_calls});
    }
  }

  void check() {
    using Repository = std::map<std::string, std::size_t>;  // the event that wrote each record
    std::map<std::string, Repository> recorded;
    const auto view = jss::format().open(disk, "/feed", {}).value();
    ScanRequest request;
    request.threads = 1;
    FindingList findings;
    EXPECT_TRUE(jss::scan_events(*view, request, findings, [&](std::span<const jss::Event> rows) {
      for (const jss::Event& row : rows) {
        Repository& records = recorded[std::string(row.did)];
        records.erase(std::string(row.rkey));
        if (jss::ends_account(row.kind, row.payload)) {
          records.clear();
        } else if (jss::is_materialization(row.kind)) {
          // {"n": INDEX}, where a number below 24 is part of its head.
          std::size_t& index = records[std::string(row.rkey)];
          for (const std::byte digit : row.payload.subspan(row.payload.size() == 4 ? 3 : 4)) {
            index = 256 * index + base::u8(digit);
          }
        }
      }
      return true;
    }));
    for (const std::size_t account : listed_) {
      Repository expected;
      for (const std::size_t index : live_[account]) {
        expected[std::format("k{}", truth_[index].path)] = index;
      }
      EXPECT_EQ(recorded[std::format("did:plc:u{}", account)], expected)
          << "account " << account << " on day " << (now() - k_month_start_us) / k_day;
      ++seen["repositories checked"];
    }
  }

  bool loses_first_;
  std::array<Download, 3> downloads_;
  std::map<std::size_t, std::vector<std::size_t>> live_;  // by account
  std::set<std::size_t> listed_;
  std::set<std::size_t> removed_;
  bool is_recording_ = false;
  bool killing_ = false;
};

TEST(RecordMonth, BackfillsAndAddedAccountsEqualTheTrueRepositories) {
  const std::uint64_t first = month_setting("VARVE_RECORD_SEED", 1);
  std::map<std::string, std::uint64_t> seen;
  for (std::uint64_t seed = first;
       seed < first + month_setting("VARVE_RECORD_SEEDS", 3) && !HasFailure(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    BackfillMonth month(seed);
    month.run();
    for (const auto& [what, count] : month.seen) {
      seen[what] += count;
    }
  }
  for (const char* what :
       {"kills", "switches", "can continue the backfill", "starting over", "fetched the history",
        "restated rows", "accounts added", "accounts added again", "repositories checked"}) {
    EXPECT_GT(seen[what], 0U) << what;
    std::print("{}: {}\n", what, seen[what]);
  }
}

// A filtered recorder connects while its host is stuck in a resync, and the host then fails.
TEST(RecordMonth, ASilenceDoesNotEndAResync) { BackfillMonth(79).run(); }

}  // namespace
}  // namespace varve::serve::test
