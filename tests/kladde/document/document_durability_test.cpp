// SPDX-License-Identifier: MIT OR Apache-2.0
// A document has what its calls have saved: after a crash it opens with that, and after damage it
// opens with that or not at all.
#include <gmock/gmock.h>

#include <cstdlib>

#include "engine/backup/succession.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/format.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::kladde::test::durability {
namespace {

using Entries = std::map<std::string, std::string>;
using EntryFile = Document<Entries>;

constexpr StoreOptions k_deferred{.defer_sync = true};
constexpr StoreOptions k_reader{.read_only = true};

Result<Entries> entries_in(io::FileSystem& files, const StoreOptions& options = {}) {
  VARVE_ASSIGN(EntryFile shelf, EntryFile::open(files, k_path, options));
  return shelf.root().get();
}

Verdict verdict_on(io::FileSystem& files) {
  FindingList findings;
  return must(must(format().open(files, k_path, {}))->verify({}, findings)).verdict;
}

// Short values stay in the header, so twenty of them make it several sectors long.
Entries entries_of(int count, char fill) {
  Entries entries;
  for (int i = 0; i < count; ++i) {
    entries["key " + std::to_string(i)] = std::string(40, fill);
  }
  return entries;
}

class DocumentDurability : public ::testing::Test {
 protected:
  std::ptrdiff_t syncs_of(const std::function<void()>& work) {
    files_.set_trace(true);
    work();
    return std::ranges::count(files_.trace(), io::CallKind::sync, &io::Call::kind);
  }
  base::Bytes bytes() { return must(files_.get(k_path)); }
  Opened opened() { return must(open_strictly(files_, k_path)); }
  // Three runs of a program; the last one makes two changes. Returns the saved value.
  Entries save_in_runs(int count, bool closes) {
    std::ignore = files_.erase(k_path);
    Entries saved;
    for (const char fill : {'a', 'b', 'c'}) {
      EntryFile shelf = must(EntryFile::open_evolving(files_, k_path));
      must(shelf.root().set(saved = entries_of(count, fill)));
      if (fill == 'c') {
        must(shelf.root().put("last", saved["last"] = "change"));
      }
      if (fill != 'c' || closes) {
        must(shelf.close());
      }
    }
    return saved;
  }
  // Returns whether the file was refused.
  static bool expect_saved_or_refused(const base::Bytes& damaged, const Entries& saved) {
    const auto files = memory(damaged);
    const auto found = entries_in(*files);
    if (found) {
      EXPECT_EQ(*found, saved);
      return false;
    }
    EXPECT_EQ(found.error().code, ErrorCode::damaged) << found.error().text();
    EXPECT_EQ(must(files->get(k_path)), damaged);
    return true;
  }
  static void expect_lossless_repair(const base::Bytes& damaged, const Entries& saved) {
    const auto files = memory(damaged);
    EXPECT_FALSE(entries_in(*files, k_reader));
    EXPECT_EQ(verdict_on(*files), Verdict::damaged);
    RepairRequest request;
    request.files = files.get();
    must(repair(k_path, request));
    EXPECT_EQ(entries_in(*files).value_or(Entries()), saved);
  }

  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentDurability, EachOutermostChangeSyncsOnce) {
  EntryFile shelf = must(EntryFile::create(files_, k_path));
  const auto map = shelf.root();
  EXPECT_EQ(syncs_of([&] { must(map.set(entries_of(3, 'a'))); }), 1);
  EXPECT_EQ(syncs_of([&] { must(map.put("tea", "green")); }), 1);
  EXPECT_EQ(syncs_of([&] { must(map.at("tea").append(" leaves")); }), 1);
  EXPECT_EQ(syncs_of([&] { must(map.rename("tea", "herbs")); }), 1);
  EXPECT_EQ(syncs_of([&] { must(map.erase("herbs")); }), 1);
  const auto many = [&](bool keeps) {
    return shelf.transact([&]() -> Result<void> {
      VARVE_TRY(map.set(entries_of(5, keeps ? 'b' : 'c')));
      VARVE_TRY(shelf.transact([&] { return map.put("rice", "brown"); }));
      return keeps ? Result<void>() : fail(ErrorCode::invalid_argument, "test", "undone");
    });
  };
  EXPECT_EQ(syncs_of([&] { must(many(true)); }), 1);
  EXPECT_EQ(syncs_of([&] { EXPECT_FALSE(many(false)); }), 0);
  EXPECT_EQ(syncs_of([&] { must(map.put("rice", "brown")); }), 0) << "nothing has changed";
}

TEST_F(DocumentDurability, DeferredChangesAreSyncedByTheDestructor) {
  std::optional<EntryFile> shelf = must(EntryFile::create(files_, k_path, {}, k_deferred));
  EXPECT_EQ(syncs_of([&] { must(shelf->root().put("tea", "green")); }), 0);
  EXPECT_EQ(opened().journal.transactions, 1U) << "a marker must not precede its sync";
  EXPECT_EQ(syncs_of([&] { shelf.reset(); }), 1);
  EXPECT_EQ(opened().journal.transactions, 2U);
}

TEST_F(DocumentDurability, ARawStoreNeitherSyncsItsCommitsNorMarksItsSyncs) {
  must(Store::create(files_, k_path));
  const auto store = must(Store::open(files_, k_path));
  Transaction change;
  change.resize(1, 8);
  EXPECT_EQ(syncs_of([&] { must(store->commit(change)); }), 0);
  must(store->sync());
  EXPECT_EQ(opened().journal.transactions, 1U);
}

TEST_F(DocumentDurability, AMarkerIsNoChangeForAReaderOrABackup) {
  EntryFile shelf = must(EntryFile::create(files_, k_path, {}, k_deferred));
  EntryFile reader = must(EntryFile::open(files_, k_path, k_reader));
  must(shelf.root().put("tea", "green"));
  EXPECT_TRUE(must(reader.refresh()));
  must(files_.put("/after a power failure", bytes()));
  must(shelf.sync());
  must(shelf.sync());
  EXPECT_EQ(opened().journal.transactions, 2U);
  EXPECT_FALSE(must(reader.refresh()));
  const OpenOptions options;
  EXPECT_EQ(must(compare_copies({files_, options, k_path, "/after a power failure", {}, {}})),
            model::Succession::contained);
}

TEST_F(DocumentDurability, AChangeFailsIfAnOlderCopyWasWrittenOverTheIdleFile) {
  EntryFile shelf = must(EntryFile::create(files_, k_path));
  must(shelf.root().put("tea", "green"));
  const base::Bytes copy = bytes();
  must(shelf.root().put("tea", "black"));
  must(files_.rot(k_path, 0, copy));
  EXPECT_EQ(shelf.root().put("tea", "white").error().reason, "replaced");
  EXPECT_EQ(bytes(), copy);
}

// The headers span several sectors, so a crash can tear them. The flushes come from a commit, from
// the caller, and from a compaction, which has no journal to fold.
TEST_F(DocumentDurability, SavedChangesSurviveEveryCrashAndFailingCall) {
  std::vector<Entries> states;
  for (const char fill : {'a', 'b', 'c', 'd', 'e'}) {
    states.push_back(entries_of(20, fill));
  }
  states[1]["long"] = std::string(5000, 'x');
  must(must(EntryFile::create(files_, k_path, states[0])).close());
  for (const bool defers : {false, true}) {
    const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
      std::ignore = [&]() -> Result<void> {
        VARVE_ASSIGN(
            EntryFile shelf,
            EntryFile::open(files, k_path, {.journal_budget_pages = 2, .defer_sync = defers}));
        for (std::size_t i = 1; i < states.size(); ++i) {
          VARVE_TRY(shelf.root().set(states[i]));
          defers ? promises.complete(i) : promises.acknowledge(i);
          if (i == 2) {
            VARVE_TRY(shelf.sync());
            promises.acknowledge(i);
          } else if (i == 3) {
            VARVE_TRY(shelf.flush());
            VARVE_TRY(shelf.compact());
          }
        }
        return {};
      }();
    };
    const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
      if (verdict_on(files) == Verdict::damaged) {
        return "a crash is called damage";
      }
      const auto found = entries_in(files);
      if (!found) {
        return found.error().text();
      }
      const auto owed = states.begin() + static_cast<std::ptrdiff_t>(claim.owed());
      return std::find(owed, states.end(), *found) != states.end() ? "" : "a change is lost";
    };
    io::CrashOptions options;
    options.max_candidates = small_run() ? 40 : 3000;
    const auto crashes = varve::test::every_crash(files_.image(), run, check, options);
    EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
    EXPECT_GT(crashes.report.states, 20U);
    varve::test::CallOptions call_options;
    call_options.crash_candidates = small_run() ? 0 : 2;
    const auto calls = varve::test::every_call(files_.image(), run, check, call_options);
    EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
    const char* const row = defers ? "deferred changes" : "synced changes";
    EXPECT_TRUE(varve::test::publish_row("kladde: documents", row, crashes));
    EXPECT_TRUE(varve::test::publish_row("kladde: documents", row, calls));
  }
}

