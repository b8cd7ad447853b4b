// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup` and `salvage` as processes: ended by signals, and short of file descriptors.
#include <gmock/gmock.h>

#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

class CopyProgram : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    if (std::string_view(VARVE_TEST_TOOL).empty()) {
      GTEST_SKIP() << "the program is not built";
    }
    fs::create_directory(disk_);
  }

  std::vector<std::string> on_disk() const {
    std::vector<std::string> names;
    for (const auto& entry : fs::directory_iterator(disk_)) {
      names.push_back(entry.path().filename());
    }
    return names;
  }

  // Adds a hole whose checksum takes minutes, and returns the file that has it.
  fs::path make_endless_store() {
    make_probe_store(format_, io::posix_file_system(), store_);
    const fs::path file = fs::is_directory(store_) ? store_ / "endless" : store_;
    std::ofstream(file, std::ios::app).close();
    fs::resize_file(file, std::uint64_t{256} << 30);
    return file;
  }

  // Whether the copy of `file` has begun.
  bool is_copying(const fs::path& file) const {
    std::error_code ignored;
    for (fs::recursive_directory_iterator at(disk_, ignored), end; at != end;
         at.increment(ignored)) {
      if (at->path().filename() == file.filename()) {
        return true;
      }
    }
    return false;
  }

  const Format& format_ = *find_format(GetParam());
  const ScratchDirectory scratch_;
  const fs::path store_ = scratch_ / "s";
  const fs::path disk_ = scratch_ / "disk";
};

TEST_P(CopyProgram, ASignalLeavesNothingBehind) {
  const fs::path endless = make_endless_store();
  for (const std::string verb : {"backup", "salvage"}) {
    if (verb == "salvage" && endless == store_) {
      continue;  // it skips the holes of a kladde file
    }
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
      BackgroundTool tool({verb, store_, "-o", disk_ / "copy"}, scratch_ / "log");
      ASSERT_TRUE(tool.wait_until([&] { return is_copying(endless); }))
          << read_file(scratch_ / "log");
      EXPECT_EQ(tool.stop(number), 128 + number) << verb;
      EXPECT_THAT(on_disk(), testing::IsEmpty()) << verb << ' ' << number;
    }
  }
}

TEST_P(CopyProgram, TheNextRunRemovesAPartialCopyOnlyOnceItsProcessIsGone) {
  const fs::path endless = make_endless_store();
  make_probe_store(*find_format("kladde"), io::posix_file_system(), scratch_ / "small");
  const std::vector<std::string> next = {"backup", scratch_ / "small", "-o", disk_ / "copy"};
  BackgroundTool tool({"backup", store_, "-o", disk_ / "copy"}, scratch_ / "log");
  ASSERT_TRUE(tool.wait_until([&] { return is_copying(endless); }));
  EXPECT_EQ(run_tool(next).exit_code, 0);
  EXPECT_TRUE(is_copying(endless));
  tool.stop(SIGKILL);
  fs::remove_all(disk_ / "copy");
  EXPECT_EQ(run_tool(next).exit_code, 0);
  EXPECT_THAT(on_disk(), testing::ElementsAre("copy"));
}

TEST_P(CopyProgram, ThirtyTwoDescriptorsAreEnough) {
  make_probe_store(format_, io::posix_file_system(), store_, 40);
  fs::path deep = store_;
  for (int i = 0; i < 40 && (GetParam() == "arena" || GetParam() == "jss"); ++i) {
    deep = i < 30 ? deep / "deeper" : deep;
    for (const fs::path& directory : {deep, store_ / std::to_string(i)}) {
      fs::create_directory(directory);
      write_file(directory / "notes", "kept");
    }
  }
  for (const std::string verb : {"backup", "salvage"}) {
    const RunResult result =
        run_command({"sh", "-c", R"(ulimit -n 32 && "$0" "$1" "$2" -o "$3" && "$0" verify "$3")",
                     VARVE_TEST_TOOL, verb, store_, disk_ / verb});
    EXPECT_EQ(result.exit_code, 0) << verb << ": " << result.err;
    EXPECT_THAT(result.out, testing::Not(testing::HasSubstr("left behind")));
    EXPECT_EQ(lines_of(run_tool({"state", disk_ / verb}).out).size(), 120U) << verb;
  }
}

INSTANTIATE_TEST_SUITE_P(Formats, CopyProgram, testing::ValuesIn(k_format_names),
                         [](const auto& param) { return param.param; });

}  // namespace
}  // namespace varve::test
