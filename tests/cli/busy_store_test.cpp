// SPDX-License-Identifier: MIT OR Apache-2.0
// Every reading command, on every format, while its writer repeats one operation between the
// command's reads. The command must give the right answer for one moment.
//
// Exceptions that a format forces:
// - A bare log has no state, and only jss has retention and only a log drops and truncations.
// - kladde's `explain` shows every page, also the free ones and the header slots, which a flush
//   overwrites in place. It may exit with code 75.
// - An arena appends in place, so `explain` and `map` cannot show what was past its end. The marks
//   for runs of bytes (~) are missing for a file that was removed meanwhile.
// - With too few descriptors, a file that is removed before it is read is gone (exit code 75). Only
//   the segments that a log links into its next generation can be found again.
#include <gmock/gmock.h>
#include <sys/resource.h>

#include <mutex>
#include <random>
#include <ranges>
#include <regex>

#include "base/bytes.hpp"
#include "tests/cli/fake_format.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/arena.hpp"

namespace varve::test {
namespace {

struct BusyWriter {
  std::string store;  // a format, or "log"
  std::string operation;
  bool few_descriptors = false;
};

void PrintTo(const BusyWriter& writer, std::ostream* out) {
  *out << writer.store << ' ' << writer.operation;
}

// What a store has at one moment, as `export`, `cat` and `state` print it.
struct BusyMoment {
  std::string log;
  std::string printed_log;  // a bare log's lines also have their numbers
  std::string state;
  std::string report = {};  // of the command under test, while nothing changes
};

class BusyStore {
 public:
  explicit BusyStore(const BusyWriter& writer)
      : files(writer.store == "kladde" ? io::posix_file_system() : simulated),
        operation_(writer.operation),
        format_(*find_format(writer.store == "log" ? "arena" : writer.store)) {
    if (writer.store == "log") {
      arena::JournalOptions options;
      options.segment_bytes = 3000;
      options.reserve_bytes = options.zero_ahead_bytes = 0;
      options.without_holes = true;
      options.lazy_drop = operation_ == "lazy_drop";
      log_ = arena::Journal::open_or_create(files, "store", options).value();
      append(writer.few_descriptors ? 140 : 40);
      EXPECT_TRUE(log_->drop_before_number(1));
      return;
    }
    WriteRequest request;
    if (writer.store == "tay") {
      request.options["format-version"] = "2";
    }
    EXPECT_TRUE(writer.store != "jss" || files.make_directories("store"));
    EXPECT_TRUE(format_.init(files, "store", request));
    for (int segment = 0; segment < 3; ++segment) {
      append_and_seal();
    }
  }

  // Calls `between` in the middle of an operation that has two steps.
  void change(const std::function<void()>& between) {
    if (operation_ == "append") {
      append(1);
    } else if (operation_ == "seal") {
      append_and_seal();
    } else if (operation_ == "compact") {
      next_ -= format_.name() == "jss" ? 2 : 0;  // so that there are old versions to drop
      append_and_seal();
      between();
      const auto done = format_.compact(files, "store", {});
      EXPECT_TRUE(done || done.error().code == ErrorCode::locked) << done.error().text();
    } else if (operation_ == "retention") {
      append_and_seal();
      const auto names = simulated.paths("store");
      EXPECT_TRUE(simulated.erase("store/" + *std::ranges::find_if(names, [](const auto& name) {
                                    return name.ends_with(".jss");
                                  })));
    } else {
      const auto [first, end] = log_->numbers().value();
      EXPECT_TRUE(operation_ == "truncate"  ? log_->truncate_after(end - 2)
                  : operation_ == "restart" ? log_->restart_at(end)
                                            : log_->drop_before_number(first + 1));
      append(operation_ == "restart" ? 12 : 0);
    }
  }

  BusyMoment moment(const std::string& path = "store") {
    const std::string log = rows(path, Face::log);
    if (!log_) {
      return {log, log, rows(path, Face::state)};
    }
    OpenOptions numbered;
    numbered.options["numbers"] = "1";
    return {log, rows(path, Face::log, numbered), ""};
  }

  io::SimulatedFileSystem simulated{{.environment = &io::system_environment(), .record = false}};
  io::FileSystem& files;  // the system's for kladde, whose readers pin pages with range locks

