// SPDX-License-Identifier: MIT OR Apache-2.0
// Crosses each side file in the formats' lists of entries with each damage and each command. What
// is expected follows from the file's role alone.
#include "engine/backup/side_files.hpp"

#include <gmock/gmock.h>

#include "arena/log/consumer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/label_note.hpp"
#include "jss/read/note_file.hpp"
#include "model/common_entries.hpp"
#include "model/descriptor.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

const std::string k_first_gap = R"({"first":900,"last":909,"cause":"a"})"
                                "\n";
const std::string k_second_gap = R"({"first":950,"last":959,"cause":"b"})"
                                 "\n";
const std::string k_unbounded_gap = R"({"first":null,"last":null,)";  // the start of its line

enum class SideDamage : std::uint8_t { zeroed, overwritten, cut, deleted };

struct SideCase {
  std::string kind;
  const model::EntryRule* rule = nullptr;
  SideDamage damage = SideDamage::zeroed;

  std::string file() const {
    std::string name = rule->pattern;
    const std::size_t star = name.find('*');
    return star != std::string::npos ? name.replace(star, 1, star == 0 ? "" : "mail") : name;
  }
  bool is_kept() const { return model::is_worth_keeping(rule->role); }
  bool is_reader_place() const { return rule->role == model::SideRole::progress; }
  bool is_permanent() const { return rule->lifetime == model::SideLifetime::permanent; }
};

std::vector<SideCase> all_side_cases() {
  std::vector<SideCase> cases;
  for (const auto& [kind, format] : {std::pair("log", "arena"), {"tay2", "tay"}, {"jss", "jss"}}) {
    for (const model::EntryRule& rule : find_format(format)->descriptor().entries) {
      for (const SideDamage damage :
           {SideDamage::zeroed, SideDamage::overwritten, SideDamage::cut, SideDamage::deleted}) {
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
    } else if (damage == SideDamage::cut && bytes != 0) {
      done(disk.set_size(path_of(file), 1));
    } else if (bytes != 0) {
      overwrite(path_of(file), 0, std::string(bytes, damage == SideDamage::zeroed ? '\0' : '?'));
    }
    return damage == SideDamage::deleted || bytes != 0;
  }
  std::vector<Finding> salvage_to(const std::string& target) {
    FindingList findings;
    done(format.salvage(disk, k_path, {&environment, 1, 1U << 30, target, {}, {}}, findings));
    return findings.findings();
  }
  bool is_reported(const std::string& store = k_path) {
    const auto view = done(format.open(disk, store, {.threads = 1, .options = {}}));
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
    } else if (file.starts_with(".varve-policies") && !file.ends_with(".tmp")) {
      done(tay::write_policies(*root, {{"mail", {.paused = true}}}));
    } else if (file.starts_with(".varve-held") && !file.ends_with(".tmp")) {
      done(tay::write_holds(*root, {{tay::Id{}, 1}}));
    } else if (file.starts_with(".varve-terms") && !file.ends_with(".tmp")) {
      tay::TermsFile terms(*root);
      done(terms.put(tay::Id{}, tay::k_of_schedule, {.lock = "mail"}));
      done(terms.copy_to(*root));
    } else if (file == "varve-gaps.jsonl") {
      put(file, k_first_gap);
    } else if (file == jss::k_label_note_name) {
      done(jss::write_label_note(
          *root, {{"version", "1"}}, [] { return jss::LabelNoteRows(); }, ""));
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

// Runs `check` on one store for each file, without damage.
void for_each_side_file(const std::function<void(const SideCase&, SideFileStore&)>& check) {
  for (const SideCase& one : all_side_cases()) {
    if (one.damage == SideDamage::zeroed) {
      SCOPED_TRACE(one.kind + ' ' + one.file());
      SideFileStore store(one);
      check(one, store);
    }
  }
}

TEST(SideFiles, EachRoleHasItsFill) {
  using enum model::SideFill;
  using enum model::SideRole;
  using enum model::SideCondition;
  using model::Kinship;
  constexpr auto k_permanent = model::SideLifetime::permanent;
  constexpr auto k_removable = model::SideLifetime::removable;
  struct Case {
    model::SideRole role;
    model::SideLifetime lifetime;
    model::SideFillFacts facts;
    model::SideFill fill;
  };
  const Case cases[] = {
      {intent, k_permanent, {intact, Kinship::continued}, leave},
      {intent, k_permanent, {absent, Kinship::continued}, take},
      {intent, k_permanent, {absent, Kinship::unknown}, unproven},
      {intent, k_permanent, {absent, Kinship::parted}, leave},
      {intent, k_permanent, {reported, Kinship::unknown, true}, take},
      {intent, k_permanent, {reported, Kinship::parted, true}, take},
      {intent, k_removable, {absent, Kinship::continued, true}, leave},
      {intent, k_removable, {reported, Kinship::continued, true}, unproven},
      {intent, k_removable, {reported, Kinship::parted, true}, unproven},
      {intent, k_removable, {one_wrong_byte, Kinship::unknown, true}, take},
      {evidence, k_permanent, {absent, Kinship::continued}, take},
      {evidence, k_permanent, {reported, Kinship::ahead, true}, unproven},
      {evidence, k_permanent, {one_wrong_byte, Kinship::unknown}, unproven},
      {evidence, k_permanent, {reported, Kinship::parted, true}, leave},
      {evidence, k_permanent, {reported, Kinship::other_store}, leave},
      {progress, k_removable, {reported, Kinship::continued}, take},
      {progress, k_removable, {reported, Kinship::ahead}, leave},
      {progress, k_removable, {absent, Kinship::continued}, leave},
      {disposable, k_permanent, {absent, Kinship::continued}, leave},
  };
  for (const Case& one : cases) {
    const model::EntryRule rule = model::side_file("file", one.role, one.lifetime);
    EXPECT_EQ(model::fill_of_side_file({&rule, 10}, one.facts), one.fill) << &one - cases;
  }
}

TEST(SideFiles, ABackupHasAllThatAreWorthKeepingAndNoneOfTheProcess) {
  for_each_side_file([](const SideCase& one, SideFileStore& store) {
    EXPECT_TRUE(!one.is_kept() || store.has_it_intact(store.backup + "/store"));
    if (model::rule_for(model::k_uncopied_entries, store.file) != nullptr) {
      EXPECT_FALSE(store.exists(store.backup + "/store/" + store.file));
    }
  });
}

TEST(SideFiles, ABackupHidesNoDamage) {
  for_each_side_case([](const SideCase&, SideFileStore& store) {
    EXPECT_EQ(store.is_reported(store.back_up()), store.is_reported());
  });
}

TEST(SideFiles, ASalvageCarriesThemOver) {
  for_each_side_file([](const SideCase& one, SideFileStore& store) {
    store.salvage_to("/data/new");
    // A salvage leaves out the dropped records instead, and holds only jobs that exist.
    const bool is_applied = store.file == "first_record" || store.file == ".varve-held";
    EXPECT_TRUE(!one.is_kept() || is_applied || store.has_it_intact("/data/new"));
    EXPECT_FALSE(store.is_reported("/data/new"));
  });
}

TEST(SideFiles, ASalvageHidesNoDamage) {
  for_each_side_case([](const SideCase&, SideFileStore& store) {
    const std::vector<Finding> said = store.salvage_to("/data/new");
    if (store.is_reported()) {
      EXPECT_TRUE(store.is_reported("/data/new") ||
                  std::ranges::count(said, store.file, &Finding::file) != 0);
    }
  });
}

TEST(SideFiles, AnUnreadableOneCostsNoBackupAndIsFilled) {
  for_each_side_file([](const SideCase& one, SideFileStore& store) {
    if (!one.is_kept() || store.intact.empty()) {
      return;
    }
    done(store.disk.make_unreadable(store.path_of(store.file), 0));
    store.night();
    EXPECT_TRUE(store.exists(store.backup));
    if (one.is_permanent()) {
      store.fill("/backups");
      EXPECT_TRUE(store.has_it_intact());
    }
  });
}

TEST(SideFiles, VerifyReportsDamageOnlyToThoseWorthKeeping) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    // Nothing checks the lines of rejected events, which are whatever a server sent.
    if (one.damage != SideDamage::deleted && store.file != "varve-record-rejected.jsonl") {
      EXPECT_EQ(store.is_reported(), one.is_kept());
    }
  });
}

