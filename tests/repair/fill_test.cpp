// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage --fill-from` and `--skip-unreadable`: each proof, and each reason to refuse.
#include <gmock/gmock.h>

#include <cerrno>
#include <ranges>

#include "store/repair/salvage.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tests/exhaustive/every_call.hpp"
#include "tests/repair/fill_stores.hpp"

namespace varve::test {
namespace {

using ::testing::HasSubstr;

std::string unfilled_text(const SalvageReport& report) {
  return Json(fill_list(report, "unfilled")).text();
}

class FillEach : public ::testing::TestWithParam<const char*> {
 protected:
  // Returns a backup of all but the newest records.
  std::string grow(FillStore& grown, int segments = 3) {
    for (int i = 0; i < segments; ++i) {
      grown.append_segment(12);
    }
    const std::string copy = grown.back_up();
    grown.append(3);
    return copy;
  }

  FillStore store{GetParam()};
};

TEST_P(FillEach, AZeroedSectorLeavesTheStoreAsItWas) {
  grow(store);
  const auto before = store.files_of();
  store.zero(store.segment(0), 512, 512);
  const SalvageReport report = store.fill("/backups");
  EXPECT_EQ(report.verdict, Verdict::damaged);
  EXPECT_TRUE(is_filled_completely(report)) << report.detail.text();
  EXPECT_EQ(store.files_of(), before);
  EXPECT_FALSE(store.is_clean(store.disk, *report.detail.find("original")->as_text()));
}

TEST_P(FillEach, AMissingEmptiedOrShortenedSegmentIsPutBack) {
  const std::string copy = grow(store);
  const auto before = store.files_of();
  const std::string segment = store.segment(1);
  for (const int length : {-1, 0, 700}) {
    done(length < 0 ? store.disk.erase(segment)
                    : store.disk.set_size(segment, static_cast<std::uint64_t>(length)));
    EXPECT_TRUE(is_filled_completely(store.fill(copy))) << length;
    ASSERT_EQ(store.files_of(), before) << length;
  }
}

TEST_P(FillEach, AnOlderBackupServesWhereTheNewestHasTheDamageToo) {
  grow(store);
  const auto before = store.files_of();
  store.zero(store.segment(0), 512, 512);
  store.back_up();
  const SalvageReport report = store.fill("/backups");
  EXPECT_THAT(fill_list(report, "filled").at(0).text(), HasSubstr("store-101"));
  EXPECT_EQ(store.files_of(), before);
}

TEST_P(FillEach, TheEndOfAnAbandonedHistoryReturnsOnlyOnRequest) {
  const std::string early = store.back_up();
  store.append(8);
  const std::string abandoned = store.back_up();
  const auto old_rows = store.rows(Face::log);
  store.restore(early);
  store.append(8);
  const std::size_t shared = store.content(store.segment(0).replace(0, 11, early)).size();
  done(store.disk.set_size(store.segment(0), shared + 30));

  SalvageRequest request{&store.environment, 1, 1U << 30, {}, {}, {{"fill-from", abandoned}}};
  FindingList findings;
  const SalvageReport dry =
      done(done(model::SalvageSource::open(store.format, store.disk, store.k_path, request))
               ->salvage(request, findings));
  EXPECT_THAT(fill_list(dry, "filled"), ::testing::IsEmpty());
  EXPECT_THAT(unfilled_text(dry), HasSubstr("another history"));

  request.options["fill-unproven"] = "1";
  const SalvageReport forced = done(store.fill(store.disk, request.options));
  EXPECT_FALSE(is_filled_completely(forced));
  EXPECT_THAT(forced.detail.text(), HasSubstr("unproven_fill"));
  EXPECT_EQ(store.rows(Face::log), old_rows);
}

TEST_P(FillEach, NoOptionOverwritesAnIntactRecordWithAnotherHistory) {
  const std::string early = store.back_up();
  store.append(9);
  const std::string abandoned = store.back_up();
  store.restore(early);
  store.append(9);
  store.zero(store.segment(0), 512, 200);
  const SalvageReport report =
      done(store.fill(store.disk, {{"fill-from", abandoned}, {"fill-unproven", "1"}}));
  EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
  EXPECT_THAT(unfilled_text(report), HasSubstr("other records"));
}

TEST_P(FillEach, AnUnreadableSectorIsFilledOrSkippedOnlyOnRequest) {
  const std::string stale = store.back_up();
  const std::string copy = grow(store);
  const auto before = store.files_of();
  done(store.disk.make_unreadable(store.segment(1), 512));
  EXPECT_EQ(store.fill(store.disk, {}).error().system_errno, EIO);
  const Error unfilled = store.fill(store.disk, {{"fill-from", stale}}).error();
  EXPECT_EQ(std::tuple(unfilled.path, unfilled.offset, unfilled.length),
            std::tuple(store.segment(1), 512U, 512U));
  EXPECT_THAT(store.fill(copy).detail.find("unreadable")->text(), HasSubstr(R"("offset":512)"));
  EXPECT_EQ(store.files_of(), before);

  done(store.disk.make_unreadable(store.segment(1), 512));
  const SalvageReport skipped = done(store.fill(store.disk, {{"skip-unreadable", "1"}}));
  EXPECT_NE(skipped.lost.bytes, 0U);
  EXPECT_TRUE(store.is_clean(store.disk));
}

TEST_P(FillEach, ReadsAsMuchOfALargeCopyAsOfASmallOne) {
  const auto reads_of_the_copy = [this](int segments) {
    FillStore sized(GetParam());
    const std::string copy = grow(sized, segments);
    sized.zero(sized.segment(1), 512, 512);
    sized.disk.set_trace(true);
    EXPECT_TRUE(is_filled_completely(sized.fill(copy)));
    return std::ranges::count_if(sized.disk.trace(), [](const io::Call& call) {
      return call.kind == io::CallKind::read && call.path.starts_with("/backups");
    });
  };
  const auto small = reads_of_the_copy(4);
  EXPECT_GT(small, 0);
  EXPECT_EQ(reads_of_the_copy(16), small);
}

// Counts the reads of a segment that no repair needs, in the store and in the copies.
std::pair<std::int64_t, std::int64_t> reads_of_intact_segment(FillStore& store, std::size_t number,
                                                              const FillOptions& options) {
  const std::string segment = store.segment(number);
  const SalvageRequest request{&store.environment, 1, 1U << 30, {}, {}, options};
  FindingList findings;
  const std::size_t begin = store.disk.trace().size();
  store.disk.set_trace(true);
  done(varve::store::salvage(store.format, store.disk, store.k_path, request, true, findings));
  std::pair<std::int64_t, std::int64_t> counts;
  for (const io::Call& call : store.disk.trace() | std::views::drop(begin)) {
    const bool reads = call.kind == io::CallKind::read;
    counts.first += reads && call.path == segment;
    counts.second += reads && call.path.starts_with("/backups") &&
                     io::split_path(call.path).name == io::split_path(segment).name;
  }
  return counts;
}

TEST_P(FillEach, ReadsTheStoreAsOftenForManyFaultsAndNightsAsForFew) {
  const auto reads = [this](std::size_t faults, int later_nights) {
    FillStore sized(GetParam());
    grow(sized, 12);
    if (sized.kind == "jss") {  // so that segments are taken whole
      for (std::uint64_t post = 2; post < 100; post += 6) {
        sized.delete_post(post);
      }
      sized.append_segment(1);
      done(sized.format.compact(sized.disk, sized.k_path, sized.writing()));
    }
    for (std::size_t number = 1; number <= faults; ++number) {
      sized.zero(sized.segment(number), 512, 512);
    }
    for (; later_nights > 0; --later_nights) {
      sized.back_up();
    }
    const auto counts = reads_of_intact_segment(sized, 9, {{"fill-from", "/backups"}});
    EXPECT_GE(sized.rows(Face::log).value().size(), 12U * 12);
    return counts;
  };
  const auto few = reads(1, 1);
  EXPECT_GT(few.first, 0);
  EXPECT_EQ(few.second, 0);
  EXPECT_EQ(reads(5, 12), few);
}

TEST_P(FillEach, BackupsThatCannotHelpCostNoPassOverTheStore) {
  const auto reads = [](int nights, const FillOptions& options) {
    FillStore sized(GetParam());
    const bool is_queue = sized.format.name() == "tay";
    const std::string policies = std::string(sized.k_path) + "/.varve-policies";
    if (is_queue) {  // each night offers it, and each time it is damaged
      done(sized.disk.put(policies, base::as_bytes(std::string(99, 'x'))));
    }
    for (std::uint64_t night = 0; std::cmp_less(night, 12); ++night) {
      sized.append(1);
      if (sized.kind == "log") {  // each night has another CURRENT
        done(sized.journal()->drop_before_number(night + 1));
      }
      if (std::cmp_less(night, nights)) {
        sized.back_up();
      }
    }
    for (int i = 0; i < 8; ++i) {
      sized.append_segment(12);
    }
    done(is_queue ? sized.disk.erase(policies) : Result<void>());
    done(sized.disk.erase(sized.segment(5)));
    return reads_of_intact_segment(sized, 2, options).first;
  };
  const auto few = reads(2, {{"fill-from", "/backups"}});
  EXPECT_EQ(reads(12, {{"fill-from", "/backups"}}), few);
  EXPECT_LE(few, 2 * reads(2, {}));
}

TEST(Fill, SurveysTheSameUselessBytesOfManyBackupsOnce) {
  const auto reads = [](int nights) {
    FillStore sized("log");
    sized.append(2);
    done(sized.journal()->drop_before_number(1));
    for (int night = 0; night < nights; ++night) {
      done(sized.disk.put(sized.back_up() + "/format.json", base::as_bytes("{")));
    }
    for (int i = 0; i < 4; ++i) {
      sized.append_segment(12);
    }
    done(sized.disk.put(std::string(sized.k_path) + "/format.json", base::as_bytes("[")));
    return reads_of_intact_segment(sized, 2, {{"fill-from", "/backups"}}).first;
  };
  EXPECT_EQ(reads(12), reads(2));
}

TEST_P(FillEach, EveryCrashAndFailureLeavesTheOldStoreOrTheFilledOne) {
  const std::string copy = grow(store, 2);
  const std::string segment = store.segment(0);
  const auto intact = done(store.disk.get(segment));
  store.zero(segment, 512, 512);
  const auto damaged = done(store.disk.get(segment));
  const std::string in_copy = std::string(segment).replace(0, 11, copy);
  const auto copied = done(store.disk.get(in_copy));
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    store.environment.set_now_ns(1'804'067'200'000'000'000);
    promises.acknowledge(store.fill(files, {{"fill-from", copy}}) ? 1 : 0);
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto now = files.get(segment);
    return files.get(in_copy) != copied             ? "the copy has changed"
           : now == intact && store.is_clean(files) ? ""
           : now == damaged && claim.owed() == 0    ? ""
                                                    : "the store is neither";
  };
  io::CrashOptions few;
  few.max_candidates = 8;
  const CrashOutcome crashes = every_crash(store.disk.image(), run, check, few);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  CallOptions calls;
  calls.calls = io::k_changing_calls;
  calls.kinds = {io::FaultKind::io_error};
  calls.crash_candidates = 2;
  const CallOutcome failures = every_call(store.disk.image(), run, check, calls);
  EXPECT_GT(failures.runs, 20U);
  EXPECT_EQ(failures.problems, 0U) << failures.first_problem;
  EXPECT_TRUE(publish_row("fills from a copy", GetParam(), crashes));
  EXPECT_TRUE(publish_row("fills from a copy", GetParam(), failures));
}

INSTANTIATE_TEST_SUITE_P(Damage, FillEach, ::testing::Values("log", "tay", "tay2", "jss"),
                         [](const auto& param) { return std::string(param.param); });

TEST(Fill, FindsALogsRecordsAfterADropHasMovedThem) {
  for (const std::uint64_t first : {15, 38}) {  // with later segments, and in the last
    FillStore store("log");
    store.append(45);
    const std::string copy = store.back_up();
    done(store.journal()->drop_before_number(first));
    const auto before = store.files_of();
    store.zero(store.segment(0), 0, 300);
    EXPECT_TRUE(is_filled_completely(store.fill(copy))) << first;
    EXPECT_EQ(store.files_of(), before) << first;
  }
}

TEST(Fill, FindsTheRecordsOfALogThatWasSalvagedOnce) {
  FillStore store("log");
  store.append(60);
  store.zero(store.segment(0), 400, 400);
  done(store.fill(store.disk, {}));
  const std::string copy = store.back_up();
  const std::uint64_t first = done(store.journal()->numbers()).first;
  done(store.journal()->drop_before_number(first + 24));
  const auto before = store.files_of();
  store.zero(store.segment(0), 0, 300);
  EXPECT_TRUE(is_filled_completely(store.fill(copy)));
  EXPECT_EQ(store.files_of(), before);
}

TEST(Fill, TakesNothingFromPastATruncationEvenIfLaterRecordsAreRepeated) {
  FillStore store("log");
  store.append(6);
  const std::string copy = store.back_up();
  done(store.journal()->truncate_after(2));
  store.made = 50;
  store.append(1);
  store.made = 4;
  store.append(3);
  store.zero(store.segment(0), 3 * 168, 168);
  EXPECT_THAT(fill_list(store.fill(copy), "filled"), ::testing::IsEmpty());
}

TEST(Fill, DoesNotHideTheLossOfRecordsThatAreNewerThanTheCopy) {
  FillStore store("log");
  store.append(2);
  const std::string copy = store.back_up();
  store.append(2);
  store.zero(store.segment(0), 2 * 168 + 40, 1000);
  EXPECT_THAT(fill_list(store.fill(copy), "filled"), ::testing::IsEmpty());
}

TEST(Fill, ARecordsOwnChecksumProvesTheLastOne) {
  for (const char* kind : {"log", "tay", "jss"}) {
    FillStore store(kind);
    store.append(3);
    const std::string copy = store.back_up();
    const auto before = store.files_of();
    store.overwrite(store.segment(0), store.content(store.segment(0)).size() - 60, "XX");
    EXPECT_TRUE(is_filled_completely(store.fill(copy))) << kind;
    EXPECT_EQ(store.files_of(), before) << kind;
  }
}

TEST(Fill, PutsBackSideFiles) {
  for (const auto& [kind, file] : {std::pair("log", "format.json"),
                                   {"warm", "store.json"},
                                   {"tay", "STORE"},
                                   {"tay2", "STORE-V2"},
                                   {"tay2", "CURRENT"}}) {
    FillStore store(kind);
    const std::string copy = store.back_up();
    store.append(2);
    const auto before = store.files_of();
    const std::string path = model::path_in(store.k_path, file);
    store.zero(path, 0, 20);
    EXPECT_TRUE(is_filled_completely(store.fill(copy))) << file;
    done(store.disk.erase(path));
    EXPECT_TRUE(is_filled_completely(store.fill(copy))) << file;
    EXPECT_EQ(store.files_of(), before) << file;
  }
}

TEST(Fill, AManifestProvesABaseSegmentThatNoRecordFollows) {
  FillStore store("tay2");
  store.append(5);
  done(store.format.compact(store.disk, store.k_path, store.writing()));
  const std::string copy = store.back_up();
  const auto before = store.files_of();
  done(store.disk.erase(store.segment(0)));
  EXPECT_TRUE(is_filled_completely(store.fill(copy)));
  EXPECT_EQ(store.files_of(), before);
}

TEST(Fill, TakesNothingFromAQueueOfAnotherId) {
  FillStore store("tay");
  store.append(9);
  const std::string copy = store.back_up();
  done(store.disk.erase(store.k_path));
  done(store.format.init(store.disk, store.k_path, store.writing()));
  store.made = 0;
  store.append(10);
  store.zero(store.segment(0), 0, 512);
  const SalvageReport report = store.fill(copy);
  EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
  EXPECT_THAT(unfilled_text(report), HasSubstr("another store"));
}

TEST(Fill, OffersAnArchivesOldestSegmentWithoutTakingIt) {
  FillStore store("jss");
  store.append_segment(4);
  store.append_segment(4);
  const std::string copy = store.back_up();
  const auto before = store.files_of();
  done(store.disk.erase(store.segment(0)));
  const SalvageReport report = store.fill(copy);
  EXPECT_EQ(report.target, "");
  EXPECT_THAT(unfilled_text(report), HasSubstr("on purpose"));
  done(store.fill(store.disk, {{"fill-from", copy}, {"fill-unproven", "1"}}));
  EXPECT_EQ(store.files_of(), before);
}

TEST(Fill, AFilledHeaderDoesNotHideTheLossOfTheRecordsAfterIt) {
  for (const bool copy_has_record : {true, false}) {
    FillStore store("tay2");
    store.append_segment(1);
    done(store.disk.erase(std::string(store.k_path) + "/.varve-end"));  // it would show the loss
    store.append(copy_has_record ? 1 : 0);
    const std::string copy = store.back_up();
    store.append(1);
    done(store.disk.set_size(store.segment(1), 42));
    const SalvageReport report = store.fill(copy);
    EXPECT_FALSE(is_filled_completely(report)) << copy_has_record;
    EXPECT_THAT(report.detail.text(), HasSubstr("jobs_may_vanish")) << copy_has_record;
  }
}

TEST(Fill, PutsBackMissingPoliciesOnlyFromTheSameQueue) {
  FillStore store("tay2");
  done(tay::write_policies(*done(store.disk.open_directory(store.k_path)), {{"mail", {}}}));
  const std::string copy = store.back_up();
  const auto before = store.files_of();
  done(store.disk.erase(std::string(store.k_path) + "/.varve-policies"));
  EXPECT_THAT(store.fill(copy).detail.text(), ::testing::Not(HasSubstr("varve job policy")));
  EXPECT_EQ(store.files_of(), before);

  for (const char* const name : {"/.varve-policies", "/.varve-policies.copy"}) {
    done(store.disk.erase(std::string(store.k_path) + name));
  }
  EXPECT_THAT(store.fill(copy).detail.text(), HasSubstr("varve job policy"));
  EXPECT_EQ(store.files_of().at(".varve-policies"), before.at(".varve-policies"));

  done(store.disk.erase(store.k_path));
  done(store.format.init(store.disk, store.k_path, store.writing({{"format-version", "2"}})));
  EXPECT_THAT(fill_list(store.fill(copy), "filled"), ::testing::IsEmpty());
}

TEST(Fill, StatesTheConsequencesOfARestoreOnlyWhereItMayKeepMore) {
  for (const bool is_compacted : {false, true}) {
    FillStore store("tay2");
    const std::string copy = store.back_up();
    store.append(9);
    if (is_compacted) {
      done(store.format.compact(store.disk, store.k_path, store.writing()));
    }
    store.zero(store.segment(0), 1024, 200);
    const SalvageRequest request{&store.environment, 1, 1U << 30, {}, {}, {{"fill-from", copy}}};
    FindingList findings;
    const auto salvaged = done(
        varve::store::salvage(store.format, store.disk, store.k_path, request, true, findings));
    const std::string restore = salvaged.report.detail.find("fill")->find("restore")->text();
    EXPECT_THAT(restore, HasSubstr(is_compacted ? "jobs_vanish" : "null"));
    EXPECT_EQ(restore.contains(copy), is_compacted);
  }
}

TEST(Fill, WithdrawsRecordsThatTheSegmentsChecksumRefutes) {
  FillStore store("tay");
  const std::string early = store.back_up();
  const auto append_with_third = [&](const std::string& text) {
    store.append(1);
    store.append_lines({store.format.probe_record(99, text)->line});
    store.append_segment(2);
  };
  append_with_third("old");
  const std::string abandoned = store.back_up();
  store.restore(early);
  store.made = 1;
  append_with_third("new");
  const std::size_t at = store.content(store.segment(0)).find("new");
  store.zero(store.segment(0), at, store.content(store.segment(0)).find("TAY", at) - at);
  const SalvageReport report =
      done(store.fill(store.disk, {{"fill-from", abandoned}, {"fill-unproven", "1"}}));
  EXPECT_EQ(Json(fill_list(report, "filled")).text(), "[]");
  EXPECT_THAT(unfilled_text(report), HasSubstr("fail the store's checks"));
}

class FillCompacted : public ::testing::Test {
 protected:
  void SetUp() override {
    store.append_segment(11);
    copy = store.back_up();
    store.delete_post(2);
    store.append_segment(9);
    done(store.format.compact(store.disk, store.k_path, store.writing()));
    state = store.rows(Face::state);
  }

