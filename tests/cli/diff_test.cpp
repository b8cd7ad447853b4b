// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve diff` on stores that differ in many places.
#include <gmock/gmock.h>

#include "store/diff.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

TEST(Diff, TakesNoLongerForADifferenceBecauseThereAreMany) {
  for (const std::uint64_t rows : {6000U, 60'000U}) {
    std::string a = "LINES 1\n";
    std::string b = a;
    for (std::uint64_t i = 0; i < rows; ++i) {
      const std::string row = std::to_string(i) + " row";
      a += row + '\n';
      b += row + (i % 4 == 0 ? " changed\n" : "\n");
    }
    const ScratchDirectory scratch;
    FindingList findings;
    const auto input = [&](const char* name, const std::string& text) {
      write_file(scratch / name, text);
      return store::DiffInput{
          lines_format().open(io::posix_file_system(), (scratch / name).string(), {}).value(),
          findings};
    };
    const auto found = store::diff(input("a", a), input("b", b), {}, {}, nullptr, {}).value();
    EXPECT_EQ(std::tuple(found.same, found.only_a, found.only_b),
              std::tuple(rows / 4 * 3, rows / 4, rows / 4));
    EXPECT_GT(found.search_steps, rows / 4);
    EXPECT_LT(found.search_steps, 2 * rows);
  }
}

TEST(Diff, FindsARepeatedRowAtItsNextPlace) {
  const ScratchDirectory scratch;
  const auto make = [&](const char* name, const std::string& payloads) {
    const std::string store = (scratch / name).string();
    std::string input;
    for (const char payload : payloads) {
      input += "{\"payload\":{\"$bytes\":\"" + std::string(4, payload) + "\"}}\n";
    }
    EXPECT_EQ(run_real({"init", "--format", "arena", "--bare", store}).exit_code, 0);
    EXPECT_EQ(run_real({"append", store}, input).exit_code, 0);
    return store;
  };
  const RunResult result =
      run_real({"diff", "--only", "log", make("a", "xyxzx"), make("b", "xxwxy")});
  EXPECT_EQ(result.exit_code, 4) << result.err;
  std::string signs;  // with the payload's first letter
  for (const std::string& line : lines_of(result.out)) {
    if (const std::size_t at = line.find("\"$bytes\":\""); at != std::string::npos) {
      signs += {line[0], line[at + 10]};
    }
  }
  EXPECT_EQ(signs, "-y-z+w+y") << result.out;
  EXPECT_THAT(result.out, testing::HasSubstr("3 rows the same, 2 only in A, 2 only in B"));
}

// How payloads are printed says nothing about whether they are equal.
TEST(Diff, ComparesPayloadsThatItDoesNotPrint) {
  const ScratchDirectory scratch;
  const auto make = [&](const std::string& format, const std::string& name,
                        const std::string& line) {
    const std::string store = (scratch / (name + "." + format)).string();
    EXPECT_EQ(run_real({"init", "--format", format, store}).exit_code, 0);
    const RunResult written = run_real({"append", store}, line + '\n');
    EXPECT_EQ(written.exit_code, 0) << written.err;
    return store;
  };
  const auto expect_different = [](const std::string& a, const std::string& b) {
    for (const char* form : {"json", "base64", "hex", "sha256", "none"}) {
      const RunResult result = run_real({"diff", "--payload", form, a, b});
      EXPECT_EQ(result.exit_code, 4) << a << ' ' << form << '\n' << result.out << result.err;
      EXPECT_EQ(result.out.find("sha256") != std::string::npos, form == std::string("sha256"));
      EXPECT_EQ(run_real({"diff", "--payload", form, a, a}).exit_code, 0) << a << ' ' << form;
    }
  };
  const std::string bytes = R"({"txn":0,"op":"write","id":1,"offset":0,"bytes":{"$bytes":")";
  const std::string room = R"({"txn":0,"op":"resize","id":1,"size":3})"
                           "\n";
  expect_different(make("kladde", "a", room + bytes + "YWJj\"}}"),
                   make("kladde", "b", room + bytes + "eHl6\"}}"));
  const std::string row =
      R"({"witnessed_at":1,"kind":"create","did":"did:plc:a","collection":"a.b.c",)"
      R"("rkey":"k","rev":"3mptbypluud22","record":{"i":)";
  expect_different(make("jss", "a", row + "1}}"), make("jss", "b", row + "2}}"));
}

}  // namespace
}  // namespace varve::test
