// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve feed` through kills, power failures, damage, a full disk, outages, a lost archive and a
// restored database. Nothing but a restart of the same command follows any of them.
// VARVE_LIFE_POSTGRES names a database that the lives may empty.
//
// Once a run has settled:
// - The tables equal the true repositories, except for the rows that the application has deleted.
// - A gap is open only if the server lacks events. The tables are then no older than before it.
// - In three of four lives, a copy that follows varve_changes equals the views (consumer.hpp).
// - Nothing lies beside the archive, and retention removes all segments and damaged bytes in time.
//
// With --history, the accounts have earlier records, and the stream's server often lacks events. No
// gap may then stay open once the servers answer, although one listed account is gone for ever.
//
// With a labeler, varve_labels has exactly its bans, although it has outages and loses labels, and
// the archive's copy of them is damaged.
//
// A rebuilt server has a bootstrap, and no event of the time before. The command then gains
// --switch-source. Without a history, that time must stay an open gap.
#include <gtest/gtest.h>

#include <array>
#include <cerrno>
#include <format>
#include <set>
#include <utility>

#include "feed/faults.hpp"
#include "feed/feed.hpp"
#include "feed/note.hpp"
#include "jss/codec/encode.hpp"
#include "jss/write/record_note.hpp"
#include "tests/life/feed/application.hpp"
#include "tests/life/feed/network.hpp"
#include "tests/life/life_plan.hpp"
#include "varve/jss.hpp"

namespace varve::test {
namespace {

constexpr const char* k_feed_archive = "/data/feed";
constexpr std::int64_t k_minute_ns = 60'000'000'000;
constexpr std::int64_t k_day_ns = 24 * 60 * k_minute_ns;

// The simulated stream is slow, so only a busy feed's blocks have many rows. One with a history is
// quiet too.
enum class FeedKind : std::uint8_t { busy, quiet, with_history, with_lexicon, with_labels };

class FeedLife final : public ProductLife, private database::DatabaseObserver {
 public:
  FeedLife(std::uint64_t seed, const std::string& url, FeedKind kind = FeedKind::busy,
           bool is_rebuilt = false)
      : ProductLife(seed), app_(*this, truth_, url), is_rebuilt_(is_rebuilt) {
    const bool has_history =
        kind == FeedKind::with_history || (kind == FeedKind::with_lexicon && seed % 2 == 0);
    options_.syncs_early = kind != FeedKind::busy;
    truth_.has_types = kind == FeedKind::with_lexicon;
    options_.urls = {"http://host"};
    options_.archive = app_.archive = k_feed_archive;
    options_.asked.index = false;  // the archive's life has the index
    options_.record.threads = 1;
    options_.record.window_rows = 64;
    options_.record.notify = [this](const std::string& message) { say(message); };
    if (!one_in(3)) {
      options_.asked.keep = {std::chrono::hours(4 + below(12)), {}};
    }
    if (has_history) {
      ask_for_history();
    } else if (one_in(8)) {
      pass(5, k_minute_ns);
      options_.record.from.seq = 1;
    }
    if (seed % 4 != 0 || kind == FeedKind::with_lexicon) {
      app_.consume_changes();
    }
    options_.database = app_.options;
    if (kind == FeedKind::with_lexicon) {
      options_.is_app = true;
      options_.record.accounts = AccountServers::options();
      options_.database.source.open.options["lexicon"] = app_.write_lexicon(0);
    }
    if (kind == FeedKind::with_labels) {
      options_.database.labelers = {LifeLabeler::k_did};
      options_.label_hosts.trusted_hosts = {LifeLabeler::k_host};
      options_.label_hosts.only_trusted = true;
    }
    network_.server.has_key = !has_history;
    must(disk.add_directory("/data"));
    settle();
    app_.handle_changes();
  }

