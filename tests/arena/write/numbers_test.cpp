// SPDX-License-Identifier: MIT OR Apache-2.0
// Record numbers across drops, truncations, damage, crashes, kills and a full disk.
#include <sys/mman.h>
#include <sys/wait.h>

#include <atomic>
#include <csignal>
#include <format>
#include <random>
#include <thread>

#include "arena/codec/generation_name.hpp"
#include "base/text_coding.hpp"
#include "io/read_meter.hpp"
#include "tests/arena/crash_checks.hpp"
#include "tests/small_disk.hpp"
#include "varve/arena_reader.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

std::string numbered_text(std::uint64_t number) { return std::format("record {:09}", number); }

// Appends the next `count` records, each with the text of its number.
Result<void> append_next(Journal& journal, std::uint64_t count,
                         Durability durability = Durability::written) {
  VARVE_ASSIGN(const RecordNumbers numbers, journal.numbers());
  std::vector<std::string> texts;
  for (std::uint64_t i = 0; i < count; ++i) {
    texts.push_back(numbered_text(numbers.end + i));
  }
  VARVE_ASSIGN(const std::uint64_t first, journal.append_numbered(spans_of(texts), durability));
  return first == numbers.end ? Result<void>() : fail(ErrorCode::damaged, "number", "another one");
}

// The payload, "none" at the end, or the reason for the error.
std::string read_as_text(LogReader& reader, std::uint64_t number) {
  const auto record = reader.read_number(number);
  return !record   ? record.error().reason
         : *record ? std::string(base::as_text((*record)->payload))
                   : "none";
}

class ArenaNumbers : public ::testing::Test {
 protected:
  static constexpr std::uint64_t k_frame_bytes = 32;

  void SetUp() override {
    reopen();
    ASSERT_TRUE(append_next(*journal_, 10));
    reader_ = LogReader::open(files_, "/log").value();
  }
  void reopen() {
    journal_.reset();
    journal_ = Journal::open_or_create(files_, "/log", quiet_options()).value();
  }
  std::string at(std::uint64_t number) { return read_as_text(*reader_, number); }
  RecordNumbers numbers() { return journal_->numbers().value(); }

  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
  std::unique_ptr<Journal> journal_;
  std::unique_ptr<LogReader> reader_;
};

TEST_F(ArenaNumbers, SurviveDropsOfBothKindsAndReopening) {
  ASSERT_EQ(at(5), numbered_text(5));
  ASSERT_TRUE(journal_->drop_before_number(3));
  EXPECT_EQ(at(6), numbered_text(6));
  reopen();
  ASSERT_TRUE(journal_->drop_before(reader_->read_number(8).value()->position));
  reopen();
  ASSERT_TRUE(append_next(*journal_, 2));
  EXPECT_EQ(numbers(), (RecordNumbers{8, 12}));
  EXPECT_EQ(reader_->first_number().value(), 8U);
  for (const std::uint64_t number : {9U, 11U, 8U, 10U}) {
    EXPECT_EQ(at(number), numbered_text(number));
  }
  EXPECT_EQ(at(7), "number-dropped");
  EXPECT_EQ(at(12), "none");
  EXPECT_EQ(at(13), "number-ahead");
  EXPECT_TRUE(journal_->drop_before_number(2));
  EXPECT_EQ(journal_->drop_before_number(13).error().reason, "number-ahead");
  ASSERT_TRUE(journal_->drop_before_number(12));
  reopen();
  EXPECT_EQ(numbers(), (RecordNumbers{12, 12}));
}

TEST_F(ArenaNumbers, ATruncationReusesThemAndAReaderNotices) {
  const auto behind = LogReader::open(files_, "/log").value();
  ASSERT_EQ(read_as_text(*behind, 4), numbered_text(4));
  ASSERT_EQ(at(7), numbered_text(7));
  ASSERT_TRUE(journal_->drop_before_number(2));
  EXPECT_EQ(journal_->truncate_after(10).error().reason, "number-ahead");
  EXPECT_EQ(journal_->truncate_after(0).error().reason, "number-dropped");
  ASSERT_TRUE(journal_->truncate_after(5));
  EXPECT_EQ(numbers(), (RecordNumbers{2, 6}));
  EXPECT_EQ(at(8), "truncated");
  const std::vector<std::string> others{"a", "b", "c"};
  EXPECT_EQ(journal_->append_numbered(spans_of(others), Durability::synced).value(), 6U);
  EXPECT_EQ(at(8), "truncated");
  EXPECT_EQ(at(6), "a");
  EXPECT_EQ(read_as_text(*behind, 5), numbered_text(5));
  ASSERT_TRUE(journal_->truncate_after(1));
  EXPECT_EQ(numbers(), (RecordNumbers{2, 2}));
}

