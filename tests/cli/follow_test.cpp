// SPDX-License-Identifier: MIT OR Apache-2.0
// `follow` on logs that are not simply longer at the next look.
#include <gmock/gmock.h>

#include <csignal>
#include <cstdio>
#include <fstream>

#include "tests/support.hpp"
#include "varve/arena.hpp"

namespace varve::test {
namespace {

// The program while it runs, line by line.
class Running {
 public:
  explicit Running(const std::string& arguments)
      : pipe_(::popen(("echo $$; exec '" VARVE_TEST_TOOL "' " + arguments).c_str(), "r")),
        pid_(std::stoi(line())) {}
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;
  ~Running() { ::pclose(pipe_); }
  std::string line() {
    char text[4096];
    return std::fgets(text, sizeof text, pipe_) == nullptr ? "" : text;
  }
  pid_t pid() const { return pid_; }

 private:
  std::FILE* pipe_;
  pid_t pid_;
};

// An arena whose frames hold these bytes.
void make_log(const fs::path& store, const std::vector<std::string>& payloads) {
  ASSERT_EQ(run_tool({"init", "--format", "arena", "--bare", store.string()}).exit_code, 0);
  RunOptions options;
  for (const std::string& payload : payloads) {
    options.input += "{\"payload\":{\"$bytes\":\"" + payload + "\"}}\n";
  }
  ASSERT_EQ(run_tool({"append", store.string()}, options).exit_code, 0);
}

// A log without sequence numbers is rewritten, and the new one begins with the same record.
TEST(Follow, PrintsALogAnewThatBeginsAsTheOneBefore) {
  const ScratchDirectory scratch;
  make_log(scratch / "s", {"AAAA", "BBBB"});
  make_log(scratch / "new", {"AAAA", "CCCC", "DDDD"});
  const std::string wanted = run_tool({"cat", (scratch / "new").string()}).out;
  Running follow("follow --allow-gap --limit 5 --idle-exit 20 '" + (scratch / "s").string() +
                 "' 2>/dev/null");
  EXPECT_THAT(follow.line(), testing::HasSubstr("AAAA"));
  EXPECT_THAT(follow.line(), testing::HasSubstr("BBBB"));
  fs::rename(scratch / "s", scratch / "old");
  fs::rename(scratch / "new", scratch / "s");
  std::string printed;
  for (int i = 0; i < 3; ++i) {
    printed += follow.line();
  }
  EXPECT_EQ(printed, wanted);
}

// What lies in a directory, at any depth.
std::vector<fs::path> below(const fs::path& directory) {
  std::vector<fs::path> out;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    out.push_back(entry.path());
  }
  return out;
}

// An arena's segments have their size from the beginning, and two writes may get the same time.
TEST(Follow, SeesAWriteThatLeftSizesAndTimesAsTheyWere) {
  const ScratchDirectory scratch;
  make_log(scratch / "s", {"AAAA"});
  const fs::path longer = scratch / "longer";
  fs::copy(scratch / "s", longer, fs::copy_options::recursive);
  RunOptions options;
  options.input = "{\"payload\":{\"$bytes\":\"BBBB\"}}\n";
  ASSERT_EQ(run_tool({"append", longer.string()}, options).exit_code, 0);
  for (const fs::path& path : below(scratch / "s")) {
    fs::last_write_time(path, fs::file_time_type::clock::now() + std::chrono::minutes(1));
  }

  Running follow("follow --limit 2 --idle-exit 20 '" + (scratch / "s").string() + "'");
  EXPECT_THAT(follow.line(), testing::HasSubstr("AAAA"));
  ASSERT_EQ(::kill(follow.pid(), SIGSTOP), 0);
  for (const fs::path& path : below(scratch / "s")) {
    // The lock file holds a process id, whose length can differ.
    if (fs::is_regular_file(path) && path.extension() != ".lock") {
      const auto time = fs::last_write_time(path);
      const std::string bytes = read_file(longer / fs::relative(path, scratch / "s"));
      ASSERT_EQ(bytes.size(), fs::file_size(path)) << path;
      std::fstream(path, std::ios::in | std::ios::out | std::ios::binary) << bytes;
      fs::last_write_time(path, time);
    }
  }
  ASSERT_EQ(::kill(follow.pid(), SIGCONT), 0);
  EXPECT_THAT(follow.line(), testing::HasSubstr("BBBB"));
}

// Opens a log of make_log() and applies the change.
template <class Change>
void change_log(const fs::path& store, Change change) {
  const auto journal = arena::Journal::open(io::posix_file_system(), store.string());
  ASSERT_TRUE(journal && change(**journal));
}

TEST(Follow, ShowsAndTakesTheRecordNumbersOfALog) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "s").string();
  make_log(store, {"AAAA", "BBBB", "CCCC", "DDDD"});
  change_log(store, [](arena::Journal& log) { return log.drop_before_number(2); });
  const RunResult last = run_tool({"cat", "--from", "3", store});
  EXPECT_THAT(lines_of(last.out),
              testing::ElementsAre(testing::StartsWith(R"({"number":3,"frame":1,)")));
  EXPECT_EQ(run_tool({"follow", "--from", "3", "--limit", "1", store}).out, last.out);
  EXPECT_EQ(run_tool({"follow", "--numbers", "--from", "3", "--limit", "1", store}).out, last.out);
  EXPECT_THAT(run_tool({"cat", store}).out, testing::StartsWith(R"({"number":2,"frame":0,)"));
  EXPECT_THAT(run_tool({"follow", "--from", "1", "--idle-exit", "1", store}).err,
              testing::HasSubstr("record 1 was dropped"));

  Running follow("follow --numbers --from 5 --limit 1 --idle-exit 20 '" + store + "' 2>&1");
  EXPECT_THAT(follow.line(), testing::HasSubstr("records 4 to 4 will not be printed"));
  change_log(store, [](arena::Journal& log) { return log.drop_before_number(4); });
  RunOptions options;
  options.input = last.out + last.out;
  ASSERT_EQ(run_tool({"append", store}, options).exit_code, 0);
  EXPECT_THAT(follow.line(), testing::StartsWith(R"({"number":5,)"));
}

