// SPDX-License-Identifier: MIT OR Apache-2.0
// varve::Log and varve::Consumer.
#include <atomic>
#include <format>
#include <thread>

#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {
namespace {

class PlainLog : public testing::Test {
 protected:
  varve::Log with_records(const std::vector<std::string_view>& records) {
    varve::Log log = open_plain(files_).value();
    EXPECT_TRUE(log.append_batch(records));
    return log;
  }
  // The same log, whose writer has none of the records in memory.
  varve::Log with_old_records(const std::vector<std::string_view>& records) {
    EXPECT_TRUE(with_records(records).close());
    return open_plain(files_).value();
  }

  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
};

TEST_F(PlainLog, IsStandaloneAndSyncsEachAppendOnce) {
  varve::Log log = with_records({"a"});
  EXPECT_TRUE(map_store(files_, "/log").value().standalone);
  EXPECT_EQ(calls_of(files_, k_sync_calls, [&] { return log.append("b") == 1U; }), 1U);
  const std::vector<std::string_view> batch = {"c", std::string_view("\0\xff", 2)};
  EXPECT_EQ(calls_of(files_, k_sync_calls, [&] { return log.append_batch(batch) == 2U; }), 1U);
  EXPECT_EQ(log.append("").error().reason, "payload-size");
  EXPECT_EQ(open_plain(files_).error().code, ErrorCode::locked);
  ASSERT_TRUE(log.close());
  EXPECT_EQ(log.append("late").error().code, ErrorCode::poisoned);
  EXPECT_EQ(log.read(0).error().code, ErrorCode::poisoned);

  log = open_plain(files_).value();
  EXPECT_EQ(log.warning(), "");
  EXPECT_EQ(replay_from(log, 1).value(), (NumberedTexts{{1, "b"}, {2, "c"}, {3, {'\0', '\xff'}}}));
}

TEST_F(PlainLog, SyncsUnsyncedAppendsOnlyWhenAskedOrClosed) {
  std::optional<varve::Log> log = with_records({"a"});
  const auto syncs = [&](const auto& work) { return calls_of(files_, k_sync_calls, work); };
  EXPECT_EQ(syncs([&] { return log->append_unsynced("b") == 1U; }), 0U);
  EXPECT_EQ(log->append_unsynced("x", 1).error().reason, "unexpected-number");
  EXPECT_EQ(syncs([&] { return log->append_unsynced("c", 2) == 2U; }), 0U);
  EXPECT_EQ(syncs([&] {
              return log->numbers() == LogNumbers{0, 3} && log->read(2) == "c" &&
                     replay_from(*log, 1) == NumberedTexts{{1, "b"}, {2, "c"}};
            }),
            0U);
  EXPECT_EQ(syncs([&] { return log->sync() && log->sync(); }), 1U);
  ASSERT_TRUE(log->append_unsynced("d"));
  EXPECT_EQ(syncs([&] { return !(log = std::nullopt); }), 1U);
}

TEST_F(PlainLog, HasADurableNoteBeforeTwoUnsyncedAppendsFollowATruncation) {
  varve::Log log = with_records({"a", "b"});
  ASSERT_TRUE(log.truncate_from(1));
  const auto syncs_of_append = [&] {
    return calls_of(files_, k_sync_calls, [&] { return log.append_unsynced("c").has_value(); });
  };
  EXPECT_EQ(syncs_of_append(), 0U);
  EXPECT_EQ(syncs_of_append(), 1U);
  EXPECT_EQ(syncs_of_append(), 0U);
}

TEST_F(PlainLog, NeverShowsAnAppendWhoseSyncHasFailed) {
  varve::Log log = with_records({"a"});
  files_.set_fault(io::Fault{.calls = k_sync_calls});
  EXPECT_FALSE(log.append("b"));
  EXPECT_EQ(log.numbers(), (LogNumbers{0, 1}));
  EXPECT_EQ(log.read(0), "a");
  EXPECT_EQ(log.sync().error().code, ErrorCode::poisoned);
}

TEST_F(PlainLog, ReplacesItsLastRecordWithEightSyncsAtMost) {
  varve::Log log = open_plain(files_, 4000).value();
  const std::string record = noise(900);
  // The last record is in each place of a segment in turn, with and without dropped records.
  for (std::uint64_t number = 0; number < 30; ++number) {
    ASSERT_TRUE(log.append(record));
    if (number % 7 == 1) {
      ASSERT_TRUE(log.drop_before(number / 2 + 1));
    }
    const std::string other = noise(900, number + 2);
    const auto replace = [&] { return log.truncate_from(number) && log.append(other, number); };
    EXPECT_LE(calls_of(files_, k_sync_calls, replace), 8U) << number;
    EXPECT_EQ(log.read(number), other);
    EXPECT_EQ(open_plain_reader(files_).read(number), other);
  }
  EXPECT_EQ(verify(files_, "/log").words(Severity::warning), "");
}

TEST_F(PlainLog, ContinuesAfterItCouldNotCreateASegment) {
  varve::Log log = open_plain(files_, 1000).value();
  const std::string large = noise(700);
  ASSERT_TRUE(log.append(large));
  files_.set_fault(io::Fault{.for_good = true, .calls = io::mask_of(io::CallKind::open)});
  EXPECT_TRUE(log.append(large).error().message.ends_with("nothing was appended"));
  EXPECT_EQ(log.append("small"), 1U);
  files_.set_fault(std::nullopt);
  EXPECT_EQ(log.append(large), 2U);
  EXPECT_EQ(replay_from(log, 0), (NumberedTexts{{0, large}, {1, "small"}, {2, large}}));
  EXPECT_EQ(verify(files_, "/log").words(Severity::warning), "");

  // The first record of this batch would fit the old segment.
  files_.set_fault(io::Fault{.for_good = true, .calls = io::mask_of(io::CallKind::open)});
  EXPECT_FALSE(log.append_batch(std::vector<std::string_view>{"small", large}));
  files_.set_fault(std::nullopt);
  EXPECT_EQ(log.append("late"), 3U);
  EXPECT_EQ(replay_from(log, 2), (NumberedTexts{{2, large}, {3, "late"}}));
}

TEST_F(PlainLog, KeepsTheSettingsOfAnExistingLog) {
  for (const bool without_holes : {false, true}) {
    const std::string path = without_holes ? "/short" : "/sparse";
    ASSERT_TRUE(Journal::open_or_create(files_, path, {.without_holes = without_holes}));
    const std::uint64_t bytes = files_.identity_of(path + "/seg_0.bin").value().size_bytes;
    ASSERT_TRUE(varve::Log::Impl::open(files_, path).value().append("a"));
    EXPECT_FALSE(map_store(files_, path).value().standalone);
    EXPECT_EQ(files_.identity_of(path + "/seg_0.bin").value().size_bytes, bytes);
  }
}

TEST_F(PlainLog, RefusesWhatIsNotALog) {
  ASSERT_TRUE(create_store(files_, "/warm"));
  put(files_, "/photos/cat.jpg", "meow");
  const auto refusal = [&](const std::string& path) {
    return varve::Log::Impl::open(files_, path).error().reason;
  };
  EXPECT_EQ(refusal("/warm"), "not-bare");
  EXPECT_EQ(refusal("/warm/vectors_data.bin"), "not-bare");
  EXPECT_EQ(refusal("/photos"), "not-empty");
}

TEST_F(PlainLog, AppendsNothingUnderAnUnexpectedNumber) {
  varve::Log log = with_records({"a", "b"});
  // With 1, the second record of the batch would have the number that the log gives next.
  for (const std::uint64_t expected : {0U, 1U, 3U}) {
    const Error error = log.append_batch(std::vector<std::string_view>{"x", "y"}, expected).error();
    EXPECT_EQ(error.reason, "unexpected-number");
    EXPECT_EQ(std::pair(error.expected.value, error.actual.value), std::pair(expected, 2UL));
    EXPECT_FALSE(log.append_batch({}, expected));
  }
  EXPECT_EQ(log.append("c", 2), 2U);
  EXPECT_EQ(replay_from(log, 0).value(), (NumberedTexts{{0, "a"}, {1, "b"}, {2, "c"}}));
}

TEST_F(PlainLog, GivesAnExpectedNumberToOneOfManyThreads) {
  constexpr std::uint64_t k_records = 60;
  varve::Log log = open_plain(files_).value();
  std::atomic<std::uint64_t> appended = 0;
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (std::uint64_t number = 0; number < k_records; ++number) {
        appended += log.append(std::to_string(number), number) ? 1U : 0U;
        EXPECT_EQ(log.read(number), std::to_string(number));
      }
    });
  }
  threads.clear();
  EXPECT_EQ(appended, k_records);
  EXPECT_EQ(log.numbers(), (LogNumbers{0, k_records}));
}

