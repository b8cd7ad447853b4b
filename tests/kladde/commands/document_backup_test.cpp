// SPDX-License-Identifier: MIT OR Apache-2.0
// An aged document that loses each of its pages in turn, with and without a backup.
#include "model/repair_plan.hpp"
#include "store/repair/repair_ways.hpp"
#include "store/repair/salvage.hpp"
#include "tests/kladde/salvaging.hpp"
#include "varve/kladde_document.hpp"
#include "varve/repair.hpp"

namespace varve::kladde::test {
namespace {

using Addresses = std::map<std::string, std::string>;

class AgedDocument : public ::testing::Test {
 protected:
  static constexpr int k_first_keys = 500;

  // Keys come and go, so their ids are reused. Each value begins with its key.
  AgedDocument() {
    session([&] {
      while (next_key_ < k_first_keys) {
        put(next_key_++);
      }
    });
    for (int day = 0; day < 8; ++day) {
      session([&] {
        for (int number = day; number < k_first_keys; number += 20) {
          erase(number);
          put(next_key_++);
          put(number + 10);
        }
      });
    }
    must(files_.add_directory("/backups"));
    must(kladde().backup(files_, "/d", "/backups/night", {}));
    saved_ = value_;
  }

  template <class Edit>
  void session(Edit edit) {
    open_ = must(Document<Addresses>::open_evolving(files_, "/d"));
    edit();
    must(open_->close());
    open_.reset();
  }
  void put(int number) {
    const std::string key = "key " + std::to_string(number);
    value_[key] = key + ':' + std::to_string(++version_) + std::string(80, '.');
    must(open_->root().put(key, value_[key]));
    ever_.emplace(key, value_[key]);
  }
  void erase(int number) {
    value_.erase("key " + std::to_string(number));
    must(open_->root().erase("key " + std::to_string(number)));
  }
  void add_keys_in_sessions(int sessions) {
    for (; sessions > 0; --sessions) {
      session([&] { put(next_key_++); });
    }
  }

  // Calls `check` with each page after the headers zeroed, and then puts it back.
  template <class Check>
  void lose_each_page(Check check) {
    const base::Bytes intact = must(files_.get("/d"));
    for (std::size_t page = k_slot_count; page < intact.size() / k_page_bytes; ++page) {
      SCOPED_TRACE(page);
      must(files_.rot("/d", page * k_page_bytes, base::Bytes(k_page_bytes)));
      check();
      must(files_.put("/d", intact));
    }
  }
  // Backs up a session in progress, and then loses the header and the journal of its last flush.
  template <class Edit>
  void lose_header_after_backup(Edit edit) {
    Header header;
    session([&] {
      edit();
      must(kladde().backup(files_, "/d", "/backups/later", {}));
      header = must(open_strictly(files_, "/d")).world.header;
    });
    const World world = must(open_strictly(files_, "/d")).world;
    ASSERT_EQ(world.header.epoch, header.epoch + 1);
    must(files_.rot("/d", world.slot * k_page_bytes + 30, base::as_bytes("oops")));
    if (header.journal_pointer < world.page_count) {
      must(files_.rot("/d", header.journal_pointer * k_page_bytes, base::Bytes(k_page_bytes)));
    }
  }
  store::Salvaged salvage(const model::WayOptions& options, const std::string& target = {}) {
    SalvageRequest request;
    request.threads = 1;
    request.options = options;
    request.target = target;
    FindingList findings;
    return must(store::salvage(kladde(), files_, "/d", request, false, findings));
  }
  // Empty if no way is recommended.
  std::optional<Addresses> after_recommended(model::WayOptions options) {
    const store::Salvaged plan = salvage(options);
    if (plan.recommends_restore()) {
      ++restores_;
      return saved_;
    }
    const auto best = std::ranges::find_if(plan.ways, &model::Way::recommended);
    if (best != plan.ways.end()) {
      options.insert(best->added.begin(), best->added.end());
    } else if (model::facts_of(plan.report.consequences).may_invent) {
      return std::nullopt;
    }
    std::ignore = files_.erase("/new");
    std::ignore = files_.erase("/new.lost+found");
    salvage(options, "/new");
    return must(must(Document<Addresses>::open(files_, "/new")).root().get());
  }
  std::size_t differences(const Addresses& found) const {
    Addresses all;
    std::ranges::set_symmetric_difference(found, value_, std::inserter(all, all.end()));
    return all.size();
  }
  bool has_only_own_values(const Addresses& found) const {
    return std::ranges::all_of(found, [&](const auto& entry) { return ever_.contains(entry); });
  }

  io::SimulatedFileSystem files_{{nullptr, false}};
  Addresses value_;
  Addresses saved_;
  int restores_ = 0;

