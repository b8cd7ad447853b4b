// SPDX-License-Identifier: MIT OR Apache-2.0
// Consumers whose place the log keeps, through truncations, repairs, copies and crashes.
#include <gmock/gmock.h>

#include <random>

#include "arena/log/consumer_file.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "tests/arena/outbox_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

using ::testing::HasSubstr;

constexpr const char* k_mailer_place = "/log/consumers/mailer.place";

Result<WriteReport> change_mailer(io::FileSystem& files, const char* option, bool dry_run) {
  WriteRequest request;
  request.dry_run = dry_run;
  request.options = {{option, "mailer"}};
  return format().recover(files, "/log", request);
}
Result<WriteReport> rewind_mailer(io::FileSystem& files, bool dry_run = false) {
  return change_mailer(files, "rewind-consumer", dry_run);
}
Result<WriteReport> remove_mailer(io::FileSystem& files, bool dry_run = false) {
  return change_mailer(files, "remove-consumer", dry_run);
}

// Equal records, so that no checksum can show that one has replaced another.
Result<void> append_twins(Journal& journal, std::uint64_t count) {
  constexpr std::uint64_t k_batch_records = 50;  // a batch stays in one segment
  for (; count > k_batch_records; count -= k_batch_records) {
    VARVE_TRY(append_twins(journal, k_batch_records));
  }
  return journal.append_all(spans_of(std::vector<std::string>(count, noise(100))), true);
}

// A standalone log of ten records, of which the consumer "mailer" has committed six.
class ArenaPlace : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(extend_log(*journal_, 10));
    ASSERT_EQ(take(*mailer_, 6), (RecordNumbers{0, 6}));
  }
  std::string places() {
    return open_view(files_, "/log")->info().value().detail.find("consumers")->text();
  }
  // The consumer, the writer and `verify` agree that it is stuck, and the command frees it.
  void expect_rewind_needed(std::string_view why) {
    const RecordNumbers before = journal_->numbers().value();
    const auto refused = mailer_->read_batch(1);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().reason, "consumer-place");
    EXPECT_THAT(refused.error().message, HasSubstr(why));
    EXPECT_THAT(refused.error().message,
                HasSubstr("`varve recover --rewind-consumer=mailer /log`"));
    EXPECT_EQ(take(*open_consumer(files_, "eager"), 100), before);
    EXPECT_EQ(journal_->drop_consumed().value().obstacle.value().message, refused.error().message);
    EXPECT_EQ(journal_->numbers().value(), before);
    EXPECT_EQ(verify(files_, "/log").words(Severity::warning), "consumer-place");
    EXPECT_THAT(places(), HasSubstr(why));
    ASSERT_TRUE(rewind_mailer(files_, true));
    EXPECT_FALSE(Consumer::open(files_, "/log", "mailer"));
    ASSERT_TRUE(rewind_mailer(files_));
    EXPECT_EQ(take(*mailer_, 100), before);
    EXPECT_EQ(verify(files_, "/log").words(Severity::warning), "");
  }

  io::SimulatedFileSystem files_{
      {.environment = nullptr, .record = false, .mount = io::Mount::local}};
  std::unique_ptr<Journal> journal_ = open_standalone(files_).value();
  std::unique_ptr<Consumer> mailer_ = open_consumer(files_, "mailer");
};

TEST_F(ArenaPlace, RepeatsWhatItHasNotCommitted) {
  ASSERT_EQ(mailer_->read_batch(3).value().size(), 3U);
  EXPECT_EQ(mailer_->read_batch(2).value().front().number, 6U);
  EXPECT_EQ(mailer_->commit(8).error().reason, "commit");
  EXPECT_EQ(mailer_->commit(5).error().reason, "commit");
  ASSERT_TRUE(mailer_->commit(6));
  EXPECT_EQ(Consumer::open(files_, "/log", "mailer").error().code, ErrorCode::locked);
  EXPECT_EQ(rewind_mailer(files_).error().code, ErrorCode::locked);
  mailer_.reset();
  journal_.reset();
  EXPECT_EQ(take(*open_consumer(files_, "mailer"), 100), (RecordNumbers{7, 10}));
}

