// SPDX-License-Identifier: MIT OR Apache-2.0
// Which backups `--keep-last` removes, and which one `restore --latest` takes.
#include <chrono>
#include <functional>
#include <thread>

#include "arena/log/consumer.hpp"
#include "base/bytes.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/prune_plan.hpp"
#include "store/backup/restore.hpp"
#include "store/open.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/store/probe_stores.hpp"
#include "tests/support.hpp"
#include "varve/kladde_document.hpp"

namespace varve::test {
namespace {

using model::Succession;
using store::BackupFacts;
using store::BackupFate;

TEST(PrunePlan, EachCombinationOfFactsHasItsFate) {
  using enum BackupFate;
  using enum Succession;
  using Use = BackupFacts::Use;
  struct Case {
    BackupFacts facts;
    BackupFate if_due;
    BackupFate if_recent;
    bool held_afterwards;  // if it is due
  };
  const Case cases[] = {
      // {verified, held, use, succession, repaired, recreated}
      {{true, false, Use::unused, contained}, remove, recent, false},
      {{true, false, Use::unused, undecided}, remove, recent, false},
      {{false, false, Use::unused, undecided}, remove, recent, false},
      {{true, false, Use::unused, lost}, last_copy, last_copy, true},
      {{false, false, Use::unused, lost}, last_copy, last_copy, true},
      {{true, false, Use::unused, renumbered}, before_replacement, before_replacement, true},
      {{true, false, Use::unused, unexplained}, before_replacement, before_replacement, true},
      {{true, false, Use::unused, std::nullopt}, unchecked, recent, false},
      {{true, false, Use::unknown, contained}, unchecked, recent, false},
      {{true, false, Use::written_to, contained}, in_use, recent, false},
      {{true, false, Use::has_other_files, contained}, in_use, recent, false},
      {{true, false, Use::of_another_store, lost}, in_use, last_copy, true},
      {{true, false, Use::unused, contained, true, true}, remove, recent, false},
      {{true, false, Use::unused, undecided, true}, before_replacement, before_replacement, true},
      {{true, false, Use::unused, undecided, false, true},
       before_replacement,
       before_replacement,
       true},
      {{true, false, Use::unused, rewritten, false, true}, remove, recent, false},
      {{true, false, Use::unused, rewritten, true}, before_replacement, before_replacement, true},
      {{true, true, Use::unused, contained}, remove, recent, false},
      {{true, true, Use::unused, undecided}, before_replacement, before_replacement, true},
      {{true, true, Use::unused, rewritten}, before_replacement, before_replacement, true},
      {{true, true, Use::unused, std::nullopt}, unchecked, unchecked, true},
      {{true, true, Use::written_to, contained}, in_use, recent, true},
      {{true, true, Use::unused, contained, false, false, "a"}, last_intact, last_intact, false},
      {{true, false, Use::unused, lost, false, false, "a"}, last_copy, last_copy, true},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(&one - cases);
    EXPECT_EQ(store::plan_pruning({&one.facts, 1}, 1).front(), one.if_due);
    EXPECT_EQ(store::plan_pruning({&one.facts, 1}, 2).front(), one.if_recent);
    EXPECT_EQ(store::plan_pruning({&one.facts, 1}, std::nullopt).front(), one.if_recent);
    EXPECT_EQ(store::is_held(one.if_due, one.facts), one.held_afterwards);
  }
}

TEST(PrunePlan, OnlyVerifiedBackupsCount) {
  const std::vector<BackupFacts> backups{{false}, {true}, {false}, {true}, {true}};
  EXPECT_EQ(store::first_due(backups, 1), 0U);
  EXPECT_EQ(store::first_due(backups, 2), 2U);
  EXPECT_EQ(store::first_due(backups, 3), 4U);
  EXPECT_EQ(store::first_due(backups, 9), 5U);
}

// A store of probe records at /s, and its backups in /b.
class Nights {
 public:
  explicit Nights(const std::string& name) : format(*find_format(name)) {
    request.environment = &clock;
    create();
  }

