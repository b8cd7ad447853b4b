// SPDX-License-Identifier: MIT OR Apache-2.0
// The rules by which open_evolving() accepts or refuses a file, and the values that it gives.
#include <gmock/gmock.h>

#include <limits>
#include <random>

#include "kladde/document/heap.hpp"
#include "kladde/document/types/type_match.hpp"
#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::matching {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

template <class T>
struct Priced {
  T price{};
  VARVE_KLADDE_CHECKED_STRUCT(Priced, price)
};
template <class T>
struct Noted {
  T price{};
  std::string note = "none";
  VARVE_KLADDE_CHECKED_STRUCT(Noted, price, note)
};
struct Renamed {
  int cost = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Renamed, cost)
};
struct Tagged {
  int price = 0;
  bool tag = false;
  VARVE_KLADDE_CHECKED_STRUCT(Tagged, price, tag)
};
enum class Two { on, off };
VARVE_KLADDE_ENUM(Two, on, off)
enum class Three : std::int8_t { broken = -1, off, on };
VARVE_KLADDE_ENUM(Three, broken, off, on)

// The refusal, or "accepted: " and the first change.
template <class Stored, class Declared>
std::string outcome() {
  const auto match = detail::match_types(Document<Stored>::types(), Document<Declared>::types());
  return match ? "accepted: " + match->first_change : match.error().message;
}