TEST_F(PlainLog, ReplaysFromTheOldestRecordOnlyForZero) {
  varve::Log log = with_records({"a", "b", "c"});
  ASSERT_TRUE(log.drop_before(2));
  EXPECT_EQ(replay_from(log, 0).value(), (NumberedTexts{{2, "c"}}));
  EXPECT_EQ(replay_from(log, 1).error().reason, "number-dropped");
  EXPECT_EQ(replay_from(log, 3).value(), NumberedTexts());
  EXPECT_EQ(replay_from(log, 4).error().reason, "number-ahead");
  EXPECT_EQ(log.read(0).error().reason, "number-dropped");
  EXPECT_EQ(log.read(3).error().reason, "number-ahead");
}

TEST_F(PlainLog, LetsAVisitorUseTheLogAndStop) {
  varve::Log log = with_records({"a", "b"});
  const auto copy = [&](std::uint64_t number, std::string_view record) {
    EXPECT_EQ(log.read(1 - number), number == 0 ? "b" : "a");
    EXPECT_TRUE(log.append(record));
  };
  EXPECT_EQ(log.for_each(0, copy), 2U);
  EXPECT_EQ(replay_from(log, 2).value(), (NumberedTexts{{2, "a"}, {3, "b"}}));
  EXPECT_EQ(log.for_each(1, [](std::uint64_t number, std::string_view) { return number < 2; }), 2U);
}