TEST_F(ArenaPlace, NeedsAPlainNameAndABareLog) {
  for (const std::string& name :
       {std::string(), std::string("../x"), std::string("a.place"), std::string(65, 'a')}) {
    EXPECT_EQ(Consumer::open(files_, "/log", name).error().reason, "consumer-name");
  }
  ASSERT_TRUE(create_store(files_, "/store"));
  EXPECT_EQ(Consumer::open(files_, "/store", "mailer").error().reason, "not-bare");
  EXPECT_EQ(Journal::open(files_, "/store", {.standalone = true}).error().reason, "not-bare");
}

TEST_F(ArenaPlace, TheSlowestDecidesWhatIsDropped) {
  const auto audit = open_consumer(files_, "audit");
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 0U);
  take(*audit, 2);
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 2U);
  EXPECT_EQ(places(), R"({"audit":{"place":2,"lag":8},"mailer":{"place":6,"lag":4}})");
  ASSERT_TRUE(audit->remove());
  EXPECT_EQ(audit->read_batch(1).error().reason, "closed");
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 4U);
  take(*mailer_, 2);
  ASSERT_TRUE(mailer_->remove());
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 0U);
  EXPECT_EQ(journal_->numbers().value(), (RecordNumbers{6, 10}));
}

TEST_F(ArenaPlace, OnlyANewOneStartsAtTheEnd) {
  ASSERT_TRUE(extend_log(*journal_, 93) && journal_->drop_consumed() &&
              journal_->truncate_after(99));
  EXPECT_EQ(Consumer::open_at_end(files_, "/log", "late").value()->place(), 100U);
  ASSERT_TRUE(extend_log(*journal_, 3));
  EXPECT_EQ(take(*Consumer::open_at_end(files_, "/log", "late").value(), 2),
            (RecordNumbers{100, 102}));
  mailer_.reset();
  ASSERT_TRUE(files_.erase("/log/consumers/mailer.registered"));
  EXPECT_EQ(Consumer::open_at_end(files_, "/log", "mailer").value()->place(), 6U);
}

TEST_F(ArenaPlace, SkipsToTheEndOnlyWhenItIsOpened) {
  const auto late = Consumer::open_at_end(files_, "/log", "late").value();
  ASSERT_TRUE(extend_log(*journal_, 3) && files_.erase("/log/consumers"));
  EXPECT_EQ(take(*late, 100), (RecordNumbers{0, 13}));
}

TEST_F(ArenaPlace, TheEndIsBeforeAnUnfinishedRecord) {
  journal_.reset();
  const std::uint64_t last = read_log(files_, "/log", *geometry_of(3)).at(9).place.offset;
  ASSERT_TRUE(files_.set_size("/log/seg_0.bin", last + 30) &&
              files_.set_size("/log/seg_0.bin", last + 2000) && files_.erase("/log/committed_end"));
  const auto late = Consumer::open_at_end(files_, "/log", "late").value();
  EXPECT_EQ(late->place(), 9U);
  ASSERT_TRUE(extend_log(*open_standalone(files_).value(), 2));
  EXPECT_EQ(take(*late, 100), (RecordNumbers{9, 11}));
}

TEST_F(ArenaPlace, IsRemovedByACommandWhileTheWriterRuns) {
  take(*open_consumer(files_, "audit"), 9);
  EXPECT_EQ(remove_mailer(files_).error().code, ErrorCode::locked);
  mailer_.reset();
  EXPECT_THAT(remove_mailer(files_, true).value().detail.text(),
              HasSubstr("no longer keeps 4 records"));
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 6U);
  ASSERT_TRUE(remove_mailer(files_));
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 3U);
  EXPECT_EQ(places(), R"({"audit":{"place":9,"lag":1}})");
  EXPECT_EQ(remove_mailer(files_).error().reason, "consumer-name");
  WriteRequest both;
  both.options = {{"remove-consumer", "audit"}, {"rewind-consumer", "audit"}};
  EXPECT_EQ(format().recover(files_, "/log", both).error().code, ErrorCode::invalid_argument);
}

TEST_F(ArenaPlace, IsRemovedWhateverItsFilesContain) {
  ASSERT_TRUE(journal_->drop_before_number(8));
  ASSERT_FALSE(mailer_->read_batch(1));
  ASSERT_TRUE(mailer_->remove());
  const std::vector<std::function<Result<void>()>> harms = {
      [&] { return files_.erase(k_mailer_place); },
      [&] { return files_.erase("/log/consumers/mailer.registered"); },
      [&] { return files_.set_size(k_mailer_place, 100); },
      [&] { return files_.make_unreadable(k_mailer_place, 0); }};
  for (const auto& harm : harms) {
    open_consumer(files_, "mailer");
    ASSERT_TRUE(harm() && remove_mailer(files_));
    EXPECT_THAT(files_.paths("/log/consumers"), ::testing::IsEmpty());
  }
}

