// SPDX-License-Identifier: MIT OR Apache-2.0
// A document that has lost a page which is newer than its backup still gets the backup's entries.
#include <gmock/gmock.h>

#include <random>
#include <set>

#include "kladde/read/reader.hpp"
#include "tests/repair/fill_stores.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

struct Larder {
  std::vector<std::string> list;
  std::map<std::string, std::string> stock;
  std::map<std::uint32_t, std::uint32_t> counts;
  std::map<std::uint32_t, std::vector<std::string>> tags;
  VARVE_KLADDE_CHECKED_STRUCT(Larder, list, stock, counts, tags)
};

using LarderEntries = std::set<std::string>;

LarderEntries entries_of(const Larder& value) {
  LarderEntries out;
  for (const std::string& item : value.list) {
    EXPECT_TRUE(out.insert("list " + item).second) << item << " is repeated";
  }
  for (const auto& [key, text] : value.stock) {
    out.insert("stock " + key + " = " + text);
  }
  for (const auto& [key, count] : value.counts) {
    out.insert("counts " + std::to_string(key) + " = " + std::to_string(count));
  }
  for (const auto& [key, tags] : value.tags) {
    for (const std::string& tag : tags) {
      out.insert("tags " + std::to_string(key) + " has " + tag);
    }
  }
  return out;
}

// All texts have one length, so that a reused id has the size that it had before.
class FillOfEntries : public ::testing::Test {
 protected:
  static constexpr const char* k_path = "/larder";
  static constexpr std::uint64_t k_page_bytes = 4096;

  std::string next_text() { return std::to_string(100000 + ++made) + std::string(90, 'x'); }

  void change(kladde::Document<Larder>& document) {
    const auto key = static_cast<std::uint32_t>(chance() % 150);
    const auto root = document.root();
    const std::string text = next_text();
    switch (chance() % 12) {
      case 0:
        if (done(root.field(&Larder::list).size()) != 0) {
          done(root.field(&Larder::list).erase(0));
        }
        return;
      case 1:
        done(root.field(&Larder::stock).erase("key " + std::to_string(1000 + key)));
        return;
      case 2:
        done(root.field(&Larder::tags).erase(key % 20));
        return;
      case 3:
        past.insert("tags " + std::to_string(key % 20) + " has " + text);
        return done(root.field(&Larder::tags).put(key % 20, std::vector{text}));
      case 4:
      case 5:
      case 6:
        past.insert("list " + text);
        return done(root.field(&Larder::list).push_back(text));
      case 7:
      case 8:
        past.insert("counts " + std::to_string(key) + " = " + std::to_string(made));
        return done(root.field(&Larder::counts).put(key, made));
      default:
        past.insert("stock key " + std::to_string(1000 + key) + " = " + text);
        return done(root.field(&Larder::stock).put("key " + std::to_string(1000 + key), text));
    }
  }

  // A new file has no version until store_first_version().
  kladde::Document<Larder> open_larder() {
    using File = kladde::Document<Larder>;
    return done(disk.identity_of(k_path) ? File::open(disk, k_path, {}, version)
                                         : File::create(disk, k_path));
  }

  void run_program(int changes) {
    auto document = open_larder();
    for (int i = 0; i < changes; ++i) {
      change(document);
    }
    done(document.close());
  }

  void store_first_version() {
    done(done(kladde::Document<Larder>::open_evolving(disk, k_path)).close());
  }

  // Opens the file at a second version of the same type. Returns how often the step ran.
  int migrate(const std::string& path = k_path) {
    int runs = 0;
    const auto versions = kladde::Migrations<Larder>().then<Larder>([&runs](Larder value) {
      ++runs;
      for (auto& [key, count] : value.counts) {
        count *= 100;
      }
      return value;
    });
    done(done(kladde::Document<Larder>::open_evolving(disk, path, versions)).close());
    version = 2;
    return runs;
  }

  Larder value_at(const std::string& path) {
    auto document = done(kladde::Document<Larder>::open(disk, path, {.read_only = true}, version));
    return done(document.root().get());
  }

  SalvageReport salvage_without_page(const base::Bytes& intact, std::uint64_t page) {
    done(disk.put(k_path, intact));
    done(disk.rot(k_path, page * k_page_bytes, base::Bytes(k_page_bytes)));
    const std::string target = "/salvaged-" + std::to_string(++made);
    const SalvageRequest request{&environment, 1, 1U << 30, target, {}, {{"fill-from", "/copy"}}};
    FindingList findings;
    const auto source = model::SalvageSource::open(*find_format("kladde"), disk, k_path, request);
    return done(done(source)->salvage(request, findings));
  }

