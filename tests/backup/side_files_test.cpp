// SPDX-License-Identifier: MIT OR Apache-2.0
// Crosses each side file in the formats' lists of entries with each damage and each command. What
// is expected follows from the file's role alone.
#include "engine/backup/side_files.hpp"

#include <gmock/gmock.h>

#include "model/descriptor.hpp"
#include "tay/queue/hold_file.hpp"
#include "tay/queue/policy_file.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "varve/arena_consumer.hpp"

namespace varve::test {
namespace {

const std::string k_first_gap = R"({"first":900,"last":909,"cause":"a"})"
                                "\n";
const std::string k_second_gap = R"({"first":950,"last":959,"cause":"b"})"
                                 "\n";

enum class SideDamage : std::uint8_t { zeroed, overwritten, deleted };

struct SideCase {
  std::string kind;
  const model::EntryRule* rule = nullptr;
  SideDamage damage = SideDamage::zeroed;

  std::string file() const {
    std::string name = rule->pattern;
    return name.contains('*') ? name.replace(name.find('*'), 1, "mail") : name;
  }
  bool is_kept() const { return model::is_worth_keeping(rule->role); }
  bool is_permanent() const { return rule->lifetime == model::SideLifetime::permanent; }
};

std::vector<SideCase> all_side_cases() {
  std::vector<SideCase> cases;
  for (const auto& [kind, format] : {std::pair("log", "arena"), {"tay2", "tay"}, {"jss", "jss"}}) {
    for (const model::EntryRule& rule : find_format(format)->descriptor().entries) {
      for (const SideDamage damage :
           {SideDamage::zeroed, SideDamage::overwritten, SideDamage::deleted}) {
        if (rule.role != model::SideRole::none) {
          cases.push_back({kind, &rule, damage});
        }
      }
    }
  }
  return cases;
}

// A store that has the case's file, and one backup.
class SideFileStore : public BackedUpStore {
 public:
  explicit SideFileStore(const SideCase& one) : BackedUpStore(one.kind), file(one.file()) {
    append_segment(4);
    write_file();
    intact = content(path_of(file));
    backup = night();
    append(2);
    if (!one.is_kept()) {
      write_file();  // a writer may have removed it
    }
  }

  // False if the file has no bytes to damage.
  bool harm(SideDamage damage) {
    const std::size_t bytes = done(disk.identity_of(path_of(file))).size_bytes;
    if (damage == SideDamage::deleted) {
      done(disk.erase(path_of(file)));
    } else if (bytes != 0) {
      overwrite(path_of(file), 0, std::string(bytes, damage == SideDamage::zeroed ? '\0' : '?'));
    }
    return damage == SideDamage::deleted || bytes != 0;
  }
  bool is_reported() {
    const auto view = done(format.open(disk, k_path, {.threads = 1, .options = {}}));
    return done(model::damaged_side_files(format, *view)).contains(file);
  }
  bool has_it_intact(const std::string& store = k_path) {
    return exists(store + '/' + file) && content(store + '/' + file) == intact;
  }

  const std::string file;
  std::string intact;
  std::string backup;

 private:
  void write_file() {
    const auto root = done(disk.open_directory(k_path));
    if (file.starts_with("consumers/")) {
      done(arena::Consumer::open(disk, k_path, "mail"));
    } else if (file == "first_record") {
      done(journal(true)->drop_before_number(1));
    } else if (file == ".varve-policies") {
      done(tay::write_policies(*root, {{"mail", {.paused = true}}}));
    } else if (file == ".varve-held") {
      done(tay::write_holds(*root, {{tay::Id{}, 1}}));
    } else if (file == "varve-gaps.jsonl") {
      put(file, k_first_gap);
    } else if (!exists(path_of(file))) {
      put(file, file == "varve-standalone" ? "" : "{}\n");
    }
  }
};

// Runs `check` on a store of each case, after the damage.
void for_each_side_case(const std::function<void(const SideCase&, SideFileStore&)>& check) {
  for (const SideCase& one : all_side_cases()) {
    SCOPED_TRACE(one.kind + ' ' + one.file() + ' ' +
                 std::to_string(std::to_underlying(one.damage)));
    SideFileStore store(one);
    ASSERT_NE(store.backup, "");
    if (store.harm(one.damage)) {
      check(one, store);
    }
  }
}

TEST(SideFiles, VerifyReportsDamageOnlyToThoseWorthKeeping) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    // Nothing checks the lines of rejected events, which are whatever a server sent.
    if (one.damage != SideDamage::deleted && store.file != "varve-record-rejected.jsonl") {
      EXPECT_EQ(store.is_reported(), one.is_kept());
    }
  });
}