  std::vector<Step> steps() override {
    const auto step = [this](void (FeedLife::*run)()) { return std::bind_front(run, this); };
    return {
        {"settle", 22, step(&FeedLife::settle)},
        {"short run", 8, [this] { run_for(1 + below(12)); }},
        {"crash", 12, step(&FeedLife::crash_feed)},
        {"harm", 12, [this] { sometimes_during_a_run([this] { harm(); }); }},
        {"lose archive", 3, [this] { sometimes_during_a_run([this] { lose_archive(); }); }},
        {"full disk", 4, step(&FeedLife::run_on_full_disk)},
        {"server outage", 3, step(&FeedLife::run_without_server)},
        {"database outage", 7, step(&FeedLife::run_without_database)},
        {"long outage", 6, step(&FeedLife::stay_down)},
        {"key", 3, [this] { network_.server.has_key = !may_lose_events_ || one_in(2); }},
        {"delete rows", 8, [this] { app_.delete_rows(); }},
        {"backup", 5, [this] { app_.back_up(); }},
        {"restore", 5, [this] { app_.restore(); }},
        {"flip a bit in a note", 4, step(&FeedLife::flip_bit_in_note)},
        {"rebuild server", is_rebuilt_ ? 6U : 0U, step(&FeedLife::rebuild_server)},
        {"lose listed rows", 0, step(&FeedLife::lose_listed_rows)},
        {"change lexicon", options_.is_app ? 14U : 0U, step(&FeedLife::change_lexicon)},
        {"add column", options_.is_app ? 2U : 0U, step(&FeedLife::add_column)},
        {"label", has_labeler() ? 30U : 0U, step(&FeedLife::issue_labels)},
        {"labeler outage", has_labeler() ? 4U : 0U, step(&FeedLife::run_without_labeler)},
        {"reset labeler", has_labeler() ? 4U : 0U,
         [this] { sometimes_during_a_run([this] { network_.labeler.reset(); }); }},
        {"harm labels", has_labeler() ? 4U : 0U, step(&FeedLife::harm_labels)},
    };
  }

  void check() override { app_.handle_changes(); }

  void finish() override {
    network_.server.has_key = true;
    pass(3, k_day_ns / 2);  // the daily check finds the damage that no reader has met
    settle();
    app_.handle_changes();
    const Printed verified = varve({"verify", k_feed_archive});
    VARVE_RULE(repair_works, verified.exit_code == 0, verified.text());
    judge_archive();
    if (options_.asked.keep ? options_.asked.keep->empty()
                            : options_.record.from.seq || options_.record.history) {
      return;  // it keeps everything
    }
    const std::vector<std::string> before = segments();
    for (int round = 0; round < 2; ++round) {
      pass(2, 4 * k_day_ns);
      settle();
      run_for(24);  // up to the next pass of retention
    }
    run_for(3);
    for (const std::string& path : files_below(k_feed_archive)) {
      const bool is_left = std::ranges::count(before, path) != 0 ||
                           path.contains("varve-damaged") || path.contains("lost+found");
      VARVE_RULE(
          model,
          !is_left || (has_lost_note_ && !options_.asked.keep && excuse("feed without its note")),
          "retention has left " + path);
    }
    note("bounded disk");
  }

  std::string state() override {
    std::string text = app_.text();
    for (const auto& [seq, row] : read_archive(disk, k_feed_archive)) {
      text += std::format("{}: {}\n", seq, row.identity());
    }
    for (const std::string& path : files_below("/data")) {
      const auto bytes = disk.get(path).value_or(std::vector<std::byte>());
      const bool is_note = path.contains(".json") && !path.contains("varve-damaged");
      text += path + ' ' + (is_note ? std::string(base::as_text(bytes)) : "\n");
    }
    return text;
  }

  // One process, which a signal stops once `is_done`. `meanwhile` gets the number of each wait.
  Result<void> run_feed(const std::function<bool(std::uint64_t naps)>& is_done,
                        const std::function<void(std::uint64_t naps)>& meanwhile = {}) {
    counters_.emplace();
    const std::uint64_t first_nap = network_.naps;
    bool is_stopped = false;
    network_.between_tasks = [&] {
      if (meanwhile) {
        meanwhile(network_.naps - first_nap);
      }
      is_stopped = is_stopped || is_done(network_.naps - first_nap);
    };
    options_.remote.interrupted = [&] { return is_stopped || disk.died(); };
    Result<void> done = feed::run(network_, options_, *this, *counters_);
    network_.between_tasks = nullptr;
    note_counters();
    return done;
  }