TEST_F(PlainLog, ReadsWhatReplacedTheTruncatedRecords) {
  varve::Log log = with_records({"a", "b"});
  EXPECT_EQ(log.truncate_from(3).error().reason, "number-ahead");
  for (const std::uint64_t number : {1U, 0U}) {
    ASSERT_TRUE(log.read(number));
    ASSERT_TRUE(log.truncate_from(number));
    ASSERT_TRUE(log.append_batch(std::vector<std::string_view>{"new", "newer"}, number));
    EXPECT_EQ(log.read(number + 1), "newer");
  }
  ASSERT_TRUE(log.restart_at(10));
  EXPECT_TRUE(log.truncate_from(10));
  EXPECT_EQ(log.truncate_from(9).error().reason, "number-dropped");
  EXPECT_EQ(log.append("a"), 10U);
}

TEST_F(PlainLog, ReportsDamageAfterTheRecordsBeforeIt) {
  varve::Log log = with_old_records({"first", noise(300), "third"});
  ASSERT_TRUE(files_.rot("/log/seg_0.bin", 100, base::as_bytes("rot")));
  std::string seen;
  const auto replayed = log.for_each(0, [&](auto, std::string_view record) { seen += record; });
  EXPECT_EQ(replayed.error().code, ErrorCode::damaged);
  EXPECT_EQ(seen, "first");
  EXPECT_EQ(log.read(2), "third");
}

TEST_F(PlainLog, ReadsTheNextRecordAtTheSameCostInALongerLog) {
  const auto cost = [&](std::size_t more) {
    const std::string record = noise(200);
    varve::Log log = with_records(std::vector<std::string_view>(more, record));
    const std::uint64_t last = log.numbers().value().end - 1;
    EXPECT_TRUE(log.read(last) && log.drop_before(last) && log.append(record));
    return calls_of(files_, io::mask_of(io::CallKind::read), [&] { return log.read(last + 1); });
  };
  const std::size_t small = cost(10);
  EXPECT_LE(cost(5000), small + 1);
}

TEST_F(PlainLog, ReadsNoMoreForAVisitorThatStopsThanAReaderDoesForItsBatches) {
  constexpr std::uint64_t k_records = 3000;
  const std::string record = noise(100);
  varve::Log log = with_old_records(std::vector<std::string_view>(k_records, record));
  const auto reader = LogReader::open(files_, "/log").value();
  for (const std::uint64_t batch : {10U, 100U}) {
    const auto reads_of = [&](const auto& take_batch) {
      EXPECT_TRUE(take_batch(0));
      return calls_of(files_, io::mask_of(io::CallKind::read), [&] {
        bool is_taken = true;
        for (std::uint64_t first = batch; first < k_records; first += batch) {
          is_taken = is_taken && take_batch(first);
        }
        return is_taken;
      });
    };
    const std::size_t of_visitor = reads_of([&](std::uint64_t first) {
      const auto visit = [&](std::uint64_t number, auto) { return number + 1 < first + batch; };
      return log.for_each(first, visit) == batch;
    });
    const std::size_t of_reader =
        reads_of([&](std::uint64_t first) { return reader->read_batch(first, batch).has_value(); });
    EXPECT_LE(of_visitor, of_reader) << batch;
  }
}