class DocumentMatching : public ::testing::Test {
 protected:
  template <class Declared, class Stored>
  Declared converted(const Stored& value) {
    std::ignore = files_.erase(k_path);
    must(Document<Stored>::create(files_, k_path, value));
    must(Document<Declared>::open_evolving(files_, k_path));
    return must(must(Document<Declared>::open(files_, k_path)).root().get());
  }
  // The error, after which the file must be unchanged.
  template <class T>
  Error refusal(const Migrations<T>& versions) {
    const base::Bytes before = must(files_.get(k_path));
    auto opened = Document<T>::open_evolving(files_, k_path, versions);
    EXPECT_EQ(must(files_.get(k_path)), before);
    return opened ? Error() : std::move(opened).error();
  }
  template <class T>
  std::int64_t price_as_read(const Migrations<T>& versions) {
    auto reader =
        must(Document<T>::open_evolving(files_, k_path, versions, {}, {.read_only = true}));
    return must(reader.root().field(&T::price).get());
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentMatching, ARenameARemovalAndANarrowingLeaveTheFileUnchanged) {
  must(Document<std::vector<Noted<int>>>::create(files_, k_path, {{}}));
  const Error renamed = refusal(Migrations<std::vector<Renamed>>());
  EXPECT_EQ(renamed.code, ErrorCode::unsupported);
  EXPECT_EQ(renamed.reason, "schema-mismatch");
  EXPECT_EQ(renamed.path, k_path);
  EXPECT_EQ(renamed.message,
            "/*/price is in the file, but the program has no such field; declare it with "
            "VARVE_KLADDE_RENAMED or VARVE_KLADDE_REMOVED for open_evolving (with reflection, the "
            "annotation `formerly` or `removed`), or convert the value "
            "in a step of Migrations; if a newer program wrote the file, use "
            "that program");
  EXPECT_THAT(refusal(Migrations<std::vector<Priced<int>>>()).message, StartsWith("/*/note is in"));
  EXPECT_THAT(refusal(Migrations<std::vector<Noted<short>>>()).message,
              StartsWith("/*/price is i32 in the file, but i16 in the program, which cannot"));
}

TEST_F(DocumentMatching, EachDifferenceIsNamedWithItsPath) {
  using std::int64_t, std::string, std::tuple, std::variant;
  namespace chrono = std::chrono;
  const std::pair<string, const char*> cases[] = {
      {outcome<tuple<int>, tuple<int, int>>(),
       "the root is a tuple of length 1 in the file, but a tuple of length 2 in"},
      {outcome<Priced<std::array<int, 3>>, Priced<std::array<int, 2>>>(), "/price is an array of"},
      {outcome<tuple<>, Renamed>(), "the root is a tuple of length 0 in the file, but the struct"},
      {outcome<std::set<int>, std::map<int, Renamed>>(), "/* is a tuple of length 0"},
      {outcome<std::map<int, int>, std::map<short, int>>(), "/*/key is i32"},
      {outcome<std::map<int, int>, std::vector<int>>(), "the root is a map or set"},
      {outcome<string, Bytes>(), "the root is a string in the file, but a vector"},
      {outcome<Priced<chrono::seconds>, Priced<chrono::milliseconds>>(),
       "/price is a time in seconds in the file, but a time in milliseconds"},
      {outcome<chrono::seconds, chrono::sys_seconds>(), "the root is a time in seconds"},
      {outcome<Three, Two>(), "/broken is in the file, but the program has no such enumerator"},
      {outcome<Two, int>(), "the root is the enum Two in the file, but i32"},
      {outcome<Priced<std::optional<int>>, Priced<int>>(), "/price is an optional"},
      {outcome<std::optional<Priced<int>>, std::optional<Renamed>>(), "/price is in the file"},
      {outcome<variant<int, Tagged>, variant<int, Renamed>>(),
       "/Tagged is in the file, but the program has no such alternative"},
      {outcome<variant<int, int64_t>, variant<int64_t>>(), "/i32 is in the file"},
      {outcome<variant<short, int>, variant<int, int64_t>>(), "/i16 is in the file"},
      {outcome<variant<Priced<int>>, variant<Priced<int64_t>, Priced<double>>>(),
       "/Priced is the name of more than one alternative"},
      {outcome<variant<int, double>, variant<double, int64_t>>(), "accepted: /i32 has another"},
      {outcome<Two, Three>(), "accepted: /broken is in the program, but not in the file"},
      {outcome<std::pair<int, int>, std::array<int, 2>>(), "accepted: "},
  };
  for (const auto& [found, expected] : cases) {
    EXPECT_THAT(found, StartsWith(expected));
  }
}

// Whether a conversion keeps the extremes and their neighbours, computed without the matcher.
template <class From, class To>
bool is_exact() {
  using Limits = std::numeric_limits<From>;
  if (std::same_as<From, bool> || std::same_as<To, bool> ||
      (std::floating_point<From> && std::integral<To>)) {
    return std::same_as<From, To>;
  }
  const auto survives = [](long double value) {
    return value >= static_cast<long double>(std::numeric_limits<To>::lowest()) &&
           value <= static_cast<long double>(std::numeric_limits<To>::max()) &&
           static_cast<long double>(static_cast<To>(value)) == value;
  };
  return survives(static_cast<long double>(Limits::lowest())) &&
         survives(static_cast<long double>(Limits::max()));
}

template <class From, class... To>
void expect_exact_widenings() {
  const bool accepted[] = {outcome<From, To>().starts_with("accepted")...};
  EXPECT_THAT(accepted, ::testing::ElementsAre(is_exact<From, To>()...)) << typeid(From).name();
}
template <class... Number>
void expect_exact_widenings_among() {
  (expect_exact_widenings<Number, Number...>(), ...);
}

TEST_F(DocumentMatching, ANumberIsWidenedOnlyIfThatIsExact) {
  if (std::numeric_limits<long double>::digits < 64) {
    GTEST_SKIP() << "long double cannot represent every 64-bit integer";
  }
  expect_exact_widenings_among<std::uint8_t, std::uint16_t, std::uint32_t, std::uint64_t,
                               std::int8_t, std::int16_t, std::int32_t, std::int64_t, float, double,
                               bool>();
}

TEST_F(DocumentMatching, ValuesSurviveEveryChangeOfEncoding) {
  using Narrow = std::tuple<std::int8_t, std::uint32_t, std::int32_t, float, Two,
                            std::variant<std::int16_t, std::string>, Bytes>;
  using Wide = std::tuple<std::int64_t, std::int64_t, double, double, std::optional<Three>,
                          std::variant<std::monostate, std::string, std::int32_t>,
                          std::vector<std::uint16_t>>;
  const Narrow narrow{INT8_MIN, UINT32_MAX,         INT32_MIN,        0.1F,
                      Two::on,  std::int16_t{-300}, {std::byte{0xFF}}};
  const Wide wide{INT8_MIN, UINT32_MAX, INT32_MIN, 0.1F, Three::on, -300, {0xFF}};
  // A small vector of one is stored in place, and one of 20 is not.
  for (const std::size_t count : {0, 1, 20}) {
    EXPECT_TRUE(converted<SmallVector<Wide>>(std::vector(count, narrow)) ==
                std::vector(count, wide));
    EXPECT_TRUE(converted<std::vector<Wide>>(SmallVector<Narrow>(count, narrow)) ==
                std::vector(count, wide));
    EXPECT_TRUE(converted<SmallVector<Wide>>(SmallVector<Narrow>(count, narrow)) ==
                std::vector(count, wide));
  }
  EXPECT_EQ(converted<std::set<Three>>(std::set{Two::on}), std::set{Three::on});
}

template <class... Leaf>
struct Nest {
  std::variant<std::monostate, std::vector<std::pair<Leaf, Nest>>...> price;
  VARVE_KLADDE_CHECKED_STRUCT(Nest, price)
};
struct Debit {
  int price = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Debit, price)
};

