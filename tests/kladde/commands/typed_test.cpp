// SPDX-License-Identifier: MIT OR Apache-2.0
// The program on typed files: `get --root`, paths and `diff`.
#include <gmock/gmock.h>

#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test {
namespace {

using testing::HasSubstr;
using varve::test::run_tool;

struct Shop {
  std::vector<std::string> items;
  std::map<std::string, std::uint32_t> stock;
  VARVE_KLADDE_STRUCT(Shop, items, stock)
};

class TypedFile : public ::testing::Test {
 protected:
  std::string make(const std::string& name, const Shop& shop) const {
    std::string path = (scratch_ / name).string();
    auto document = must(Document<Shop>::create(io::posix_file_system(), path, shop));
    must(document.root().field(&Shop::stock).erase("sold"));
    must(document.close());
    return path;
  }
  static int append(const std::string& path, const std::string& line) {
    varve::test::RunOptions options;
    options.input = line + "\n";
    return run_tool({"append", path}, options).exit_code;
  }
  varve::test::ScratchDirectory scratch_;
};

TEST_F(TypedFile, GetResolvesTheRootAndItsParts) {
  const std::string path = make("s", {{"pot", "cup"}, {{"pot", 300}, {"sold", 0}}});
  const auto root = run_tool({"get", "--root", path});
  EXPECT_EQ(root.exit_code, 0) << root.err;
  EXPECT_THAT(root.out, HasSubstr(R"("value":{"items":{"$pointer":3},)"));
  EXPECT_THAT(root.out, HasSubstr(R"("resolved":{"items":["pot","cup"],"stock":{"pot":300}})"));
  EXPECT_THAT(run_tool({"get", path, "/items/1"}).out, HasSubstr(R"("resolved":"cup")"));
  EXPECT_THAT(run_tool({"get", "--root", path, "stock/pot"}).out, HasSubstr(R"("resolved":300)"));
  EXPECT_EQ(run_tool({"get", "--root", path, "/stock/sold"}).exit_code, 64);
  EXPECT_THAT(run_tool({"verify", path}).out, testing::Not(HasSubstr("dangling")));
}

TEST_F(TypedFile, GetFailsOnADanglingPointerOrRoot) {
  const std::string path = make("s", {{"pot"}, {}});  // the string is 1, the vector 2, the root 3
  ASSERT_EQ(append(path, R"({"op":"free","id":1})"), 0);
  const auto pointer = run_tool({"get", "--root", path});
  EXPECT_EQ(pointer.exit_code, 2);
  EXPECT_THAT(pointer.err, HasSubstr("dangling-pointer"));
  ASSERT_EQ(append(path, R"({"op":"free","id":3})"), 0);
  const auto root = run_tool({"get", "--root", path});
  EXPECT_EQ(root.exit_code, 2);
  EXPECT_EQ(root.out, "");
}

TEST_F(TypedFile, VerifyIsNotCleanWhereTheDocumentDoesNotOpen) {
  // The strings are 1 and 2, the vector 3 and the root 4.
  const std::pair<const char*, const char*> faults[] = {
      {R"({"op":"write","id":3,"offset":4,"bytes":{"$bytes":"AQ=="}})", "shared-allocation"},
      {R"({"op":"write","id":1,"offset":0,"bytes":{"$bytes":"/w=="}})", "value-not-of-its-type"},
      {R"({"op":"free","id":2})", "dangling-pointer"},
      {R"({"op":"free","id":4})", "dangling-root"}};
  for (const auto& [line, code] : faults) {
    const std::string path = make(code, {{"pot", "cup"}, {}});
    ASSERT_EQ(append(path, line), 0);
    EXPECT_FALSE(Document<Shop>::open(io::posix_file_system(), path)) << code;
    const auto verified = run_tool({"verify", path});
    EXPECT_EQ(verified.exit_code, 2) << code;
    EXPECT_THAT(verified.out.substr(verified.out.find('\n')), HasSubstr(std::string(" ") + code));
    EXPECT_THAT(verified.out, testing::Not(HasSubstr("varve salvage")));
    EXPECT_EQ(run_tool({"salvage", path}).exit_code, 2) << code;
    EXPECT_EQ(run_tool({"salvage", path, "--drop-damaged"}).exit_code, 2) << code;  // as in 0.9
    const bool is_repairable = code != std::string("dangling-root");
    EXPECT_EQ(run_tool({"salvage", path, "--replace"}).err.contains("the same fault"),
              !is_repairable)
        << code;
    EXPECT_EQ(Document<Shop>::open(io::posix_file_system(), path).has_value(), is_repairable)
        << code;
  }
}

TEST(UntypedFile, IsNotDamagedByAFreedRoot) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "file";
  const std::string generator = VARVE_TEST_SOURCE_DIR "/tests/oracle/make_kladde.py";
  varve::test::run_command(
      {"python3", "-B", generator, "--out", path, "--flushes=6", "--transactions=30", "--seed=1"});
  const auto verified = run_tool({"verify", path});
  EXPECT_EQ(verified.exit_code, 0);
  EXPECT_THAT(verified.out, HasSubstr("dangling-root"));
}