  // Repairs `intact` with one page of zeros, with the backup /backup.
  RepairReport repair_without_page(const base::Bytes& intact, std::uint64_t page,
                                   RepairConsent consent) {
    done(disk.put(k_path, intact));
    done(disk.rot(k_path, page * k_page_bytes, base::Bytes(k_page_bytes)));
    environment.advance_ns(2'000'000'000);  // the original's name has the time
    return done(repair(k_path, {.backups = "/backup",
                                .consent = consent,
                                .files = &disk,
                                .environment = &environment,
                                .threads = 1}));
  }
  void back_up() {
    done(find_format("kladde")->backup(disk, k_path, "/backup",
                                       {.environment = &environment, .threads = 1, .options = {}}));
  }

  // One report for each page that has type descriptors, whether or not they are current.
  std::vector<SalvageReport> salvage_without_types() {
    const base::Bytes intact = done(disk.get(k_path));
    std::vector<SalvageReport> reports;
    for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
      if (base::as_text(intact).substr(page * k_page_bytes, k_page_bytes).contains("Larder")) {
        reports.push_back(salvage_without_page(intact, page));
      }
    }
    return reports;
  }

  static std::uint64_t count_of(const SalvageReport& report, std::string_view code) {
    const auto found = std::ranges::find(report.consequences, code, &Consequence::code);
    return found != report.consequences.end() ? found->count : 0;
  }

  static bool is_unusable(const SalvageReport& report) {
    return count_of(report, "document_unusable") != 0;
  }

  io::FixedEnvironment environment{1'704'067'200'000'000'000, 1'000'000};
  io::SimulatedFileSystem disk{{&environment, false}};
  std::mt19937 chance{7};
  std::uint32_t made = 0;
  LarderEntries past;
  std::uint32_t version = 1;
};

TEST_F(FillOfEntries, NoneThatIsUnchangedSinceTheBackupIsLostAndNoneIsInvented) {
  std::uint64_t taken = 0;
  run_program(400);
  for (int round = 0; round < 3; ++round) {
    done(disk.put("/copy", done(disk.get(k_path))));
    for (int runs = 0; runs < 3; ++runs) {
      run_program(40);
    }
    const base::Bytes intact = done(disk.get(k_path));
    LarderEntries unchanged;
    std::ranges::set_intersection(entries_of(value_at("/copy")), entries_of(value_at(k_path)),
                                  std::inserter(unchanged, unchanged.end()));
    for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
      SCOPED_TRACE("round " + std::to_string(round) + ", page " + std::to_string(page));
      const SalvageReport report = salvage_without_page(intact, page);
      if (std::ranges::count(report.consequences, Consequence::Harm::wrong, &Consequence::harm)) {
        continue;  // a page of the address table, so only a restore helps
      }
      const Larder value = value_at(report.target);
      const LarderEntries entries = entries_of(value);
      EXPECT_TRUE(std::ranges::includes(past, entries));
      EXPECT_TRUE(std::ranges::is_sorted(value.list));
      LarderEntries lost;
      std::ranges::set_difference(unchanged, entries, std::inserter(lost, lost.end()));
      EXPECT_THAT(lost, ::testing::IsEmpty());
      if (count_of(report, "entries_from_backup") != 0) {
        EXPECT_EQ(count_of(report, "entries_kept"), entries.size() + value.tags.size());
        taken += count_of(report, "entries_from_backup");
      }
    }
    done(disk.put(k_path, intact));
  }
  EXPECT_GT(taken, 100U);
}

