// SPDX-License-Identifier: MIT OR Apache-2.0
// Variants of any types, inherited members, and arrays as keys.
#include "kladde/format.hpp"
#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::kinds {
namespace {

class DocumentKinds : public ::testing::Test {
 protected:
  template <class T>
  T reopened() {
    return must(must(Document<T>::open(files_, k_path, {.read_only = true})).root().get());
  }
  std::string as_json() {
    FindingList findings;
    return must(must(format().open(files_, k_path, {}))->get("/", {}, findings))
        .document.find("resolved")
        ->text();
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

enum class Unit { metres };
VARVE_KLADDE_ENUM(Unit, metres)

struct Setting {
  using List = std::vector<Setting>;
  std::variant<std::monostate, bool, std::int64_t, double, std::string, Bytes, Unit, List> value;
  VARVE_KLADDE_CHECKED_STRUCT(Setting, value)
  bool operator==(const Setting&) const = default;
};

TEST_F(DocumentKinds, AVariantHasAlternativesOfAnyType) {
  PackedVector<Setting> settings{{},    {true},    {std::int64_t{-5}}, {0.5},
                                 {"a"}, {Bytes()}, {Unit::metres},     {Setting::List(1)}};
  auto document = must(Document<PackedVector<Setting>>::create(files_, k_path, settings));
  const auto at = [&](std::size_t index) {
    return document.root().at(index).field(&Setting::value);
  };
  must(at(2).as<std::int64_t>().set(-300));
  must(at(4).as<std::string>().append("b"));
  must(document.root().move_to(4, at(7).as<Setting::List>()));
  EXPECT_TRUE(at(0).as<std::monostate>().get());
  EXPECT_FALSE(at(0).as<double>().get());
  EXPECT_EQ(must(at(3).index()), 3U);
  settings[2].value = std::int64_t{-300};
  settings[7].value = Setting::List{{}, {"ab"}};
  settings.erase(settings.begin() + 4);
  EXPECT_TRUE(reopened<PackedVector<Setting>>() == settings);
  EXPECT_EQ(
      as_json(),
      R"([{"value":"monostate"},{"value":{"bool":{"0":true}}},{"value":{"i64":{"0":-300}}},)"
      R"({"value":{"f64":{"0":0.5}}},{"value":{"Bytes":{"0":[]}}},)"
      R"({"value":{"Unit":{"0":"metres"}}},{"value":{"Vec<Setting>":{"0":[{"value":"monostate"},)"
      R"({"value":{"String":{"0":"ab"}}}]}}}])");
}

// They are part of the fingerprint, so no release may change them.
TEST_F(DocumentKinds, TheNamesOfAlternativesAreFixed) {
  using All = std::variant<std::byte, std::uint16_t, std::uint32_t, std::uint64_t, std::int8_t,
                           std::int16_t, std::int32_t, float, SmallString, std::deque<int>,
                           std::map<int, int>, std::set<int>, std::optional<int>, std::variant<int>,
                           std::pair<int, int>, std::array<int, 1>, std::chrono::seconds,
                           std::chrono::sys_days, std::map<Unit, std::optional<Setting>>>;
  const TypeTable table = Document<All>::types();
  std::string names;
  for (const TypeVariant& variant : table.front().variants) {
    names += variant.name + " ";
  }
  EXPECT_EQ(names,
            "u8 u16 u32 u64 i8 i16 i32 f32 String Vec Map Set Option Variant Tuple Array Duration "
            "Time Map<Unit,Setting> ");
}

struct Person {
  std::string name;
  VARVE_KLADDE_CHECKED_STRUCT(Person, name)
};
struct Dated {
  std::uint16_t year = 2000;
};
struct Member : Person, Dated {
  [[no_unique_address]] std::monostate nothing;
  int credit = 0;
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): it replaces the base's fields
  VARVE_KLADDE_CHECKED_STRUCT(Member, nothing, credit, name, year)
};

TEST_F(DocumentKinds, InheritedMembersAreFieldsLikeAnyOther) {
  must(Document<Person>::create(files_, k_path, {"Ada"}));
  auto document = must(Document<Member>::open_evolving(files_, k_path));
  must(document.root().field(&Member::name).append(" L."));
  must(document.root().field(&Dated::year).set(1815));
  must(document.root().field(&Member::credit).set(700));
  EXPECT_EQ(as_json(), R"({"nothing":{},"credit":700,"name":"Ada L.","year":1815})");
}

using Uuid = std::array<std::byte, 16>;

Uuid uuid_of(int number) {
  Uuid id{};
  id[0] = static_cast<std::byte>(number >> 8);
  id[15] = static_cast<std::byte>(number);
  return id;
}

TEST_F(DocumentKinds, AnArrayOfBytesIsAKey) {
  using Names = std::map<Uuid, std::string>;
  auto document = must(Document<Names>::create(files_, k_path));
  auto reader = must(Document<Names>::open(files_, k_path, {.read_only = true}));
  EXPECT_FALSE(must(reader.root().contains(uuid_of(0))));
  const auto names = document.root();
  Names model;
  for (int i = 0; i < 600; ++i) {
    must(names.put(uuid_of(i % 400), model[uuid_of(i % 400)] = std::to_string(i)));
    if (i % 3 == 0) {
      EXPECT_EQ(must(names.erase(uuid_of(i / 2))), model.erase(uuid_of(i / 2)) == 1);
    }
  }
  must(names.rename(uuid_of(399), uuid_of(1000)));
  model[uuid_of(1000)] = model.extract(uuid_of(399)).mapped();
  Names visited;
  must(names.for_each([&](const Uuid& id, std::string_view name) { visited.emplace(id, name); }));
  EXPECT_EQ(visited, model);
  EXPECT_EQ(reopened<Names>(), model);
  must(reader.refresh());
  EXPECT_EQ(must(reader.root().find_all(std::array{uuid_of(399), uuid_of(1000)})),
            (std::vector<std::optional<std::string>>{std::nullopt, "399"}));
}

TEST_F(DocumentKinds, AnArrayOfIntegersIsAnElementOfASet) {
  using Cell = std::array<std::int16_t, 2>;
  auto document = must(Document<std::set<Cell>>::create(files_, k_path, {Cell{-1, 2}}));
  EXPECT_FALSE(must(document.root().insert({-1, 2})));
  EXPECT_TRUE(must(document.root().insert({2, -1})));
  std::set<Cell> visited;
  must(document.root().for_each([&](Cell cell) { visited.insert(cell); }));
  EXPECT_EQ(visited, (std::set<Cell>{{-1, 2}, {2, -1}}));
}

}  // namespace
}  // namespace varve::kladde::test::kinds