  // Runs until the feed has caught up and has had nothing to fetch for a while.
  void settle() {
    constexpr std::uint64_t k_max_naps = 600;
    constexpr std::uint64_t k_calm_naps = 7;
    const bool lists = options_.record.history;
    if (lists) {
      network_.accounts.recover();
      truth_.activate_all();
      truth_.stays_active = true;
    }
    const std::int64_t start_us = environment.now_us();
    std::uint64_t calm = 0;
    bool has_statuses = !lists;
    const auto is_settled = [&](std::uint64_t naps) {
      VARVE_RULE(
          repair_works, naps < k_max_naps,
          std::format("it does not settle; {} gap(s) are open", counters_->open_gaps.load()));
      // Only the stream has statuses, and a new archive begins at its live end.
      if (counters_->record.caught_up != 0 && !std::exchange(has_statuses, true)) {
        truth_.activate_all();
      }
      const bool is_calm =
          has_statuses && counters_->database.last_time_us > start_us &&
          counters_->record.history_pending == 0 &&
          counters_->record.missing_accounts <= 1 + truth_.stays_hidden &&  // one is gone
          counters_->record.failed_accounts == 0 && counters_->labels_behind_since_us == 0 &&
          (counters_->open_gaps == 0 || (network_.reach() != 0 && !lists));
      calm = is_calm ? calm + 1 : 0;
      return calm >= (counters_->open_gaps == 0 ? k_calm_naps : 4 * k_calm_naps);
    };
    must(run_feed(is_settled), "the feed");
    truth_.stays_active = false;
    network_.accounts.is_flaky = lists && one_in(3);
    const bool lacks_events = !lists && network_.reach() != 0 &&
                              truth_.events[network_.reach()].time_us >= app_.exact_us();
    const std::size_t listed = app_.listed_gaps();
    VARVE_RULE(repair_works, listed == 0 || lacks_events, "a gap stays open");
    VARVE_RULE(loss_is_told, listed == 0 || counters_->open_gaps != 0, "the metric hides a gap");
    note(listed == 0 ? "true tables" : "listed gap");
    app_.judge(counters_->database.last_time_us);
    if (has_labeler()) {
      app_.judge_labels(network_.labeler.bans(), start_us, environment.now_us());
    }
    for (const std::string& name : disk.paths("/data")) {
      const bool is_note = name.starts_with(".feed.varve-") && !name.contains('/');
      const bool is_inside = name.starts_with("feed/") && !name.contains(".before-");
      VARVE_RULE(
          model,
          is_inside || is_note || (unclaimed_.contains(name) && excuse("feed without its note")),
          "it keeps a second archive: " + name);
    }
  }

  void pass(std::uint64_t events, std::int64_t pause_ns) {
    for (; events != 0; --events) {
      truth_.change(pause_ns);
    }
  }

  std::vector<std::string> segments() {
    std::vector<std::string> files = files_below(k_feed_archive);
    std::erase_if(files, [](const std::string& path) {
      return !path.ends_with(".jss") || path.contains("varve-damaged");
    });
    return files;
  }

 private:
  void add(Finding finding) override { say(finding.message); }
  void warn(const std::string& text) override { say("warning: " + text); }
  void say(const std::string& text) override {
    if (!text.starts_with("connected") && !text.starts_with("--keep")) {
      tell('[' + text + ']');
    }
    if (text.contains("from the archive's copy")) {
      note("labels from the copy");
    }
  }

  void ask_for_history() {
    pass(40 + below(20), 10 * k_minute_ns);
    network_.server.window = truth_.events.size() - 10;
    network_.server.forget();
    network_.accounts.between_pages = [this] { pass(below(2), k_minute_ns / 1000); };
    options_.record.history = true;
    app_.resyncs_revive = false;
    options_.record.accounts = AccountServers::options();
    may_lose_events_ = true;
    truth_.dormant = 2;  // or the stream would soon correct whatever a listing has left wrong
  }

  void note_counters() {
    if (counters_->repairs != 0) {
      note_outcome("repair");
    }
    for (const auto& [event, count] : {std::pair{"recorder's gap", &counters_->record.gaps},
                                       {"retention", &counters_->record.segments_removed},
                                       {"compaction", &counters_->record.compactions},
                                       {"listed account", &counters_->record.listed_accounts},
                                       {"fetched row", &counters_->record.restated}}) {
      if (*count != 0) {
        note(event);
      }
    }
    if (counters_->database.gaps != 0) {
      note("database's gap");
    }
  }

