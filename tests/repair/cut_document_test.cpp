// SPDX-License-Identifier: MIT OR Apache-2.0
// A document that was cut loses no more than one with zeros in the same place.
#include <gmock/gmock.h>

#include <random>

#include "model/effect.hpp"
#include "tests/repair/fill_stores.hpp"
#include "tests/support.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

// What the program does after the backup.
struct BookUse {
  int flushes = 0;
  bool ends_in_journal = false;
};

class CutDocument : public ::testing::TestWithParam<BookUse> {
 protected:
  using Entries = std::map<std::string, std::string>;
  using Book = kladde::Document<Entries>;
  static constexpr const char* k_path = "/book";
  static constexpr std::uint64_t k_page_bytes = 4096;

  struct Repaired {
    std::size_t lost = 0;  // entries that are missing, or have an older value
    RepairReport report;
  };

  void put(Book& book, std::uint64_t key) {
    std::string text;
    for (const std::size_t length = 60 + chance() % 200; text.size() < length;) {
      text += std::to_string(chance());
    }
    done(book.root().put("customer " + std::to_string(key), text));
  }

  void SetUp() override {
    Book book = done(Book::create(disk, k_path));
    for (std::uint64_t key = 0; key < 300; ++key) {
      put(book, key);
    }
    done(book.flush());
    done(find_format("kladde")->backup(disk, k_path, "/backup",
                                       {.environment = &environment, .threads = 1, .options = {}}));
    for (int step = 0; step < GetParam().flushes + (GetParam().ends_in_journal ? 1 : 0); ++step) {
      for (int change = 0; change < 25; ++change) {
        put(book, chance() % 900);
        done(book.sync());
      }
      if (step < GetParam().flushes) {
        done(book.flush());
      }
    }
    wanted = done(book.root().get());
    intact = done(disk.get(k_path));
  }

  Repaired repair_with_end(std::uint64_t lost_bytes, bool is_cut) {
    base::Bytes file(intact.begin(), intact.end() - static_cast<std::ptrdiff_t>(lost_bytes));
    file.resize(is_cut ? file.size() : intact.size());
    done(disk.put(k_path, file));
    environment.advance_ns(2'000'000'000);  // the original's name has the time
    Repaired out{.report = done(repair(k_path, {.backups = "/backup",
                                                .consent = {true, true, true},
                                                .files = &disk,
                                                .environment = &environment,
                                                .threads = 1}))};
    const Entries found = done(done(Book::open(disk, k_path, {.read_only = true})).root().get());
    for (const auto& [key, text] : wanted) {
      out.lost += found.contains(key) && found.at(key) == text ? 0 : 1;
    }
    return out;
  }

  io::FixedEnvironment environment{1'704'067'200'000'000'000, 1'000'000};
  io::SimulatedFileSystem disk{{&environment, false}};
  std::mt19937_64 chance{5};
  Entries wanted;
  base::Bytes intact;
};

INSTANTIATE_TEST_SUITE_P(, CutDocument,
                         ::testing::Values(BookUse{0, true}, BookUse{1, false}, BookUse{2, true},
                                           BookUse{6, false}),
                         [](const auto& test) {
                           return std::to_string(test.param.flushes) + "Flushes";
                         });

TEST_P(CutDocument, LosesNoMoreThanOneWithZeros) {
  const std::uint64_t step = (small_run() ? 7 : 3) * k_page_bytes / 2;
  for (std::uint64_t bytes = k_page_bytes; bytes < intact.size() / 2; bytes += step) {
    SCOPED_TRACE(bytes);
    const Repaired zeroed = repair_with_end(bytes, false);
    const Repaired cut = repair_with_end(bytes, true);
    EXPECT_LE(cut.lost, zeroed.lost) << summary(cut.report) << '\n' << summary(zeroed.report);
    // Unless the file is a valid one, whose journal ends earlier.
    if (cut.lost != 0 && cut.report.outcome != RepairOutcome::healthy) {
      EXPECT_GE(cut.report.harm(), Consequence::Harm::changed) << summary(cut.report);
    }
  }
}

using CutJournal = CutDocument;
INSTANTIATE_TEST_SUITE_P(, CutJournal, ::testing::Values(BookUse{0, true}),
                         [](const auto&) { return "0Flushes"; });

TEST_P(CutJournal, KeepsTheTransactionsOfItsPartialPage) {
  const std::size_t end = base::as_text(intact).find_last_not_of('\0') + 1;
  const std::size_t left = end - 40;
  const Repaired without_page = repair_with_end(intact.size() - left + left % k_page_bytes, true);
  const Repaired zeroed = repair_with_end(intact.size() - left, false);
  const Repaired cut = repair_with_end(intact.size() - left, true);
  EXPECT_LT(cut.lost, without_page.lost);
  EXPECT_LE(cut.lost, zeroed.lost);
  EXPECT_TRUE(model::has_effect(cut.report.consequences, "changes_undone"));
}

}  // namespace
}  // namespace varve::test