TEST_F(ArenaPlace, AMessageCostsTwoSyncs) {
  constexpr std::size_t k_messages = 1000;
  take(*mailer_, 4);
  journal_.reset();
  journal_ = open_standalone(files_, 50'000).value();  // a default segment has 80 times as many
  const std::string generation = journal_->end().generation;
  const auto deliver = [&] {
    for (std::size_t i = 0; i < k_messages; ++i) {
      if (!append_twins(*journal_, 1) || mailer_->read_batch(1).value().size() != 1 ||
          !mailer_->commit() || journal_->drop_consumed().value().dropped == 0) {
        return false;
      }
    }
    return true;
  };
  const std::size_t syncs = calls_of(files_, k_sync_calls, deliver);
  EXPECT_GE(syncs, 2 * k_messages);
  EXPECT_LE(syncs, 2 * k_messages + k_messages / 10);
  EXPECT_NE(journal_->end().generation, generation);
  ASSERT_TRUE(append_twins(*journal_, 1) && mailer_->read_batch(1));
  EXPECT_EQ(calls_of(files_, io::k_all_calls, [&] { return mailer_->commit(); }), 2U);
}

TEST(ArenaConsumerCost, FollowsItsBatchesAndNotTheBacklog) {
  const auto bytes_read = [](std::uint64_t backlog) {
    io::SimulatedFileSystem disk(
        {.environment = nullptr, .record = false, .mount = io::Mount::local});
    varve::test::CountingFileSystem files(disk);
    const auto journal = open_standalone(files, 50'000).value();
    EXPECT_TRUE(append_twins(*journal, backlog));
    EXPECT_EQ(take(*open_consumer(files, "mailer"), backlog / 2).end, backlog / 2);
    files.take_count();
    const auto mailer = open_consumer(files, "mailer");
    for (std::uint64_t batch = 0; batch < 20; ++batch) {
      EXPECT_EQ(take(*mailer, 5).first, backlog / 2 + 5 * batch);
      EXPECT_NE(journal->drop_consumed().value().dropped, 0U);
    }
    return files.take_count();
  };
  const std::uint64_t small = bytes_read(2'000);
  EXPECT_GT(small, 100 * 100U);
  EXPECT_LT(bytes_read(40'000), 3 * small);
}

TEST(ArenaConsumerAdvice, QuotesThePathForAShell) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(Journal::open_or_create(files, "/ann's log", quiet_options()));
  ASSERT_TRUE(Consumer::open(files, "/ann's log", "mailer"));
  ASSERT_TRUE(files.open_directory("/ann's log/consumers").value()->remove_file("mailer.place"));
  EXPECT_THAT(Consumer::open(files, "/ann's log", "mailer").error().message,
              HasSubstr(R"(--rewind-consumer=mailer '/ann'\''s log'`)"));
}

TEST_F(ArenaPlace, WaitsForTheWritersSyncOnlyIfItMayWait) {
  take(*mailer_, 4);
  const auto own_syncs = [&](std::chrono::milliseconds wait) {
    EXPECT_TRUE(append_twins(*journal_, 1) && mailer_->read_batch(1) && mailer_->commit());
    EXPECT_TRUE(journal_->append_all(spans_of({"in flight"}), false));
    int polls = 0;
    files_.set_hook([&](const io::Call& call) {
      if (call.kind == io::CallKind::read && call.path.ends_with("committed_end") && ++polls == 3) {
        EXPECT_TRUE(journal_->sync());
      }
    });
    const std::size_t syncs =
        calls_of(files_, k_sync_calls, [&] { return mailer_->read_batch(1, wait)->size() == 1; });
    files_.set_hook(nullptr);
    EXPECT_TRUE(mailer_->commit());
    return syncs;
  };
  EXPECT_EQ(own_syncs({}), 1U);
  const std::chrono::seconds wait(5);  // a stalled machine may use up the patience once
  EXPECT_EQ(std::min({own_syncs(wait), own_syncs(wait), own_syncs(wait)}), 0U);
}

TEST_F(ArenaPlace, FollowsTruncationsBetweenReadAndCommit) {
  struct Modelled {
    std::string name;
    std::uint64_t odds = 1;  // against taking a step
    std::uint64_t place = 0;
    std::uint64_t read_end = 0;
    std::unique_ptr<Consumer> handle = {};
  };
  std::array<Modelled, 2> consumers{{{"busy", 1}, {"sleepy", 12}}};
  ASSERT_TRUE(mailer_->remove() && journal_->restart_at(0));
  for (Modelled& one : consumers) {
    one.handle = open_consumer(files_, one.name);
  }
  RecordNumbers log;
  std::mt19937 random(3);
  for (std::uint64_t step = 0; step < varve::test::scaled(600); ++step) {
    SCOPED_TRACE(step);
    const std::uint64_t kept = log.end - std::min<std::uint64_t>(random() % 4, log.end - log.first);
    if (const auto choice = random() % 10; choice < 4 || kept == 0) {
      ASSERT_TRUE(append_twins(*journal_, 5));
      log.end += 5;
    } else if (choice < 8) {
      ASSERT_TRUE(journal_->truncate_after((log.end = kept) - 1));
    } else if (choice < 9) {
      ASSERT_FALSE(journal_->drop_consumed().value().obstacle);
      log.first = std::min(consumers[0].place, consumers[1].place);
    } else {
      journal_.reset();
      journal_ = open_standalone(files_).value();
    }
    ASSERT_EQ(journal_->numbers().value(), log);
    for (Modelled& one : consumers) {
      one.place = std::min(one.place, log.end);
      one.read_end = std::min(one.read_end, log.end);
      if (random() % one.odds != 0) {
        continue;
      }
      ASSERT_TRUE(one.handle->commit());
      one.place = one.read_end;
      if (random() % 5 == 0) {
        one.handle.reset();
        one.handle = open_consumer(files_, one.name);
      }
      const auto batch = one.handle->read_batch(100);
      ASSERT_TRUE(batch) << batch.error().text();
      ASSERT_EQ(one.handle->place(), one.place) << one.name;
      ASSERT_EQ(batch->empty(), one.place == log.end);
      one.read_end += batch->size();
    }
  }
}

TEST_F(ArenaPlace, SleepsThroughMoreTruncationsThanANameLists) {
  for (std::uint64_t last = 3; last < 12; ++last) {
    ASSERT_TRUE(journal_->truncate_after(last) && append_twins(*journal_, 3));
  }
  EXPECT_EQ(take(*mailer_, 100), (RecordNumbers{4, 15}));
}

TEST_F(ArenaPlace, ARecoveryLowersAPlaceThatIsSavedAfterIt) {
  ASSERT_TRUE(journal_->restart_at(6) && append_twins(*journal_, 6));
  const std::string segment = "/log/" + journal_->end().generation + "/seg_0.bin";
  ASSERT_EQ(mailer_->read_batch(100).value().size(), 6U);
  journal_.reset();
  ASSERT_TRUE(files_.set_size(segment, 2 * (100 + k_header_bytes) + 50));
  ASSERT_TRUE(files_.erase(io::split_path(segment).parent + "/committed_end"));
  WriteRequest request;
  for (const bool dry_run : {true, false}) {
    request.dry_run = dry_run;
    EXPECT_EQ(format().recover(files_, "/log", request).value().actions.at(0).what,
              "limit the place to record 8");
  }
  journal_ = open_standalone(files_).value();
  ASSERT_TRUE(append_twins(*journal_, 6) && mailer_->commit());
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 2U);
  EXPECT_EQ(take(*mailer_, 100), (RecordNumbers{8, 14}));
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 6U);
}

// A log of several segments whose consumer has reached the last one.
class ArenaPlaceAfterDamage : public ArenaPlace {
 protected:
  static constexpr std::uint64_t k_records = 70;
  static constexpr std::uint64_t k_taken = 67;

  void SetUp() override {
    for (std::uint64_t record = 0; record < k_records; ++record) {
      ASSERT_TRUE(extend_log(*journal_, 1));
    }
    ASSERT_EQ(take(*mailer_, k_taken).end, k_taken);
    frames_ = read_log(files_, "/log", *geometry_of(3));
    ASSERT_EQ(frames_.at(k_taken - 2).place.segment, frames_.back().place.segment);
  }
  void cut(std::uint64_t record, std::uint64_t kept_bytes) {
    const LogPlace place = frames_.at(record).place;
    ASSERT_TRUE(files_.set_size("/log/" + segment_name(place.segment), place.offset + kept_bytes));
  }
  // A crash tears `torn`, and its segment is no longer known to be durable.
  void crash_in(std::uint64_t torn) {
    journal_.reset();
    mailer_.reset();
    cut(torn, k_header_bytes / 2);
    ASSERT_TRUE(files_.erase("/log/committed_end") && files_.erase("/log/.varve-counts"));
  }
  std::string next_payload() {
    mailer_ = open_consumer(files_, "mailer");
    return std::string(base::as_text(mailer_->read_batch(1).value().front().payload));
  }

  std::vector<LogFrame> frames_;
};

TEST_F(ArenaPlaceAfterDamage, ARecoveryThatCannotCountLeavesItToTheSalvage) {
  crash_in(k_records - 1);
  cut(5, 0);
  const std::string place = text_of_file(files_, k_mailer_place);
  const auto refused = open_standalone(files_);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().reason, "recovery-refused");
  EXPECT_THAT(refused.error().message, HasSubstr("`varve repair /log`"));
  EXPECT_EQ(text_of_file(files_, k_mailer_place), place);
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files_, "/log", {}, findings));
  ASSERT_TRUE(open_standalone(files_));
  EXPECT_EQ(next_payload(), crash_payload(k_taken));
}