TEST_F(DocumentMatching, AlternativesOfOneKindAreMatchedByTheirTypes) {
  Nest<int, std::string> nest;
  nest.price.emplace<1>(1).front().second.price.emplace<2>();
  const auto moved = converted<Nest<bool, std::string, std::int64_t>>(nest);
  EXPECT_EQ(std::get<3>(moved.price).at(0).second.price.index(), 2U);
  using Credits = std::vector<Priced<int>>;
  using Debits = std::vector<Debit>;
  EXPECT_EQ((converted<std::variant<Debits, Credits>>(std::variant<Credits, Debits>()).index()),
            1U);
  using std::chrono::minutes, std::chrono::seconds;
  EXPECT_EQ((converted<std::variant<minutes, seconds>>(std::variant<seconds>()).index()), 1U);
  using Ints = std::vector<int>;
  using Longs = std::vector<std::int64_t>;
  EXPECT_EQ((converted<std::variant<Longs, Ints>>(std::variant<Ints, Longs>()).index()), 1U);
  EXPECT_EQ((converted<std::variant<Ints, Longs>>(std::variant<std::vector<short>, Ints>(Ints()))
                 .index()),
            1U);
}

struct Limits {
  int price = 0;
  int burst = 1;
  VARVE_KLADDE_CHECKED_STRUCT(Limits, price, burst)
};
struct Plans {
  Limits price{0, 100};
  VARVE_KLADDE_CHECKED_STRUCT(Plans, price)
};
struct Tiers {
  std::array<std::pair<int, Limits>, 2> price{{{0, {0, 10}}, {0, {0, 20}}}};
  VARVE_KLADDE_CHECKED_STRUCT(Tiers, price)
};
struct Numbered {
  static inline int last = 0;
  int price = 0;
  int serial = ++last;
  VARVE_KLADDE_CHECKED_STRUCT(Numbered, price, serial)
};
enum class FromOne { one = 1 };
VARVE_KLADDE_ENUM(FromOne, one)
struct Unlisted {
  int price = 0;
  FromOne kind{};
  VARVE_KLADDE_CHECKED_STRUCT(Unlisted, price, kind)
};

TEST_F(DocumentMatching, ANewFieldHasTheValueThatItHasInANewStruct) {
  const Limits nested = converted<Plans>(Priced<Priced<int>>{{7}}).price;
  EXPECT_EQ(std::pair(nested.price, nested.burst), std::pair(7, 100));
  using OldTiers = std::array<std::pair<int, Priced<int>>, 2>;
  EXPECT_EQ(converted<Tiers>(Priced<OldTiers>()).price[1].second.burst, 20);
  EXPECT_EQ(converted<decltype(Tiers::price)>(OldTiers())[1].second.burst, 1);
  const auto numbered = converted<std::vector<Numbered>>(std::vector<Priced<int>>(2));
  EXPECT_EQ(numbered.at(0).serial + 1, numbered.at(1).serial);

  must(files_.erase(k_path));
  must(must(Document<Priced<int>>::open_evolving(files_, k_path)).close());
  EXPECT_THAT(refusal(Migrations<Unlisted>()).message,
              StartsWith("the default value of /kind cannot be stored"));
}