 private:
  std::string rows(const std::string& path, Face face, const OpenOptions& options = {}) {
    struct Text final : BatchSink {
      Result<bool> consume(Batch batch) override {
        view->render(face, batch, {}, text);
        return true;
      }
      std::unique_ptr<StoreView> view;
      Face face = Face::log;
      std::string text;
    } sink;
    sink.view = format_.open(files, path, options).value();
    ScanRequest request;
    request.face = sink.face = face;
    request.threads = 1;
    FindingList findings;
    EXPECT_TRUE(sink.view->scan(request, sink, findings));
    EXPECT_EQ(findings.errors(), 0U);
    return sink.text;
  }

  void append(int count) {
    const auto appender = log_ ? nullptr : format_.open_appender(files, "store", {}).value();
    for (; count > 0; --count, ++next_) {
      std::string text = std::to_string(1000 + next_) + '-';
      while (text.size() < (log_ ? 300U : 200U)) {
        text += static_cast<char>('a' + random_() % 26);
      }
      EXPECT_TRUE(
          log_ ? log_->append(base::as_bytes(text)).has_value()
               : appender->append_line(format_.probe_record(next_, text).value().line).has_value());
    }
    EXPECT_TRUE(log_ || (appender->end_of_input() && appender->sync() && appender->close()));
  }

  void append_and_seal() {
    append(4);
    if (format_.name() == "jss" || operation_ == "seal") {
      EXPECT_TRUE(format_.seal(files, "store", {}));
    }
  }

  std::string operation_;
  const Format& format_;
  std::unique_ptr<arena::Journal> log_;
  std::uint64_t next_ = 0;
  std::minstd_rand random_;
};

struct BusyCommand {
  std::vector<std::string> words;
  // Whether `out`, or the store that the command made, is right for this moment.
  bool (*fits)(const std::string& out, const BusyMoment& moment);
  const char* made = nullptr;
};

std::string busy_count(const BusyMoment& moment) {
  return std::to_string(lines_of(moment.log).size());
}
bool has_the_rows(const std::string& out, const BusyMoment& moment) { return out == moment.log; }
bool has_the_count(const std::string& out, const BusyMoment& moment) {
  return out.ends_with('\n' + busy_count(moment) + "\r\n");
}
bool has_as_many_rows(const std::string& out, const BusyMoment& moment) {
  return lines_of(out).size() == lines_of(moment.log).size();
}
// Without the time taken, the disk's allocation, and the space past a log's end.
std::string essence(const std::string& report) {
  std::string out;
  for (const std::string& line : lines_of(report)) {
    std::size_t end = line.contains(" s, ") ? line.rfind(';') : line.size();
    for (const char* rest : {" bytes (", ", 1 zeros", ", 1 appended"}) {
      end = std::min(end, line.find(rest));
    }
    if (!line.contains("  ~  ") && !line.contains("  zeros") && !line.contains("  appended")) {
      out += line.substr(0, end) + '\n';
    }
  }
  return out;
}
bool has_the_report(const std::string& out, const BusyMoment& moment) {
  return essence(out) == essence(moment.report);
}

const std::vector<BusyCommand> k_busy_commands = {
    {{"cat", "store"},
     [](const std::string& out, const BusyMoment& moment) { return out == moment.printed_log; }},
    {{"cat", "store", "--reverse"},
     [](const std::string& out, const BusyMoment& moment) {
       return std::ranges::equal(lines_of(out), lines_of(moment.printed_log) | std::views::reverse);
     }},
    {{"state", "store"},
     [](const std::string& out, const BusyMoment& moment) { return out == moment.state; }},
    {{"follow", "store", "--limit", "12", "--idle-exit", "1ms"},
     [](const std::string& out, const BusyMoment& moment) {
       return lines_of(out).size() == std::min<std::size_t>(12, lines_of(moment.log).size()) &&
              moment.printed_log.starts_with(out);
     }},
    {{"export", "store", "--to", "jsonl", "-o", "-"}, has_the_rows},
    {{"sql", "store", "--csv", "select 2 * count(*) - (select count(*) from log) from log"},
     has_the_count},
    {{"diff", "store", "first", "--only", "log", "--brief"},
     [](const std::string& out, const BusyMoment& moment) {
       std::smatch counts;
       return std::regex_search(out, counts, std::regex(R"(^log: (\d+) \S+ the same, (\d+))")) &&
              std::to_string(std::stoul(counts[1]) + std::stoul(counts[2])) == busy_count(moment);
     }},
    {{"backup", "store", "-o", "copy"}, has_the_rows, "copy/store"},
    {{"salvage", "store", "-o", "copy"}, has_as_many_rows, "copy"},
    {{"get", "store", "3"}, has_the_report},
    {{"verify", "store"}, has_the_report},
    {{"info", "store"}, has_the_report},
    {{"stats", "store"}, has_the_report},
    {{"explain", "store"}, has_the_report},
    {{"map", "store"}, has_the_report},
};

class BusyStores : public testing::TestWithParam<BusyWriter> {
 protected:
  void SetUp() override {
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit_), 0);
    const rlimit low{GetParam().few_descriptors ? 64 : limit_.rlim_cur, limit_.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  }
  void TearDown() override {
    ::setrlimit(RLIMIT_NOFILE, &limit_);
    fs::current_path(home_);
  }

