// SPDX-License-Identifier: MIT OR Apache-2.0
// A queue that was cut is refused, and one that crashed, was copied or had another writer is not.
#include "tay/read/durable_end.hpp"

#include "store/repair/salvage.hpp"
#include "tay/format.hpp"
#include "tay/read/examine.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

// The parameter is the version of the store.
class NotedEnd : public ::testing::TestWithParam<unsigned> {
 protected:
  static constexpr const char* k_queue = "/jobs";
  static constexpr const char* k_note = "/jobs/.varve-end";
  static constexpr const char* k_cut = "durable_records_missing";

  void SetUp() override {
    store = JobStore::create(files, k_queue, queue_options(environment, GetParam())).value();
    ASSERT_TRUE(store->insert(numbered(1), work(1)));
    waiting_bytes = files.get(last_segment()).value().size();
    run_once(*store, 1, Outcome::success);
  }

  std::string last_segment(const std::string& root = k_queue) {
    const Snapshot snapshot = take_snapshot(files, root, k_entry_limit).value();
    return root + '/' + snapshot.segments_prefix + snapshot.segments.back().name;
  }
  // Why the store does not open; empty if it does. `verify` must agree, and nothing may change.
  std::string refusal(const std::string& root = k_queue) {
    FindingList findings;
    const Verdict verdict = format().open(files, root, {}).value()->verify({}, findings)->verdict;
    const std::uint64_t before = files.hash();
    const auto opened = JobStore::open(files, root, queue_options(environment));
    EXPECT_EQ(verdict == Verdict::damaged, !opened);
    EXPECT_TRUE(opened || files.hash() == before);
    return opened ? "" : opened.error().reason;
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<JobStore> store;
  std::size_t waiting_bytes = 0;  // of the segment, before the job ran
};
INSTANTIATE_TEST_SUITE_P(Versions, NotedEnd, ::testing::Values(1U, 2U));

TEST_P(NotedEnd, ACutAtOrInsideARecordIsRefused) {
  store.reset();
  const std::size_t size = files.get(last_segment()).value().size();
  for (const std::size_t cut : {size - 1, waiting_bytes + 5, waiting_bytes, k_header_bytes}) {
    ASSERT_TRUE(files.set_size(last_segment(), cut));
    EXPECT_EQ(refusal(), k_cut) << cut;
  }
}

TEST_P(NotedEnd, AMissingLastSegmentIsRefused) {
  ASSERT_TRUE(store->seal());
  ASSERT_TRUE(store->insert(numbered(2), work(2)));
  store.reset();
  ASSERT_TRUE(files.erase(last_segment()));
  EXPECT_EQ(refusal(), k_cut);
}

TEST_P(NotedEnd, AnAppendRenewsItButDoesNotCreateIt) {
  store.reset();
  const auto append_record = [this] {
    WriteRequest request;
    request.options["unchecked"] = "1";
    const auto appender = format().open_appender(files, k_queue, request).value();
    ASSERT_TRUE(appender->append_line(R"({"type":99,"payload":{"$bytes":"AA=="}})"));
    ASSERT_TRUE(appender->sync());
  };
  const std::size_t size = files.get(last_segment()).value().size();
  append_record();
  ASSERT_TRUE(files.set_size(last_segment(), size));
  EXPECT_EQ(refusal(), k_cut);

  ASSERT_TRUE(files.erase(k_note));
  append_record();
  EXPECT_FALSE(files.identity_of(k_note));
}

TEST_P(NotedEnd, ItCountsAfterAKill) {
  const Bytes running = files.get(k_note).value();
  store.reset();
  ASSERT_TRUE(files.open_file(k_note, io::OpenMode::read_write).value()->write_at(running, 0));
  ASSERT_TRUE(files.set_size(last_segment(), waiting_bytes));
  EXPECT_EQ(refusal(), k_cut);
}

TEST_P(NotedEnd, ItCountsInTheCopyOfAStoppedQueueButNotOfARunningOne) {
  ASSERT_TRUE(files.copy_from(files, k_queue, "/live"));
  store.reset();
  ASSERT_TRUE(files.copy_from(files, k_queue, "/cold"));
  for (const char* const copy : {"/live", "/cold"}) {
    ASSERT_TRUE(files.set_size(last_segment(copy), waiting_bytes));
  }
  EXPECT_EQ(refusal("/live"), "");
  EXPECT_EQ(refusal("/cold"), k_cut);
}

TEST_P(NotedEnd, TheBackupOfARunningQueueHasANoteThatItsLogReaches) {
  std::uint8_t number = 1;
  bool is_inserting = false;
  files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::make_directory && !std::exchange(is_inserting, true)) {
      ++number;
      EXPECT_TRUE(store->insert(numbered(number), work(number)));
      is_inserting = false;
    }
  });
  ASSERT_TRUE(format().backup(files, k_queue, "/copy", {}));
  files.set_hook(nullptr);
  ASSERT_GT(number, 1);
  EXPECT_EQ(refusal("/copy/jobs"), "");
  ASSERT_TRUE(files.set_size(last_segment("/copy/jobs"), waiting_bytes));
  EXPECT_EQ(refusal("/copy/jobs"), k_cut);
}

