// SPDX-License-Identifier: MIT OR Apache-2.0
// A document after a lost header, a lost page or a full disk, and what its repair says beforehand.
#include <gmock/gmock.h>

#include "io/disk_reserve.hpp"
#include "model/lost_records.hpp"
#include "store/repair/salvage.hpp"
#include "tests/kladde/salvaging.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::kladde::test {
namespace {

using Stock = Document<std::map<std::string, std::string>>;

class DocumentRepair : public ::testing::Test {
 protected:
  static std::string value_of(int number) { return std::string(100, 'v') + std::to_string(number); }
  Stock add(int from, int to) {
    Stock stock = must(Stock::open_evolving(files, "/d"));
    for (int number = from; number < to; ++number) {
      must(stock.root().put(std::to_string(number), value_of(number)));
    }
    return stock;
  }
  // The journal that the last flush folded is gone, so the older world has 300 entries only.
  void add_in_two_runs() {
    must(add(0, 300).close());
    Stock stock = add(300, 350);
    const PageNumber journal = world().header.journal_pointer;
    must(stock.close());
    zero(journal * k_page_bytes);  // as when it is reused or cut off
  }
  std::size_t entries(const std::string& path) {
    return must(must(Stock::open(files, path, {.read_only = true})).root().size());
  }
  World world() { return must(open_strictly(files, "/d")).world; }
  void zero(std::uint64_t offset, std::size_t bytes = k_page_bytes) {
    must(files.rot("/d", offset, base::Bytes(bytes)));
  }
  // The page of the governing world that has this value.
  std::uint64_t page_with(int number) {
    const base::Bytes bytes = must(files.get("/d"));
    for (const DataUse& use : world().data_uses) {
      if (base::as_text(bytes)
              .substr(use.page * k_page_bytes, k_page_bytes)
              .contains(value_of(number))) {
        return use.page * k_page_bytes;
      }
    }
    throw std::logic_error("no page has the value");
  }
  VerifyReport verify() {
    findings = FindingList();
    return must(must(kladde().open(files, "/d", {}))->verify({}, findings));
  }
  store::Salvaged salvage(const model::WayOptions& options = {}, const std::string& target = {}) {
    SalvageRequest request;
    request.options = options;
    request.target = target;
    return must(store::salvage(kladde(), files, "/d", request, false, findings));
  }
  static std::map<std::string, std::uint64_t> counts(const std::vector<model::Consequence>& all) {
    std::map<std::string, std::uint64_t> out;
    for (const model::Consequence& one : all) {
      out[one.code] = one.count;
    }
    return out;
  }
  static model::Way best_of(const store::Salvaged& plan) {
    const auto best = std::ranges::find_if(plan.ways, &model::Way::recommended);
    return best != plan.ways.end() ? *best : throw std::logic_error("no way is recommended");
  }