TEST_F(FillOfEntries, TheReportWarnsWhereItMayNameTheWrongIndexOfALostElement) {
  const auto save = [this](const Larder& value) {
    auto document = open_larder();
    done(document.root().set(value));
    done(document.close());
  };
  Larder value;
  std::generate_n(std::back_inserter(value.list), 200, [this] { return next_text(); });
  save(value);
  done(disk.put("/copy", done(disk.get(k_path))));
  std::generate_n(std::back_inserter(value.list), 200, [this] { return next_text(); });
  save(value);
  value.list[3] += " changed";
  save(value);
  value.list.erase(value.list.begin() + 10);
  save(value);
  const base::Bytes intact = done(disk.get(k_path));
  int misnamed = 0;
  int certain = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    const SalvageReport report = salvage_without_page(intact, page);
    const auto lost = std::ranges::find(report.consequences, "entries_lost", &Consequence::code);
    if (lost == report.consequences.end() ||
        std::ranges::count(report.consequences, Consequence::Harm::wrong, &Consequence::harm)) {
      continue;
    }
    const Larder kept = value_at(report.target);
    Json::Array missing;
    for (std::size_t i = 0; i < value.list.size(); ++i) {
      if (std::ranges::count(kept.list, value.list[i]) == 0) {
        missing.emplace_back("/list/" + std::to_string(i));
      }
    }
    const bool warns = lost->message.contains("other indexes");
    const bool is_right = Json(lost->items).text() == Json(missing).text();
    EXPECT_TRUE(is_right || warns) << page;
    misnamed += is_right ? 0 : 1;
    certain += warns ? 0 : 1;
  }
  EXPECT_GT(misnamed, 0);
  EXPECT_GT(certain, 0);
}

TEST_F(FillOfEntries, ABackupOfTheLastFlushSuppliesTheNewerHeader) {
  run_program(300);
  run_program(150);
  back_up();
  const LarderEntries entries = entries_of(value_at(k_path));
  const base::Bytes intact = done(disk.get(k_path));
  const std::uint64_t slot =
      done(kladde::read_slots(*done(disk.open_file(k_path, io::OpenMode::read))))
          .governing.value_or(0);
  const RepairReport report = repair_without_page(intact, slot, {});
  EXPECT_EQ(report.method, RepairMethod::fill);
  EXPECT_EQ(exit_code(report), 0);
  EXPECT_EQ(entries_of(value_at(k_path)), entries);
}

TEST_F(FillOfEntries, ABackupSuppliesTheEndOfAJournal) {
  run_program(100);
  auto document = done(kladde::Document<Larder>::open(disk, k_path));
  for (int i = 0; i < 100; ++i) {
    change(document);
  }
  done(document.sync());
  back_up();
  const LarderEntries entries = entries_of(done(document.root().get()));
  const base::Bytes intact = done(disk.get(k_path));
  done(document.close());
  const std::string last_text = std::to_string(100000 + made - 3);
  const std::uint64_t page = base::as_text(intact).find(last_text) / k_page_bytes;
  ASSERT_EQ(repair_without_page(intact, page, {.harm = true}).outcome,
            RepairOutcome::needs_consent);
  EXPECT_EQ(repair_without_page(intact, page, {.harm = true, .unproven = true}).method,
            RepairMethod::fill);
  EXPECT_EQ(entries_of(value_at(k_path)), entries);
}

TEST_F(FillOfEntries, NoneGetsTheValueOfANewerEntryThatReusesItsAllocations) {
  const auto set_keys = [this](std::uint32_t first, std::uint32_t end, bool is_present) {
    auto document = open_larder();
    const auto tags = document.root().field(&Larder::tags);
    for (std::uint32_t key = first; key < end; ++key) {
      const std::string text = next_text();
      if (is_present) {
        past.insert("tags " + std::to_string(key) + " has " + text);
        done(tags.put(key, std::vector{text}));
      } else {
        done(tags.erase(key));
      }
    }
    done(document.close());
  };
  set_keys(0, 200, true);
  done(disk.put("/copy", done(disk.get(k_path))));
  set_keys(0, 150, false);
  set_keys(200, 350, true);
  set_keys(199, 200, false);  // the map moves to a page without those allocations
  const base::Bytes intact = done(disk.get(k_path));
  std::uint64_t taken = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    const SalvageReport report = salvage_without_page(intact, page);
    if (!std::ranges::count(report.consequences, Consequence::Harm::wrong, &Consequence::harm)) {
      EXPECT_TRUE(std::ranges::includes(past, entries_of(value_at(report.target)))) << page;
      taken += count_of(report, "entries_from_backup");
    }
  }
  EXPECT_GT(taken, 0U);
}

TEST_F(FillOfEntries, LostTypesComeFromTheBackupSoNewerEntriesSurvive) {
  migrate();
  run_program(400);
  done(disk.put("/copy", done(disk.get(k_path))));
  for (int runs = 0; runs < 3; ++runs) {
    run_program(40);  // a flush moves the types to a page that the backup lacks
  }
  const LarderEntries saved = entries_of(value_at("/copy"));
  int supplied = 0;
  for (const SalvageReport& report : salvage_without_types()) {
    ASSERT_EQ(count_of(report, "document_unusable"), 0U);
    const LarderEntries entries = entries_of(value_at(report.target));
    EXPECT_TRUE(std::ranges::includes(past, entries));
    EXPECT_FALSE(std::ranges::includes(saved, entries)) << "no newer entry is left";
    EXPECT_EQ(migrate(report.target), 0) << "the version is lost";
    supplied += report.detail.find("taken_from") != nullptr ? 1 : 0;
  }
  EXPECT_GT(supplied, 0);
}

