// SPDX-License-Identifier: MIT OR Apache-2.0
// The local side of `record` on the simulated file system: sealing, retention and crashes.
#include "record/archive/recorded_archive.hpp"

#include <gmock/gmock.h>

#include "record/archive/retention.hpp"
#include "record/record_states.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::serve::test {
namespace {

using jss::test::Sight;

const std::string k_recorded_path = "/recorded";
constexpr std::int64_t k_recorded_time = 1'783'000'000'000'000;  // row N was witnessed N us later

// Four sealed segments of four rows each.
void make_four_segments(io::SimulatedFileSystem& files) {
  ASSERT_TRUE(jss::Writer::create(files, k_recorded_path));
  const auto writer = jss::Writer::open(files, k_recorded_path, jss::test::crash_options(1));
  ASSERT_TRUE(writer && jss::test::append_until(**writer, 16) && (*writer)->close());
  files.settle();
}

Result<std::uint64_t> retain(io::FileSystem& files, const Retention& keep) {
  VARVE_ASSIGN(const auto directory, files.open_directory(k_recorded_path));
  VARVE_ASSIGN(const auto archive, jss::Archive::open(files, k_recorded_path));
  return apply_retention(*directory, *archive, keep, k_recorded_time + 16);
}

TEST(RecordRetention, KeepsASegmentWhileItsLastRowIsYoungEnough) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  EXPECT_EQ(retain(files, {std::chrono::microseconds(12), {}}).value(), 0U);
  EXPECT_EQ(retain(files, {std::chrono::microseconds(11), {}}).value(), 1U);
  EXPECT_EQ(Sight::of(files, k_recorded_path).lines.size(), 12U);
}

TEST(RecordRetention, StopsAtALockedSegmentAndAtTheNewestOne) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  auto held = files.open_file(k_recorded_path + "/seg_0000000001.jss", io::OpenMode::read).value();
  ASSERT_TRUE(held->lock(io::LockKind::exclusive));
  EXPECT_EQ(retain(files, {{}, 1}).value(), 1U);
  held.reset();
  EXPECT_EQ(retain(files, {{}, 1}).value(), 2U);
  EXPECT_THAT(files.paths(k_recorded_path),
              testing::ElementsAre("seg_0000000003.jss", "varve-retention.json"));
}

TEST(RecordRetention, DoesNotTrustTheTimeInADamagedHeader) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  const auto file =
      files.open_file(k_recorded_path + "/seg_0000000000.jss", io::OpenMode::read_write).value();
  ASSERT_TRUE(file->write_at(base::Bytes(8), jss::k_max_witnessed_at_offset));
  EXPECT_EQ(retain(files, {std::chrono::hours(1), {}}).error().code, ErrorCode::damaged);
  EXPECT_EQ(files.paths(k_recorded_path).size(), 4U);
}

TEST(RecordRetention, OneFutureTimestampDoesNotStopIt) {
  for (const std::int64_t lie_us : {std::int64_t{100}, std::int64_t{400'000'000'000'000}}) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(jss::Writer::create(files, k_recorded_path));
    const auto writer = jss::Writer::open(files, k_recorded_path, {.threads = 1}).value();
    for (std::uint64_t seq = 1; seq <= 16; ++seq) {
      const jss::test::Row row = jss::test::crash_row(seq);
      jss::Event event = row.event();
      event.witnessed_at += seq == 2 ? lie_us : 0;
      ASSERT_TRUE(writer->append(event) && (seq % 4 != 0 || writer->seal()));
    }
    EXPECT_EQ(retain(files, {std::chrono::microseconds(9), {}}).value(), 0U);
    EXPECT_EQ(retain(files, {std::chrono::microseconds(7), {}}).value(), 2U);
  }
}