TEST_F(DocumentDurability, ACrashWhileAWipedOlderHeaderIsReplacedIsNoDamage) {
  const Entries saved = save_in_runs(20, false);
  must(files_.rot(k_path, (1 - opened().world.slot) * k_page_bytes, base::Bytes(k_page_bytes)));
  const auto run = [](io::SimulatedFileSystem& files, Promises&) {
    EntryFile shelf = must(EntryFile::open(files, k_path));
    must(shelf.root().put("later", std::string(5000, 'x')));
    must(shelf.close());
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim&) -> std::string {
    auto found = entries_in(files);
    if (!found) {
      return found.error().text();
    }
    found->erase("later");
    return *found == saved ? "" : "a change is lost";
  };
  const auto crashes = varve::test::every_crash(files_.image(), run, check, {});
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 10U);
}

// Of the zeros that pad a page, only a sample is flipped, unless VARVE_TEST_FULL is set.
TEST_F(DocumentDurability, EveryBitGivesTheSavedValueOrARefusal) {
  constexpr std::size_t k_padding_step = 997;
  constexpr std::size_t k_refusals_per_repair = 61;
  const bool flips_padding = std::getenv("VARVE_TEST_FULL") != nullptr;
  for (const bool closes : {true, false}) {
    const Entries saved = save_in_runs(2, closes);
    base::Bytes damaged = bytes();
    std::size_t refusals = 0;
    for (std::size_t bit = 0; bit < 8 * damaged.size() && !HasFailure(); ++bit) {
      const std::size_t from = std::max(bit / 8 / k_page_bytes * k_page_bytes + 8, bit / 8) - 8;
      const auto rest = base::as_text(damaged).substr(from, k_page_bytes - from % k_page_bytes);
      if (!flips_padding && bit % k_padding_step != 0 &&
          rest.find_first_not_of('\0') == rest.npos) {
        continue;
      }
      SCOPED_TRACE((closes ? "closed, bit " : "killed, bit ") + std::to_string(bit));
      damaged[bit / 8] ^= std::byte{1} << bit % 8;
      if (expect_saved_or_refused(damaged, saved) && refusals++ % k_refusals_per_repair == 0) {
        expect_lossless_repair(damaged, saved);
      }
      damaged[bit / 8] ^= std::byte{1} << bit % 8;
    }
    EXPECT_GT(refusals, 1000U);
  }
}

