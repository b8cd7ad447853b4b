// SPDX-License-Identifier: MIT OR Apache-2.0
// Each page of a document is damaged in turn. One that its backup has byte for byte costs nothing,
// and the backup's page never takes the place of one that was written again since.
#include <gmock/gmock.h>

#include <random>

#include "model/effect.hpp"
#include "tests/repair/fill_stores.hpp"
#include "tests/support.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

struct Ledger {
  std::map<std::string, std::string> accounts;
  std::vector<std::uint64_t> amounts;
  std::vector<std::string> notes;
  VARVE_KLADDE_CHECKED_STRUCT(Ledger, accounts, amounts, notes)

  friend bool operator==(const Ledger&, const Ledger&) = default;
};

// Since the backup.
struct LedgerUse {
  int flushes = 0;
  int changes_per_flush = 0;
};

class UnprovenPages : public ::testing::TestWithParam<LedgerUse> {
 protected:
  static constexpr const char* k_path = "/ledger";
  static constexpr std::uint64_t k_page_bytes = 4096;

  std::string next_text() {
    std::string text;
    while (text.size() < 60) {
      text += std::to_string(chance());
    }
    return text.substr(0, 60);
  }

  void change(kladde::Document<Ledger>& document, bool only_adds) {
    const auto accounts = document.root().field(&Ledger::accounts);
    const auto amounts = document.root().field(&Ledger::amounts);
    const auto notes = document.root().field(&Ledger::notes);
    const std::string key = "account " + std::to_string(chance() % 900);
    switch (chance() % (only_adds ? 4 : 8)) {
      case 0:
        for (int i = 0; i < 10; ++i) {
          done(amounts.push_back(chance()));
        }
        return;
      case 1:
        return done(notes.push_back(next_text()));
      case 4:
        done(accounts.erase(key));
        return;
      case 5:
        return done(amounts.erase(chance() % done(amounts.size())));
      case 6:
        return done(notes.erase(0));
      default:
        return done(accounts.put(key, next_text()));
    }
  }

  // Without a version, whose mark would change which pages are reused.
  kladde::Document<Ledger> open_ledger() {
    using File = kladde::Document<Ledger>;
    return done(disk.identity_of(k_path) ? File::open(disk, k_path) : File::create(disk, k_path));
  }

  void run_program(LedgerUse use, bool only_adds = false) {
    auto document = open_ledger();
    for (int flush = 0; flush < use.flushes; ++flush) {
      for (int i = 0; i < use.changes_per_flush; ++i) {
        change(document, only_adds);
      }
      done(document.flush());
    }
    done(document.close());
  }

  Ledger value() {
    return done(
        done(kladde::Document<Ledger>::open(disk, k_path, {.read_only = true})).root().get());
  }

  static std::string_view page_of(const base::Bytes& file, std::uint64_t page) {
    return base::as_text(file).substr(std::min(page * k_page_bytes, file.size()), k_page_bytes);
  }