 private:
  rlimit limit_{};
  fs::path home_ = fs::current_path();
};

TEST_P(BusyStores, EveryCommandAnswersForOneMoment) {
  std::size_t disturbed = 0;
  for (const BusyCommand& command : k_busy_commands) {
    SCOPED_TRACE(testing::PrintToString(command.words));
    const std::string& verb = command.words.front();
    if (GetParam().store == "log" && verb == "state") {
      continue;
    }
    const ScratchDirectory scratch;
    fs::current_path(scratch.path());
    BusyStore store(GetParam());
    if (verb == "diff") {
      ASSERT_EQ(run_on(store.files, {"backup", "store", "-o", "first"}).exit_code, 0);
    }
    const auto now = [&] {
      BusyMoment moment = store.moment();
      if (command.fits == has_the_report) {
        moment.report = run_on(store.files, command.words).out;
      }
      return moment;
    };
    std::vector<BusyMoment> moments{now()};
    CountingFileSystem files(store.files);
    std::mutex turn;
    int changes = 0;
    // Reads of headers and pointers are shorter. There are more changes than any command retries.
    files.after_read = [&](std::size_t bytes) {
      const std::lock_guard guard(turn);
      if (bytes > 600 && changes++ < 12) {
        store.change([&] { moments.push_back(now()); });
        moments.push_back(now());
      }
    };
    const RunResult result = run_on(files, command.words);
    disturbed += moments.size() > 1 ? 1 : 0;
    if (result.exit_code == 75 && verb == "explain" && GetParam().store == "kladde") {
      continue;
    }
    if (result.exit_code != 0 && (verb != "diff" || result.exit_code != 4)) {
      ADD_FAILURE() << "exit code " << result.exit_code << ": " << result.err;
      continue;
    }
    const std::string out = command.made != nullptr ? store.moment(command.made).log : result.out;
    EXPECT_TRUE(std::ranges::any_of(moments, std::bind_front(command.fits, out)))
        << out.substr(0, 200);
  }
  EXPECT_GE(disturbed, k_busy_commands.size() - 2);
}

INSTANTIATE_TEST_SUITE_P(, BusyStores,
                         testing::ValuesIn(std::vector<BusyWriter>{{"log", "append"},
                                                                   {"log", "drop"},
                                                                   {"log", "lazy_drop"},
                                                                   {"log", "truncate"},
                                                                   {"log", "restart"},
                                                                   {"log", "drop", true},
                                                                   {"log", "truncate", true},
                                                                   {"arena", "append"},
                                                                   {"arena", "compact"},
                                                                   {"tay", "append"},
                                                                   {"tay", "seal"},
                                                                   {"tay", "compact"},
                                                                   {"jss", "append"},
                                                                   {"jss", "seal"},
                                                                   {"jss", "compact"},
                                                                   {"jss", "retention"},
                                                                   {"kladde", "append"},
                                                                   {"kladde", "compact"}}),
                         [](const auto& row) {
                           return row.param.store + '_' + row.param.operation +
                                  (row.param.few_descriptors ? "_with_64_descriptors" : "");
                         });

}  // namespace
}  // namespace varve::test