 private:
  std::optional<Document<Addresses>> open_;
  std::set<std::pair<std::string, std::string>> ever_;
  int next_key_ = 0;
  int version_ = 0;
};

TEST_F(AgedDocument, NoRecommendedWayGivesAKeyAValueThatItNeverHad) {
  int unrepaired = 0;
  int outdated = 0;
  lose_each_page([&] {
    const auto found = after_recommended({});
    unrepaired += found ? 0 : 1;
    EXPECT_TRUE(!found || has_only_own_values(*found));
    const std::vector<Consequence> said = salvage({}).report.consequences;
    if (model::has_effect(said, "values_outdated")) {
      ++outdated;
      EXPECT_EQ(std::ranges::count(said, "values_may_be_wrong", &Consequence::code), 1);
      EXPECT_TRUE(model::facts_of(said).may_invent);
    }
  });
  EXPECT_GT(unrepaired, 0);  // the pages of the address table
  EXPECT_GT(outdated, 0);
}

TEST_F(AgedDocument, TheRecommendedWayLosesNoMoreThanARestore) {
  add_keys_in_sessions(4);
  const auto check = [&] {
    const auto found = after_recommended({{"fill-from", "/backups"}});
    ASSERT_TRUE(found);
    EXPECT_TRUE(has_only_own_values(*found));
    EXPECT_LE(differences(*found), 4U);
  };
  lose_each_page(check);
  must(must(Document<Addresses>::open(files_, "/d")).purge());  // the backup now lacks every page
  lose_each_page(check);
  EXPECT_GT(restores_, 0);
}

TEST_F(AgedDocument, NoRestoreIsRecommendedThatUndoesMoreThanItRegains) {
  session([&] {
    for (int number = 1000; number < 1400; ++number) {
      put(number);
    }
    erase(19);  // so that a restore seems to regain something
  });
  add_keys_in_sessions(2);
  const base::Bytes bytes = must(files_.get("/d"));
  const std::size_t at = base::as_text(bytes).rfind(value_.at("key 1200"));
  must(files_.rot("/d", at / k_page_bytes * k_page_bytes, base::Bytes(k_page_bytes)));
  EXPECT_LT(differences(after_recommended({{"fill-from", "/backups"}}).value()), 100U);
  EXPECT_EQ(restores_, 0);
}

TEST_F(AgedDocument, AfterOneFlushTheOlderHeaderIdentifiesThePagesOfTheTable) {
  add_keys_in_sessions(1);
  const base::Bytes intact = must(files_.get("/d"));
  const World world = must(open_strictly(files_, "/d")).world;
  int filled = 0;
  for (const TablePage& table : std::span(world.tree.pages).subspan(1)) {
    if (table.epoch < world.header.epoch) {
      must(files_.rot("/d", table.page * k_page_bytes, base::Bytes(k_page_bytes)));
      const Json detail = salvage({{"fill-from", "/backups"}}).report.detail;
      EXPECT_TRUE(*detail.find("fill")->find("complete")->as_bool()) << table.page;
      EXPECT_EQ(after_recommended({{"fill-from", "/backups"}}), value_) << table.page;
      must(files_.put("/d", intact));
      ++filled;
    }
  }
  EXPECT_GT(filled, 0);
}

TEST_F(AgedDocument, ABackupWithTheJournalBeforeALostHeaderIsBetterThanTheOlderState) {
  lose_header_after_backup([&] {
    put(1);
    put(1000);
    erase(19);
  });
  RepairRequest request{.backups = "/backups/later", .consent = {.harm = true}};
  request.files = &files_;
  const RepairReport report = must(repair("/d", request));
  EXPECT_EQ(report.outcome, RepairOutcome::repaired);
  EXPECT_EQ(report.method, RepairMethod::restore);
  EXPECT_EQ(differences(must(must(Document<Addresses>::open(files_, "/d")).root().get())), 0U);
}

TEST_F(AgedDocument, WhatAnOlderCopyLacksIsNoChangeThatARestoreUndoes) {
  const base::Bytes older = must(files_.get("/d"));
  session([&] { put(1); });
  add_keys_in_sessions(3);
  must(kladde().backup(files_, "/d", "/backups/later", {}));
  must(files_.put("/d", older));
  RepairRequest request{.restore = "/backups/later"};
  request.dry_run = true;
  request.files = &files_;
  const RepairReport plan = must(repair("/d", request));
  const auto undone = std::ranges::find(plan.consequences, "changes_undone", &Consequence::code);
  ASSERT_NE(undone, plan.consequences.end());
  EXPECT_EQ(undone->count, 0U) << undone->message;
  EXPECT_EQ(undone->bound, model::Bound::at_least);
}

}  // namespace
}  // namespace varve::kladde::test