  io::SimulatedFileSystem files;
  FindingList findings;
};

TEST_F(DocumentRepair, ALostNewerHeaderIsDamage) {
  add_in_two_runs();
  const base::Bytes intact = must(files.get("/d"));
  const std::uint64_t slot = world().slot * k_page_bytes;
  // All of it, its first sector, and a part that only the count at its end gives away.
  for (const auto& [offset, bytes] : {std::pair(0, 4096), {0, 512}, {60, 40}}) {
    SCOPED_TRACE(bytes);
    must(files.put("/d", intact));
    zero(slot + offset, bytes);
    EXPECT_EQ(Stock::open(files, "/d").error().reason, word::other_slot);
    EXPECT_EQ(verify().verdict, Verdict::damaged);
    EXPECT_EQ(verify().unknown_records, 1U);
    EXPECT_TRUE(std::ranges::any_of(findings.findings(), model::shows_lost_records));
    const SalvageReport report = salvage().report;
    EXPECT_TRUE(report.absent_unknown);
    EXPECT_GT(report.set_aside.bytes, 5000U);
    EXPECT_TRUE(counts(model::consequences_in(report.detail)).contains("changes_undone"));
    const std::string saved = must(Store::open(files, "/d"))->status().lost_header;
    EXPECT_TRUE(base::as_text(must(files.get(saved))).contains(value_of(349)));
  }
  // The flush of a short value leaves no page that would show which header was the newer one.
  must(files.put("/d", intact));
  must(add(0, 0).root().put("one", "more"));
  const PageNumber journal = world().header.journal_pointer;
  must(add(0, 0).close());
  zero(journal * k_page_bytes);
  zero(world().slot * k_page_bytes);
  EXPECT_EQ(verify().verdict, Verdict::damaged);
}

TEST_F(DocumentRepair, TheJournalOfAZeroedHeaderIsFound) {
  for (const int flushes : {0, 1}) {
    std::ignore = files.erase("/d");
    if (flushes != 0) {
      must(add(0, 1).close());
    }
    must(add(1, 40).sync());
    zero(world().slot * k_page_bytes);
    // No crash explains it in a new file either, which appears with both its headers.
    EXPECT_EQ(verify().verdict, Verdict::damaged);
    EXPECT_EQ(verify().unknown_records, 1U);
    EXPECT_GE(salvage().report.set_aside.records, 39U);
  }
}

TEST_F(DocumentRepair, ADocumentThatDoesNotOpenNamesTheRepair) {
  must(add(0, 60).close());
  zero(page_with(7));
  EXPECT_THAT(Stock::open_evolving(files, "/d").error().message,
              ::testing::HasSubstr("`varve repair /d`"));
}

TEST_F(DocumentRepair, ACutThatTakesTheJournalIsALoss) {
  must(add(0, 60).sync());
  must(add(60, 65).sync());  // folds the first journal, and begins its own after the data
  const base::Bytes intact = must(files.get("/d"));
  const std::size_t journal = world().header.journal_pointer * k_page_bytes;
  ASSERT_EQ(journal + k_page_bytes, intact.size());
  // Inside the journal, inside the last page of the data, and just before that page.
  for (const std::size_t size : {journal + 9, journal - 9, journal - k_page_bytes}) {
    must(files.put("/d", base::ByteSpan(intact).first(size)));
    const SalvageReport report = salvage().report;
    EXPECT_TRUE(counts(report.consequences).contains("changes_undone")) << size;
    EXPECT_TRUE(report.absent_unknown) << size;
  }
  base::Bytes longer = intact;
  longer.resize(intact.size() + 9);
  must(files.put("/d", longer));
  EXPECT_FALSE(counts(salvage().report.consequences).contains("changes_undone"));
}

TEST_F(DocumentRepair, ACutThatLeavesTransactionsInAPartialPageIsDamage) {
  // The partial page is the journal's first, and then one that a transaction leads to.
  for (const int count : {65, 250}) {
    SCOPED_TRACE(count);
    std::ignore = files.erase("/d");
    must(add(0, 60).sync());
    Stock reader = must(Stock::open(files, "/d", {.read_only = true}));
    must(add(60, count).sync());
    const Place end = must(open_strictly(files, "/d")).journal.stop_place;
    ASSERT_EQ(end.page + 1, world().page_count);
    must(files.set_size("/d", end.file_offset() - 20));  // within the last change
    const base::Bytes cut = must(files.get("/d"));

    const VerifyReport verified = verify();
    EXPECT_EQ(verified.verdict, Verdict::damaged);
    EXPECT_EQ(verified.unknown_records, 1U);
    ASSERT_EQ(findings.findings().size(), 1U);
    EXPECT_EQ(findings.findings().front().code, word::partial_page);
    EXPECT_EQ(findings.findings().front().index, end.page);

    EXPECT_EQ(reader.refresh().error().reason, word::partial_page);
    EXPECT_EQ(Stock::open(files, "/d", {.read_only = true}).error().reason, word::partial_page);
    EXPECT_EQ(Stock::open(files, "/d").error().reason, word::partial_page);
    EXPECT_EQ(Store::open(files, "/d").error().reason, word::partial_page);
    EXPECT_EQ(kladde().recover(files, "/d", {}).error().reason, word::partial_page);
    EXPECT_EQ(kladde().compact(files, "/d", {}).error().reason, word::partial_page);
    EXPECT_EQ(must(files.get("/d")), cut);

    const std::string copy = "/copy" + std::to_string(count);
    EXPECT_TRUE(counts(salvage({}, copy).report.consequences).contains("changes_undone"));
    EXPECT_EQ(entries(copy), count - 1U);
  }
}

TEST_F(DocumentRepair, AZeroedOlderHeaderIsNoDamage) {
  must(add(0, 300).close());
  must(add(300, 301).sync());
  zero((1 - world().slot) * k_page_bytes);
  EXPECT_EQ(verify().verdict, Verdict::clean);
  EXPECT_EQ(verify().unknown_records, 0U);
  EXPECT_EQ(must(add(0, 0).status()).lost_header, "");
}

TEST_F(DocumentRepair, ABackupWithAnInvalidHeaderNeedsOneRepair) {
  must(add(0, 300).close());
  add(300, 301);
  zero((1 - world().slot) * k_page_bytes);
  must(kladde().backup(files, "/d", "/b", {}));
  must(files.put("/d", base::Bytes()));
  RepairRequest request{.backups = "/b", .consent = {.harm = true, .discard_newer = true}};
  request.files = &files;
  EXPECT_EQ(must(repair("/d", request)).method, RepairMethod::restore);
  EXPECT_EQ(entries("/d"), 301U);
  EXPECT_TRUE(world().slots.slot[1 - world().slot].valid());
}

TEST_F(DocumentRepair, EachZeroedHeaderGetsAFileOfItsOwn) {
  std::set<std::string> saved;
  for (int round = 0; round < 2; ++round) {
    must(add(0, 1).close());
    must(add(1 + 300 * round, 300 + 300 * round).close());
    zero(world().slot * k_page_bytes);
    const auto store = must(Store::open(files, "/d"));
    saved.insert(store->status().lost_header);
    must(store->close());
  }
  EXPECT_EQ(saved.size(), 2U);
}

TEST_F(DocumentRepair, TheWayThatKeepsMostIsRecommendedAndKeepsWhatItSaid) {
  add_in_two_runs();
  zero(page_with(150));
  const store::Salvaged plan = salvage();
  ASSERT_EQ(plan.ways.size(), 2U);
  EXPECT_EQ(plan.ways[1].added.at("world"), "older");
  EXPECT_EQ(counts(plan.ways[1].consequences).at("entries_of_other_state"),
            350 - counts(plan.ways[1].consequences)["entries_kept"] -
                counts(plan.ways[1].consequences)["entries_lost"]);
  const model::Way best = best_of(plan);
  EXPECT_TRUE(best.added.empty());
  const SalvageReport done = salvage(best.added, "/new").report;
  EXPECT_EQ(counts(best.consequences).at("entries_kept"), entries("/new"));
  EXPECT_EQ(counts(best.consequences).at("entries_lost"), 350 - entries("/new"));
  EXPECT_THAT(Json(model::consequences_in(done.detail).front().items).text(),
              ::testing::HasSubstr(R"("/150")"));
}

TEST_F(DocumentRepair, NeitherHeaderOfARepairedOrPurgedFileIsNeeded) {
  add_in_two_runs();
  zero(page_with(150));
  salvage({}, "/new");
  for (const bool purged : {false, true}) {
    if (purged) {
      must(must(Stock::open(files, "/new")).purge());
    }
    for (const unsigned slot : {0, 1}) {
      must(files.put("/d", must(files.get("/new"))));
      zero(slot * k_page_bytes);
      EXPECT_EQ(must(open_strictly(files, "/d")).recovered,
                must(open_strictly(files, "/new")).recovered);
    }
  }
}

TEST_F(DocumentRepair, ASalvageIsNotAdvisedWhereItCannotHelp) {
  must(add(0, 3).close());
  {
    const auto store = must(Store::open(files, "/d"));
    Transaction transaction;
    transaction.free(store->roots().root_allocation);
    must(store->commit(transaction));
  }
  EXPECT_THAT(Stock::open(files, "/d").error().message,
              ::testing::ContainsRegex("run `varve repair .+` with --backups DIR$"));
  EXPECT_TRUE(
      counts(model::consequences_in(salvage().report.detail)).contains("document_unusable"));
}

TEST_F(DocumentRepair, ARestoreNamesTheChangesThatItGivesUp) {
  must(add(0, 1000).close());
  Stock open = add(1000, 1200);
  must(open.sync());
  must(kladde().backup(files, "/d", "/b", {}));
  must(open.close());
  Stock today = add(1200, 1270);
  for (int number = 7; number < 1200; number += 40) {
    must(today.root().put(std::to_string(number), value_of(-number)));
  }
  must(today.close());
  const base::Bytes intact = must(files.get("/d"));
  RepairRequest request{.backups = "/b", .dry_run = true};
  request.files = &files;
  int restores = 0;
  const PageSet tables = world().tree.page_set;
  for (const auto& [first, end] : tables.runs()) {
    for (std::uint64_t page = first; page < end; ++page) {
      zero(page * k_page_bytes);
      RepairReport plan = must(repair("/d", request));
      if (counts(plan.consequences).contains("unproven_pages")) {  // a user may prefer the restore
        RepairRequest restore{.restore = "/b"};
        restore.dry_run = true;
        restore.files = &files;
        plan = must(repair("/d", restore));
      }
      must(files.rot("/d", 0, intact));
      if (plan.method != RepairMethod::restore) {
        continue;
      }
      ++restores;
      const auto undone =
          std::ranges::find(plan.consequences, "changes_undone", &Consequence::code);
      ASSERT_NE(undone, plan.consequences.end()) << "page " << page;
      const auto is_changed = [](const Json& path) {
        const int number = std::stoi(path.as_text()->substr(1));
        return number >= 1200 || number % 40 == 7;
      };
      EXPECT_GE(std::ranges::count_if(undone->items, is_changed), 70) << "page " << page;
      EXPECT_TRUE(std::ranges::all_of(undone->items, is_changed)) << "page " << page;
    }
  }
  EXPECT_GT(restores, 0);
}

TEST_F(DocumentRepair, AnEmptiedDocumentNamesTheRepair) {
  must(files.put("/d", base::Bytes()));
  const Error error = Stock::open_evolving(files, "/d").error();
  EXPECT_EQ(error.code, ErrorCode::not_a_store);
  EXPECT_THAT(error.message, ::testing::HasSubstr("`varve repair /d --backups DIR`"));
}

// Each change frees the id of an account's note, which a later key or note takes.
class RepairedAccounts : public DocumentRepair {
 protected:
  using Paths = std::set<std::string>;

