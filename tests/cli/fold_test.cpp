// SPDX-License-Identifier: MIT OR Apache-2.0
// `state` and `diff` on jss archives: partitions, scratch space, limits, and folding only a part.
#include <gmock/gmock.h>

#include <random>

#include "base/checksum.hpp"
#include "store/diff.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

class FoldVerbs : public testing::Test {
 protected:
  static std::string event(std::uint64_t seq, const std::string& kind, std::uint64_t account,
                           const std::string& rest) {
    return R"({"seq":)" + std::to_string(seq) + R"(,"witnessed_at":1,"kind":")" + kind +
           R"(","did":"did:plc:)" + std::to_string(1000 + account) + '"' + rest + "}\n";
  }
  static std::string commit(std::uint64_t seq, const std::string& kind, std::uint64_t account,
                            std::uint64_t key) {
    return event(seq, kind, account,
                 R"(,"collection":"a.b.c","rkey":")" + std::to_string(key) + '"' +
                     (kind == "delete" ? "" : R"(,"record":{"n":)" + std::to_string(seq) + "}"));
  }
  // Creates, updates, deletes, syncs and account deletions.
  static std::vector<std::string> history(std::size_t count) {
    std::mt19937_64 random(count);
    std::vector<std::string> lines;
    for (std::uint64_t seq = 1; seq <= count; ++seq) {
      const std::uint64_t dice = random() % 100;
      const std::uint64_t account = random() % 60;
      lines.push_back(dice == 0   ? event(seq, "sync", account, "")
                      : dice == 1 ? event(seq, "account", account,
                                          R"(,"record":{"active":false,"status":"deleted"})")
                                  : commit(seq,
                                           dice < 15   ? "delete"
                                           : dice < 30 ? "update"
                                                       : "create",
                                           account, random() % 100));
    }
    return lines;
  }
  std::string archive(const std::vector<std::string>& lines) {
    const fs::path path = scratch_ / ("archive" + std::to_string(archives_++));
    fs::create_directory(path);
    std::string input;
    for (const std::string& line : lines) {
      input += line;
    }
    EXPECT_EQ(run_real({"init", "--format", "jss", path}).exit_code, 0);
    const RunResult appended = run_real(
        {"append", "--sync", "none", "--block-rows", "50", "--rotation-bytes", "8000", path},
        input);
    EXPECT_EQ(appended.exit_code, 0) << appended.err;
    return path;
  }
  static std::vector<std::string> printed(const std::vector<std::string>& words) {
    const RunResult result = run_real(words);
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return lines_of(result.out);
  }
  static std::vector<std::string> sorted(std::vector<std::string> lines) {
    std::ranges::sort(lines);
    return lines;
  }

  ScratchDirectory scratch_;
  int archives_ = 0;
};

TEST_F(FoldVerbs, PartitionsAddUpToTheStateAcrossSyncsAndAccountDeletions) {
  const std::string store = archive(history(3000));
  const std::vector<std::string> whole = printed({"state", store});
  ASSERT_GT(whole.size(), 500U);
  std::vector<std::string> together;
  for (std::uint32_t index = 0; index < 5; ++index) {
    const std::string partition = std::to_string(index) + "/5";
    const auto part = printed({"state", "--partition", partition, "--max-memory", "20K", store});
    EXPECT_FALSE(part.empty());
    for (const std::string& line : part) {
      EXPECT_EQ(base::crc32(base::as_bytes(line.substr(8, 12))) % 5, index) << line;
    }
    EXPECT_EQ(sorted(printed({"state", "--partition", partition, "--unordered", store})),
              sorted(part));
    together.insert(together.end(), part.begin(), part.end());
  }
  EXPECT_EQ(sorted(together), sorted(whole));
  for (const char* wrong : {"5/5", "1", "1/0", "-1/2", "a/b", "1/2/3", "/"}) {
    EXPECT_EQ(run_real({"state", "--partition", wrong, store}).exit_code, 64) << wrong;
  }
}

TEST_F(FoldVerbs, UnorderedStateHasTheSameRows) {
  const std::string store = archive(history(3000));
  for (const char* kind : {"commit", "update"}) {
    EXPECT_EQ(
        sorted(printed({"state", "--unordered", "--max-memory", "20K", "--kind", kind, store})),
        sorted(printed({"state", "--kind", kind, store})));
  }
  EXPECT_EQ(printed({"state", "--unordered", "--limit", "7", store}).size(), 7U);
}

TEST_F(FoldVerbs, ALimitIsMetWhenTheLowestKeysAreDeletedLater) {
  std::vector<std::string> lines;
  for (std::uint64_t account = 0; account < 1000; ++account) {
    lines.push_back(commit(lines.size() + 1, "create", account, 0));
  }
  for (std::uint64_t account = 2; account < 900; ++account) {
    lines.push_back(commit(lines.size() + 1, "delete", account, 0));
  }
  const std::string store = archive(lines);
  std::vector<std::string> first = printed({"state", store});
  first.resize(5);
  EXPECT_EQ(printed({"state", "--limit", "5", "--max-memory", "100K", store}), first);
}

