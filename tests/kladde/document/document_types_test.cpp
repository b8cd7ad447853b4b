// SPDX-License-Identifier: MIT OR Apache-2.0
// Standard types, moves between containers, and racing creators.
#include <thread>

#include "tests/kladde/counting.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test {
namespace {

using namespace std::chrono_literals;

enum class Tier : std::uint8_t { basic, gold };
VARVE_KLADDE_ENUM(Tier, basic, gold)

struct Customer {
  std::set<std::string> tags;
  std::unordered_set<Tier> tiers;
  std::array<std::int16_t, 3> scores{};
  std::deque<std::pair<std::string, std::chrono::milliseconds>> calls;
  std::map<std::chrono::sys_days, std::tuple<bool, float>> days;
  VARVE_KLADDE_CHECKED_STRUCT(Customer, tags, tiers, scores, calls, days)
  bool operator==(const Customer&) const = default;
};

struct Folder {
  std::int32_t mark = 0;
  std::optional<std::string> text;
  std::vector<Folder> listed;
  PackedVector<Folder> packed;
  std::map<std::string, Folder> named;
  VARVE_KLADDE_CHECKED_STRUCT(Folder, mark, text, listed, packed, named)
  bool operator==(const Folder&) const = default;
};

class DocumentTypes : public ::testing::Test {
 protected:
  template <class T>
  T stored() {
    FindingList findings;
    must(must(format().open(files_, k_path, {}))->verify({}, findings));
    for (const Finding& finding : findings.findings()) {
      EXPECT_NE(finding.unit, "types") << finding.message;
    }
    return must(must(Document<T>::open(files_, k_path, {.read_only = true})).root().get());
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentTypes, StandardTypesAreStoredAndEditedInPlace) {
  const std::chrono::sys_days day{std::chrono::days(20'000)};
  auto document =
      must(Document<Customer>::create(files_, k_path, {{"old"}, {}, {1, 2, 3}, {{"a", 1ms}}, {}}));
  const auto root = document.root();
  const auto tags = root.field(&Customer::tags);
  EXPECT_TRUE(must(tags.insert("new")));
  EXPECT_FALSE(must(tags.insert("new")));
  must(tags.for_each(
      [&](std::string_view tag) { EXPECT_TRUE(tag == "new" || must(tags.erase("old"))); }));
  must(root.field(&Customer::tiers).insert(Tier::gold));
  EXPECT_FALSE(root.field(&Customer::tiers).insert(Tier{9}));
  must(root.field(&Customer::scores).at(2).set(-7));
  EXPECT_FALSE(root.field(&Customer::scores).at(3).set(0));
  must(root.field(&Customer::calls).push_front({"b", 2s}));
  must(root.field(&Customer::calls).at(1).second().set(5ms));
  must(root.field(&Customer::days).put(day, {true, 0.5F}));
  EXPECT_TRUE((
      stored<Customer>() ==
      Customer{{"new"}, {Tier::gold}, {1, 2, -7}, {{"b", 2s}, {"a", 5ms}}, {{day, {true, 0.5F}}}}));
  FindingList findings;
  EXPECT_EQ(must(must(format().open(files_, k_path, {}))->get("/", {}, findings))
                .document.find("resolved")
                ->text(),
            R"({"tags":{"new":{}},"tiers":[{"key":"gold","value":{}}],)"
            R"("scores":{"0":1,"1":2,"2":-7},"calls":[{"0":"b","1":{"milliseconds":2000}},)"
            R"({"0":"a","1":{"milliseconds":5}}],)"
            R"("days":[{"key":{"unix_days":20000},"value":{"0":true,"1":0.5}}]})");
}

TEST_F(DocumentTypes, AnotherUnitOfTimeIsAnotherType) {
  must(Document<std::chrono::seconds>::create(files_, k_path, 5s));
  EXPECT_EQ(Document<std::chrono::milliseconds>::open(files_, k_path).error().reason,
            "schema-mismatch");
  EXPECT_EQ(Document<std::chrono::sys_seconds>::open(files_, k_path).error().reason,
            "schema-mismatch");
}

TEST_F(DocumentTypes, AValueMovesThroughEveryKindOfContainerWithoutBeingCopied) {
  const Folder big{-300, std::string(200'000, 'x'), {Folder{}}, {}, {}};
  CountingFiles counted(files_);
  auto document = must(Document<Folder>::create(
      counted, k_path,
      {0, {}, {Folder{}}, {Folder{}}, {{"a", big}, {"b", {1, "replaced", {}, {}, {}}}}}));
  auto follower = must(Document<Folder>::open(counted, k_path, {.read_only = true}));
  counted.take();
  const auto named = document.root().field(&Folder::named);
  const auto listed = document.root().field(&Folder::listed);
  const auto packed = document.root().field(&Folder::packed);
  must(named.rename("a", "b"));
  must(named.rename("b", "b"));
  must(named.move_to("b", listed));
  must(listed.move_to(1, listed, 0));
  must(listed.move_to(0, listed.at(1).field(&Folder::packed)));  // into a neighbour
  must(listed.at(0).field(&Folder::packed).move_to(0, packed, 0));
  must(packed.move_to(0, packed.at(1).field(&Folder::named), "c"));
  must(packed.move_to(0, named, "parent"));
  must(named.at("parent").field(&Folder::named).move_to("c", named, "parent"));  // over its parent
  must(document.flush());
  must(follower.refresh());
  const auto counts = counted.take();
  EXPECT_LT(counts.written_bytes + counts.read_bytes, 60'000U);
  const Folder expected{0, {}, {Folder{}}, {}, {{"parent", big}}};
  EXPECT_TRUE(stored<Folder>() == expected);
  EXPECT_TRUE(must(follower.root().get()) == expected);

  const auto inside = [&] { return named.at("parent").field(&Folder::listed); };
  EXPECT_FALSE(named.move_to("parent", inside()));
  EXPECT_FALSE(named.move_to("parent", inside().at(0).field(&Folder::listed)));
  EXPECT_FALSE(named.move_to("parent", listed, 2));
  EXPECT_FALSE(named.move_to("parent", follower.root().field(&Folder::listed)));
  EXPECT_FALSE(named.rename("missing", "parent"));
  EXPECT_TRUE(must(document.root().get()) == expected);
}

// Lets a rival create the document right after the staging file was opened.
struct OvertakenFiles final : io::ForwardingFileSystem {
  struct Directory final : io::ForwardingDirectory {
    using ForwardingDirectory::ForwardingDirectory;
    Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                                io::OpenMode mode) const override {
      auto file = inner().open_file(name, mode);
      must(Document<int>::create(io::posix_file_system(), path() + "/number", 7));
      return file;
    }
  };
  using ForwardingFileSystem::ForwardingFileSystem;
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override {
    return std::make_unique<Directory>(must(inner().open_directory(path)));
  }
};

TEST_F(DocumentTypes, ALateCreatorLeavesTheWinnersFileAlone) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "number").string();
  OvertakenFiles files(io::posix_file_system());
  const auto late = Document<int>::open_evolving(files, path);
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, ErrorCode::locked);
  EXPECT_EQ(must(must(Document<int>::open(io::posix_file_system(), path)).root().get()), 7);
}

TEST_F(DocumentTypes, RacingCreatorsGetTheFileOrLocked) {
  const varve::test::ScratchDirectory directory;
  for (int round = 0; round < 20; ++round) {
    const std::string path = (directory.path() / std::to_string(round)).string();
    const auto add_one = [&] {
      for (;; std::this_thread::yield()) {
        auto counter = Document<int>::open_evolving(io::posix_file_system(), path);
        if (counter) {
          return must(counter->root().set(must(counter->root().get()) + 1));
        }
        ASSERT_EQ(counter.error().code, ErrorCode::locked) << counter.error().text();
      }
    };
    {
      const std::jthread a(add_one), b(add_one), c(add_one);
    }
    EXPECT_EQ(must(must(Document<int>::open(io::posix_file_system(), path)).root().get()), 3);
  }
}

}  // namespace
}  // namespace varve::kladde::test