TEST(SideFiles, PruningSparesTheLastIntactCopy) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    const bool is_spared = one.is_kept() && (one.is_permanent() || store.is_reported());
    store.night();
    store.night();
    EXPECT_EQ(store.exists(store.backup), is_spared) << store.warning;
    EXPECT_TRUE(!is_spared || store.has_it_intact(store.backup + "/store"));
  });
}

TEST(SideFiles, AFillPutsBackThoseThatNoWriterRemoves) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    const auto records = store.rows(Face::log);
    const SalvageReport report = store.fill("/backups");
    EXPECT_EQ(store.rows(Face::log), records);
    if (!one.is_kept() || !one.is_permanent()) {
      EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
      return;
    }
    EXPECT_TRUE(store.has_it_intact());
    store.night();
    EXPECT_EQ(store.warning, "");
    EXPECT_EQ(store.backups(), 1U);
  });
}

TEST(SideFiles, ARestoreBringsBackAllThatAreWorthKeeping) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    store.replace_by(store.backup);
    EXPECT_TRUE(!one.is_kept() || store.has_it_intact());
    EXPECT_FALSE(store.is_reported());
  });
}

TEST(SideFiles, AFillTakesNoNoteOfAnotherHistory) {
  BackedUpStore feed("jss");
  const std::string common = feed.back_up();
  feed.append(2);
  feed.put("varve-gaps.jsonl", k_first_gap);
  const std::string abandoned = feed.back_up();
  feed.restore(common);
  for (int appended = 0; appended < 2; ++appended) {
    EXPECT_THAT(fill_list(feed.fill(abandoned), "filled"), ::testing::IsEmpty());
    feed.append(4);
  }
  // Where the histories are known to differ, no option overrides that.
  feed.restore(common);
  feed.append(4);
  done(feed.fill(feed.disk, {{"fill-from", abandoned}, {"fill-unproven", "1"}}));
  EXPECT_FALSE(feed.exists(feed.path_of("varve-gaps.jsonl")));
}

// An archive whose backup has the first of its two gaps.
class FillOfGaps : public ::testing::Test {
 protected:
  FillOfGaps() {
    feed.put("varve-gaps.jsonl", k_first_gap);
    copy = feed.back_up();
    feed.put("varve-gaps.jsonl", k_first_gap + k_second_gap);
  }

  BackedUpStore feed{"jss"};
  const std::string list = feed.path_of("varve-gaps.jsonl");
  std::string copy;
};

TEST_F(FillOfGaps, KeepsTheGapsThatAreNewerThanTheCopy) {
  feed.zero(list, 10, k_first_gap.size() - 10);
  EXPECT_TRUE(is_filled_completely(feed.fill(copy)));
  EXPECT_EQ(feed.content(list), k_first_gap + k_second_gap);
}

TEST_F(FillOfGaps, DoesNotHideDamageToThem) {
  feed.zero(list, 10, k_first_gap.size());
  EXPECT_FALSE(is_filled_completely(feed.fill(copy)));
  EXPECT_THAT(feed.content(list), ::testing::StartsWith(k_first_gap + '\0'));
  EXPECT_THAT(fill_list(feed.fill(copy), "filled"), ::testing::IsEmpty());
}

TEST_F(FillOfGaps, DoesNotPutAClosedGapOverADamagedNewOne) {
  ASSERT_GE(k_second_gap.size(), k_first_gap.size());
  const std::string damaged = '!' + k_second_gap.substr(1);
  feed.put("varve-gaps.jsonl", damaged);
  EXPECT_THAT(fill_list(feed.fill(copy), "filled"), ::testing::IsEmpty());
  EXPECT_EQ(feed.content(list), damaged);
}

TEST_F(FillOfGaps, LeavesAListThatWasCutOrEdited) {
  for (const std::string& text : {k_first_gap.substr(0, 10), k_second_gap + "{oops\n"}) {
    feed.put("varve-gaps.jsonl", text);
    EXPECT_THAT(fill_list(feed.fill(copy), "filled"), ::testing::IsEmpty());
    EXPECT_EQ(feed.content(list), text);
  }
}

}  // namespace
}  // namespace varve::test