TEST_F(ArenaNumbers, ATruncationIsNoticedIfTheSameRecordReturnsOrIsDropped) {
  const auto behind = LogReader::open(files_, "/log").value();
  ASSERT_EQ(read_as_text(*behind, 3), numbered_text(3));
  ASSERT_EQ(at(4), numbered_text(4));
  ASSERT_TRUE(journal_->truncate_after(6) && journal_->truncate_after(3));
  ASSERT_TRUE(append_next(*journal_, 6) && journal_->truncate_after(8));
  EXPECT_EQ(at(5), "truncated");
  reopen();
  ASSERT_TRUE(journal_->drop_before_number(4));
  EXPECT_EQ(read_as_text(*behind, 4), numbered_text(4));
  ASSERT_TRUE(journal_->drop_before_number(5));
  EXPECT_EQ(at(5), "truncated");
  EXPECT_EQ(at(6), numbered_text(6));
  for (std::uint64_t last = 9; last < 40; ++last) {
    ASSERT_TRUE(append_next(*journal_, 2) && journal_->truncate_after(last));
  }
  EXPECT_LT(journal_->end().generation.size(), 70U);
  EXPECT_EQ(at(7), numbered_text(7));
  EXPECT_EQ(read_as_text(*behind, 5), numbered_text(5));
}

TEST_F(ArenaNumbers, AnotherLogAtThePathIsNoticed) {
  ASSERT_EQ(at(9), numbered_text(9));
  journal_.reset();
  const auto root = files_.open_directory("/").value();
  ASSERT_TRUE(root->rename("log", *root, "old"));
  reopen();
  const std::vector<std::string> others(12, noise(16));
  ASSERT_TRUE(journal_->append_numbered(spans_of(others), Durability::written));
  EXPECT_EQ(at(10), "truncated");
  EXPECT_EQ(at(0), others[0]);
}

TEST_F(ArenaNumbers, NoLogIsCreatedAmongOtherFiles) {
  put(files_, "/home/notes.txt", "mine");
  EXPECT_EQ(Journal::open_or_create(files_, "/home").error().reason, "not-empty");
}

TEST_F(ArenaNumbers, ALengthThatSkipsAFrameDoesNotShiftThem) {
  const std::string longer = frame(noise(16 + k_frame_bytes), 2).substr(0, k_header_bytes);
  const auto segment = files_.open_file("/log/seg_0.bin", io::OpenMode::read_write).value();
  ASSERT_TRUE(segment->write_at(base::as_bytes(longer), 2 * k_frame_bytes));
  EXPECT_EQ(at(1), numbered_text(1));
  EXPECT_EQ(at(5), "crc");
  EXPECT_EQ(journal_->drop_before_number(5).error().code, ErrorCode::damaged);
}

TEST_F(ArenaNumbers, ContinueInALaterSegmentUnlessRecordsAreMissingBeforeIt) {
  journal_.reset();
  put(files_, "/log/seg_1.bin", frame(numbered_text(10), 10) + marker());
  reopen();
  EXPECT_EQ(numbers(), (RecordNumbers{0, 11}));
  EXPECT_EQ(at(9), numbered_text(9));
  EXPECT_EQ(at(10), numbered_text(10));
  const auto segment = files_.open_file("/log/seg_0.bin", io::OpenMode::read_write).value();
  ASSERT_TRUE(segment->truncate(9 * k_frame_bytes));
  reader_ = LogReader::open(files_, "/log").value();
  EXPECT_EQ(at(8), numbered_text(8));
  EXPECT_EQ(at(9), "early-end");
}

