// SPDX-License-Identifier: MIT OR Apache-2.0
// Files that kladde-cpp wrote: they read as the engine reports them, also after a repair.
#include <gmock/gmock.h>

#include <fstream>

#include "tests/kladde/helpers.hpp"

namespace varve::kladde::test {
namespace {

using varve::test::run_tool;

class EngineSample : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    VARVE_REQUIRE_SHARED();
    const std::string name = std::string("samples/kladde/cpp-") + GetParam();
    intact_ = varve::test::read_file(varve::test::shared_path(name + ".kladde"));
    simdjson::dom::parser parser;
    reported_ = simdjson::minify(
        parser.load(varve::test::shared_path(name + ".engine.json").string()).value());
  }
  void put(const std::string& bytes) const { std::ofstream(path_, std::ios::binary) << bytes; }
  std::string value() const {
    simdjson::dom::parser parser;
    simdjson::dom::element resolved;
    const auto error =
        parser.parse(run_tool({"get", "--root", path_}).out)["resolved"].get(resolved);
    std::string text = error != simdjson::SUCCESS ? "unreadable" : simdjson::minify(resolved);
    // The reports write a circle's radius without a fraction of zero.
    for (auto at = text.find(".0}"); at != std::string::npos; at = text.find(".0}", at)) {
      text.erase(at, 2);
    }
    return text;
  }

  const varve::test::ScratchDirectory scratch_;
  const std::string path_ = (scratch_ / "file").string();
  std::string intact_;
  std::string reported_;
};

TEST_P(EngineSample, EqualsTheEnginesReport) {
  put(intact_);
  const auto verified = run_tool({"verify", path_});
  EXPECT_EQ(verified.exit_code, 0);
  EXPECT_THAT(verified.out + verified.err, testing::Not(testing::HasSubstr("warning")));
  EXPECT_EQ(value(), reported_);
}

TEST_P(EngineSample, AFlippedBitInAnyPageCostsNothing) {
  for (std::size_t page = 0; page < intact_.size() / k_page_bytes; ++page) {
    std::string bytes = intact_;
    bytes[page * k_page_bytes + 33] ^= 4;
    put(bytes);
    EXPECT_EQ(run_tool({"repair", path_}).exit_code, 0) << page;
    EXPECT_TRUE(value() == reported_) << page;
  }
}

TEST_P(EngineSample, TheRepairOfALostHeaderKeepsEverythingOrSaysSo) {
  for (const std::size_t slot : {0U, 1U}) {
    put(std::string(intact_).replace(slot * k_page_bytes, k_page_bytes, k_page_bytes, 'x'));
    const int exit_code = run_tool({"repair", path_, "--yes"}).exit_code;
    EXPECT_TRUE(exit_code != 0 || value() == reported_) << slot;
  }
}

INSTANTIATE_TEST_SUITE_P(KladdeCpp, EngineSample,
                         testing::Values("closed", "killed-twice", "consolidated-then-killed"));

}  // namespace
}  // namespace varve::kladde::test