template <class T>
struct Links {
  T price{};
  std::vector<Links> next;
  VARVE_KLADDE_CHECKED_STRUCT(Links, price, next)
};

TEST_F(DocumentMatching, AValueIsConvertedAtAnyDepth) {
  constexpr short k_depth = 768;
  {
    auto document = must(Document<Links<short>>::create(files_, k_path));
    auto link = document.root();
    for (short depth = 1; depth <= k_depth; ++depth) {
      must(link.field(&Links<short>::next).push_back({depth, {}}));
      link = link.field(&Links<short>::next).at(0);
    }
  }
  auto document = must(Document<Links<double>>::open_evolving(files_, k_path));
  auto link = document.root();
  for (short depth = 1; depth <= k_depth; ++depth) {
    link = link.field(&Links<double>::next).at(0);
    ASSERT_EQ(must(link.field(&Links<double>::price).get()), depth);
  }
}

TEST_F(DocumentMatching, AValueThatWouldOutgrowTheMemoryLimitIsRefused) {
  must(must(Document<Bytes>::create(files_, k_path, Bytes(20'000))).close());
  const auto opened = Document<std::vector<double>>::open_evolving(files_, k_path, {},
                                                                   {.max_memory_bytes = 100'000});
  EXPECT_EQ(opened.error().code, ErrorCode::limit);
  EXPECT_TRUE(Document<Bytes>::open(files_, k_path));
}

TEST_F(DocumentMatching, OpenRefusesAndNamesTheDifference) {
  must(Document<Priced<Two>>::create(files_, k_path));
  const char* const added =
      "/price/broken is in the program, but not in the file; Document::open_evolving converts the "
      "file";
  EXPECT_EQ(Document<Priced<Three>>::open(files_, k_path).error().message, added);
  EXPECT_THAT(Document<Renamed>::open(files_, k_path).error().message, HasSubstr("no such field"));
}

template <class Old, class New>
Migrations<New> times_100(std::uint32_t first = 1) {
  return Migrations<Old>(first).template then<New>([](const Old& old) {
    New value;
    value.price = 100 * old.price;
    return value;
  });
}

TEST_F(DocumentMatching, AFileWithoutAVersionGetsOneOnlyIfItsTypesShowIt) {
  using Euros = Noted<int>;
  using Cents = Noted<std::int64_t>;
  must(Document<Priced<int>>::create(files_, k_path, {42}));
  EXPECT_EQ(price_as_read(times_100<Euros, Cents>()), 4200);
  const auto renaming = [](Renamed old) { return Priced<int>{old.cost + 1}; };
  EXPECT_EQ(price_as_read(Migrations<Renamed>().then<Priced<int>>(renaming)), 42);
}

TEST_F(DocumentMatching, AnAmbiguousVersionIsRefusedUntilItIsStated) {
  using Euros = Noted<int>;
  must(Document<Priced<int>>::create(files_, k_path, {42}));
  const auto same_layout = times_100<Euros, Euros>();
  EXPECT_EQ(refusal(same_layout).reason, "ambiguous-version");
  EXPECT_EQ(price_as_read(same_layout.unversioned_is(1)), 4200);
  EXPECT_EQ(price_as_read(same_layout.unversioned_is(2)), 42);
  EXPECT_EQ(refusal(same_layout.unversioned_is(3)).reason, "unknown-version");
  // The file may be older than a field of version 1, or have lost it in the step.
  EXPECT_EQ(refusal(times_100<Euros, Priced<int>>()).reason, "ambiguous-version");
  EXPECT_EQ(refusal(times_100<Euros, Tagged>()).reason, "ambiguous-version");
  // A wrong declaration of version 1 must not make the file skip the step.
  const auto misdeclared = times_100<Noted<short>, Euros>();
  EXPECT_EQ(refusal(misdeclared).reason, "ambiguous-version");
  EXPECT_THAT(refusal(misdeclared.unversioned_is(1)).message,
              StartsWith("in version 1, /price is i32"));
  EXPECT_EQ(refusal(Migrations<Priced<int>>(2)).reason, "ambiguous-version");
}

TEST_F(DocumentMatching, AStatedVersionDoesNotMakeAnOlderFileSkipAStep) {
  using Cents = Priced<std::int64_t>;
  const auto versions = times_100<Priced<int>, Cents>().then<Cents>(std::identity());
  must(Document<Priced<int>>::create(files_, k_path, {42}));
  EXPECT_EQ(refusal(versions.unversioned_is(2)).reason, "ambiguous-version");
  EXPECT_EQ(price_as_read(versions.unversioned_is(1)), 4200);
  must(files_.erase(k_path));
  must(Document<Cents>::create(files_, k_path, {4200}));
  EXPECT_EQ(price_as_read(versions.unversioned_is(2)), 4200);
}

TEST_F(DocumentMatching, TheStoredVersionDecidesBeforeAnyName) {
  using Euros = Noted<int>;
  must(Document<Priced<int>>::open_evolving(files_, k_path, {42}));
  EXPECT_EQ(price_as_read(times_100<Euros, Priced<int>>()), 4200);
  EXPECT_EQ(refusal(times_100<Noted<short>, Priced<int>>()).reason, "schema-mismatch");
  EXPECT_EQ(refusal(Migrations<Priced<int>>(2)).reason, "unknown-version");
  const auto versions = times_100<Euros, Euros>();
  for (int start = 0; start < 2; ++start) {
    auto document = must(Document<Euros>::open_evolving(files_, k_path, versions));
    must(document.root().field(&Euros::note).set("in the journal"));
    EXPECT_EQ(must(document.root().get()).price, 4200);
  }
  EXPECT_EQ(refusal(Migrations<Euros>()).reason, "unknown-version");
  EXPECT_TRUE(Document<Euros>::open(files_, k_path, {}, 2));
}

TEST_F(DocumentMatching, OnAFullDiskOnlyAConversionFails) {
  must(must(Document<Priced<int>>::create(files_, k_path, {42})).close());
  files_.set_fault(
      io::Fault{0, io::FaultKind::no_space, true, io::mask_of(io::CallKind::allocate)});
  const Error error = Document<Noted<int>>::open_evolving(files_, k_path).error();
  EXPECT_EQ(error.system_errno, ENOSPC);
  EXPECT_TRUE(error.message.ends_with("which needs space for a copy")) << error.message;
  auto document = must(Document<Priced<int>>::open_evolving(files_, k_path));
  EXPECT_EQ(must(document.root().get()).price, 42);
  files_.set_fault(std::nullopt);
  must(document.root().set({43}));
  must(document.close());
  EXPECT_EQ(price_as_read(Migrations<Noted<int>>()), 43);
}

TEST_F(DocumentMatching, AStepThatFailsUndoesTheStepsBeforeIt) {
  using Euros = Noted<int>;
  must(must(Document<Priced<int>>::open_evolving(files_, k_path, {42})).close());
  const auto failing = times_100<Euros, Euros>().then<Euros>([](const Euros& cents) {
    return Result<Euros>(fail(ErrorCode::invalid_argument, std::to_string(cents.price), "no"));
  });
  EXPECT_EQ(refusal(failing).reason, "4200");
}

TEST_F(DocumentMatching, AFileThatHasLostItsTypesOpensOnlyIfItsVersionIsCertain) {
  using Cents = Priced<std::int64_t>;
  must(Document<Cents>::create(files_, k_path, {4200}));
  {
    const auto store = must(Store::open(files_, k_path));
    const Id schema = store->roots().schema_table;
    Transaction zeroing;
    zeroing.write(schema, 0, base::Bytes(store->size(schema)));
    must(store->commit(zeroing));
  }
  EXPECT_EQ(refusal(times_100<Cents, Cents>().unversioned_is(1)).reason, "schema-mismatch");
  EXPECT_EQ(refusal(Migrations<Noted<std::int64_t>>()).reason, "schema-mismatch");
  must(Document<Cents>::open_evolving(files_, k_path, times_100<Priced<int>, Cents>()));
  EXPECT_EQ(price_as_read(times_100<Cents, Cents>()), 4200);
}

TEST_F(DocumentMatching, AHeaderThatLooksTornIsStillReportedAfterAConversion) {
  using Words = std::vector<std::string>;
  for (int run = 0; run < 2; ++run) {
    auto document = must(Document<Priced<Words>>::open_evolving(files_, k_path));
    Words words(20, std::string(40, static_cast<char>('a' + run)));  // these lengthen the header
    words.emplace_back(9000, static_cast<char>('a' + run));
    must(document.root().set({words}));
    must(document.close());
  }
  const World world = must(open_strictly(files_, k_path)).world;
  const PageNumber folded = world.slots.slot[1 - world.slot].header.journal_pointer;
  base::Bytes damaged = must(files_.get(k_path));
  std::fill_n(&damaged.at(folded * k_page_bytes), k_page_bytes, std::byte{0});  // as if cut off
  std::fill_n(&damaged[world.slot * k_page_bytes + 512], k_page_bytes - 512, std::byte{0});
  const auto versions = Migrations<Priced<Words>>().then<Noted<Words>>(
      [](Priced<Words> old) { return Noted<Words>{std::move(old.price)}; });
  using New = Document<Noted<Words>>;
  EXPECT_NE(must(must(New::open_evolving(*memory(damaged), k_path)).status()).lost_header, "");
  EXPECT_NE(must(must(New::open_evolving(*memory(damaged), k_path, versions)).status()).lost_header,
            "");
}

// Each table that still decodes is stored with its own fingerprint, as another writer could.
TEST_F(DocumentMatching, NoStoredDescriptorsMakeItMisbehave) {
  using Stored = std::tuple<std::map<short, Noted<Two>>, PackedVector<std::variant<short, Bytes>>,
                            SmallString, Links<float>>;
  using Declared = std::tuple<std::map<int, Noted<Three>>, std::vector<std::variant<int, Bytes>>,
                              std::string, Links<double>>;
  must(must(Document<Stored>::create(files_, k_path,
                                     {{{1, {}}}, {short{300}, Bytes(3)}, "text", {1, {{2, {}}}}}))
           .close());
  const base::Bytes intact = must(files_.get(k_path));
  const base::Bytes descriptors = must(encode_type_table(Document<Stored>::types()));
  std::mt19937 random(11);
  int converted_files = 0;
  for (int tried = 0; tried < 300;) {
    base::Bytes changed = descriptors;
    changed[random() % changed.size()] =
        static_cast<std::byte>(random() % 2 == 0 ? random() % 24 : 128 + random() % 9);
    const auto table = decode_type_table(changed);
    if (!table) {
      continue;
    }
    ++tried;
    const auto files = memory(intact);
    {
      const auto store = must(Store::open(*files, k_path));
      Roots roots = store->roots();
      Transaction overwrite;
      overwrite.write(roots.schema_table, 0, changed);
      must(store->commit(overwrite));
      roots.root_fingerprint = type_fingerprint(*table);
      store->set_roots(roots);
      must(store->close());
    }
    if (auto opened = Document<Declared>::open_evolving(*files, k_path)) {
      ++converted_files;
      EXPECT_TRUE(opened->root().get());
    } else {
      EXPECT_THAT(opened.error().code,
                  ::testing::AnyOf(ErrorCode::unsupported, ErrorCode::damaged));
    }
  }
  EXPECT_GT(converted_files, 10);
}

}  // namespace
}  // namespace varve::kladde::test::matching
