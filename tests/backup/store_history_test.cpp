// SPDX-License-Identifier: MIT OR Apache-2.0
// What a store's events mean for a backup, and how they are read from its journal or from the notes
// of release 0.6.
#include <format>

#include "engine/replace/store_history.hpp"

#include <gmock/gmock.h>

#include "base/checksum.hpp"
#include "base/note_text.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/replace/event_journal.hpp"
#include "store/backup/store_backups.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

using Cause = model::Changes::Cause;
using Event = model::StoreEvent;

TEST(ChangesSinceABackup, FollowTheirTable) {
  const model::StoreHistory backup{.birth = 1, .backup = 7, .backup_us = 100};
  const auto salvage = [](Event::Loss loss, std::uint64_t from,
                          std::vector<std::uint64_t> seen = {}) {
    return Event{.id = "s",
                 .loss = loss,
                 .birth = from + 1,
                 .earlier_birth = from,
                 .considered = std::move(seen)};
  };
  const auto rollback = [](model::BackupId base, std::int64_t base_us) {
    return Event{.id = "r",
                 .kind = Event::Kind::rollback,
                 .loss = Event::Loss::after_base,
                 .birth = 2,
                 .earlier_birth = 1,
                 .base = base,
                 .base_us = base_us};
  };
  struct Row {
    model::StoreHistory now;
    Cause cause;
    bool is_abandoned = false;
  };
  const Row table[] = {
      {{1}, Cause::none},
      {{0}, Cause::none},  // the file system records no creation times
      {{2}, Cause::unrecorded},
      {{2, {salvage(Event::Loss::none, 1)}}, Cause::none},
      {{3, {salvage(Event::Loss::none, 1)}}, Cause::unrecorded},
      {{3, {salvage(Event::Loss::none, 2)}}, Cause::unrecorded},
      {{2, {salvage(Event::Loss::unknown, 1)}}, Cause::unreviewed},
      {{2, {salvage(Event::Loss::unknown, 1, {8})}}, Cause::unreviewed},
      {{2, {salvage(Event::Loss::unknown, 1, {7})}}, Cause::accepted},
      {{3, {salvage(Event::Loss::unknown, 2, {7})}}, Cause::accepted},
      {{3, {salvage(Event::Loss::unknown, 1, {7})}}, Cause::unrecorded},
      {{2, {rollback(7, 100)}}, Cause::none},
      {{2, {rollback(8, 200)}}, Cause::none},
      {{2, {rollback(6, 50)}}, Cause::accepted, true},
      {{2, {rollback(6, 100)}}, Cause::accepted, true},
      {{3, {rollback(6, 50)}}, Cause::unrecorded, true},
      {{3, {rollback(6, 50), salvage(Event::Loss::unknown, 2)}}, Cause::unreviewed, true},
  };
  for (const Row& row : table) {
    const model::Changes found = model::changes_between(backup, row.now);
    EXPECT_EQ(found.cause, row.cause) << "row " << &row - table;
    EXPECT_EQ(found.is_abandoned, row.is_abandoned) << "row " << &row - table;
  }
}

TEST(EventJournal, EachFlippedBitIsDetectedAndInventsNoEvent) {
  const std::vector<Event> events = {
      {"a1", Event::Kind::salvage, Event::Loss::unknown, 17, 2, 1, 0, 0, {5, UINT64_MAX}, true, 40},
      {"b2", Event::Kind::rollback, Event::Loss::after_base, 18, 3, 2, UINT64_MAX, 9}};
  const std::string text = model::journal_text(events);
  ASSERT_EQ(model::parse_journal(text).events, events);
  ASSERT_FALSE(model::parse_journal(text).is_damaged);
  for (std::size_t bit = 0; bit < text.size() * 8; ++bit) {
    std::string flipped = text;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
    const model::ParsedJournal read = model::parse_journal(flipped);
    ASSERT_TRUE(read.is_damaged) << bit;
    ASSERT_THAT(read.events, ::testing::IsSubsetOf(events)) << bit;
  }
}

class StoreWithHistory : public BackedUpStore {
 public:
  using BackedUpStore::BackedUpStore;

  model::Changes since(const std::string& backup) {
    return done(store::backup_at(format, disk, k_path, backup + "/store")).changes;
  }
  Result<RepairReport> plan() {
    return repair(k_path, {.backups = "/backups",
                           .dry_run = true,
                           .files = &disk,
                           .environment = &environment,
                           .threads = 1});
  }
  std::string birth() { return std::to_string(done(disk.identity_of(k_path)).inode); }
  void put_note(const std::string& path, const std::string& line) {
    const std::string text = std::format("{} {:08x}\n", line, base::crc32(base::as_bytes(line)));
    done(disk.put(path, base::as_bytes(text)));
  }
};