  void create() {
    WriteRequest init = request;
    if (format.name() == "tay") {
      init.options["format-version"] = "2";
    } else if (format.name() == "jss") {
      EXPECT_TRUE(files.make_directories("/s"));
    }
    EXPECT_TRUE(format.init(files, "/s", init));
  }
  void append(std::uint64_t count) {
    EXPECT_TRUE(append_probes(format, files, "/s", next_, next_ + count)->close());
    next_ += count;
  }
  // A day's work, after which no log but an archive's reaches back to the night before.
  void work(int rounds = 2) {
    for (int round = 0; round < rounds; ++round) {
      append(4);
      std::ignore = format.seal(files, "/s", request);
      const auto compacted = format.compact(files, "/s", request);
      EXPECT_TRUE(compacted || format.name() == "arena") << compacted.error().text();
    }
  }
  Result<WriteReport> try_night(std::uint64_t keep) {
    clock.advance_ns(86'400'000'000'000);
    return store::backup_into(format, files, "/s", {"/b", keep}, request);
  }
  std::string night(std::uint64_t keep = 1) {
    const auto report = try_night(keep);
    EXPECT_TRUE(report) << report.error().text();
    const Json* const said = report ? report->detail.find("warning") : nullptr;
    warning = said != nullptr ? *said->as_text() : "";
    return report ? *report->detail.find("target")->as_text() : "";
  }
  // The operator removes the original at once, as the manual allows.
  void restore(const std::string& backup) {
    const auto done = store::restore(formats(), files, {backup, "/s", true, request});
    ASSERT_TRUE(done) << done.error().text();
    ASSERT_TRUE(files.erase(*done->report.detail.find("original")->as_text()));
  }
  // The start of each file whose path begins with `prefix`. An arena's segments are mostly holes.
  std::map<std::string, base::Bytes> heads(const std::string& prefix) {
    std::map<std::string, base::Bytes> out;
    for (const std::string& path : files.paths("/")) {
      const auto file = files.open_file(path, io::OpenMode::read);
      if (file && path.starts_with(prefix.substr(path.starts_with('/') ? 0 : 1))) {
        base::Bytes& bytes = out[path] = base::Bytes(1 << 16);
        bytes.resize((*file)->read_at(bytes, 0).value());
      }
    }
    return out;
  }
  void flip(const std::string& prefix, std::string_view text) {
    for (const auto& [path, bytes] : heads(prefix)) {
      if (const auto at = base::as_text(bytes).find(text); at != std::string_view::npos) {
        const std::array two{~bytes[at], ~bytes[at + 1]};
        ASSERT_TRUE(files.open_file(path, io::OpenMode::read_write).value()->write_at(two, at));
      }
    }
  }
  bool exists(const std::string& path) { return files.identity_of(path).has_value(); }
  std::size_t backups() { return store::list_series(files, "/b").value().size(); }

  // The backup outlives ordinary nights, and is the only one that does.
  void expect_kept(const std::string& backup) {
    for (int nights = 0; nights < 3; ++nights) {
      night();
      EXPECT_TRUE(exists(backup));
      EXPECT_TRUE(warning.contains(backup.substr(3) + " is kept")) << warning;
      work();
    }
    EXPECT_EQ(backups(), 2U);
  }

  const Format& format;
  io::FixedEnvironment clock{io::system_environment().now_ns(), 1'000'000};
  io::SimulatedFileSystem files{{.record = false}};
  WriteRequest request;
  std::string warning;

