// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup --reuse-compacted`: what it saves, and that such a backup has the archive's live records.
#include <gmock/gmock.h>

#include <random>
#include <set>

#include "io/join.hpp"
#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/consequences.hpp"
#include "model/cursor.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/restore.hpp"
#include "tests/repair/fill_stores.hpp"
#include "varve/jss.hpp"
#include "varve/jss_compact.hpp"

namespace varve::test {
namespace {

// An archive of numbered posts with nightly backups.
class ReusingNights : public FillStore {
 public:
  static constexpr std::int64_t k_day_ns = 86'400'000'000'000;
  using Change = std::pair<jss::Kind, std::uint64_t>;  // of a post, or of its account

  ReusingNights() : FillStore("jss") {}

  // Seals a segment with `changes` and then new posts.
  void record(std::uint64_t new_posts, std::vector<Change> changes = {}) {
    for (; new_posts != 0; --new_posts) {
      changes.emplace_back(jss::Kind::create, posts++);
    }
    const auto writer = done(jss::Writer::open(disk, k_path, {.threads = 1, .block_rows = 16}));
    for (const auto& [change, post] : changes) {
      const bool of_account = change == jss::Kind::sync;
      const std::string did = "did:plc:" + std::to_string(post % 100);
      const std::string rkey = of_account ? "" : std::to_string(post);
      const std::string record = "\xA1\x64text\x78\x96" + next_text();
      done(writer->append(
          {0, environment.now_us(), 0, static_cast<std::uint8_t>(change), did,
           of_account ? "" : "app.bsky.feed.post", rkey, "",
           base::as_bytes(change == jss::Kind::remove ? std::string_view() : record)}));
    }
    done(writer->seal());
    done(writer->close());
  }
  void compact() { done(jss::compact(disk, k_path, {.threads = 1})); }
  // Removes the oldest segment as a recorder's retention does.
  void expire_segment() {
    const auto view = done(format.open(disk, k_path, {}));
    const model::SegmentBounds oldest = done(model::read_extent(*view)).segments.front();
    done(jss::record_removed_segment(*done(disk.open_directory(k_path)), {oldest.id, oldest.last},
                                     name(oldest.id)));
    done(disk.erase(own(oldest.id)));
  }
  static std::string name(std::uint64_t number) { return *jss::segment_name(number); }
  static std::string own(std::uint64_t number) { return io::join(k_path, name(number)); }
  std::string copied(std::uint64_t number) const { return latest + "/store/" + name(number); }

  // Returns the numbers of the segments whose earlier copies were reused.
  std::set<std::uint64_t> night(const std::string& duration = "7d", std::uint64_t keep = 9) {
    environment.advance_ns(k_day_ns);
    const WriteRequest request =
        duration.empty() ? writing() : writing({{"reuse-compacted", duration}});
    report = done(store::backup_into(format, disk, k_path, {"/backups", keep}, request));
    latest = said("target");
    EXPECT_EQ(live(latest + "/store"), live(k_path));
    return reused(report);
  }
  static std::set<std::uint64_t> reused(const WriteReport& backup) {
    std::set<std::uint64_t> numbers;
    for (const WriteReport::Action& action : backup.actions) {
      if (action.what == "reuse") {
        numbers.insert(*jss::segment_number(io::split_path(action.file).name));
      }
    }
    return numbers;
  }
  std::string said(std::string_view key) const {
    const Json* const text = report.detail.find(key);
    return text != nullptr ? *text->as_text() : "";
  }
  std::vector<std::string> live(const std::string& path) { return rows(Face::state, path).value(); }

  std::uint64_t posts = 0;
  WriteReport report;
  std::string latest;
};

// Segments 0 to 2 are in a backup. Since then, segment 3 has taken one row from each.
class ReuseCompacted : public ::testing::Test, public ReusingNights {
 protected:
  using Numbers = std::set<std::uint64_t>;

  void SetUp() override {
    if (io::default_mount() == io::Mount::fuse) {
      GTEST_SKIP() << "it needs hard links";
    }
    for (int filled = 0; filled < 3; ++filled) {
      record(30);
    }
    compact();
    night();
    first = latest;
    record(5, {{jss::Kind::remove, 3}, {jss::Kind::update, 40}, {jss::Kind::sync, 70}});
    record(4);
    compact();
  }
  Result<WriteReport> back_up_since(const std::string& earlier) {
    return format.backup(disk, k_path, "/backups/single",
                         writing({{"since", earlier}, {"reuse-compacted", "7d"}}));
  }