  void run_for(std::uint64_t count, const std::function<void(std::uint64_t naps)>& meanwhile = {}) {
    pass(below(4), 20 * k_minute_ns);
    must(run_feed([&](std::uint64_t naps) { return naps >= count; }, meanwhile), "the feed");
  }
  void sometimes_during_a_run(const std::function<void()>& fault) {
    if (one_in(2)) {
      return fault();
    }
    const std::uint64_t when = 1 + below(8);
    run_for(when + below(12), [&](std::uint64_t naps) {
      if (naps == when) {
        fault();
        note("fault in a run");
      }
    });
  }

  void crash_feed() {
    pass(below(4), 20 * k_minute_ns);
    const auto run = [this] {
      std::ignore = run_feed([](std::uint64_t naps) { return naps >= 30; });
    };
    crash(one_in(2), one_in(2) ? 30 : 150, run, [] {});
  }

  void harm() {
    std::vector<std::string> files = segments();
    if (files.empty()) {
      return;
    }
    std::vector<DamageKind> kinds = k_all_damage;
    std::erase(kinds, DamageKind::unreadable_sector);  // that is for a person
    if (one_in(6)) {
      files = {choose_note()};
      kinds = {DamageKind::overwritten_sector, DamageKind::emptied_file, DamageKind::missing_file};
    }
    const ArchiveRows before = read_archive(disk, k_feed_archive);
    const auto done = damage(one_in(3) ? files.back() : one_of(files), kinds);
    const ArchiveRows after = read_archive(disk, k_feed_archive);
    note_losses(before, after);
    set_situation("damage", false);
    has_lost_rows_ = has_lost_rows_ || (done && done->path == files.front());
    if (done) {
      after_damage_to(done->path);
    }
  }
  void note_losses(const ArchiveRows& before, const ArchiveRows& after) {
    const auto directory = must(disk.open_directory(k_feed_archive));
    // The recorder resumes by time unless it has a row from this one on.
    const auto exact_from =
        jss::read_record_note(*directory).value_or(jss::RecordNote()).exact_from_seq;
    if (!after.empty() && exact_from > after.rbegin()->first) {
      app_.before_rewind = app_.losses;
    }
    for (const auto& [seq, row] : before) {
      if (!after.contains(seq)) {
        app_.losses.rows.emplace(row.subject, row.value);
        app_.losses.ends.insert(row.ended_did);
      }
    }
    if (!exact_from) {
      app_.before_rewind = app_.losses;
    }
  }
  std::string choose_note() {
    std::vector<const char*> notes{"feed.json", "record.json", "record-scope.json"};
    if (options_.record.history) {
      notes.push_back("record-accounts.json");
    }
    return std::format("{}/varve-{}", k_feed_archive, one_of(notes));
  }
  void flip_bit_in_note() {
    const std::string path = choose_note();
    if (damage(path, {DamageKind::flipped_bit})) {
      set_situation("damage", false);
      note("flipped bit in a note");
      after_damage_to(path);
    }
  }
  void after_damage_to(const std::string& path) {
    app_.has_lost_recorders_note |= path.ends_with("record.json");
    if (path.ends_with("feed.json")) {
      has_lost_note_ = true;
      disclaim_originals();
    }
  }
  // Only the feed's note shows that the original of an interrupted repair is its own to remove.
  void disclaim_originals() {
    for (const std::string& name : disk.paths("/data")) {
      if (name.starts_with("feed.before-salvage-")) {
        unclaimed_.insert(name);
      }
    }
  }
  // The stream can still replay their time, but not them.
  void lose_listed_rows() {
    options_.asked.keep = serve::Retention();
    varve({"seal", k_feed_archive});
    settle();
    damage(segments().front(), {DamageKind::emptied_file, DamageKind::missing_file});
    set_situation("damage", false);
  }
  void lose_archive() {
    if (one_in(2)) {
      std::ignore = disk.erase(k_feed_archive);
      disclaim_originals();
    }
    for (const std::string& path : segments()) {
      must(disk.erase(path));
    }
    disk.settle();
    has_lost_rows_ = true;
    note_outcome("lost archive");
  }

