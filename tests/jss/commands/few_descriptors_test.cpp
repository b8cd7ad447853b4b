// SPDX-License-Identifier: MIT OR Apache-2.0
// The program on an archive that has more segments than the process may open files.
#include <gtest/gtest.h>

#include "tests/support.hpp"

namespace varve::jss {
namespace {

TEST(JssFewDescriptors, EveryCommandWorksWith32) {
  const std::string tool = VARVE_TEST_TOOL;
  if (tool.empty()) {
    GTEST_SKIP() << "the program was not built";
  }
  const varve::test::ScratchDirectory scratch;
  varve::test::RunOptions options;
  const auto run = [&](const std::string& words) {
    const auto result = varve::test::run_command(
        {"sh", "-c", "cd \"$1\" && ulimit -n 32 && exec \"$0\" " + words, tool, scratch.path()},
        options);
    EXPECT_EQ(result.exit_code, 0) << words << "\n" << result.err;
  };
  run("init a --format jss");
  for (int i = 0; i < 50; ++i) {
    options.input += R"({"kind":"update","did":"did:plc:a","collection":"a.b.c","record":{}})"
                     "\n";
  }
  run("append a --block-rows 1 --rotation-bytes 1");
  options.input.clear();
  for (const std::string words :
       {"verify a", "info a", "cat a", "cat a --reverse", "state a", "stats a", "get a 50",
        "plan a", "export a --to csv", "sql a 'select count(*) from log, state'", "backup a -o b",
        "diff a b", "salvage a -o c", "recover a", "seal a", "compact a"}) {
    run(words + " --threads 32");
  }
}

}  // namespace
}  // namespace varve::jss