TEST(Follow, StopsAtATruncationOfWhatItPrinted) {
  for (const bool drop : {false, true}) {
    const ScratchDirectory scratch;
    const std::string store = (scratch / "s").string();
    make_log(store, {"AAAA", "BBBB", "Zm9v"});
    Running follow("follow --limit 4 --idle-exit 20 '" + store + "' 2>&1");
    EXPECT_THAT(follow.line() + follow.line() + follow.line(), testing::HasSubstr("Zm9v"));
    ASSERT_EQ(::kill(follow.pid(), SIGSTOP), 0);
    change_log(store, [&](arena::Journal& log) {
      const auto foo = std::as_bytes(std::span("foo", 3));
      return log.truncate_after(0) && log.append(foo) && log.append(foo) && log.append(foo) &&
             log.drop_before_number(drop ? 3 : 0);
    });
    ASSERT_EQ(::kill(follow.pid(), SIGCONT), 0);
    EXPECT_THAT(follow.line(), testing::HasSubstr("the log went back")) << drop;
  }
}

TEST(Follow, EndsWhenItsReaderIsGone) {
  const ScratchDirectory scratch;
  make_log(scratch / "s", {"AAAA"});
  const RunResult result = run_command({"bash", "-c",
                                        "timeout 30 '" VARVE_TEST_TOOL
                                        "' follow \"$1\" | head -1; echo ${PIPESTATUS[0]}",
                                        "bash", (scratch / "s").string()});
  EXPECT_THAT(result.out, testing::EndsWith("\n0\n")) << result.err;
}

TEST(Follow, PrintsNothingForALimitOfNothing) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "a.jss").string();
  ASSERT_EQ(run_tool({"init", "--format", "jss", store}).exit_code, 0);
  RunOptions options;
  options.input = "{\"kind\":\"sync\",\"did\":\"did:plc:a\"}\n";
  ASSERT_EQ(run_tool({"append", store}, options).exit_code, 0);
  const RunResult followed = run_tool({"follow", "--limit", "0", "--idle-exit", "1", store});
  EXPECT_EQ(followed.exit_code, 0) << followed.err;
  EXPECT_EQ(followed.out, "");
}

// An archive where an older segment stands behind a newer one.
TEST(Follow, PrintsRowsThatDoNotAscendOnce) {
  const ScratchDirectory scratch;
  const auto make = [&](const char* name, const char* first) {
    const fs::path archive = scratch / name;
    fs::create_directory(archive);
    EXPECT_EQ(run_tool({"init", "--format", "jss", archive.string()}).exit_code, 0);
    RunOptions options;
    options.input = std::string(R"({"seq":)") + first + R"(,"kind":"sync","did":"did:plc:a"})" +
                    "\n{\"kind\":\"sync\",\"did\":\"did:plc:a\"}\n";
    EXPECT_EQ(run_tool({"append", archive.string()}, options).exit_code, 0);
    EXPECT_EQ(run_tool({"seal", archive.string()}).exit_code, 0);
    return archive;
  };
  const fs::path archive = make("a", "1000");
  fs::copy_file(make("b", "1") / "seg_0000000000.jss", archive / "seg_0000000001.jss",
                fs::copy_options::overwrite_existing);
  const RunResult cat = run_tool({"cat", archive.string()});
  const RunResult followed =
      run_tool({"follow", "--allow-gap", "--limit", "20", "--idle-exit", "1", archive.string()});
  EXPECT_EQ(lines_of(cat.out).size(), 4U);
  EXPECT_EQ(followed.out, cat.out);
}

// Nothing can follow the last number; the log must not be printed again for ever.
TEST(Follow, EndsBehindTheLastSequenceNumber) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "a.jss").string();
  ASSERT_EQ(run_tool({"init", "--format", "jss", store}).exit_code, 0);
  RunOptions options;
  options.input = "{\"seq\":18446744073709551615,\"kind\":\"sync\",\"did\":\"did:plc:a\"}\n";
  ASSERT_EQ(run_tool({"append", store}, options).exit_code, 0);
  const RunResult followed = run_tool({"follow", "--limit", "2", "--idle-exit", "1", store});
  EXPECT_EQ(followed.exit_code, 0) << followed.err;
  EXPECT_EQ(lines_of(followed.out).size(), 1U);
  // Nor is it rounded where integers have a sign.
  const std::string database = (scratch / "a.db").string();
  ASSERT_EQ(run_tool({"export", "--to", "sqlite", "-o", database, store}).exit_code, 0);
  EXPECT_EQ(run_command({"sqlite3", database, "select cast(seq as text) from log"}).out,
            "18446744073709551615\n");
}

}  // namespace
}  // namespace varve::test
