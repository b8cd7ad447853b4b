// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <gmock/gmock.h>

#include "tests/store/probe_stores.hpp"
#include "tests/support.hpp"

namespace varve::test {

class Repair : public ::testing::Test {
 protected:
  // Runs shell commands in the scratch directory, where `varve` is the program.
  RunResult shell(const std::string& script) const {
    RunOptions options;
    options.directory = scratch_.path();
    return run_command(
        {"bash", "-c", "varve() { '" VARVE_TEST_TOOL "' \"$@\"; }; set -e; " + script}, options);
  }
  std::string must(const std::string& script) const {
    const RunResult run = shell(script);
    EXPECT_EQ(run.exit_code, 0) << script << '\n' << run.out << run.err;
    return run.out;
  }
  void refuses(const std::string& script, int code, const std::string& says) const {
    const std::string before = tree_snapshot(scratch_.path());
    const RunResult run = shell(script);
    EXPECT_EQ(run.exit_code, code) << script;
    EXPECT_THAT(run.err, ::testing::HasSubstr(says)) << script;
    EXPECT_EQ(tree_snapshot(scratch_.path()), before) << script;
  }
  // Puts the backup in the store's place. The exit code is 1 if that gives up anything.
  void go_back(const std::string& store, const std::string& backup) const {
    const RunResult run = shell("varve repair " + store + " --restore " + backup + " --yes");
    EXPECT_LE(run.exit_code, 1) << run.out << run.err;
    EXPECT_THAT(run.out, ::testing::HasSubstr(" is repaired."));
  }
  void make(const std::string& format, const std::string& path) const {
    make_probe_store(*find_format(format), io::posix_file_system(), scratch_ / path);
  }
  void add_record(const std::string& format, const std::string& path, std::uint64_t number) const {
    ASSERT_TRUE(append_probes(*find_format(format), io::posix_file_system(), scratch_ / path,
                              number, number + 1)
                    ->close());
  }
  void corrupt(const std::string& path, int offset) const {
    must("printf XXXX | dd of=" + path + " bs=1 conv=notrunc seek=" + std::to_string(offset));
  }

  ScratchDirectory scratch_;
};

}  // namespace varve::test