TEST(RecordRetention, NoSingleClockMovesThePresent) {
  constexpr std::int64_t k_year = std::int64_t{365} * 86'400'000'000;
  constexpr std::int64_t k_now = k_recorded_time;
  for (const std::int64_t jump : {k_year, -k_year}) {
    RetentionClock running(k_now, 0);
    running.saw_row(k_now, 0);
    EXPECT_EQ(running.now_us(k_now + 5 + jump, 5), k_now + 5) << "the local clock jumps";
    running.saw_row(k_now + jump, 6);
    EXPECT_EQ(running.now_us(k_now + 7, 7), k_now + 7) << "a row's time lies";
    RetentionClock restarted(k_now, 0);
    restarted.saw_server_time(k_now, k_now + jump, 0);
    EXPECT_EQ(restarted.now_us(k_now + jump, 0), k_now) << "it starts with a wrong clock";
  }
  RetentionClock twice(k_now + k_year, 0);
  twice.saw_server_time(k_now, k_now + k_year, 0);
  EXPECT_EQ(twice.now_us(k_now + k_year, 0), k_now) << "the wrong clock has dated the files";
  RetentionClock quiet(k_now, 0);
  quiet.saw_row(k_now, 0);
  EXPECT_EQ(quiet.now_us(k_now + k_year, k_year), k_now + k_year) << "time passes without rows";
}

TEST(RecordStates, EachCauseHasOneTransitionAndEachStepCanEnd) {
  for (const Transition& one : k_record_transitions) {
    const auto same = [&](const Transition& other) {
      return one.cause == other.cause && (!one.from || !other.from || one.from == other.from);
    };
    EXPECT_EQ(std::ranges::count_if(k_record_transitions, same), 1);
    EXPECT_EQ(next_step(one.to, Cause::finished), RecordStep::stopped);
    EXPECT_TRUE(one.to != RecordStep::failed || one.cause == Cause::fatal);
  }
}

TEST(RecordNotes, ForgetWhatTheySayAboutRowsThatACrashLost) {
  jss::RecordNote note;
  note.source = "b";
  note.ranges = {{1, "a"}, {10, "b"}};
  note.exact_from_seq = 12;
  io::SimulatedFileSystem files;
  make_four_segments(files);
  const auto directory = files.open_directory(k_recorded_path).value();
  ASSERT_TRUE(jss::write_record_note(*directory, note, "seg_0000000000.jss"));
  const auto fitted = [&](std::uint64_t last_seq) {
    jss::RecordNote read = jss::read_record_note(*directory).value();
    read.fit_to(last_seq);
    return read;
  };
  EXPECT_EQ(fitted(12), note);
  EXPECT_EQ(fitted(11).exact_from_seq, std::nullopt);
  EXPECT_EQ(fitted(11).source, "b");
  EXPECT_EQ(fitted(9).source, "a");
}

TEST(RecordRejections, AReplayNeverWritesADeletedEventAgain) {
  io::SimulatedFileSystem files;
  RecordOptions options;
  options.threads = 1;
  options.compact_every = std::chrono::hours(1);
  options.notify = [](const std::string&) {};
  RecordCounters counters;
  RecordWorld world(files, io::system_environment());
  const auto archive = RecordedArchive::open(world, k_recorded_path, options, counters).value();
  jss::Event deletion;
  deletion.kind = static_cast<std::uint8_t>(jss::Kind::remove);
  deletion.did = "did:plc:ada";
  deletion.collection = "org.example.post";
  deletion.rkey = "k";
  deletion.rev = "5";
  ASSERT_TRUE(archive->resume() && archive->append(std::array{deletion}) && archive->close());
  const auto saved = [&](const std::string& rev) {
    std::vector<jss::RejectedMessage> messages(1);
    messages[0].line = R"({"did":"did:plc:ada","commit":{"collection":"org.example.post",)"
                       R"("rkey":"k","rev":")" +
                       rev + R"("}})";
    EXPECT_TRUE(archive->set_aside(messages, true));
    return messages.size();
  };
  const std::string file = k_recorded_path + "/" + std::string(jss::k_set_aside_name);
  EXPECT_EQ(saved("4"), 0U);
  EXPECT_FALSE(files.identity_of(file));
  EXPECT_EQ(saved("6"), 1U);
  EXPECT_TRUE(files.identity_of(file));
}