TEST(SideFiles, TermsAreLostIfNeitherFileHasAnEntry) {
  SideFileStore store(
      {"tay2", model::rule_for(find_format("tay")->descriptor().entries, ".varve-terms")});
  const auto root = done(store.disk.open_directory(store.k_path));
  EXPECT_FALSE(tay::has_lost_terms(*root));
  for (const char* const name : {".varve-terms", ".varve-terms.copy"}) {
    store.overwrite(store.path_of(name), 0, std::string(store.intact.size(), '\0'));
  }
  EXPECT_TRUE(tay::has_lost_terms(*root));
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

TEST(SideFiles, AFillPutsBackThoseWhoseOlderVersionDoesNoHarm) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    const auto records = store.rows(Face::log);
    const SalvageReport report = store.fill("/backups");
    EXPECT_EQ(store.rows(Face::log), records);
    // A list that was cut may have had other gaps than the copy's.
    const bool is_cut_list = one.damage == SideDamage::cut && store.file == "varve-gaps.jsonl";
    if (!one.is_kept() || !(one.is_permanent() || one.is_reader_place())) {
      EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
      return;
    }
    if (is_cut_list) {
      EXPECT_THAT(store.content(store.path_of(store.file)),
                  ::testing::StartsWith(k_first_gap + k_unbounded_gap));
    } else {
      EXPECT_TRUE(store.has_it_intact());
    }
    store.night();
    EXPECT_EQ(store.warning, "");
    EXPECT_EQ(store.backups(), 1U);
  });
}

// The bytes in which a flip is harmless. The name of a note's checksum is no part of its content,
// and the note is valid without it.
bool is_in_name_of_checksum(std::string_view note, std::size_t at) {
  const std::size_t quote = note.rfind(R"("checksum")", at);
  return quote != note.npos && at > quote && at <= quote + std::string_view("checksum").size();
}