TEST_F(ArenaPlaceAfterDamage, VerifyDoesNotAdviseARecoveryThatCannotCount) {
  const auto first_of_last = static_cast<std::uint64_t>(
      std::ranges::find(frames_, LogPlace{frames_.back().place.segment, 0}, &LogFrame::place) -
      frames_.begin());
  crash_in(first_of_last);
  cut(first_of_last - 2, 0);  // without a later seq, this is no certain loss
  const Verified seen = verify(files_, "/log");
  EXPECT_EQ(seen.report.verdict, Verdict::torn);
  EXPECT_THAT(seen.words(), HasSubstr("recovery-refused"));
  EXPECT_EQ(format().recover(files_, "/log", {}).error().reason, "recovery-refused");
}

TEST_F(ArenaPlaceAfterDamage, ARecoveryCountsFromALazyDrop) {
  files_.limit_space(0);  // the drop cannot remove the earlier segments
  ASSERT_TRUE(journal_->drop_before_number(k_taken - 1));
  files_.limit_space(std::nullopt);
  crash_in(k_records - 1);
  cut(5, 0);
  EXPECT_EQ(open_standalone(files_).value()->numbers().value(),
            (RecordNumbers{k_taken - 1, k_records - 1}));
  EXPECT_EQ(next_payload(), crash_payload(k_taken));
}