TEST_P(NotedEnd, AnOlderForeignOrCorruptNoteProvesNothing) {
  store.reset();
  const DurableEnd own = read_durable_end(*files.open_directory(k_queue).value()).value().value();
  ASSERT_TRUE(files.set_size(last_segment(), waiting_bytes));
  std::vector<Bytes> notes(3);
  encode_durable_end({own.store_id, own.epoch_id, 1, 1}, 0, notes[0]);
  encode_durable_end({numbered(9), own.epoch_id, 1, 9}, 0, notes[1]);
  encode_durable_end({own.store_id, numbered(9), 1, 9}, 0, notes[2]);
  const Bytes valid = files.get(k_note).value();
  for (std::size_t at = 0; at < valid.size(); at += 7) {
    notes.emplace_back(valid)[at] ^= std::byte{1};
    notes.emplace_back(valid).resize(at);
  }
  for (const Bytes& note : notes) {
    ASSERT_TRUE(files.put(k_note, note));
    EXPECT_EQ(refusal(), "");
  }
}

TEST_P(NotedEnd, ASalvageHoldsTheJobsAndNotesItsOwnEnd) {
  store.reset();
  ASSERT_TRUE(files.set_size(last_segment(), waiting_bytes));
  SalvageRequest request;
  request.environment = &environment;
  FindingList findings;
  EXPECT_TRUE(varve::store::salvage(format(), files, k_queue, request, true, findings)
                  .value()
                  .report.absent_unknown);
  EXPECT_FALSE(
      JobStore::open(files, k_queue, queue_options(environment)).value()->start(numbered(1)));
  ASSERT_TRUE(files.set_size(last_segment(), k_header_bytes));
  EXPECT_EQ(refusal(), k_cut);
}

TEST_P(NotedEnd, AnInsertionHasOneSync) {
  std::size_t syncs = 0;
  files.set_hook([&](const io::Call& call) { syncs += call.kind == io::CallKind::sync ? 1 : 0; });
  ASSERT_TRUE(store->insert(numbered(2), work(2)));
  files.set_hook(nullptr);
  EXPECT_EQ(syncs, 1U);
}

TEST_P(NotedEnd, NoCrashLeavesItAheadOfTheLog) {
  store.reset();
  files.settle();
  const auto run = [](io::SimulatedFileSystem& disk, Promises&) {
    io::FixedEnvironment clock;
    for (const Durability durability : {Durability::write, Durability::sync}) {
      JobStoreOptions options = queue_options(clock);
      options.durability = durability;
      const auto queue = JobStore::open(disk, k_queue, options).value();
      EXPECT_TRUE(queue->insert(numbered(durability == Durability::write ? 2 : 3), work(2)));
      EXPECT_TRUE(durability == Durability::write || queue->seal());
    }
  };
  const auto check = [](io::SimulatedFileSystem& disk, const Claim&) -> std::string {
    const Snapshot snapshot = take_snapshot(disk, k_queue, k_entry_limit).value();
    return examine(snapshot, {}).value().lacks_durable_end ? "the note is ahead" : "";
  };
  const auto crashed = varve::test::every_crash(files.image(), run, check, {});
  EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
  EXPECT_GT(crashed.report.states, 10U);
}

}  // namespace
}  // namespace varve::tay::test::queues