TEST_F(PlainLog, ForgetsWhatItHasReadAheadAtATruncation) {
  varve::Log log = with_records({"a", "old", "older"});
  ASSERT_EQ(log.for_each(0, [](auto, auto) { return false; }), 1U);
  ASSERT_TRUE(log.truncate_from(1) && log.append("new"));
  EXPECT_EQ(replay_from(log, 1).value(), (NumberedTexts{{1, "new"}}));
}

TEST_F(PlainLog, NamesTheCauseOfARefusal) {
  const auto expect_text = [](const auto& result, std::string_view text) {
    EXPECT_TRUE(result.error().text().contains(text)) << result.error().text();
  };
  expect_text(varve::Log::Impl::open(files_, ""), "the path is empty");
  expect_text(varve::Consumer::Impl::open(files_, "", "mailer", {}), "the path is empty");
  varve::Log log = open_plain(files_).value();
  expect_text(log.append(""), "a log cannot store an empty record");
  ASSERT_TRUE(log.close());
  expect_text(log.append("late"), "/log: the log is closed");
}

TEST_F(PlainLog, DropsWhatConsumersTookAndFailsIfAPlaceIsUnusable) {
  using Start = varve::Consumer::Start;
  varve::Log log = with_records({"a", "b"});
  auto mailer = varve::Consumer::Impl::open(files_, "/log", "mailer", Start::first).value();
  auto audit = varve::Consumer::Impl::open(files_, "/log", "audit", Start::end).value();
  EXPECT_TRUE(audit.read_batch(10).value().empty());
  const auto batch = mailer.read_batch(10).value();
  ASSERT_EQ(batch.size(), 2U);
  EXPECT_EQ(batch[1].number, 1U);
  EXPECT_EQ(batch[1].payload, "b");
  ASSERT_TRUE(mailer.commit(0));
  EXPECT_EQ(log.drop_consumed(), 1U);

  ASSERT_TRUE(files_.erase("/log/consumers/mailer.place"));
  EXPECT_EQ(log.drop_consumed().error().reason, "consumer-place");
  EXPECT_EQ(log.append("c"), 2U);
  ASSERT_TRUE(mailer.remove());
  EXPECT_EQ(log.drop_consumed(), 1U);
}

// What a log has after each call. It gets there by an append, a drop or a truncation.
constexpr LogNumbers k_plain_steps[] = {{0, 0}, {0, 1}, {0, 0}, {0, 1},
                                        {0, 4}, {1, 4}, {1, 3}, {1, 4}};

bool take_plain_step(varve::Log& log, LogNumbers from, LogNumbers to) {
  if (to.end <= from.end) {
    return log.truncate_from(to.end) && log.drop_before(to.first);
  }
  std::vector<std::string> texts;
  for (std::uint64_t number = from.end; number < to.end; ++number) {
    texts.push_back(crash_payload(number));
  }
  return log.append_batch(std::vector<std::string_view>(texts.begin(), texts.end()), from.end)
      .has_value();
}

TEST(PlainLogCrashes, EveryCrashLeavesAStandaloneLogWithWhatWasAcknowledged) {
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    auto log = open_plain(files);
    for (std::size_t step = 1; log && step < std::size(k_plain_steps) &&
                               take_plain_step(*log, k_plain_steps[step - 1], k_plain_steps[step]);
         ++step) {
      promises.acknowledge(step);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    auto log = open_plain(files);
    if (!log) {
      return log.error().text();
    }
    // The step after the last acknowledged one may have been done, and a batch in part.
    const LogNumbers now = log->numbers().value();
    const LogNumbers owed = k_plain_steps[claim.owed()];
    const LogNumbers next = k_plain_steps[std::min(claim.owed() + 1, std::size(k_plain_steps) - 1)];
    const bool is_in_batch = now.first == owed.first && owed.end < now.end && now.end < next.end;
    if ((now != owed && now != next && !is_in_batch) ||
        !log->append(crash_payload(now.end), now.end)) {
      return std::format("stuck or wrong with records {} to {}", now.first, now.end);
    }
    NumberedTexts expected;
    for (std::uint64_t number = now.first; number <= now.end; ++number) {
      expected.emplace_back(number, crash_payload(number));
    }
    if (replay_from(*log, 0).value_or(NumberedTexts()) != expected ||
        !map_store(files, "/log").value().standalone) {
      return "other records, or not standalone";
    }
    return log->warning() + verify(files, "/log").words(Severity::warning);
  };
  expect_no_problem("create, append, drop and truncate a varve::Log",
                    io::SimulatedFileSystem().image(), run, check, 50);
}