TEST(SideFiles, EveryFlippedBitIsReportedOrHarmless) {
  for (const SideCase& one : all_side_cases()) {
    // A consumer's place and the rejected events are not notes.
    if (one.damage != SideDamage::zeroed || !one.is_kept() || one.is_reader_place() ||
        one.file() == "varve-record-rejected.jsonl") {
      continue;
    }
    SideFileStore store(one);
    const auto root = done(store.disk.open_directory(store.k_path));
    if (store.file == jss::k_gaps_note_name) {
      store.put(store.file, "");
      done(jss::record_gap(*root, {900, 909}, ""));
      done(jss::record_gap(*root, {.since_us = 5, .until_us = 7, .source = "x"}, ""));
    } else if (one.kind == "jss" && store.file.ends_with(".json")) {
      done(jss::write_note_file(*root, store.file, R"({"schema":"a/1","seq":600})", ""));
    }
    ASSERT_FALSE(store.is_reported()) << store.file;
    const std::string path = store.path_of(store.file);
    const std::string intact = store.content(path);
    std::set<std::size_t> unreported;
    for (std::size_t at = 0; at < intact.size(); ++at) {
      for (int bit = 0; bit < 8; ++bit) {
        store.overwrite(path, at, std::string(1, static_cast<char>(intact[at] ^ (1 << bit))));
        if (!store.is_reported() && !is_in_name_of_checksum(intact, at)) {
          unreported.insert(at);
        }
      }
      store.overwrite(path, at, intact.substr(at, 1));
    }
    EXPECT_THAT(unreported, ::testing::IsEmpty()) << store.file << " of " << intact.size();
  }
}

TEST(SideFiles, ARestoreBringsBackAllThatAreWorthKeeping) {
  for_each_side_case([](const SideCase& one, SideFileStore& store) {
    store.replace_by(store.backup);
    if (store.file == ".varve-held") {  // a restore adds the jobs that may have run
      const auto root = done(store.disk.open_directory(store.k_path));
      EXPECT_TRUE(done(tay::read_holds(*root)).contains(tay::Id{}));
    } else {
      EXPECT_TRUE(!one.is_kept() || store.has_it_intact());
    }
    EXPECT_FALSE(store.is_reported());
  });
}

// A log whose consumer had taken 3 records at the backup, and has taken 6 now.
class FillOfAPlace : public ::testing::Test {
 protected:
  FillOfAPlace() {
    log.append(9);
    take(3);
    log.night();
    take(3);
  }
  // Returns the first number of the batch.
  std::uint64_t take(std::size_t records) {
    const auto consumer = done(arena::Consumer::open(log.disk, log.k_path, "mail"));
    const std::uint64_t first = done(consumer->read_batch(records)).front().number;
    done(consumer->commit());
    return first;
  }
  bool fills_nothing() { return fill_list(log.fill("/backups"), "filled").empty(); }

  BackedUpStore log{"log"};
  const std::string place = log.path_of("consumers/mail.place");
};

TEST_F(FillOfAPlace, RepeatsOnlyWhatWasTakenSinceTheBackupAndSaysSo) {
  done(log.disk.erase(place));
  const SalvageReport report = log.fill("/backups");
  EXPECT_EQ(std::ranges::count(report.consequences, "records_repeat", &Consequence::code), 1);
  EXPECT_EQ(take(1), 3U);
}

TEST_F(FillOfAPlace, LeavesOneThatStillHasAValidSave) {
  log.zero(place, 0, 16);
  EXPECT_TRUE(fills_nothing());
  EXPECT_GE(take(1), 3U);
}

TEST_F(FillOfAPlace, HidesNoDropOfRecordsThatTheConsumerHadNotTaken) {
  done(log.journal()->drop_before_number(8));
  EXPECT_TRUE(fills_nothing());
  done(log.disk.erase(place));
  EXPECT_TRUE(fills_nothing());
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
  EXPECT_THAT(feed.content(list),
              ::testing::StartsWith(k_first_gap + R"({"first":null,"last":null,)"));
  EXPECT_THAT(fill_list(feed.fill(copy), "filled"), ::testing::IsEmpty());
}

TEST_F(FillOfGaps, DoesNotPutAClosedGapOverADamagedNewOne) {
  const std::string first = jss::gap_line(jss::parse_gap(k_first_gap));
  const std::string second = jss::gap_line(jss::parse_gap(k_second_gap));
  ASSERT_EQ(second.size(), first.size());
  feed.put("varve-gaps.jsonl", first);
  copy = feed.back_up();
  feed.put("varve-gaps.jsonl", '!' + second.substr(1));
  feed.fill(copy);
  EXPECT_THAT(feed.content(list), ::testing::StartsWith(first + k_unbounded_gap));
}

TEST_F(FillOfGaps, MergesAListThatWasEdited) {
  feed.put("varve-gaps.jsonl", k_second_gap + "{oops\n");
  feed.fill(copy);
  EXPECT_THAT(feed.content(list),
              ::testing::StartsWith(k_first_gap + k_second_gap + k_unbounded_gap));
}

}  // namespace
}  // namespace varve::test