 private:
  std::uint64_t next_ = 0;
};

class Pruning : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, Pruning, ::testing::ValuesIn(k_format_names),
                         [](const auto& test) { return test.param; });

TEST_P(Pruning, OrdinaryNightsPruneWithoutAWord) {
  Nights nights(GetParam());
  for (int day = 0; day < 5; ++day) {
    nights.night(2);
    EXPECT_EQ(nights.warning, "");
    EXPECT_EQ(nights.backups(), day == 0 ? 1U : 2U);
    if (day != 2) {
      nights.work();
    }
  }
}

TEST_P(Pruning, ARestoreIsSeenAfterTheStoreHasOvertakenTheBackup) {
  Nights nights(GetParam());
  nights.append(2);
  const std::string old = nights.night(2);
  nights.append(1);
  const std::string good = nights.night(2);
  nights.restore(old);
  nights.work();
  nights.expect_kept(good);
}

TEST_P(Pruning, RestoringTheNewestBackupLosesNoneOfItsRecords) {
  Nights nights(GetParam());
  nights.append(2);
  const std::string good = nights.night();
  nights.append(1);
  nights.restore(good);
  nights.append(1);
  nights.night();
  EXPECT_FALSE(nights.exists(good)) << nights.warning;
}

TEST_P(Pruning, AStoreThatWasCreatedAgainKeepsTheOldOnesBackup) {
  Nights nights(GetParam());
  nights.append(2);
  const std::string good = nights.night();
  ASSERT_TRUE(nights.files.erase("/s"));
  nights.create();
  nights.work();
  nights.expect_kept(good);
}

TEST_P(Pruning, AnOlderCopyThatIsWrittenOverTheFilesIsSeenByItsContent) {
  Nights nights(GetParam());
  nights.append(2);
  const auto before = nights.heads("/s");
  nights.append(30);
  const std::string good = nights.night();
  for (const auto& [path, bytes] : before) {
    const auto file = nights.files.open_file(path, io::OpenMode::read_write).value();
    ASSERT_TRUE(file->write_at(bytes, 0));
    ASSERT_TRUE(bytes.size() == 1 << 16 || file->truncate(bytes.size()));
  }
  nights.work(GetParam() == "arena" ? 1 : 2);  // a second compaction would erase the count
  nights.expect_kept(good);
}

TEST_P(Pruning, AFailedCheckKeepsTheBackupForThatNight) {
  const std::uint64_t stride = small_run() ? 89 : 11;
  std::uint64_t kept = 0;
  for (std::uint64_t call = 0, met = 1; met != 0; ++call) {
    Nights trial(GetParam());
    trial.append(2);
    const std::string old = trial.night(2);
    trial.append(1);
    const std::string good = trial.night(2);
    trial.restore(old);
    // Only the reads of the verification and the comparison fail, which follow the copy.
    int renames = 0;  // not in the hook, which is copied for each call
    trial.files.set_hook([&](const io::Call& made) {
      if (made.kind == io::CallKind::rename && ++renames == 1) {
        trial.files.set_fault(io::Fault{call * stride, io::FaultKind::io_error, false,
                                        io::mask_of(io::CallKind::read)});
      }
    });
    std::ignore = trial.try_night(1);
    met = trial.files.faults_met();
    kept += met;
    ASSERT_TRUE(trial.exists(good)) << call;
  }
  EXPECT_GT(kept, 0U);
}

TEST(PruningAfterSalvage, TheLastGoodBackupStaysWithoutBeingRenamed) {
  for (const char* name : {"arena", "tay"}) {
    SCOPED_TRACE(name);
    Nights nights(name);
    nights.append(5);
    const std::string good = nights.night();
    nights.flip("/s", "1002-probe");
    ASSERT_FALSE(nights.try_night(1));
    ASSERT_TRUE(nights.try_night(1).error().message.contains("2 unverified backups have piled up"));
    const auto entries = store::list_series(nights.files, "/b").value();
    for (const store::SeriesEntry& entry : entries) {
      ASSERT_TRUE(entry.verified || nights.files.erase("/b/" + entry.name));
    }
    FindingList findings;
    const auto report = model::salvage_in_place(nights.format, nights.files, "/s", {}, findings);
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_TRUE(nights.files.erase(*report->detail.find("original")->as_text()));
    nights.work();
    nights.expect_kept(good);
  }
}

TEST(PruningOfALog, TheLastIntactPlaceStaysUntilTheConsumerIsRewound) {
  Nights nights("arena");
  ASSERT_TRUE(nights.files.erase("/s"));
  ASSERT_TRUE(arena::Journal::open_or_create(nights.files, "/s", {}));
  ASSERT_TRUE(arena::Consumer::open(nights.files, "/s", "mail"));
  nights.night(2);
  const std::string good = nights.night(2);
  ASSERT_TRUE(nights.files.erase("/s/consumers/mail.place"));
  for (int night = 0; night < 3; ++night) {
    nights.night();
    EXPECT_TRUE(nights.warning.starts_with(good.substr(3) + " is kept: it has the last intact "));
    EXPECT_EQ(nights.backups(), 2U);
  }
  WriteRequest rewind;
  rewind.options["rewind-consumer"] = "mail";
  ASSERT_TRUE(nights.format.recover(nights.files, "/s", rewind));
  nights.night();
  EXPECT_EQ(nights.backups(), 1U) << nights.warning;
}

TEST(PruningOfALog, ADamagedBackupIsNoProofOfALoss) {
  Nights nights("arena");
  nights.append(2);
  const std::string good = nights.night();
  nights.append(3);
  nights.flip("/s", "1002-probe");
  ASSERT_FALSE(nights.try_night(1));
  nights.restore(good);
  nights.night();
  EXPECT_TRUE(nights.warning.contains(".unverified is kept: it may have")) << nights.warning;
}

TEST(PruningOfAQueue, ABackupThatLacksRecordsIsUnverifiedAlthoughItIsOnlyTorn) {
  Nights nights("tay");
  nights.append(2);
  const std::string good = nights.night();
  for (const auto& [path, bytes] : nights.heads("/s/")) {
    ASSERT_TRUE(!path.ends_with(".tay") || nights.files.set_size(path, 3));
  }
  EXPECT_FALSE(nights.try_night(1));
  EXPECT_TRUE(nights.exists(good));
}

TEST(PruningOfAnArchive, TheLastIntactNoteStaysWhileTheNoteIsDamaged) {
  for (const std::string name : {"record", "record-scope", "retention", "compaction"}) {
    SCOPED_TRACE(name);
    Nights nights("jss");
    nights.append(3);
    const auto write_note = [&](std::string_view text) {
      ASSERT_TRUE(nights.files.put("/s/varve-" + name + ".json", base::as_bytes(text)));
    };
    write_note("{}");
    const std::string good = nights.night();
    for (const char* const damaged : {"{", "{oops", ""}) {
      write_note(damaged);
      nights.request.dry_run = true;
      nights.night();
      EXPECT_TRUE(nights.warning.contains(good.substr(3) + " is kept")) << nights.warning;
      nights.request.dry_run = false;
      nights.night();
      EXPECT_TRUE(nights.exists(good));
      EXPECT_EQ(nights.backups(), 2U);
    }
    write_note("{}");
    nights.night();
    EXPECT_EQ(nights.backups(), 1U) << nights.warning;
  }
}

// The backup's last row is gone. A compaction explains that, unless a gap may have named the row.
TEST(PruningOfAnArchive, AnIllegibleGapKeepsTheLastCopyOfAMissingEnd) {
  for (const bool is_illegible : {false, true}) {
    BackedUpStore feed("jss");
    feed.append_segment(3);
    feed.append_segment(4);
    const std::string earlier = feed.night();
    feed.delete_post(8);
    feed.append_segment(4);
    done(feed.format.compact(feed.disk, feed.k_path, feed.writing()));
    if (is_illegible) {
      feed.put("varve-gaps.jsonl", "{oops\n");
    }
    feed.night();
    EXPECT_EQ(feed.exists(earlier), is_illegible) << feed.warning;
  }
}

TEST(PruningOfAQueue, AJobThatEndedAndExpiredSinceIsNoLoss) {
  Nights nights("tay");
  nights.append(3);
  const std::string good = nights.night();
  const auto queue = nights.format.open_appender(nights.files, "/s", {}).value();
  ASSERT_TRUE(queue->append_line(
      R"({"type":"cancelled","event":{"at":1001,"execution_token":null,"expected_revision":1,)"
      R"("job_id":"00000000000000000000000000000001"}})"));
  ASSERT_TRUE(queue->close());
  nights.request.options["retention"] = "1h";
  nights.work();
  nights.request.options.clear();
  FindingList findings;
  const auto view = nights.format.open(nights.files, "/s", {}).value();
  ASSERT_FALSE(view->get("00000000000000000000000000000001", {}, findings));
  nights.night();
  EXPECT_FALSE(nights.exists(good)) << nights.warning;
}

TEST(PruningOfADocument, APurgeIsNoLoss) {
  using Names = kladde::Document<std::vector<std::string>>;
  Nights nights("kladde");
  ASSERT_TRUE(nights.files.erase("/s"));
  auto names = Names::create(nights.files, "/s").value();
  for (int day = 0; day < 3; ++day) {
    for (int flushes = day; flushes < 4; ++flushes) {
      ASSERT_TRUE(names.root().push_back(std::string(300, 'a')) && names.flush());
    }
    nights.night();
    EXPECT_EQ(nights.backups(), 1U) << nights.warning;
    ASSERT_TRUE(names.root().erase(0) && names.purge());
  }
}

// Only the system's files have creation times.
TEST(PruningOfADocument, ThatOfAnotherHostIsNoPurgeOfThisOne) {
  using Names = kladde::Document<std::vector<std::string>>;
  const ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
  const auto at = [&scratch](const char* name) { return (scratch.path() / name).string(); };
  ASSERT_TRUE(Names::create(files, at("ours")).value().close());
  auto theirs = Names::create(files, at("theirs")).value();
  for (int flushes = 0; flushes < 6; ++flushes) {
    ASSERT_TRUE(theirs.root().push_back("name") && theirs.flush());
  }
  ASSERT_TRUE(theirs.purge() && theirs.close());
  std::this_thread::sleep_for(std::chrono::milliseconds(30));  // more than a tick of their clock
  for (const char* const host : {"ours", "theirs"}) {
    fs::rename(at(host), at("names"));
    ASSERT_TRUE(store::backup_into(*store::find_format(formats(), "kladde"), files, at("names"),
                                   {at("backups"), 1}, {}));
    fs::rename(at("names"), at(host));
  }
  EXPECT_EQ(store::list_series(files, at("backups")).value().size(), 2U);
}

TEST(PruningOnAFullDisk, TheErrorNamesWhatCanGoAndNothingIsRemoved) {
  Nights nights("arena");
  nights.append(2);
  const std::string oldest = nights.night(3);
  nights.night(3);
  nights.files.set_fault(
      io::Fault{0, io::FaultKind::no_space, true, io::mask_of(io::CallKind::write)});
  const std::string said = nights.try_night(1).error().message;
  EXPECT_TRUE(said.ends_with("you can delete " + oldest)) << said;
  EXPECT_EQ(nights.backups(), 2U);
}

TEST(PruningAfterAMove, TheBackupsOfTheOldPathAreNamed) {
  Nights nights("arena");
  nights.night();
  ASSERT_TRUE(nights.files.add_directory("/new") && nights.files.erase("/s"));
  make_probe_store(nights.format, nights.files, "/new/s");
  const auto report = store::backup_into(nights.format, nights.files, "/new/s", {"/b", 1}, {});
  EXPECT_TRUE(report.value().detail.find("warning")->as_text()->contains("made from /s "));
  EXPECT_EQ(nights.backups(), 2U);
  EXPECT_EQ(store::restore_latest(formats(), nights.files, {"/b", "/t"}).error().reason, "usage");
  EXPECT_TRUE(store::restore_latest(formats(), nights.files, {"/b", "/s"}));
}

TEST(RestoreLatest, TakesTheNewestBackupThatIsStillGood) {
  Nights nights("arena");
  std::vector<std::string> made;
  for (int day = 0; day < 3; ++day) {
    nights.append(1);
    made.push_back(nights.night(9));
  }
  const auto latest = [&](const std::string& target) {
    return store::restore_latest(formats(), nights.files, {"/b", target});
  };
  EXPECT_EQ(*latest("/a").value().report.detail.find("backup")->as_text(), made[2]);
  nights.flip("/s", "1000-probe");
  ASSERT_FALSE(nights.try_night(9));
  nights.flip(made[2], "1002-probe");
  const Json detail = latest("/c").value().report.detail;
  EXPECT_EQ(*detail.find("backup")->as_text(), made[1]);
  EXPECT_TRUE(detail.find("warning")->as_text()->contains("did not verify"));
  EXPECT_TRUE(detail.find("warning")->as_text()->contains(made[2].substr(3) + " was passed over"));
  nights.flip("/b", "1000-probe");
  EXPECT_EQ(latest("/d").error().code, ErrorCode::damaged);
  EXPECT_FALSE(nights.exists("/d"));
  EXPECT_EQ(store::restore_latest(formats(), nights.files, {made[0], "/e"}).error().code,
            ErrorCode::not_a_store);
}

}  // namespace
}  // namespace varve::test