  const Numbers all{0, 1, 2};
  std::string first;
};

TEST_F(ReuseCompacted, SevenNightsOfAWeekEachAddAFifthAtMost) {
  for (const std::string duration : {"7d", ""}) {
    ReusingNights week;
    std::mt19937_64 random(7);
    std::set<std::uint64_t> inodes;
    for (std::uint64_t day = 0; day < 14; ++day) {
      for (std::uint64_t half = 0; half < 2; ++half) {
        std::vector<Change> deletes;
        for (std::uint64_t post = 0; post < week.posts; post += 200) {
          deletes.emplace_back(jss::Kind::remove, post + random() % 200);
        }
        week.record(200, deletes);
        if (day >= 7) {
          week.expire_segment();
        }
      }
      if (day < 6) {
        continue;
      }
      week.compact();
      week.night(duration, 2);
      EXPECT_EQ(week.said("warning") + week.said("note"), "");
      double added = 0;
      double archive = 0;
      for (const std::string& file : week.disk.paths(week.latest)) {
        const io::FileIdentity found = done(week.disk.identity_of(io::join(week.latest, file)));
        added += inodes.insert(found.inode).second ? static_cast<double>(found.size_bytes) : 0;
      }
      for (const std::string& file : week.disk.paths(k_path)) {
        archive += static_cast<double>(done(week.disk.get(io::join(k_path, file))).size());
      }
      if (day > 6) {
        EXPECT_TRUE(duration.empty() ? added > 0.9 * archive : added <= 0.2 * archive)
            << added << " of " << archive << " on day " << day << " with " << duration;
      }
    }
    EXPECT_EQ(done(store::list_series(week.disk, "/backups")).size(), 2U);
    done(store::restore(formats(), week.disk, {week.latest, "/back", false, week.writing()}));
    EXPECT_EQ(week.live("/back"), week.live(k_path));
  }
}

TEST_F(ReuseCompacted, ARestoreSaysThatACompactionIsDueWhichGivesTheArchivesBytes) {
  const auto restore = [&](const std::string& target) {
    const auto restored = store::restore(formats(), disk, {latest, target, false, writing()});
    return model::consequences_in(done(restored).report.detail);
  };
  EXPECT_TRUE(restore("/plain").empty());
  EXPECT_EQ(night(), all);
  const auto told = restore("/back");
  ASSERT_EQ(told.size(), 1U);
  EXPECT_EQ(told[0].code, "follow_up");
  EXPECT_EQ(told[0].count, 3U);
  EXPECT_NE(files_of("/back"), files_of());
  done(jss::compact(disk, "/back", {.threads = 1}));
  EXPECT_EQ(files_of("/back"), files_of());
}

TEST_F(ReuseCompacted, ACopyAgesFromTheNightOnWhichItWasMade) {
  EXPECT_EQ(night("60h"), all);
  EXPECT_EQ(night("60h"), all);
  record(1, {{jss::Kind::remove, 4}, {jss::Kind::remove, 91}});
  compact();
  EXPECT_EQ(night("60h"), Numbers{3});  // linked unchanged last night, and copied the night before
  EXPECT_EQ(disk.get(copied(0)).value(), disk.get(own(0)).value());
  EXPECT_EQ(night("60h"), Numbers());
}

TEST_F(ReuseCompacted, ABackupWithoutTheOptionHasTheArchivesBytesAgain) {
  EXPECT_EQ(night(), all);
  EXPECT_EQ(night(""), Numbers());
  EXPECT_EQ(files_of(latest + "/store"), files_of());
}

TEST_F(ReuseCompacted, TheCatalogueOfAnEarlierReleaseDatesItsFiles) {
  EXPECT_EQ(night(), all);
  const std::string path = latest + "/backup.json";
  std::string text = content(path);
  for (const std::string_view key : {"copied_us", "before_compaction"}) {
    for (std::size_t at = text.find(key); at != std::string::npos; at = text.find(key)) {
      text[at] = '_';  // an unknown key is ignored
    }
  }
  ASSERT_NE(text, content(path));
  done(disk.put(path, base::as_bytes(text)));
  EXPECT_EQ(night("36h"), all);
  EXPECT_EQ(night("36h"), Numbers());
}

TEST_F(ReuseCompacted, NothingIsReusedAfterTheClockHasGoneBack) {
  EXPECT_EQ(night(), all);
  environment.advance_ns(-k_day_ns * 3 / 2);  // still after the first backup
  EXPECT_EQ(night(), Numbers());
  EXPECT_THAT(said("note"), ::testing::HasSubstr("clock"));
}

TEST_F(ReuseCompacted, ANumberOfSecondsThatLooksLikeDaysGetsANote) {
  EXPECT_EQ(night("7"), Numbers());
  EXPECT_THAT(said("note"), ::testing::HasSubstr("7d"));
}

TEST_F(ReuseCompacted, APatchedSegmentIsCopied) {
  const jss::IndexedAtPatch patch{45, 1'700'000'000'000'000};
  ASSERT_EQ(done(jss::patch_indexed_at(disk, k_path, {&patch, 1}, 1)).rows_changed, 1U);
  EXPECT_EQ(night(), (Numbers{0, 2}));
}

TEST_F(ReuseCompacted, ADeleteThatIsLostWithoutATraceRevivesNothing) {
  done(disk.erase(own(4)));
  done(disk.erase(own(3)));
  record(5, {{jss::Kind::update, 40}, {jss::Kind::remove, 4}, {jss::Kind::sync, 71}});
  EXPECT_EQ(night(), Numbers{1});
  EXPECT_THAT(said("note"), ::testing::HasSubstr("nothing has deleted"));
}

TEST_F(ReuseCompacted, AnEarlierDeleteExplainsNoRow) {
  record(1, {{jss::Kind::remove, 900}, {jss::Kind::sync, 95}});
  record(1, {{jss::Kind::create, 900}});
  record(1, {{jss::Kind::create, 995}});
  night();
  record(0, {{jss::Kind::remove, 900}, {jss::Kind::remove, 995}});
  compact();
  done(disk.erase(own(8)));
  const Numbers kept = night();
  EXPECT_FALSE(kept.contains(6) || kept.contains(7));
}

TEST_F(ReuseCompacted, AGapEndsTheReuseOfWhatPrecedesIt) {
  const auto folder = done(disk.open_directory(k_path));
  done(jss::record_gap(*folder, {.first = 35, .last = 35, .cause = "an outage"}, name(0)));
  EXPECT_EQ(night(), Numbers{2});
  EXPECT_THAT(said("note"), ::testing::HasSubstr("gap"));
}

TEST_F(ReuseCompacted, AMissingSegmentEndsTheReuseOfWhatPrecedesIt) {
  done(disk.erase(own(1)));
  EXPECT_EQ(reused(done(back_up_since(first))), Numbers{2});
}

TEST_F(ReuseCompacted, DamageIsCopiedAndASalvageKeepsTheLastGoodBackup) {
  zero(own(1), 300, 20);
  const WriteReport single = done(back_up_since(first));
  EXPECT_EQ(reused(single), Numbers{2});
  EXPECT_FALSE(is_clean(disk, "/backups/single/store"));
  done(disk.erase("/backups/single"));
  done(fill(disk, {}));
  EXPECT_EQ(night("7d", 1), Numbers{2});
  EXPECT_THAT(said("warning"), ::testing::HasSubstr("has records that the store has lost"));
  EXPECT_TRUE(disk.identity_of(first));
}

TEST_F(ReuseCompacted, ARottenCopyIsReplaced) {
  zero(copied(0), 300, 20);
  // No check of the format reads the checksum in the catalogue.
  const std::string path = first + "/backup.json";
  std::string text = content(path);
  text.replace(text.find("sha256", text.find(name(1))) + 10, 8, "00000000");
  done(disk.put(path, base::as_bytes(text)));
  EXPECT_EQ(night(), Numbers{2});
}

TEST_F(ReuseCompacted, ACopyOfDamageIsReplaced) {
  const auto intact = done(disk.get(own(3)));
  zero(own(3), 300, 20);
  done(format.backup(disk, k_path, "/backups/damaged", writing()));
  ASSERT_FALSE(is_clean(disk, "/backups/damaged/store"));
  done(disk.put(own(3), intact));
  record(1, {{jss::Kind::remove, 91}});
  compact();
  EXPECT_EQ(reused(done(back_up_since("/backups/damaged"))), Numbers());
  EXPECT_TRUE(is_clean(disk, "/backups/single/store"));
}

TEST_F(ReuseCompacted, AnArchiveThatWasRestoredAndWrittenAgainKeepsItsOwnRecords) {
  EXPECT_EQ(night(), all);
  done(store::restore(formats(), disk, {first, k_path, true, writing()}));
  record(5, {{jss::Kind::remove, 4}, {jss::Kind::remove, 92}, {jss::Kind::sync, 70}});
  record(4, {{jss::Kind::remove, 100}});
  compact();
  EXPECT_EQ(night(), (Numbers{0, 2}));
  EXPECT_THAT(said("warning"), ::testing::HasSubstr("is kept"));
}

TEST_F(ReuseCompacted, MemoryLimitsTheRowsThatAreChecked) {
  WriteRequest request = writing({{"since", first}, {"reuse-compacted", "7d"}});
  request.max_memory_bytes = 300;
  EXPECT_EQ(reused(done(format.backup(disk, k_path, "/backups/small", request))), (Numbers{0, 1}));
}

TEST_F(ReuseCompacted, ACompactionAndRetentionAtAnyMomentLeaveTheLiveRecordsOfOneState) {
  const io::simulated::Image start = disk.image();
  std::size_t with_reuse = 0;
  for (std::uint64_t moment = 0, calls = 1; moment < calls; moment += 5) {
    ReusingNights run;
    done(run.disk.erase(k_path));
    io::SimulatedFileSystem before(start, {});
    done(run.disk.copy_from(before, k_path, k_path));
    done(run.disk.copy_from(before, first, first));
    run.environment.advance_ns(2 * k_day_ns);
    std::vector<std::vector<std::string>> states{run.live(k_path)};
    calls = 0;
    bool is_inside = false;
    run.disk.set_hook([&](const io::Call&) {
      if (!is_inside && calls++ == moment) {
        is_inside = true;
        run.record(0, {{jss::Kind::remove, 5}, {jss::Kind::remove, 40}, {jss::Kind::remove, 91}});
        run.compact();
        done(run.disk.erase(own(0)));
        is_inside = false;
      }
    });
    const auto backup =
        run.format.backup(run.disk, k_path, "/backups/new",
                          run.writing({{"since", first}, {"reuse-compacted", "7d"}}));
    run.disk.set_hook(nullptr);
    ASSERT_TRUE(backup) << moment << ": " << backup.error().text();
    states.push_back(run.live(k_path));
    EXPECT_THAT(states, ::testing::Contains(run.live("/backups/new/store"))) << moment;
    with_reuse += reused(*backup).empty() ? 0 : 1;
  }
  EXPECT_GT(with_reuse, 20U);
}

TEST_F(ReuseCompacted, ASalvageFillsFromItAndAsksForACompaction) {
  EXPECT_EQ(night(), all);
  const auto before = live(k_path);
  zero(own(0), 300, 20);
  const SalvageReport filled = fill("/backups");
  EXPECT_TRUE(is_filled_completely(filled));
  EXPECT_EQ(live(k_path), before);
  EXPECT_THAT(filled.detail.text(), ::testing::HasSubstr("varve compact"));
}

// The backup has the archive's own note of its last compaction, which the older copy predates.
TEST_F(ReuseCompacted, ASalvageRevivesNoPostWhoseDeleteIsLost) {
  EXPECT_EQ(night(), all);
  zero(own(3), 300, 20);
  done(fill(disk, {}));
  zero(own(0), 900, 20);
  fill(latest + "/store");
  EXPECT_THAT(live(k_path), ::testing::Not(::testing::Contains(
                                ::testing::HasSubstr(R"("app.bsky.feed.post","rkey":"3")"))));
  EXPECT_THAT(live(first + "/store"),
              ::testing::Contains(::testing::HasSubstr(R"("app.bsky.feed.post","rkey":"3")")));
}

TEST_F(ReuseCompacted, AStoreOfOneFileIsReusedToo) {
  record(0, {{jss::Kind::create, 500}, {jss::Kind::create, 501}, {jss::Kind::remove, 500}});
  done(disk.put("/one.jss", done(disk.get(own(5)))));
  done(format.backup(disk, "/one.jss", "/before", writing()));
  done(jss::compact(disk, "/one.jss", {.threads = 1}));
  const WriteReport backup = done(format.backup(
      disk, "/one.jss", "/after", writing({{"since", "/before"}, {"reuse-compacted", "1h"}})));
  EXPECT_EQ(backup.actions.at(0).what, "reuse");
  EXPECT_EQ(live("/after/one.jss"), live("/one.jss"));
}

TEST_F(ReuseCompacted, ItNeedsADurationAndAnEarlierBackup) {
  for (const FillOptions& options : {FillOptions{{"reuse-compacted", "7d"}},
                                     FillOptions{{"since", first}, {"reuse-compacted", "soon"}}}) {
    const auto backup = format.backup(disk, k_path, "/backups/new", writing(options));
    ASSERT_FALSE(backup);
    EXPECT_EQ(backup.error().reason, "reuse-compacted");
  }
}

}  // namespace
}  // namespace varve::test