TEST_F(ArenaPlace, ARestartSkipsNothingSilently) {
  take(*mailer_, 4);
  ASSERT_TRUE(journal_->restart_at(500) && extend_log(*journal_, 3));
  EXPECT_EQ(take(*mailer_, 2), (RecordNumbers{500, 502}));
  ASSERT_TRUE(journal_->restart_at(900) && extend_log(*journal_, 3));
  expect_rewind_needed("records before 503 were removed");
}

TEST_F(ArenaPlace, IsToldOfADropPastItsPlace) {
  ASSERT_TRUE(journal_->drop_before_number(6));
  ASSERT_EQ(take(*mailer_, 1), (RecordNumbers{6, 7}));
  ASSERT_TRUE(journal_->drop_before_number(8));
  expect_rewind_needed("records before 8 were removed");
}

TEST_F(ArenaPlace, IsToldOfADropThatDidNotKnowIt) {
  const std::string unfenced = text_of_file(files_, k_mailer_place);
  ASSERT_TRUE(journal_->drop_before_number(8));
  put(files_, k_mailer_place, unfenced);
  EXPECT_THAT(mailer_->read_batch(1).error().message, HasSubstr("records before 8 were removed"));
  ASSERT_TRUE(rewind_mailer(files_));
  EXPECT_EQ(take(*mailer_, 100), (RecordNumbers{8, 10}));
}

TEST_F(ArenaPlace, IsToldOfACompactionOfRecordsThatItHasNotTaken) {
  class Snapshot final : public LiveStateSource {
    Result<void> freeze(const JournalEnd&) override { return {}; }
    Result<void> write(PayloadSink& sink) override { return sink.add(base::as_bytes("state")); }
    Result<std::optional<std::string>> carry(std::span<const std::byte>) override {
      return std::nullopt;
    }
    Result<void> confirm(std::span<const std::byte>) override { return {}; }
    Result<void> confirmed() override { return {}; }
  } snapshot;
  ASSERT_TRUE(journal_->compact(snapshot));
  expect_rewind_needed("records before 10 were removed");
  ASSERT_TRUE(journal_->compact(snapshot));  // this time, it has taken everything
  EXPECT_EQ(take(*mailer_, 100), journal_->numbers().value());
}