  RepairReport repair_with(RepairConsent consent, const std::string& backup = "/backup") {
    environment.advance_ns(2'000'000'000);  // the original's name has the time
    return done(repair(k_path, {.backups = backup,
                                .consent = consent,
                                .files = &disk,
                                .environment = &environment,
                                .threads = 1}));
  }

  io::FixedEnvironment environment{1'704'067'200'000'000'000, 1'000'000};
  io::SimulatedFileSystem disk{{&environment, false}};
  std::mt19937_64 chance{3};
};

INSTANTIATE_TEST_SUITE_P(, UnprovenPages,
                         ::testing::Values(LedgerUse{3, 10}, LedgerUse{12, 5}, LedgerUse{6, 60}),
                         [](const auto& test) {
                           return std::to_string(test.param.flushes) + "Flushes";
                         });

TEST_P(UnprovenPages, AreTakenExactlyIfTheBackupHasThem) {
  run_program({1, small_run() ? 250 : 600}, true);
  run_program({3, 20});
  done(find_format("kladde")->backup(disk, k_path, "/backup",
                                     {.environment = &environment, .threads = 1, .options = {}}));
  run_program(GetParam());
  const Ledger wanted = value();
  const base::Bytes intact = done(disk.get(k_path));
  const base::Bytes saved = done(disk.get("/backup/ledger"));
  std::uint64_t in_backup = 0;
  std::uint64_t unproven = 0;
  std::uint64_t rewritten = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    SCOPED_TRACE(page);
    done(disk.put(k_path, intact));
    done(disk.rot(k_path, page * k_page_bytes, base::Bytes(k_page_bytes, std::byte{0xa5})));
    const RepairReport plan = repair_with({});
    const bool offers_page = model::has_effect(plan.consequences, "unproven_pages");
    if (page_of(intact, page) != page_of(saved, page)) {
      EXPECT_FALSE(offers_page);
      ++rewritten;
      continue;
    }
    ++in_backup;
    if (offers_page) {
      ++unproven;
      EXPECT_EQ(repair_with({.harm = true}).outcome, RepairOutcome::needs_consent);
      EXPECT_THAT(summary(repair_with({.harm = true, .unproven = true})),
                  ::testing::HasSubstr("is repaired. No loss is known, but nothing proves"));
    } else {
      ASSERT_EQ(plan.harm(), Consequence::Harm::none) << summary(plan);
    }
    EXPECT_TRUE(value() == wanted);
  }
  EXPECT_NE(rewritten, 0U);
  if (GetParam().flushes == 3) {
    EXPECT_NE(unproven, 0U);
  }
  std::cout << in_backup << " pages are in the backup, " << unproven << " of them unproven; "
            << rewritten << " are not\n";
}

// Short runs of a program empty a page and soon write it again, while an old table page keeps its
// dead statements about that page.
class ReusedPages : public UnprovenPages {
 protected:
  void replace_note(std::size_t index) {
    auto document = done(kladde::Document<Ledger>::open(disk, k_path));
    Ledger ledger = done(document.root().get());
    ledger.notes.at(index) = next_text() + next_text();
    done(document.root().set(ledger));
    done(document.close());
  }

  void add_note() {
    auto document = open_ledger();
    done(document.root().field(&Ledger::notes).push_back(next_text()));
    done(document.root().field(&Ledger::accounts).put(next_text(), next_text()));
    done(document.close());
  }
};

TEST_F(ReusedPages, AreNotTakenBecauseOfADeadStatement) {
  std::uint64_t rewritten = 0;
  for (int notes = 0; notes < 120; ++notes) {
    add_note();
  }
  for (std::size_t index = 0; index < 60; ++index) {
    const std::string backup = "/backup-" + std::to_string(index);
    done(find_format("kladde")->backup(disk, k_path, backup,
                                       {.environment = &environment, .threads = 1, .options = {}}));
    replace_note(index);
    const Ledger wanted = value();
    const base::Bytes intact = done(disk.get(k_path));
    const base::Bytes saved = done(disk.get(backup + "/ledger"));
    for (std::uint64_t page = 2; page < std::min(intact.size(), saved.size()) / k_page_bytes;
         ++page) {
      if (page_of(intact, page) == page_of(saved, page)) {
        continue;
      }
      SCOPED_TRACE("note " + std::to_string(index) + ", page " + std::to_string(page));
      ++rewritten;
      // One flipped bit is corrected without any backup.
      const std::uint64_t offset = page * k_page_bytes + 20;
      done(disk.rot(k_path, offset, base::Bytes{intact[offset] ^ std::byte{1}}));
      const RepairReport report = repair_with({}, backup);
      ASSERT_EQ(report.harm(), Consequence::Harm::none) << summary(report);
      EXPECT_TRUE(value() == wanted);

      done(disk.put(k_path, intact));
      done(disk.rot(k_path, page * k_page_bytes, base::Bytes(k_page_bytes)));
      if (repair_with({}, backup).outcome != RepairOutcome::needs_consent) {
        EXPECT_TRUE(value() == wanted);
      }
      done(disk.put(k_path, intact));
    }
  }
  EXPECT_GT(rewritten, 60U);
}

}  // namespace
}  // namespace varve::test
