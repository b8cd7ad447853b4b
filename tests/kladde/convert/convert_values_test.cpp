// SPDX-License-Identifier: MIT OR Apache-2.0
// What `convert` writes: kladde's published vectors, and documents of every container and age.
#include <random>

#include "tests/kladde/convert/converting.hpp"

namespace varve::kladde::test::converting {
namespace {

// clang-format off
#define CONVERTED_STRUCT(Name, ...) VARVE_KLADDE_STRUCT(Name, __VA_ARGS__) \
  bool operator==(const Name& other) const { return kladde_fields() == other.kladde_fields(); }

struct Point { std::int32_t x = 0, y = 0; CONVERTED_STRUCT(Point, x, y) };
namespace narrow {
struct Point { std::int32_t x = 0; std::uint8_t y = 0; CONVERTED_STRUCT(Point, x, y) };
}  // namespace narrow
struct Nothing { CONVERTED_STRUCT(Nothing) };
struct Label { std::string text; CONVERTED_STRUCT(Label, text) };
// clang-format on

enum class E : std::uint32_t { A = 5, B = 300 };  // NOLINT(performance-enum-size)
VARVE_KLADDE_ENUM(E, A, B)
enum class Wide : std::uint64_t { low = 0, high = std::uint64_t{1} << 40 };
VARVE_KLADDE_ENUM(Wide, low, high)
enum class Sign : std::int16_t { minus = -1, plus = 1 };  // NOLINT(performance-enum-size)
VARVE_KLADDE_ENUM(Sign, minus, plus)

struct Node {
  std::vector<Node> a;
  std::optional<std::vector<Node>> b;
  CONVERTED_STRUCT(Node, a, b)
};
struct MixedNode {
  std::vector<MixedNode> a;
  std::optional<PackedVector<MixedNode>> b;
  CONVERTED_STRUCT(MixedNode, a, b)
};
struct Tree {
  std::vector<std::variant<Label, Tree>> parts;
  CONVERTED_STRUCT(Tree, parts)
};

using Numbers = std::tuple<bool, std::uint8_t, std::int8_t, std::uint16_t, std::int16_t,
                           std::uint32_t, std::int32_t, std::uint64_t, std::int64_t, float, double>;
using Figure = std::variant<Nothing, Label, Point>;
struct Everything {
  std::deque<Numbers> slotted;
  PackedVector<std::pair<Numbers, Figure>> packed;
  PackedVector<SmallString> small_strings;
  SmallVector<std::optional<std::int32_t>> small;
  Bytes bytes;
  std::map<std::string, std::vector<Figure>> shapes;
  std::unordered_map<std::int64_t, std::optional<std::string>> notes;
  std::map<Bytes, std::array<Wide, 3>> arrays;
  std::set<E> kinds;
  std::map<std::chrono::sys_seconds, Inventory> days;
  CONVERTED_STRUCT(Everything, slotted, packed, small_strings, small, bytes, shapes, notes, arrays,
                   kinds, days)
};

class Seeded {
 public:
  explicit Seeded(std::uint64_t seed) : random_(seed) {}

  template <class T>
  T make() {
    T value{};
    fill(value);
    return value;
  }
  std::uint64_t below(std::uint64_t bound) { return random_() % bound; }

 private:
  template <class T>
  void fill_scalar(T& out) {
    const std::uint64_t bits = random_() >> below(64);
    if constexpr (std::is_same_v<T, bool>) {
      out = bits % 2 == 0;
    } else if constexpr (std::is_floating_point_v<T>) {
      out = static_cast<T>(bits) / -7;
    } else {
      const auto top = std::uint64_t{1} << (8 * sizeof(T) - 1);
      out = static_cast<T>(std::array{bits, ~bits, top, top - 1}[below(4)]);
    }
  }
  template <class T>
  void fill_container(T& out) {
    const bool is_long = ++depth_ == 1 && below(4) == 0;  // spills, and has a count of two bytes
    for (std::uint64_t count = is_long ? 130 : below(4); count > 0; --count) {
      if constexpr (typed_open::Sequence<T>) {
        fill(out.emplace_back());
      } else if constexpr (detail::Set<T>) {
        out.insert(make<typename T::key_type>());
      } else {
        fill(out[make<typename T::key_type>()]);
      }
    }
    --depth_;
  }
  template <class T>
  void fill(T& out) {
    const auto each = [&](auto&... parts) { (fill(parts), ...); };
    if constexpr (detail::Scalar<T>) {
      fill_scalar(out);
    } else if constexpr (std::is_enum_v<T>) {
      out = std::get<2>(kladde_enumerators(out))[below(2)];
    } else if constexpr (detail::Text<T>) {
      for (std::uint64_t count = below(8) == 0 ? 90 : below(5); count > 0; --count) {
        out += std::array<std::string_view, 4>{"a", "ÿ", "𝄞", {"\0", 1}}[below(4)];
      }
    } else if constexpr (detail::Time<T>) {
      out = T(std::chrono::seconds(make<std::int64_t>()));
    } else if constexpr (detail::Struct<T>) {
      std::apply(each, out.kladde_fields());
    } else if constexpr (detail::is_instance<T, std::optional>) {
      out = below(2) == 0 ? T() : T(make<typename T::value_type>());
    } else if constexpr (std::is_same_v<T, Figure>) {
      out = std::array<Figure, 3>{Nothing(), make<Label>(), make<Point>()}[below(3)];
    } else if constexpr (requires { std::tuple_size<T>::value; }) {
      std::apply(each, out);
    } else {
      fill_container(out);
    }
  }