TEST_F(ArenaNumbers, NeverNameAnotherRecordAfterASalvage) {
  ASSERT_TRUE(journal_->drop_before_number(1));
  const std::string segment = "/log/" + journal_->end().generation + "/seg_0.bin";
  journal_.reset();
  const auto salvaged = [&](const std::string& output) {
    SalvageRequest request;
    request.target = output;
    FindingList findings;
    EXPECT_TRUE(find_format("arena")->salvage(files_, "/log", request, findings));
    return read_as_text(*LogReader::open(files_, output).value(), 6);
  };
  EXPECT_EQ(salvaged("/intact"), numbered_text(6));
  ASSERT_TRUE(files_.open_file(segment, io::OpenMode::read_write)
                  .value()
                  ->write_at(base::as_bytes("X"), 2 * k_frame_bytes + k_header_bytes));
  EXPECT_EQ(salvaged("/shorter"), "number-dropped");
}

TEST_F(ArenaNumbers, StartAboveAllEarlierOnesInAGenerationOfAnotherWriter) {
  journal_.reset();
  put(files_, "/log/gen-7-1700000000000000000/format.json",
      text_of_file(files_, "/log/format.json"));
  put(files_, "/log/gen-7-1700000000000000000/seg_0.bin", frame("kept", 0) + marker());
  put(files_, "/log/CURRENT", "gen-7-1700000000000000000");
  EXPECT_EQ(at(0), "number-dropped");
  reopen();
  ASSERT_TRUE(append_next(*journal_, 1));
  ASSERT_TRUE(journal_->drop_before_number(1'700'000'000'000'000'001));
  EXPECT_EQ(at(1'700'000'000'000'000'001), numbered_text(1'700'000'000'000'000'001));
  const std::string old = journal_->end().generation;
  EXPECT_GT(first_record_number(compacted_generation_name(old, numbers().end, 7, 0)),
            numbers().end);
}

// The manifest, the frames and the form of the name are those that both earlier releases write.
TEST_F(ArenaNumbers, ALogOfAnEarlierReleaseTakesThem) {
  const char* const frames =
      "S6hu+ggAAAAIAAAAAAAAAHJlY29yZCAw3ZhpjQgAAAAIAAAAAQAAAHJlY29yZCAxZ8lgFAgAAAAIAAAAAgAAAHJl"
      "Y29yZCAy8flnYwgAAAAIAAAAAwAAAHJlY29yZCAzhLmYr9AAAAATAAAABAAAAJ9yZWNvcmQgNHgBAK9QeHh4eHg=";
  const std::string manifest =
      "{\n  \"magic\": \"HMS_ARENA\",\n  \"version\": 4,\n  \"segment_size\": 1073741824\n}";
  for (const std::uint64_t first : {std::uint64_t{0}, std::uint64_t{1'798'304'649'074'924'163}}) {
    const std::string path = std::format("/from{}", first);
    const std::string generation = first == 0 ? "" : std::format("gen-19703-{}", first);
    const std::string live = first == 0 ? path : std::format("{}/{}", path, generation);
    put(files_, path + "/format.json", manifest);
    put(files_, live + "/format.json", manifest);
    put(files_, live + "/seg_0.bin",
        std::string(base::as_text(base::from_base64(frames).value())) + marker());
    if (first != 0) {
      put(files_, path + "/CURRENT", generation);
    }
    reader_ = LogReader::open(files_, path).value();
    EXPECT_EQ(at(first + 4), "record 4" + std::string(200, 'x'));
    journal_ = Journal::open_or_create(files_, path, quiet_options()).value();
    ASSERT_TRUE(journal_->truncate_after(first + 3) && journal_->drop_before_number(first + 2));
    ASSERT_TRUE(append_next(*journal_, 1));
    EXPECT_EQ(numbers(), (RecordNumbers{first + 2, first + 5}));
    EXPECT_EQ(at(first + 5), "truncated");
    EXPECT_EQ(at(first + 3), "record 3");
  }
}