// The types have one fingerprint and one size, but the older version would repeat the step.
TEST_F(FillOfEntries, NoTypesComeFromBeforeAMigration) {
  store_first_version();
  run_program(400);
  done(disk.put("/copy", done(disk.get(k_path))));
  ASSERT_EQ(migrate(), 1);
  run_program(1);
  EXPECT_TRUE(std::ranges::any_of(salvage_without_types(), is_unusable));
}

TEST_F(FillOfEntries, NoneComesFromBeforeAMigration) {
  run_program(900);
  done(disk.put("/copy", done(disk.get(k_path))));
  store_first_version();
  ASSERT_EQ(migrate(), 1);
  const base::Bytes intact = done(disk.get(k_path));
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    EXPECT_EQ(count_of(salvage_without_page(intact, page), "entries_from_backup"), 0U) << page;
  }
}

TEST_F(FillOfEntries, NoTypesComeFromBeforeTheFirstVersion) {
  run_program(400);
  done(disk.put("/copy", done(disk.get(k_path))));
  store_first_version();
  for (int runs = 0; runs < 3; ++runs) {
    run_program(40);
  }
  EXPECT_TRUE(std::ranges::any_of(salvage_without_types(), is_unusable));
}

TEST_F(FillOfEntries, ARepairNamesABackupFromBeforeAMigrationThatHasItsLostEntries) {
  store_first_version();
  run_program(900);
  WriteRequest writing;
  writing.environment = &environment;
  done(disk.add_directory("/backups"));
  done(find_format("kladde")->backup(disk, k_path, "/backups/larder-1", writing));
  ASSERT_EQ(migrate(), 1);
  const base::Bytes intact = done(disk.get(k_path));
  int salvages = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    done(disk.put(k_path, intact));
    done(disk.rot(k_path, page * k_page_bytes, base::Bytes(k_page_bytes)));
    RepairRequest request{
        .backups = "/backups", .files = &disk, .environment = &environment, .threads = 1};
    request.dry_run = true;
    const RepairReport plan = done(repair(k_path, request));
    if (plan.method == RepairMethod::salvage && plan.harm() == Consequence::Harm::lost) {
      ++salvages;
      EXPECT_THAT(to_json(plan).text(), ::testing::HasSubstr("--restore /backups/")) << page;
    }
  }
  EXPECT_GT(salvages, 0);
}

TEST_F(FillOfEntries, NoneComesFromAnotherHistory) {
  run_program(300);
  const base::Bytes common = done(disk.get(k_path));
  run_program(40);
  done(disk.put("/copy", done(disk.get(k_path))));
  done(disk.put(k_path, common));
  run_program(40);
  run_program(40);
  const base::Bytes intact = done(disk.get(k_path));
  std::uint64_t taken = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    taken += count_of(salvage_without_page(intact, page), "entries_from_backup");
  }
  EXPECT_EQ(taken, 0U);
}

TEST_F(FillOfEntries, NoneComesFromAnEarlierDocumentAtTheSamePath) {
  const auto count_up = [this](std::uint32_t from) {
    auto document = open_larder();
    for (std::uint32_t key = 0; key < 1500; ++key) {
      done(document.root().field(&Larder::counts).put(key, from + key));
    }
    done(document.close());
  };
  count_up(0);
  done(disk.put("/copy", done(disk.get(k_path))));
  done(disk.erase(k_path));
  for (const std::uint32_t from : {10'000U, 20'000U, 30'000U}) {
    count_up(from);
  }
  const base::Bytes intact = done(disk.get(k_path));
  std::uint64_t lost = 0;
  for (std::uint64_t page = 2; page < intact.size() / k_page_bytes; ++page) {
    const SalvageReport report = salvage_without_page(intact, page);
    EXPECT_EQ(count_of(report, "entries_from_backup"), 0U) << page;
    lost += count_of(report, "unnamed_entries_lost");
  }
  EXPECT_GT(lost, 0U);
}

}  // namespace
}  // namespace varve::test