  Paths change(int from, int to, int accounts = 200) {
    Stock stock = add(0, 0);
    Paths changed;
    for (int number = from; number < to; ++number) {
      const std::string key = "account" + std::to_string(number * 7 % accounts);
      const std::string note = std::string(number % 90, 'n') + std::to_string(number);
      if (stock.root().at(key).get()) {
        must(stock.root().erase(key));
      }
      must(stock.root().put(key, note));
      changed.insert('/' + key);
      if (number % 300 == 0) {
        must(stock.flush());
      }
    }
    must(stock.close());
    return changed;
  }
  void back_up() { must(kladde().backup(files, "/d", "/b", {})); }
  RepairReport plan(RepairRequest request) {
    request.dry_run = true;
    request.files = &files;
    return must(repair("/d", request));
  }
  // The consequence with this code in the plan for each damaged page.
  std::vector<Consequence> for_each_page(std::string_view code) {
    const base::Bytes intact = must(files.get("/d"));
    std::vector<Consequence> out;
    for (std::size_t at = 2 * k_page_bytes; at < intact.size(); at += k_page_bytes) {
      zero(at);
      const RepairReport report = plan({.backups = "/b"});
      must(files.rot("/d", 0, intact));
      const auto found = std::ranges::find(report.consequences, code, &Consequence::code);
      if (found != report.consequences.end() &&
          (report.method == RepairMethod::restore) == (code == "changes_undone")) {
        out.push_back(*found);
      }
    }
    return out;
  }
  static Paths paths_of(const Consequence& one) {
    Paths out;
    for (const Json& path : one.items) {
      out.insert(*path.as_text());
    }
    return out;
  }
};

TEST_F(RepairedAccounts, ALostTablePageAddsNoChangeThatWasNotMade) {
  for (const int end : {1520, 1850}) {
    std::ignore = files.erase("/d");
    std::ignore = files.erase("/b");
    change(0, 1500, 1000);
    back_up();
    const Paths changed = change(1500, end, 1100);
    const std::vector<Consequence> all = for_each_page("changes_undone");
    EXPECT_FALSE(all.empty());
    for (const Consequence& undone : all) {
      EXPECT_THAT(paths_of(undone), ::testing::IsSubsetOf(changed));
      EXPECT_EQ(undone.count, undone.items.size());
    }
  }
}

TEST_F(RepairedAccounts, NewIdsAreNoChange) {
  change(0, 700, 600);
  back_up();
  must(add(0, 0).purge());
  const std::vector<Consequence> all = for_each_page("changes_undone");
  EXPECT_FALSE(all.empty());
  for (const Consequence& undone : all) {
    EXPECT_EQ(undone.count, 0U) << undone.message;
  }
}

TEST_F(RepairedAccounts, TheRestoreOfANamedBackupListsEachChange) {
  change(0, 300);
  back_up();
  EXPECT_FALSE(counts(plan({.restore = "/b"}).consequences).contains("changes_undone"));
  Paths changed = change(300, 320, 220);
  {
    Stock stock = add(0, 0);
    must(stock.root().erase("account1"));
    changed.insert("/account1");
  }
  const RepairReport report = plan({.restore = "/b"});
  const auto undone = std::ranges::find(report.consequences, "changes_undone", &Consequence::code);
  ASSERT_NE(undone, report.consequences.end());
  EXPECT_EQ(paths_of(*undone), changed);
  EXPECT_EQ(undone->bound, model::Bound::exact);
}

TEST_F(RepairedAccounts, AConversionIsNoChange) {
  using Narrow = Document<std::map<std::string, std::int32_t>>;
  using Wide = Document<std::map<std::string, std::int64_t>>;
  must(must(Narrow::create(files, "/d")).root().put("one", 1));
  back_up();
  must(must(Wide::open_evolving(files, "/d")).close());
  EXPECT_EQ(counts(plan({.restore = "/b"}).consequences).at("changes_undone"), 0U);
}

TEST_F(RepairedAccounts, TheBackupNamesTheKeysThatAreLost) {
  change(0, 400);
  back_up();
  // After several flushes, neither the journal nor the older header can rebuild the map's page.
  Paths changed = change(400, 410);
  must(add(0, 100).close());  // a restore would undo more than the salvage loses
  changed.merge(change(410, 420));
  changed.merge(change(420, 430));
  Paths named;
  for (const Consequence& lost : for_each_page("unnamed_entries_lost")) {
    named.merge(paths_of(lost));
  }
  EXPECT_FALSE(named.empty());
  EXPECT_THAT(named, ::testing::IsSubsetOf(changed));
}

TEST_F(DocumentRepair, OnAFullDiskALostHeaderIsSavedBeforeTheFirstChange) {
  add_in_two_runs();
  zero(world().slot * k_page_bytes);
  const base::Bytes damaged = must(files.get("/d"));
  files.limit_space(0);
  must(must(Store::open(files, "/d"))->close());
  const auto store = must(Store::open(files, "/d"));
  const std::string saved = store->status().lost_header;
  Transaction change;
  change.resize(must(store->fresh_id()), 8);
  EXPECT_TRUE(io::is_out_of_space(store->commit(change).error()));
  EXPECT_EQ(must(files.get("/d")), damaged);
  files.limit_space(std::nullopt);
  must(store->commit(change));
  EXPECT_TRUE(base::as_text(must(files.get(saved))).contains(value_of(349)));
}

TEST_F(DocumentRepair, ItOpensOnTheDiskThatItFilledAndContinuesOnceThereIsSpace) {
  for (const io::Mount mount : {io::Mount::local, io::Mount::nfs}) {
    io::SimulatedFileSystem disk({.mount = mount});
    disk.limit_space(200'000);
    int count = 0;
    {
      Stock stock = must(Stock::create(disk, "/d"));
      while (stock.root().put(std::to_string(count), value_of(count))) {
        ++count;
      }
    }
    must(must(Stock::open(disk, "/d")).close());
    EXPECT_TRUE(io::is_out_of_space(kladde().recover(disk, "/d", {}).error()));
    Stock stock = must(Stock::open(disk, "/d"));
    EXPECT_EQ(must(stock.root().size()), static_cast<std::size_t>(count));
    EXPECT_TRUE(io::is_out_of_space(stock.root().put("one", "more").error()));
    disk.limit_space(std::nullopt);
    if (mount == io::Mount::local) {  // elsewhere a write has failed, which needs a new handle
      must(stock.root().put("one", "more"));
      must(stock.close());
      EXPECT_EQ(must(must(Stock::open(disk, "/d")).root().size()), count + 1U);
    }
  }
}

}  // namespace
}  // namespace varve::kladde::test