TEST(ArenaDrop, ReadsLittleOfWhatItDrops) {
  const varve::test::ScratchDirectory scratch;
  const auto open = [&] {
    return Journal::open_or_create(io::posix_file_system(), (scratch.path() / "log").string());
  };
  const auto expect_few_reads = [](auto drop) {
    const std::uint64_t before = io::read_meter().bytes_read();
    EXPECT_TRUE(drop());
    EXPECT_GT(io::read_meter().bytes_read() - before, 20'000U);
    EXPECT_LT(io::read_meter().bytes_read() - before, 600'000U);
  };
  const std::vector<std::string> large(200, noise(20'000));
  auto journal = open().value();
  ASSERT_TRUE(journal->append_all(spans_of(large), Durability::written));
  expect_few_reads([&] { return journal->drop_before_number(199); });
  const Position last = journal->append_all(spans_of(large), Durability::written).value().back();
  journal.reset();
  journal = open().value();
  expect_few_reads([&] { return journal->drop_before(last); });
  EXPECT_EQ(journal->numbers().value(), (RecordNumbers{399, 400}));
}

TEST(ArenaNumberCrashes, ATruncationLeavesTheOldLogOrExactlyTheKeptRecords) {
  io::SimulatedFileSystem before;
  put_bare_arena(before, k_small_fixed);
  {
    const auto journal = must_open(before, "/arena", k_small_fixed);
    ASSERT_TRUE(append_next(*journal, 44) && journal->drop_before_number(4) && journal->close());
  }
  before.settle();
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    const auto journal = open_journal(files, "/arena", quiet_options(), k_small_fixed);
    if (journal && (*journal)->truncate_after(38)) {
      promises.acknowledge(1);
      if (append_next(**journal, 1, Durability::synced)) {
        promises.acknowledge(2);
      }
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto journal = open_journal(files, "/arena", quiet_options(), k_small_fixed);
    if (!journal) {
      return "refused: " + journal.error().text();
    }
    const auto [first, end] = (*journal)->numbers().value();
    std::vector<std::string> expected;
    for (std::uint64_t number = first; number < end; ++number) {
      expected.push_back(numbered_text(number));
    }
    const bool fits =
        end == 40 || (end == 39 && claim.owed() < 2) || (end == 44 && claim.owed() == 0);
    return first == 4 && fits && payloads_in(read_log(files, "/arena", k_small_fixed)) == expected
               ? ""
               : "neither the old nor the new log";
  };
  expect_no_problem("truncate", before.image(), run, check, 5);
}

TEST(ArenaNumberCrashes, AnInterruptedCreationIsCompleted) {
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    const auto journal = Journal::open_or_create(files, "/log", quiet_options());
    if (journal && append_next(**journal, 1, Durability::synced)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto journal = Journal::open_or_create(files, "/log", quiet_options());
    return !journal                                            ? journal.error().text()
           : (*journal)->numbers().value().end >= claim.owed() ? ""
                                                               : "the record is gone";
  };
  const auto in_unsynced_directory = [&](io::SimulatedFileSystem& files, Promises& promises) {
    if (const auto root = files.open_directory("/")) {
      std::ignore = (*root)->make_directory("log", 0700);
    }
    run(files, promises);
  };
  const auto empty = io::SimulatedFileSystem().image();
  expect_no_problem("create", empty, run, check, 5);
  expect_no_problem("create in an unsynced directory", empty, in_unsynced_directory, check, 5);
}

TEST(ArenaFullDisk, ALogFreesItsOwnSpaceTenTimesOver) {
  VARVE_ON_SMALL_DISK(4 << 20);
  const std::string path = (varve::test::small_disk() / "log").string();
  io::FileSystem& files = io::posix_file_system();
  std::uint64_t end = 0;
  for (int round = 0; round < 10; ++round) {
    auto journal = Journal::open_or_create(files, path).value();
    const std::uint64_t began = end;
    Result<Appended> appended;
    while ((appended = append(*journal, noise(10'000, end)))) {
      ++end;
    }
    ASSERT_EQ(appended.error().system_errno, ENOSPC) << appended.error().text();
    ASSERT_GT(end - began, 200U) << round;
    ASSERT_FALSE(journal->poisoned());
    if (round % 2 == 0) {
      journal.reset();
      if (round == 4) {  // what a kill leaves while a drop has the reserve's space
        varve::test::write_file(path + "/.CURRENT.gen-n1-1-1.tmp", "");
        std::filesystem::create_directory(path + "/gen-n1-1-1");
        std::filesystem::rename(path + "/.varve-reserve", path + "/gen-n1-1-1/seg_0.bin");
      }
      journal = Journal::open(files, path).value();
    }
    ASSERT_TRUE(journal->drop_before_number(began + 1));  // lazily, since the copy does not fit
    const auto too_much = journal->truncate_after(end - 2);
    ASSERT_TRUE(!too_much && too_much.error().message.contains("free at least"));
    const auto reader = LogReader::open(files, path).value();
    for (std::uint64_t number = reader->first_number().value(); number < end; ++number) {
      ASSERT_TRUE(read_as_text(*reader, number) == noise(10'000, number)) << number;
    }
    const auto dropped = journal->drop_before_number(end - 30);
    ASSERT_TRUE(dropped) << dropped.error().text();
    ASSERT_EQ(journal->numbers().value(), (RecordNumbers{end - 30, end}));
  }
}

// What the processes of the next test share.
struct SharedProgress {
  std::atomic<std::uint64_t> consumed = 0;  // the consumer's saved number
  std::atomic<std::uint64_t> drops = 0;
};

Result<void> produce(const std::string& path, SharedProgress& progress, std::uint64_t records,
                     std::uint64_t per_drop) {
  VARVE_ASSIGN(const auto journal, Journal::open(io::posix_file_system(), path, quiet_options()));
  for (;;) {
    VARVE_ASSIGN(const RecordNumbers numbers, journal->numbers());
    if (numbers.first == records) {
      return {};
    }
    if (progress.consumed >= numbers.first + per_drop) {
      VARVE_TRY(journal->drop_before_number(numbers.first + per_drop));
      ++progress.drops;
    } else if (numbers.end < std::min(records, numbers.first + 3 * per_drop)) {
      VARVE_TRY(append_next(*journal, std::min<std::uint64_t>(50, records - numbers.end)));
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
}

Result<void> consume(const std::string& path, SharedProgress& progress, std::uint64_t records) {
  VARVE_ASSIGN(const auto reader, LogReader::open(io::posix_file_system(), path));
  for (; progress.consumed < records; ++progress.consumed) {
    VARVE_ASSIGN(const auto record,
                 reader->read_number(progress.consumed, std::chrono::minutes(2)));
    if (!record || base::as_text(record->payload) != numbered_text(progress.consumed)) {
      return fail(ErrorCode::damaged, "consumer", "no record, or another one");
    }
  }
  return {};
}

// VARVE_ARENA_LARGE=1 makes it a million records, 500 drops and 50 kills.
TEST(ArenaConsumer, SeesEachRecordOnceAcrossDropsAndKills) {
  const bool large = std::getenv("VARVE_ARENA_LARGE") != nullptr;
  const std::uint64_t records = large ? 1'000'000 : 20'000;
  const std::uint64_t per_drop = large ? 2000 : 500;
  const std::uint64_t kills = large ? 50 : 8;
  const varve::test::ScratchDirectory scratch;
  const std::string path = (scratch.path() / "log").string();
  ASSERT_TRUE(Journal::open_or_create(io::posix_file_system(), path));
  void* const shared = ::mmap(nullptr, sizeof(SharedProgress), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  ASSERT_NE(shared, MAP_FAILED);
  SharedProgress& progress = *new (shared) SharedProgress;
  const auto start = [&](std::size_t side) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(900);
      const auto done =
          side == 0 ? produce(path, progress, records, per_drop) : consume(path, progress, records);
      std::fputs(done ? "" : (done.error().text() + "\n").c_str(), stderr);
      ::_exit(done ? 0 : 1);
    }
    return child;
  };
  std::array<pid_t, 2> sides{start(0), start(1)};
  ASSERT_TRUE(sides[0] > 0 && sides[1] > 0);
  std::mt19937 random(9);
  std::uint64_t killed = 0;
  bool failed = false;
  while (sides[0] != 0 || sides[1] != 0) {
    std::this_thread::sleep_for(std::chrono::microseconds(random() % 2000));
    for (std::size_t side = 0; side < sides.size(); ++side) {
      const bool due =
          killed % 2 == side && progress.consumed * (kills + 2) > records * (killed + 1);
      const bool kill = sides[side] > 0 && (failed || (due && killed < kills));
      int status = 0;
      if (kill) {
        ::kill(sides[side], SIGKILL);
        ++killed;
      }
      if (sides[side] != 0 && ::waitpid(sides[side], &status, kill ? 0 : WNOHANG) != 0) {
        failed = failed || (status != 0 && !(kill && WIFSIGNALED(status)));
        sides[side] = kill && !failed ? start(side) : 0;
      }
    }
  }
  EXPECT_FALSE(failed);
  EXPECT_EQ(progress.consumed, records);
  EXPECT_GE(progress.drops + kills, records / per_drop);
  EXPECT_GT(killed, 0U);
  ::munmap(shared, sizeof(SharedProgress));
}

}  // namespace
}  // namespace varve::arena::test