TEST_F(TypedFile, DiffShowsThePartsThatDiffer) {
  const auto diff = run_tool({"diff", make("a", {{"pot", "cup"}, {{"a/b", 1}, {"pot", 3}}}),
                              make("b", {{"lid", "pot", "cup"}, {{"pot", 2}}})});
  EXPECT_EQ(diff.exit_code, 4);
  EXPECT_THAT(diff.out, HasSubstr(R"(value
+ {"path":"/items/0","value":"lid"}
- {"path":"/stock/a~1b","value":1}
- {"path":"/stock/pot","value":3}
+ {"path":"/stock/pot","value":2}
log:)"));
}

TEST_F(TypedFile, DiffSeesADifferenceInTheHeaderAlone) {
  const std::string a = make("a", {{"pot"}, {}});
  const std::string b = make("b", {{"pot"}, {}});
  EXPECT_EQ(run_tool({"diff", a, b}).exit_code, 0);
  const auto store = must(Store::open(io::posix_file_system(), b));
  Roots roots = store->roots();
  roots.root_allocation = 2;
  store->set_roots(roots);
  must(store->close());
  const auto diff = run_tool({"diff", a, b});
  EXPECT_EQ(diff.exit_code, 4);
  EXPECT_THAT(diff.out, HasSubstr(R"(header
- {"path":"/root_allocation","value":3}
+ {"path":"/root_allocation","value":2}
)"));
  EXPECT_EQ(run_tool({"diff", "--brief", "--only", "state", a, b}).exit_code, 4);
  EXPECT_EQ(run_tool({"diff", "--only", "log", a, b}).exit_code, 0);
}

TEST_F(TypedFile, AppendRefusesKeysThatItWouldDrop) {
  const std::string path = make("s", {});
  const std::string before = varve::test::read_file(path);
  EXPECT_EQ(append(path, R"({"op":"resize","id":9,"size":1,"hex":"00"})"), 64);
  EXPECT_EQ(append(path, R"({"header":{"root_allocation":0,"schema_table":0,"private":1,)"
                         R"("consolidator_state":0,"root_fingerprint":")" +
                             std::string(32, '0') + "\"}}"),
            64);
  EXPECT_EQ(varve::test::read_file(path), before);
}

TEST_F(TypedFile, TheSampleResolvesToItsValue) {
  VARVE_REQUIRE_SHARED();
  const auto sample = varve::test::shared_path("samples/kladde/derived-old-notes.kladde");
  EXPECT_THAT(run_tool({"get", "--root", sample.string()}).out,
              HasSubstr(R"("resolved":{"title":"today","lines":["wrote a doc"]})"));
}

}  // namespace
}  // namespace varve::kladde::test
