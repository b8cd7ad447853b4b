// SPDX-License-Identifier: MIT OR Apache-2.0
// `follow` on logs that are not simply longer at the next look.
#include <gmock/gmock.h>

#include <csignal>
#include <cstdio>
#include <fstream>

#include "tests/support.hpp"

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
    if (fs::is_regular_file(path)) {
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
      run_tool({"follow", "--limit", "20", "--idle-exit", "1", archive.string()});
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