TEST_F(FoldVerbs, AFullScratchDirectoryIsAnErrorThatLeavesNothing) {
  const std::string store = archive(history(3000));
  const fs::path directory = scratch_ / "scratch";
  const RunResult missing = run_real({"state", "--scratch-dir", directory, store});
  EXPECT_EQ(missing.exit_code, 66);
  EXPECT_THAT(missing.err, HasSubstr(directory.string()));
  fs::create_directory(directory);
  const RunResult full = run_command(
      {"sh", "-c", R"(ulimit -f 4; exec "$0" state --max-memory 100K --scratch-dir "$1" "$2")",
       VARVE_TEST_TOOL, directory, store});
  EXPECT_EQ(full.exit_code, 74);
  EXPECT_EQ(full.out, "");
  EXPECT_THAT(full.err, HasSubstr(directory.string()));
  EXPECT_THAT(full.err, HasSubstr("choose another with --scratch-dir"));
  EXPECT_TRUE(fs::is_empty(directory));
}

// What `diff --only state` prints if both states are folded in full.
std::string diff_of_whole_states(const std::string& a, const std::string& b) {
  FindingList findings;
  ScanRequest request;
  request.face = Face::state;
  std::string text = "state\n";
  const auto summary =
      store::diff({open_store(a).value(), findings}, {open_store(b).value(), findings}, request, {},
                  [&](bool in_a, std::string_view line) {
                    text.append(in_a ? "- " : "+ ").append(line) += '\n';
                    return Result<bool>(true);
                  });
  return text + "state: " + std::to_string(summary->same) + " rows the same, " +
         std::to_string(summary->only_a) + " only in A, " + std::to_string(summary->only_b) +
         " only in B\n";
}

TEST_F(FoldVerbs, DiffOfSomeAccountsPrintsWhatADiffOfAllWould) {
  const std::vector<std::string> lines = history(900);
  const std::string a = archive(lines);
  std::mt19937_64 random(1);
  for (const int changes : {0, 1, 10, 300}) {
    std::vector<std::string> other = lines;
    for (int i = 0; i < changes; ++i) {
      const std::size_t at = random() % other.size();
      other[at] = i % 3 == 2   ? ""
                  : i % 7 == 3 ? event(at + 1, "sync", random() % 60, "")
                               : commit(at + 1, "update", random() % 70, random() % 100);
    }
    const std::string b = archive(other);
    const std::string wanted = diff_of_whole_states(a, b);
    const RunResult alone = run_real({"diff", "--only", "state", a, b});
    EXPECT_EQ(alone.out, wanted) << changes;
    const RunResult both = run_real({"diff", "--max-memory", "40K", a, b});
    EXPECT_EQ(both.exit_code, changes == 0 ? 0 : 4) << both.err;
    std::string state_part = both.out.substr(both.out.find("state\n"));
    const std::size_t log_counts = state_part.find("log: ");
    state_part.erase(log_counts, state_part.find('\n', log_counts) + 1 - log_counts);
    EXPECT_EQ(state_part, wanted) << changes;
  }
}

TEST_F(FoldVerbs, DiffReportsDamageThatBothCopiesShare) {
  const fs::path a = archive(history(900));
  std::string bytes = read_file(a / "seg_0000000000.jss");
  bytes[400] ^= 1;
  write_file(a / "seg_0000000000.jss", bytes);
  const fs::path b = copy_tree(a, scratch_ / "copy");
  for (const char* face : {"log", "state"}) {
    const RunResult result = run_real({"diff", "--only", face, a, b});
    EXPECT_EQ(result.exit_code, 2) << face;
    EXPECT_THAT(result.err, HasSubstr(a.string() + ": "));
    EXPECT_THAT(result.err, HasSubstr(b.string() + ": "));
  }
}

TEST_F(FoldVerbs, JsonProgressEndsAtOneHundredPercent) {
  const std::string store = archive(history(200));
  const std::vector<std::vector<std::string>> commands = {
      {"state", store},
      {"diff", store, store},
      {"sql", store, "select count(*) from log"},
      {"stats", store},
      {"salvage", store},
      {"backup", store, "-o", scratch_ / "backup"},
      {"export", store, "--to", "csv"},
      {"compact", store}};
  for (std::vector<std::string> words : commands) {
    words.insert(words.end(), {"--progress", "json"});
    const RunResult result = run_real(words);
    EXPECT_EQ(result.exit_code, 0) << result.err;
    EXPECT_THAT(result.err, HasSubstr("\"verb\":\"" + words.front() + '"'));
    EXPECT_THAT(result.err, testing::EndsWith("\"percent\":100}\n"));
    EXPECT_EQ(result.err.find("\"done_rows\":200") != std::string::npos, words.front() == "export");
  }
}

}  // namespace
}  // namespace varve::test