// A follower appends without syncs, and twice replaces its last records, the second time from the
// start of a segment on. The log has these records after each acknowledged step.
class FollowerSteps {
 public:
  static constexpr std::uint64_t k_segment_bytes = 2000;
  static constexpr std::uint64_t k_first = 1;

  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    auto log = open_plain(files, k_segment_bytes);
    for (std::size_t step = 1; log && step < k_terms.size() && take(*log, step); ++step) {
      promises.acknowledge(step);
    }
  }

  static io::simulated::Image image() {
    io::SimulatedFileSystem files;
    varve::Log log = open_plain(files, k_segment_bytes).value();
    EXPECT_TRUE(log.append("dropped") && log.append(entry(1, 'a')) && log.drop_before(k_first));
    EXPECT_TRUE(log.close());
    files.settle();
    return files.image();
  }

  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    auto log = open_plain(files, k_segment_bytes);
    const auto records = log ? replay_from(*log, 0) : std::unexpected(log.error());
    if (!records) {
      return records.error().text();
    }
    std::string terms;
    for (const auto& [number, record] : *records) {
      terms +=
          number == k_first + terms.size() && record == entry(number, record[0]) ? record[0] : '?';
    }
    const std::string_view owed = k_terms[claim.owed()];
    const std::string_view next = k_terms[std::min(claim.owed() + 1, k_terms.size() - 1)];
    if (terms != owed && terms != next && !(terms.starts_with(owed) && next.starts_with(terms))) {
      return std::format("the terms are {} instead of {}", terms, owed);
    }
    if (!log->append("more", k_first + terms.size())) {
      return "stuck";
    }
    return log->warning() + verify(files, "/log").words(Severity::warning);
  }

 private:
  static constexpr std::array<std::string_view, 6> k_terms = {"a",      "aaaaa", "aaaa",
                                                              "aaaabb", "aaa",   "aaacc"};

  // Three of them fill a segment.
  static std::string entry(std::uint64_t number, char term) { return term + noise(600, number); }

  static bool take(varve::Log& log, std::size_t step) {
    const std::string_view terms = k_terms[step];
    std::size_t count = k_terms[step - 1].size();
    if (terms.size() < count) {
      return log.truncate_from(k_first + terms.size()).has_value();
    }
    while (count < terms.size() &&
           log.append_unsynced(entry(k_first + count, terms[count]), k_first + count)) {
      ++count;
    }
    return count == terms.size() && log.sync();
  }
};

TEST(PlainLogCrashes, EveryCrashKeepsWhatWasSyncedAndNothingThatWasTruncated) {
  expect_no_problem("append without syncs to a varve::Log, and replace its last records",
                    FollowerSteps::image(), FollowerSteps(), FollowerSteps::check, 50);
}

TEST(PlainLogCrashes, ADropThatIsRepeatedAfterAFailedSyncIsDurable) {
  JournalOptions options = quiet_options();
  options.lazy_drop = options.without_holes = true;
  options.reserve_bytes = 0;
  io::SimulatedFileSystem before;
  const std::vector<base::ByteSpan> records(3, base::as_bytes("record"));
  ASSERT_TRUE(Journal::open_or_create(before, "/log", options)
                  .value()
                  ->append_numbered(records, Durability::synced));
  // The first drop creates first_record, and the second overwrites it.
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    const auto journal = Journal::open(files, "/log", options);
    for (std::uint64_t first = 1; journal && first <= 2; ++first) {
      if (!(*journal)->drop_before_number(first) && !(*journal)->drop_before_number(first)) {
        return;
      }
      promises.acknowledge(first);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    return map_store(files, "/log").value().first_number() < claim.owed() ? "a drop is undone" : "";
  };
  CallOptions syncs;
  syncs.calls = k_sync_calls;
  const CallOutcome outcome = every_call(before.image(), run, check, syncs);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
}

}  // namespace
}  // namespace varve::arena::test