// No checksum corrects two bytes, and some of them keep the header from being decoded at all.
TEST_F(DocumentDurability, TwoCorruptBytesOfAShortHeaderGiveTheSavedValueOrARefusal) {
  for (const bool closes : {true, false}) {
    const Entries saved = save_in_runs(2, closes);
    const std::size_t header = opened().world.slot * k_page_bytes;
    for (std::size_t at = header; at < header + 511 && !HasFailure(); ++at) {
      SCOPED_TRACE((closes ? "closed, byte " : "killed, byte ") + std::to_string(at));
      base::Bytes damaged = bytes();
      damaged[at] = ~damaged[at];
      damaged[at + 1] = ~damaged[at + 1];
      expect_saved_or_refused(damaged, saved);
    }
  }
}

// A crash could tear such a header, so only its count or a sync marker shows the damage.
TEST_F(DocumentDurability, DamageToALongHeaderGivesTheSavedValueOrARefusal) {
  constexpr std::size_t k_bit_step = 53;
  constexpr std::size_t k_lost_bytes = 512;
  for (const bool closes : {true, false}) {
    const Entries saved = save_in_runs(20, closes);
    const World world = opened().world;
    const std::size_t header = world.slot * k_page_bytes;
    const std::size_t length = k_slot_content_offset + world.slots.slot[world.slot].content_bytes;
    ASSERT_GT(length, 2 * k_lost_bytes);
    if (closes) {  // the journal that closing has folded is often cut off or reused
      const PageNumber folded = world.slots.slot[1 - world.slot].header.journal_pointer;
      must(files_.rot(k_path, folded * k_page_bytes, base::Bytes(k_page_bytes)));
    }
    for (std::size_t bit = 0; bit < 8 * length && !HasFailure(); bit += k_bit_step) {
      base::Bytes damaged = bytes();
      damaged[header + bit / 8] ^= std::byte{1} << bit % 8;
      EXPECT_TRUE(expect_saved_or_refused(damaged, saved)) << bit;
    }
    // The last sector has the count. Without it, only a later change's sync marker shows the
    // damage.
    const std::size_t last_sector = (length - 1) / k_lost_bytes;
    for (std::size_t sector = 0; sector < last_sector + (closes ? 0 : 1); ++sector) {
      base::Bytes damaged = bytes();
      std::fill_n(&damaged[header + sector * k_lost_bytes], k_lost_bytes, std::byte{0});
      EXPECT_TRUE(expect_saved_or_refused(damaged, saved)) << sector;
    }
  }
}