  std::mt19937_64 random_;
  unsigned depth_ = 0;
};

TEST_F(Convert, ReproducesThePublishedFingerprintsAndTables) {
  EXPECT_EQ(hex_of(converted(Point{}).fingerprint), "0d91791f5827efadfa8150af9812fad6");
  EXPECT_EQ(hex_of(converted(Inventory{}).fingerprint), "6a33dc4a1e560e465f7a50543f62c492");
  EXPECT_EQ(hex_of(converted(Inventory{}).table), "038401028602");
  EXPECT_EQ(hex_of(converted(std::vector<std::string>{}).table), "02850186");
  EXPECT_EQ(converted(Point{}).table, "\x02\x80\x05Point\x02\x01x\x01\x01y\x01\x06");
  EXPECT_EQ(hex_of(converted(narrow::Point{}).table), "038005506f696e74020178010179020600");
  EXPECT_EQ(hex_of(converted(E::B).table),
            "028101450202050141"
            "01ac02014201800000");

  // A linked list as kladde-rs declares it, with a width of its own: [-1, 2].
  TypeTable list(3);
  list[0].kind = TypeKind::enumeration;
  list[0].width = 4;
  list[0].variants = {{0, "Nil", {}}, {1, "Cons", {{"0", 1}, {"1", 2}}}};
  list[1].primitive = Primitive::i32;
  list[2].kind = TypeKind::pointer;
  list[2].references = {0};
  store_raw(list, {"01000000 ffffffff 02000000", "01000000 02000000 03000000",
                   "00000000 00000000 00000000"});
  EXPECT_EQ(hex_of(converted().fingerprint), "abdbb8e6f2b104819c9b608dd77aaedf");
  EXPECT_EQ(hex_of(converted().value), "0101010400");
}

TEST_F(Convert, ReproducesThePublishedValueBytes) {
  using Scalars = std::tuple<std::uint32_t, std::int32_t, float, std::string, bool>;
  EXPECT_EQ(hex_of(converted(Scalars{300, -1, 1.5F, "ab", true}).value), "ac02010000c03f6162ff01");
  using Options = std::array<std::optional<std::uint32_t>, 2>;
  EXPECT_EQ(hex_of(converted(Options{std::nullopt, 300}).value), "0001ac02");
  TypeTable character(1);
  character[0].primitive = Primitive::character;
  store_raw(character, {"e9000000"});
  EXPECT_EQ(hex_of(converted().value), "c3a9");
}

TEST_F(Convert, KeepsEveryBitOfAFloat) {
  store(std::pair(std::bit_cast<float>(0x7FC12345U), -0.0));
  EXPECT_EQ(hex_of(converted().value), "4523c17f0000000000000080");
}

TEST_F(Convert, ARecursiveTypeHasOneDescriptorForEachLanguageType) {
  const std::string shared = "8ac5278060c7b6a60ccd4f67f30baf04";
  EXPECT_EQ(hex_of(converted(Node{{Node{}, Node{{Node{}}, {}}}, {{Node{}}}}).fingerprint), shared);
  store(MixedNode{});
  EXPECT_EQ(hex_of(converted().fingerprint), shared);
  const Tree tree{{Label{"a"}, Tree{{Label{"b"}}}}};
  converted(tree);
  converted(tree.parts);
}

TEST_F(Convert, AlternativesThatAreNotStructsGetKladdesNames) {
  using Cell = std::variant<std::monostate, std::int32_t, std::string, E, Inventory>;
  TypeTable table = Document<std::tuple<std::int32_t, std::string, E, Inventory>>::types();
  const std::vector<TypeField> held = std::exchange(table[0], Type()).fields;
  table[0].kind = TypeKind::enumeration;
  table[0].name = "Variant";
  table[0].width = 4;
  table[0].variants = {{0, "monostate", {}}};
  for (const char* name : {"i32", "String", "E", "Map"}) {
    const std::size_t position = table[0].variants.size();
    table[0].variants.push_back({position, name, {{"0", held[position - 1].type}}});
  }
  store_raw(table, {"02000000 02000000", "6162"});
  EXPECT_TRUE(typed_open::value_of<Cell>(converted()) == Cell("ab"));
}

TEST_F(Convert, WarnsWhereADeclarationIsNotStored) {
  converted(E::A);
  EXPECT_EQ(warnings(), "[]");
  store(Sign::minus);
  EXPECT_EQ(hex_of(converted().value), "ffff03");
  EXPECT_THAT(warnings(), testing::HasSubstr("Sign::minus is stored as 65535"));
  store(std::pair<std::array<int, 0>, bool>());
  converted();
  EXPECT_THAT(warnings(), testing::HasSubstr("an array of length 0"));
}

TEST_F(Convert, SeededDocumentsOfEveryContainerReadBackEqual) {
  for (std::uint64_t seed = 0; seed < (varve::test::small_run() ? 4 : 40); ++seed) {
    SCOPED_TRACE(seed);
    converted(Seeded(seed).make<Everything>());
    EXPECT_EQ(warnings(), "[]");
  }
}

TEST_F(Convert, AnAgedDocumentReadsBackEqualWhileItsWriterHasItOpen) {
  Seeded seeded(1);
  auto document = must(Document<Everything>::create(files, k_path, seeded.make<Everything>()));
  const auto root = document.root();
  for (int round = 0; round < (varve::test::small_run() ? 2 : 8); ++round) {
    SCOPED_TRACE(round);
    must(document.flush());
    for (int change = 0; change < 40; ++change) {
      const auto shapes = root.field(&Everything::shapes);
      must(shapes.put(std::to_string(seeded.below(30)), seeded.make<std::vector<Figure>>()));
      must(shapes.erase(std::to_string(seeded.below(30))));
      const auto packed = root.field(&Everything::packed);
      must(packed.push_front(seeded.make<std::pair<Numbers, Figure>>()));
      must(packed.at(seeded.below(must(packed.size()))).second().set(seeded.make<Figure>()));
      must(root.field(&Everything::small).set(seeded.make<decltype(Everything::small)>()));
    }
    ASSERT_GT(must(document.status()).journal_transactions, 0U);
    EXPECT_TRUE(typed_open::value_of<Everything>(converted()) == must(root.get()));
    EXPECT_EQ(warnings(), "[]");
  }
}

TEST_F(Convert, AMigratedDocumentKeepsItsVersion) {
  store(Label{"tea"});
  const auto versions = Migrations<Label>().then<Inventory>(
      [](const Label& old) { return Inventory{{old.text, 1}}; });
  must(must(Document<Inventory>::open_evolving(files, k_path, versions)).close());
  const typed_open::File file = converted();
  EXPECT_EQ(typed_open::value_of<Inventory>(file), (Inventory{{"tea", 1}}));
  EXPECT_THAT(file.table, testing::HasSubstr("varve.version.2"));
}

TEST_F(Convert, ValuesEndAnywhereInAPageAndLargeOnesNeedLeaves) {
  EXPECT_EQ(converted(Nothing{}).value, "");
  // The table takes 2 bytes, and the terminator 1.
  for (const std::size_t total : {4080U, 4081U, 4082U, 2 * 4081U}) {
    EXPECT_EQ(converted(std::string(total - 3, 'x')).leaves, 0U);
  }
  std::set<std::size_t> leaves;
  for (const std::size_t pages : {800U, 810U, 1700U}) {
    std::string text;
    while (text.size() < pages * 4081) {
      text += std::to_string(text.size()).append(1000, ' ');
    }
    leaves.insert(converted(text).leaves);
  }
  EXPECT_THAT(leaves, testing::ElementsAre(0, 1, 3));
}

}  // namespace
}  // namespace varve::kladde::test::converting