TEST_F(ArenaPlace, AFailedCommitFailsUntilTheBatchIsReadAgain) {
  ASSERT_TRUE(mailer_->read_batch(2));
  files_.set_fault({{.calls = io::mask_of(io::CallKind::write)}});
  EXPECT_FALSE(mailer_->commit());
  EXPECT_FALSE(mailer_->commit());
  EXPECT_EQ(take(*mailer_, 2), (RecordNumbers{6, 8}));
}

TEST_F(ArenaPlace, AScanCallsACutThroughDurableRecordsDamage) {
  ASSERT_TRUE(files_.set_size("/log/seg_0.bin", 20));
  EXPECT_EQ(scan(*open_view(files_, "/log")).verdict, Verdict::damaged);
}

TEST_F(ArenaPlace, AMissingOrShortenedPlaceKeepsAllRecords) {
  ASSERT_TRUE(files_.erase(k_mailer_place));
  expect_rewind_needed("missing or corrupt");
  ASSERT_TRUE(files_.set_size(k_mailer_place, 1030));
  ASSERT_TRUE(files_.erase("/log/consumers/eager.registered") &&
              files_.erase("/log/consumers/eager.place"));
  expect_rewind_needed("missing or corrupt");
}

TEST_F(ArenaPlace, AnUnreadablePlaceKeepsAllRecords) {
  ASSERT_TRUE(files_.make_unreadable(k_mailer_place, 0));
  EXPECT_EQ(journal_->truncate_after(2).error().reason, "consumer-place");
  expect_rewind_needed("Input/output error");
}

TEST_F(ArenaPlace, NoFlippedBitMakesItSkip) {
  take(*mailer_, 1);
  mailer_.reset();
  const std::string intact = text_of_file(files_, k_mailer_place);
  std::set<std::string> outcomes;
  for (std::size_t at = 0; at < 1024 + 52; at += at % 512 < 52 ? 1 : 460) {
    std::string damaged = intact;
    damaged[at] ^= 4;
    put(files_, k_mailer_place, damaged);
    EXPECT_EQ(verify(files_, "/log").words(Severity::warning),
              at % 512 < 52 ? "consumer-place" : "");
    const auto opened = Consumer::open(files_, "/log", "mailer");
    outcomes.insert(opened ? std::to_string((*opened)->place()) : opened.error().reason);
  }
  EXPECT_EQ(outcomes, (std::set<std::string>{"6", "7", "consumer-place"}));
}

TEST_F(ArenaPlace, APlaceOfAnotherLogKeepsAllRecords) {
  const std::string foreign = text_of_file(files_, k_mailer_place);
  for (const std::uint64_t records : {3U, 8U}) {
    journal_.reset();
    ASSERT_TRUE(files_.erase("/log"));
    ASSERT_TRUE(append_twins(*open_standalone(files_).value(), records));
    open_consumer(files_, "mailer");
    put(files_, k_mailer_place, foreign);
    EXPECT_EQ(Consumer::open(files_, "/log", "mailer").error().reason, "consumer-place");
    journal_ = open_standalone(files_).value();
    ASSERT_TRUE(extend_log(*journal_, 5));  // with 3 records, these are the consumer's old ones
    expect_rewind_needed("another history");
  }
}