// The flip leaves what a power failure leaves if it loses the transaction's first sector.
TEST_F(DocumentDurability, AFlipThatZeroesATransactionsPartOfASectorIsDamage) {
  EntryFile shelf = must(EntryFile::create(files_, k_path, {{"pad", "."}, {"text", "."}}));
  const auto end = [&] { return opened().journal.stop_place; };
  const auto pad = shelf.root().at("pad");
  const auto text = shelf.root().at("text");
  must(text.append("."));
  const std::size_t step = end().offset;  // of a change of one byte, with its marker
  const std::size_t overhead = 1 + k_transaction_crc_bytes;
  while (511 - end().offset > 100) {
    must(pad.append(std::string(20, '.')));
  }
  must(text.append(std::string(511 - end().offset - step + 1, '.')));
  ASSERT_EQ(end().offset, 511U);
  const std::uint64_t length_offset = end().file_offset();
  must(text.append(std::string(32 + 2 * overhead - step + 1, '.')));
  base::Bytes damaged = bytes();
  ASSERT_EQ(damaged[length_offset], std::byte{32});
  damaged[length_offset] = std::byte{0};
  expect_lossless_repair(damaged, must(shelf.root().get()));
}

TEST_F(DocumentDurability, NoCommandContinuesFromTheOlderHeader) {
  const Entries saved = save_in_runs(2, true);
  base::Bytes damaged = bytes();
  damaged[opened().world.slot * k_page_bytes + 40] ^= std::byte{4};
  must(files_.put(k_path, damaged));
  EXPECT_THAT(entries_in(files_).error().message, ::testing::HasSubstr("`varve repair "));
  WriteRequest dry_run;
  dry_run.dry_run = true;
  EXPECT_EQ(format().recover(files_, k_path, dry_run).error().reason, word::other_slot);
  EXPECT_EQ(format().recover(files_, k_path, {}).error().reason, word::other_slot);
  EXPECT_EQ(format().compact(files_, k_path, {}).error().reason, word::other_slot);
  EXPECT_EQ(format().open_appender(files_, k_path, {}).error().reason, word::other_slot);
  EXPECT_EQ(bytes(), damaged);
  expect_lossless_repair(damaged, saved);
}

TEST_F(DocumentDurability, AReaderNoticesThatTheHeaderAfterItsOwnIsLost) {
  EntryFile shelf = must(EntryFile::create(files_, k_path));
  must(shelf.root().put("tea", "green"));
  EntryFile reader = must(EntryFile::open(files_, k_path, k_reader));
  must(shelf.flush());
  must(shelf.root().put("tea", "black"));
  must(files_.rot(k_path, opened().world.slot * k_page_bytes, base::Bytes(k_page_bytes)));
  const auto refreshed = reader.refresh();
  ASSERT_FALSE(refreshed);
  EXPECT_EQ(refreshed.error().reason, word::other_slot);
  must(shelf.flush());
  must(shelf.root().put("tea", "white"));
  EXPECT_TRUE(must(reader.refresh()));
  EXPECT_EQ(must(reader.root().find("tea")), "white");
}

}  // namespace
}  // namespace varve::kladde::test::durability