  FillStore store{"jss"};
  std::string copy;
  std::optional<std::vector<std::string>> state;
};

TEST_F(FillCompacted, TakesTheOlderSegmentWhole) {
  store.zero(store.segment(0), 512, 512);
  const SalvageReport report = store.fill(copy);
  EXPECT_TRUE(is_filled_completely(report)) << report.detail.text();
  EXPECT_THAT(report.detail.text(), HasSubstr("varve compact"));
  EXPECT_EQ(store.rows(Face::state), state);
}

TEST_F(FillCompacted, RevivesNoPostWhoseDeleteIsLost) {
  store.zero(store.segment(1), 270, 20);
  const io::simulated::Image damaged = store.disk.image();
  for (const bool is_recorded : {false, true}) {
    if (is_recorded) {
      done(store.fill(store.disk, {}));
    }
    store.zero(store.segment(0), 900, 20);
    SalvageRequest request{&store.environment, 1, 1U << 30, {}, {}, {{"fill-from", copy}}};
    FindingList findings;
    const SalvageReport dry =
        done(done(model::SalvageSource::open(store.format, store.disk, store.k_path, request))
                 ->salvage(request, findings));
    EXPECT_THAT(unfilled_text(dry), HasSubstr("revive")) << is_recorded;
    io::SimulatedFileSystem earlier(damaged, {});
    done(store.disk.put(store.segment(0), done(earlier.get(store.segment(0)))));
  }
}

TEST(Fill, TakesADocumentsPageOnlyIfItHasNotBeenReused) {
  FillStore store("kladde");
  store.append_segment(30);
  const std::string copy = store.back_up();
  const auto state = store.rows(Face::state);
  const std::size_t page = store.content(store.k_path).find("100005-text") / 4096 * 4096;
  store.zero(store.k_path, page, 4096);
  EXPECT_TRUE(is_filled_completely(store.fill(copy)));
  EXPECT_EQ(store.rows(Face::state), state);

  for (int round = 0; round < 4; ++round) {
    store.made = 400;
    store.append_segment(31);
  }
  ASSERT_TRUE(store.content(store.k_path).substr(page, 4096).contains("-text"));
  store.zero(store.k_path, page, 4096);
  const SalvageReport report = store.fill(copy);
  EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
  EXPECT_THAT(unfilled_text(report), HasSubstr("varve repair --restore"));
}

}  // namespace
}  // namespace varve::test