TEST_F(ArenaPlace, SkipsDamageOnRequestAndContinuesAfterASalvage) {
  for (int record = 0; record < 60; ++record) {  // a batch would begin a segment at record 10
    ASSERT_TRUE(extend_log(*journal_, 1));
  }
  const LogFrame seventh = read_log(files_, "/log", *geometry_of(3)).at(7);
  ASSERT_TRUE(files_.rot("/log/seg_0.bin", seventh.place.offset + 30, base::as_bytes("rot")));
  EXPECT_EQ(take(*mailer_, 1), (RecordNumbers{6, 7}));
  EXPECT_EQ(mailer_->read_batch(1).error().code, ErrorCode::damaged);
  EXPECT_EQ(mailer_->skip_damage().value(), (RecordNumbers{7, 8}));
  const ConsumedRecords unverified = journal_->drop_consumed().value();
  EXPECT_EQ(unverified.dropped, 0U);
  EXPECT_THAT(unverified.obstacle.value().message, HasSubstr("consumer mailer is damaged"));
  EXPECT_EQ(take(*mailer_, 2), (RecordNumbers{8, 10}));
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 10U);

  ASSERT_TRUE(files_.rot("/log/seg_1.bin", 30, base::as_bytes("rot")));
  journal_.reset();
  FindingList findings;
  EXPECT_EQ(model::salvage_in_place(format(), files_, "/log", {}, findings).error().code,
            ErrorCode::locked);
  mailer_.reset();
  ASSERT_TRUE(model::salvage_in_place(format(), files_, "/log", {}, findings));
  journal_ = Journal::open(files_, "/log").value();
  EXPECT_EQ(journal_->drop_consumed().value().dropped, 0U);
  mailer_ = open_consumer(files_, "mailer");
  const auto batch = mailer_->read_batch(1).value();
  EXPECT_EQ(batch.front().number, journal_->numbers().value().first);
  EXPECT_EQ(base::as_text(batch.front().payload), crash_payload(10));
}

TEST_F(ArenaPlace, ContinuesInABackupOfABusyOutbox) {
  for (int moment = 0; moment < 160; moment += varve::test::small_run() ? 17 : 3) {
    SCOPED_TRACE(moment);
    const std::uint64_t place = mailer_->place();
    int calls = 0;
    files_.set_hook([&](const io::Call&) {
      if (calls++ == moment) {
        EXPECT_TRUE(extend_log(*journal_, 3));
        take(*mailer_, 100);
        EXPECT_TRUE(journal_->drop_consumed());
      }
    });
    const auto copied = format().backup(files_, "/log", "/copy", {});
    files_.set_hook(nullptr);
    ASSERT_TRUE(copied) << copied.error().text();
    const RecordNumbers numbers = Journal::open(files_, "/copy/log").value()->numbers().value();
    const auto restored = Consumer::open(files_, "/copy/log", "mailer");
    ASSERT_TRUE(restored) << restored.error().text();
    EXPECT_GE((*restored)->place(), place);
    EXPECT_LE((*restored)->place(), numbers.end);
    ASSERT_TRUE(files_.erase("/copy"));
  }
}

// Checks each crash during `change`, then calls `between`, and then checks each failure of a call.
void expect_every_state(const std::string& operation, const io::SimulatedFileSystem& before,
                        const auto& change, const auto& check, const auto& between) {
  const std::string writer = "arena: consumers of a log";
  const CrashOutcome crashes = every_crash(before.image(), change, check, crash_options());
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 3U);
  between();
  CallOptions failing = call_options();
  failing.calls = io::k_changing_calls;
  const CallOutcome calls = every_call(before.image(), change, check, failing);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row(writer, operation, crashes));
  EXPECT_TRUE(varve::test::publish_row(writer, operation, calls));
}

// Runs `change` on the log of the fixture. Afterwards the consumer must be at one of `places`; once
// the change has acknowledged N steps, at one from the Nth on. If it `writes_a_fence`, a write
// that fails halfway may also leave the consumer in need of a rewind.
void expect_places(const std::string& operation, const io::SimulatedFileSystem& before,
                   const auto& change, const std::vector<std::string>& places,
                   bool writes_a_fence = false) {
  bool may_tear = false;
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto journal = open_standalone(files);
    if (!journal || !append_twins(**journal, 6) || !(*journal)->drop_consumed()) {
      return "the writer is stuck";
    }
    const auto consumer = Consumer::open(files, "/log", "mailer");
    const std::string found =
        consumer ? std::to_string((*consumer)->place()) +
                       (claim.owed() == 0 && (*journal)->numbers()->end == 16 ? " of all" : "")
                 : consumer.error().reason;
    if (may_tear && !consumer) {
      return rewind_mailer(files) && Consumer::open(files, "/log", "mailer") ? "" : found;
    }
    const bool is_allowed = std::ranges::count(std::span(places).subspan(claim.owed()), found) != 0;
    return is_allowed ? (consumer ? verify(files, "/log").words(Severity::warning) : "") : found;
  };
  expect_every_state(operation, before, change, check, [&] { may_tear = writes_a_fence; });
}

using ArenaPlaceCrashes = ArenaPlace;