// A run that writes its note, appends rows 17 and 18, seals by age and removes the old segments.
void record_and_expire(io::SimulatedFileSystem& files, varve::test::Promises& promises) {
  RecordOptions options;
  options.threads = 1;
  options.seal_age = std::chrono::microseconds(0);
  options.keep.bytes = 1;
  options.seal_bytes = 1 << 20;
  options.notify = [](const std::string&) {};
  RecordCounters counters;
  RecordWorld world(files, io::system_environment());
  const auto archive = RecordedArchive::open(world, k_recorded_path, options, counters);
  if (!archive || !(*archive)->resume() || !(*archive)->set_note({})) {
    return;
  }
  for (std::uint64_t seq = counters.last_seq + 1; seq <= 18; ++seq) {
    const jss::test::Row row = jss::test::crash_row(seq);
    const bool appended = (*archive)->append(std::array{row.event()}).has_value();
    if (counters.durable == counters.recorded && counters.recorded != 0) {
      promises.acknowledge(seq);
    }
    if (!appended) {
      return;
    }
  }
  (void)(*archive)->close();
}

TEST(RecordCrashes, KeepTheRowsThatPrecedeANote) {
  io::SimulatedFileSystem start;
  make_four_segments(start);
  const auto run = [](io::SimulatedFileSystem& files, varve::test::Promises& promises) {
    RecordOptions options;
    options.threads = 1;
    options.seal_age = std::chrono::years(100);
    options.notify = [](const std::string&) {};
    RecordCounters counters;
    RecordWorld world(files, io::system_environment());
    const auto archive = RecordedArchive::open(world, k_recorded_path, options, counters).value();
    const jss::test::Row row = jss::test::crash_row(17);
    ASSERT_TRUE(archive->resume() && archive->append(std::array{row.event()}));
    ASSERT_TRUE(archive->set_note({}));
    promises.acknowledge(17);
  };
  const auto check = [](io::SimulatedFileSystem& files, const varve::test::Claim& claim) {
    const bool lost = Sight::of(files, k_recorded_path).lines.size() < claim.owed();
    return std::string(lost ? "a row was lost" : "");
  };
  const auto outcome = varve::test::every_crash(start.image(), run, check);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_TRUE(varve::test::publish_row("jss: recording with retention", "note", outcome));
}

TEST(RecordCrashes, LeaveAnUnbrokenRunOfRowsThatEndsAfterTheDurableOnes) {
  io::SimulatedFileSystem start;
  make_four_segments(start);
  const jss::test::Lines& all = jss::test::crash_lines(18);
  const auto check = [&](io::SimulatedFileSystem& files, const varve::test::Claim& claim) {
    const Sight seen = Sight::of(files, k_recorded_path);
    const auto found = std::ranges::search(all, seen.lines);
    if (seen.lines.empty() || found.empty()) {
      return std::string("the rows are not consecutive");
    }
    const auto last = static_cast<std::uint64_t>(found.end() - all.begin());
    return std::string(last < std::max<std::uint64_t>(claim.owed(), 16) ? "a row was lost" : "");
  };
  io::CrashOptions options;
  options.max_candidates = varve::test::scaled(3000);
  const auto outcome = varve::test::every_crash(start.image(), record_and_expire, check, options);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_GT(outcome.report.states, 20U);
  EXPECT_TRUE(
      varve::test::publish_row("jss: recording with retention", "record and expire", outcome));
}

// The note of each removal cannot be written, so its sync does not order the removals.
TEST(RecordCrashes, RetentionOnAFullDiskLeavesNoHole) {
  io::SimulatedFileSystem start;
  make_four_segments(start);
  const auto run = [](io::SimulatedFileSystem& files, varve::test::Promises&) {
    files.set_fault(io::Fault{.kind = io::FaultKind::no_space,
                              .for_good = true,
                              .calls = io::mask_of(io::CallKind::write)});
    Retention keep;
    keep.bytes = 1;
    EXPECT_EQ(retain(files, keep).value(), 3U);
  };
  const auto check = [](io::SimulatedFileSystem& files, const varve::test::Claim&) {
    const jss::test::Lines& all = jss::test::crash_lines(16);
    const jss::test::Lines seen = Sight::of(files, k_recorded_path).lines;
    const bool is_suffix =
        !seen.empty() && std::ranges::equal(seen, std::span(all).last(seen.size()));
    return std::string(is_suffix ? "" : "the rows are not the newest ones");
  };
  const auto outcome = varve::test::every_crash(start.image(), run, check);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_TRUE(varve::test::publish_row("jss: recording with retention", "full disk", outcome));
}

}  // namespace
}  // namespace varve::serve::test