  void change_lexicon() {
    app_.write_lexicon(below(3));
    if (one_in(2)) {
      return;  // any fault may meet the check of the rows
    }
    const auto before = app_.validity();
    settle();
    for (const auto& [version, is_valid] : app_.validity()) {
      if (before.contains(version) && before.at(version) != is_valid) {
        note(is_valid ? "row becomes valid" : "row becomes invalid");
      }
    }
  }
  void add_column() {
    options_.database.choice.columns = {"*", "record"};
    settle();
    app_.use_records();
  }

  bool has_labeler() const { return !options_.database.labelers.empty(); }
  void issue_labels() {
    sometimes_during_a_run([this] {
      for (std::uint64_t count = 1 + below(3); count != 0; --count) {
        network_.labeler.issue();
      }
    });
  }
  void run_without_labeler() {
    network_.labeler.is_up = false;
    network_.labeler.issue();
    run_for(4 + below(12));
    network_.labeler.is_up = true;
  }
  void harm_labels() {
    std::vector<DamageKind> kinds = k_all_damage;
    std::erase(kinds, DamageKind::unreadable_sector);
    damage(std::format("{}/varve-labels.jsonl", k_feed_archive), kinds);
    set_situation("damage", false);
  }

  void run_on_full_disk() {
    const std::uint64_t until = 2 + below(30);
    fill_disk(2048);
    run_for(2 + below(40), [&](std::uint64_t naps) {
      if (naps == until) {
        free_disk();
      }
    });
    free_disk();
  }
  void run_without_server() {
    const std::uint64_t from = below(6);
    const std::uint64_t until = from + 1 + below(10);
    run_for(until + below(8),
            [&](std::uint64_t naps) { network_.is_up = naps < from || naps >= until; });
    network_.is_up = true;
  }
  void run_without_database() {
    network_.has_database = false;
    for (std::uint64_t runs = 1 + below(3); runs != 0; --runs) {
      pass(below(5), 60 * k_minute_ns);
      run_for(4 + below(8));
    }
    network_.has_database = true;
  }
  // For longer than the stream reaches back.
  void stay_down() {
    const std::uint64_t dormant = std::exchange(truth_.dormant, 0);
    pass(3 + below(8), 30 * k_minute_ns);
    truth_.dormant = dormant;
    network_.server.window = truth_.events.size() - 1 - below(3);
    app_.see_stream_start(network_.server.window);
    if (may_lose_events_ && one_in(4)) {
      network_.server.forget();
      tell("the server forgets");
    }
  }

  // The new server has seen neither the takedown of one account, nor a deletion by another.
  void rebuild_server() {
    const std::uint64_t dormant = std::exchange(truth_.dormant, 2);
    truth_.activate_all();
    truth_.set_post(0, true);
    truth_.set_post(1, true);
    settle();
    pass(1 + below(4), 30 * k_minute_ns);
    truth_.take_down(0);
    truth_.set_post(1, false);
    pass(below(4), 30 * k_minute_ns);
    environment.advance_ns(60 * k_minute_ns);
    network_.server.rebuild(truth_.download());
    pass(1 + below(4), one_in(2) ? k_minute_ns / 10 : 30 * k_minute_ns);
    options_.record.switch_source = true;
    truth_.stays_hidden = 1;
    settle();
    VARVE_RULE(loss_is_told, options_.record.history || app_.listed_gaps() != 0,
               "a server has closed a gap that it has not witnessed");
    note_outcome("rebuilt server");
    truth_.stays_hidden = 0;
    truth_.dormant = dormant;
  }

  // The archive must serve a new table too.
  void judge_archive() {
    if (network_.reach() != 0 && !options_.record.history) {
      return;
    }
    const ArchiveRows rows = read_archive(disk, k_feed_archive);
    TableValues live;
    for (const auto& [seq, row] : rows) {
      for (const std::string& uri : truth_.records_of(row.ended_did)) {
        live[uri] = "";
      }
      live[row.subject] = row.value;
    }
    const bool has_expired_rows =
        disk.identity_of(std::string(k_feed_archive) + "/varve-retention.json").has_value();
    const bool may_lack_start = has_lost_rows_ && !options_.record.history;
    const auto may_be_absent = [&] {
      return has_expired_rows || (may_lack_start && excuse("first or last segment of an archive"));
    };
    for (const auto& [subject, versions] : truth_.versions) {
      const std::string value = live[subject];
      const std::size_t first = version_before(versions, rows.rbegin()->second.time_us);
      VARVE_RULE(repair_works,
                 has_value_from(versions, first, value) || (value.empty() && may_be_absent()),
                 std::format("the archive has '{}' for {}, and not '{}'", value, subject,
                             versions[first].value));
    }
    note(has_expired_rows || may_lack_start ? "true rest of an archive" : "true archive");
  }