TEST_F(ArenaPlaceCrashes, WhileItIsCreatedAndCommitsAndTheWriterDrops) {
  ASSERT_TRUE(mailer_->remove());
  const auto change = [](io::SimulatedFileSystem& files, Promises& promises) {
    const auto journal = open_standalone(files);
    const auto consumer = Consumer::open(files, "/log", "mailer");
    for (std::uint64_t step = 1; step <= 3; ++step) {
      if (!journal || !consumer || !(*consumer)->read_batch(2) || !(*consumer)->commit()) {
        return;
      }
      promises.acknowledge(step + 1);
      std::ignore = (*journal)->drop_consumed();
    }
  };
  expect_places("create, commit and drop", files_, change, {"0 of all", "2 of all", "2", "4", "6"});
}

TEST_F(ArenaPlaceCrashes, WhileTheLogIsTruncatedBelowIt) {
  ASSERT_TRUE(journal_->truncate_after(8) && extend_log(*journal_, 1));
  const auto change = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (const auto journal = open_standalone(files); journal && (*journal)->truncate_after(3)) {
      promises.acknowledge(1);
      std::ignore = Consumer::open(files, "/log", "mailer");
    }
  };
  expect_places("truncate below a place", files_, change, {"6 of all", "4"}, true);
}

TEST_F(ArenaPlaceCrashes, WhileARecoveryCutsTheLogBelowIt) {
  const std::uint64_t fifth = read_log(files_, "/log", *geometry_of(3)).at(4).place.offset;
  ASSERT_TRUE(files_.set_size("/log/seg_0.bin", fifth + 30) && files_.erase("/log/committed_end"));
  const auto change = [](io::SimulatedFileSystem& files, Promises&) {
    std::ignore = open_standalone(files);
  };
  expect_places("recover below a place", files_, change, {"4"}, true);
}

TEST_F(ArenaPlaceCrashes, WhileItIsRewound) {
  ASSERT_TRUE(files_.rot(k_mailer_place, 1024, base::as_bytes("rot")));
  const auto change = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (rewind_mailer(files)) {
      promises.acknowledge(2);
    }
  };
  expect_places("rewind", files_, change, {"consumer-place", "0 of all", "0"});
}

TEST_F(ArenaPlaceCrashes, WhileItIsRemoved) {
  const auto change = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (remove_mailer(files)) {
      promises.acknowledge(2);
    }
  };
  expect_places("remove", files_, change, {"6 of all", "0 of all", "0"});
}

// The records before its start are not synced, so it must make them durable.
TEST_F(ArenaPlaceCrashes, WhileItIsCreatedAtTheEnd) {
  const auto change = [](io::SimulatedFileSystem& files, Promises& promises) {
    const auto journal = open_standalone(files);
    if (journal && (*journal)->append_all(spans_of({"unsynced"}), false) &&
        Consumer::open_at_end(files, "/log", "late")) {
      promises.acknowledge(1);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto journal = open_standalone(files).value();
    const std::uint64_t end = journal->numbers().value().end;
    EXPECT_TRUE(append_twins(*journal, 2));
    const auto late = Consumer::open_at_end(files, "/log", "late");
    if (!late) {
      return late.error().text();
    }
    const std::uint64_t place = (*late)->place();
    return (place == 11 && end == 11) || (place == end + 2 && claim.owed() == 0)
               ? verify(files, "/log").words(Severity::warning)
               : "starts at " + std::to_string(place);
  };
  expect_every_state("create at the end", files_, change, check, [] {});
}

TEST_F(ArenaPlace, ADropThatIsAskedForIsDurableAfterAnUnsyncedOne) {
  const auto change = [](io::SimulatedFileSystem& running, Promises& promises) {
    const auto journal = open_standalone(running).value();
    ASSERT_TRUE(journal->drop_before_number(2));
    promises.acknowledge(2);
    ASSERT_TRUE(journal->drop_consumed() && journal->drop_before_number(6));
    promises.acknowledge(6);
    take(*open_consumer(running, "mailer"), 1);
    ASSERT_TRUE(journal->drop_consumed() && journal->truncate_after(8));
  };
  const auto check = [](io::SimulatedFileSystem& crashed, const Claim& claim) -> std::string {
    return map_store(crashed, "/log").value().first_number() < claim.owed() ? "back again" : "";
  };
  const CrashOutcome crashes = every_crash(files_.image(), change, check, crash_options());
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
}

}  // namespace
}  // namespace varve::arena::test