TEST(EventJournal, DamageToItIsReportedAndAtWorstAsks) {
  for (const char* const kind : {"log", "tay2", "jss", "kladde"}) {
    SCOPED_TRACE(kind);
    StoreWithHistory store(kind);
    const std::string older = store.night(9);
    store.append(3);
    const std::string newer = store.night(9);
    store.replace_by(older);
    EXPECT_TRUE(store.since(newer).is_abandoned);
    EXPECT_EQ(store.since(older).cause, Cause::none);
    store.overwrite(store.kind == "kladde" ? "/data/.store.varve-events.jsonl"
                                           : store.path_of("varve-events.jsonl"),
                    30, "!");
    EXPECT_TRUE(store.is_clean(store.disk));
    EXPECT_THAT(to_json(done(store.plan())).text(), ::testing::HasSubstr("journal_damaged"));
    // A directory has a second copy.
    EXPECT_EQ(store.since(newer).is_abandoned, store.kind != "kladde");
    store.night(1);
    EXPECT_TRUE(store.exists(newer));
  }
}

TEST(NoteChecksum, IsNotThatOfAnInnerObject) {
  const std::string note = R"({"properties":{"size":{},"checksum":{"type":"string"}}})";
  EXPECT_EQ(base::checksum_of_note(note), base::NoteChecksum::absent);
  EXPECT_EQ(base::checksum_of_note(base::with_checksum(note)), base::NoteChecksum::matches);
}

TEST(EventJournal, ForgetsARepairWhoseOriginalIsPutBack) {
  StoreWithHistory store("kladde");
  const std::string older = store.night(9);
  store.append(3);
  const std::string newer = store.night(9);
  const auto done_restore =
      done(store::restore(formats(), store.disk, {older, store.k_path, true, store.writing()}));
  const auto data = done(store.disk.open_directory("/data"));
  done(data->rename(io::split_path(done_restore.original).name, *data, "store"));
  EXPECT_FALSE(store.since(newer).has_event);
  EXPECT_EQ(store.since(newer).cause, Cause::none);
}

TEST(LegacyNotes, OnlyVarvesOwnNamesAreOriginals) {
  const std::pair<const char*, Cause> table[] = {
      {"store.before-v2", Cause::unrecorded},
      {"store.before-salvage-20300101", Cause::unrecorded},
      {"store.before-salvage-20300101T000000Z.lost+found", Cause::unrecorded},
      {"store.before-upgrade-20300101T000000Z", Cause::unrecorded},
      {"other.before-salvage-20300101T000000Z", Cause::unrecorded},
      {"store.before-salvage-20300101T000000Z", Cause::unreviewed},
      {"store.before-salvage-20300101T000000Z-2", Cause::unreviewed},
      {"store.before-restore-20300101T000000Z", Cause::accepted},
  };
  for (const auto& [name, cause] : table) {
    StoreWithHistory store("jss");
    const std::string backup = store.night();
    store.restore(backup + "/store");
    done(store.disk.add_directory(std::string("/data/") + name));
    EXPECT_EQ(store.since(backup).cause, cause) << name;
  }
}

TEST(LegacyNotes, TheTwoTimesOfAnOldCatalogueAreEvents) {
  StoreWithHistory store("jss");
  const std::string backup = store.night();
  EXPECT_FALSE(base::as_text(store.disk.get(backup + "/backup.json").value()).contains("_last_"));
  done(store.disk.put(backup + "/backup.json", base::as_bytes(R"({"schema":"varve.backup/1",
      "format":"jss","store":"store","files":[],"origin":"/data/store","origin_birth":7,
      "origin_last_repair":"20300101T000000Z",
      "origin_last_lossless_repair":"20300202T000000Z"})")));
  const auto events = model::read_catalogue(store.disk, backup).value().history.events;
  ASSERT_EQ(events.size(), 2U);
  EXPECT_EQ(events[0].id, "20300101T000000Z");
  EXPECT_EQ(events[0].loss, Event::Loss::unknown);
  EXPECT_EQ(events[1].loss, Event::Loss::none);
  EXPECT_EQ(events[1].birth, 7U);
}

TEST(LegacyNotes, CountOnlyForTheFilesThatTheyName) {
  for (const bool is_lossless : {true, false}) {
    StoreWithHistory store("log");
    const std::string backup = store.night();
    const std::string before = store.birth();
    store.restore(backup + "/store");
    if (is_lossless) {
      done(store.disk.add_directory("/data/store.before-salvage-20300101T000000Z"));
      store.put_note("/data/.store.varve-history",
                     "varve-history-1 " + store.birth() + " 20300101T000000Z " + before + " -");
    } else {
      store.put_note("/data/.store.varve-placed.varve-history",
                     "varve-placed-1 " + store.birth() + " -");
    }
    EXPECT_EQ(store.since(backup).cause, is_lossless ? Cause::none : Cause::accepted);
    store.restore(backup + "/store");
    EXPECT_EQ(store.since(backup).cause, Cause::unrecorded);
  }
}

}  // namespace
}  // namespace varve::test