  Repositories truth_{*this};
  BusyNetwork network_{*this, truth_};
  FeedApplication app_;
  const bool is_rebuilt_;  // its server, from time to time
  feed::FeedOptions options_;
  std::optional<feed::FeedCounters> counters_;  // of the last process
  bool may_lose_events_ = one_in(3);            // the server forgets some, or lacks the key
  bool has_lost_rows_ = false;                  // from the archive's start, where no gap is listed
  bool has_lost_note_ = false;
  std::set<std::string> unclaimed_;
};

LifePlan feed_plan(const std::string& url, FeedKind kind = FeedKind::busy) {
  constexpr std::array k_names{"feed", "quiet feed", "feed with a history", "feed with a lexicon",
                               "feed with labels"};
  return {.name = k_names.at(std::to_underlying(kind)),
          .make = [=](std::uint64_t seed) { return std::make_unique<FeedLife>(seed, url, kind); },
          .seeds = 16,
          .steps = 40,
          .also = {"kill", "power failure", "damage", "fault in a run", "repair", "lost archive",
                   "full disk", "restored database", "retention", "compaction", "database's gap",
                   "flipped bit in a note", "fetched row", "row stays deleted", "true tables",
                   "bounded disk"},
          .depends_on_zstd = true};
}
LifePlan rebuilt_feed_plan(FeedKind kind) {
  LifePlan plan = feed_plan("", kind);
  plan.name = kind == FeedKind::with_history ? "rebuilt feed with a history" : "rebuilt feed";
  plan.make = [=](std::uint64_t seed) { return std::make_unique<FeedLife>(seed, "", kind, true); };
  plan.seeds = 4;
  plan.also = {"rebuilt server", kind == FeedKind::with_history ? "true tables" : "listed gap"};
  return plan;
}
const LifeRegistration k_feed_life(feed_plan(""));
const LifeRegistration k_quiet_feed_life(feed_plan("", FeedKind::quiet));
const LifeRegistration k_feed_history_life(feed_plan("", FeedKind::with_history));
const LifeRegistration k_feed_labels_life(feed_plan("", FeedKind::with_labels));
const LifeRegistration k_feed_lexicon_life(feed_plan("", FeedKind::with_lexicon));

TEST(FeedLife, KeepsTheTablesTrueWithSqlite) { run_lives(feed_plan("")); }

TEST(FeedLife, KeepsAQuietFeedTrueWithSqlite) {
  LifePlan plan = feed_plan("", FeedKind::quiet);
  plan.seeds = 8;
  plan.also = {"kill", "damage", "true tables"};
  run_lives(plan);
}

TEST(FeedLife, KeepsAHistoryTrueWithSqlite) {
  LifePlan plan = feed_plan("", FeedKind::with_history);
  plan.seeds = 6;
  plan.also.insert(plan.also.end(), {"listed account", "gone account"});
  run_lives(plan);
}

TEST(FeedLife, KeepsACopyThroughChangedLexiconsWithSqlite) {
  LifePlan plan = feed_plan("", FeedKind::with_lexicon);
  plan.seeds = 6;
  plan.also = {
      "kill",        "database's gap",    "restored database",  "live create",  "other create",
      "live update", "other update",      "live delete",        "other delete", "live hide",
      "live show",   "row becomes valid", "row becomes invalid"};
  run_lives(plan);
}

TEST(FeedLife, KeepsTheLabelsTrueWithSqlite) {
  LifePlan plan = feed_plan("", FeedKind::with_labels);
  plan.seeds = 6;
  plan.also = {"kill",          "lost archive", "restored database",   "labeled post",
               "expired label", "reset cursor", "labels from the copy"};
  run_lives(plan);
}

TEST(FeedLife, KeepsAGapOpenThatARebuiltServerHasNotWitnessed) {
  run_lives(rebuilt_feed_plan(FeedKind::busy));
}

TEST(FeedLife, KeepsAHistoryTrueWhenItsServerIsRebuilt) {
  run_lives(rebuilt_feed_plan(FeedKind::with_history));
}

TEST(FeedLife, ListsAgainWhatDamageHasTakenOfAHistory) {
  LifePlan plan = feed_plan("", FeedKind::with_history);
  plan.seeds = 4;
  plan.script = {"lose listed rows"};
  plan.also = {"emptied file", "missing file", "true archive"};
  run_lives(plan);
}

TEST(FeedLife, KeepsTheTablesTrueWithPostgres) {
  const char* const url = std::getenv("VARVE_LIFE_POSTGRES");
  if (url == nullptr) {
    GTEST_SKIP() << "tests/life/with_postgres.py runs it";
  }
  for (const bool has_history : {false, true}) {
    LifePlan plan = feed_plan(url, has_history ? FeedKind::with_history : FeedKind::busy);
    plan.seeds = has_history ? 1 : 2;
    plan.also = {"fetched row", "true tables"};
    run_lives(plan);
  }
}

TEST(FeedLife, ReplacesADamagedNoteOfItsScope) {
  FeedLife life(1, "");
  const std::string note = std::string(k_feed_archive) + "/varve-record-scope.json";
  ASSERT_TRUE(life.damage(note, {DamageKind::overwritten_sector}));
  ASSERT_TRUE(life.varve({"verify", k_feed_archive}).says("damaged-note"));
  life.settle();
  EXPECT_FALSE(life.varve({"verify", k_feed_archive}).says("damaged-note"));
}

TEST(FeedLife, SealsAnEarlierSegmentThatHasLostItsSeal) {
  FeedLife life(1, "");
  life.pass(3, k_day_ns / 2);
  life.settle();
  ASSERT_GT(life.segments().size(), 1U);
  const std::string segment = life.segments().front();
  must(life.disk.rot(segment, 0, jss::active_header()));
  ASSERT_TRUE(life.varve({"verify", k_feed_archive}).says("active-not-last"));
  life.pass(3, k_day_ns / 2);
  life.settle();
  EXPECT_EQ(life.segments().front(), segment);
  EXPECT_FALSE(life.varve({"verify", k_feed_archive}).says("active-not-last"));
}

TEST(FeedLife, KeepsItsCollectionsIfNoNoteOfTheArchiveNamesThem) {
  for (const bool has_rows : {false, true}) {
    SCOPED_TRACE(has_rows);
    FeedLife life(1, "", has_rows ? FeedKind::with_history : FeedKind::busy);
    for (const std::string& path : life.files_below(k_feed_archive)) {
      if (path.ends_with(".json") || (!has_rows && path.ends_with(".jss"))) {
        must(life.disk.erase(path));
      }
    }
    if (!has_rows) {
      must(jss::Writer::create(life.disk, k_feed_archive));
    }
    life.settle();
    const feed::Note note = feed::read_note(life.disk, k_feed_archive).value_or(feed::Note());
    EXPECT_FALSE(note.settings.collections.is_all);
    EXPECT_EQ(note.settings.collections.names.size(), 2U);
  }
}

constexpr std::uint64_t k_patient_naps = 400;

TEST(FeedStops, AtAnUnreadableSectorAndChangesNothing) {
  FeedLife life(1, "");
  const std::string segment = life.segments().front();
  ASSERT_TRUE(life.damage(segment, {DamageKind::unreadable_sector}, 0, 256));
  life.pass(2, k_day_ns);
  const auto done = life.run_feed([](std::uint64_t naps) { return naps > k_patient_naps; });
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().system_errno, EIO) << done.error().text();
  EXPECT_EQ(life.segments().front(), segment);
  EXPECT_FALSE(life.disk.identity_of(std::string(k_feed_archive) + "/varve-damaged"));
}

TEST(FeedStops, WhenDamageKeepsReturning) {
  FeedLife life(1, "");
  unsigned damages = 0;
  const auto done = life.run_feed([](std::uint64_t naps) { return naps > k_patient_naps; },
                                  [&](std::uint64_t naps) {
                                    if (naps % 20 == 0) {
                                      must(life.disk.set_size(life.segments().back(), 100));
                                      ++damages;
                                    }
                                  });
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().reason, "damage-returns") << done.error().text();
  EXPECT_EQ(damages, feed::k_max_recent_repairs + 1);
  life.settle();  // a person has started it again
}

}  // namespace
}  // namespace varve::test
