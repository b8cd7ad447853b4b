// SPDX-License-Identifier: MIT OR Apache-2.0
// Values at the limits: very deep ones, very large ones, bools with stray bytes, and chars.
#include <gmock/gmock.h>

#include "tests/kladde/convert/converting.hpp"
#include "tests/kladde/document/small_stack.hpp"

namespace varve::kladde::test::values {

constexpr std::size_t k_large_bytes = 2 * k_small_stack_bytes;
using Memory = FixedBytes<k_large_bytes>;

struct Cartridge {
  std::array<std::uint8_t, k_large_bytes> bytes{};
};

struct Trap {
  int number = 0;
};

}  // namespace varve::kladde::test::values

template <>
struct varve::kladde::StoredAs<varve::kladde::test::values::Cartridge> {
  static test::values::Memory store(const test::values::Cartridge& of) { return {of.bytes}; }
  static test::values::Cartridge load(const test::values::Memory& stored) { return {stored}; }
};
template <>
struct varve::kladde::StoredAs<varve::kladde::test::values::Trap> {
  static int store(const test::values::Trap& trap) { return trap.number; }
  static test::values::Trap load(int number) {
    return number < 0 ? throw std::range_error("negative") : test::values::Trap{number};
  }
};

namespace varve::kladde::test::values {
namespace {

using ::testing::HasSubstr;

class DocumentValues : public converting::Convert {
 protected:
  template <class T>
  Result<T> evolved() {
    VARVE_ASSIGN(auto document, Document<T>::open_evolving(files, k_path));
    return document.root().get();
  }
};

// Its destructor does not recurse.
struct Turn {
  Turn() = default;
  Turn(Turn&&) = default;
  Turn& operator=(Turn&&) = default;
  ~Turn() {
    while (replies.size() == 1) {
      replies = std::vector<Turn>(std::move(replies.front().replies));
    }
  }
  Trap point;
  std::vector<Turn> replies;
  VARVE_KLADDE_CHECKED_STRUCT(Turn, point, replies)
};

TEST_F(DocumentValues, AValueThatReferencesHaveNestedDeeplyIsLoadedAndSaved) {
  constexpr int k_depth = 20'000;
  auto document = must(Document<Turn>::create(files, k_path));
  auto last = document.root();
  must(document.transact([&]() -> Result<void> {
    for (int depth = 1; depth <= k_depth; ++depth) {
      VARVE_TRY(last.field(&Turn::replies).push_back({}));
      last = last.field(&Turn::replies).at(0);
      VARVE_TRY(last.field(&Turn::point).set({depth}));
    }
    return {};
  }));
  must(document.close());
  document = must(Document<Turn>::open(files, k_path));
  on_small_stack([&] {
    Turn game = must(document.root().get());
    Turn* turn = &game;
    for (int depth = 1; depth <= k_depth; ++depth) {
      turn = &turn->replies.at(0);
      ASSERT_EQ(turn->point.number, depth);
    }
    turn->point.number = -1;
    must(document.root().set(game));
    EXPECT_THROW(std::ignore = document.root().get(), std::range_error);
  });
}

struct Machine {
  Memory memory{};
  std::vector<Memory> banks;
  std::map<int, Memory> slots;
  std::variant<int, Cartridge> cartridge;
  VARVE_KLADDE_CHECKED_STRUCT(Machine, memory, banks, slots, cartridge)
};
struct LaterMachine {
  Memory memory{};
  std::vector<Memory> banks;
  std::map<int, Memory> slots;
  std::variant<int, Cartridge> cartridge;
  int model = 2;
  VARVE_KLADDE_CHECKED_STRUCT(LaterMachine, memory, banks, slots, cartridge, model)
};

TEST_F(DocumentValues, NoCopyOfALargeValueIsOnTheStack) {
  on_small_stack([&] {
    {
      auto document = must(Document<Machine>::open_evolving(files, k_path));
      auto machine = detail::hold_result([&] { return document.root().get(); });
      machine->value->memory[1] = 1;
      machine->value->banks.emplace_back()[2] = 2;
      machine->value->slots[7][3] = 3;
      machine->value->cartridge.emplace<Cartridge>().bytes[4] = 4;
      must(document.root().set(*machine->value));
      must(document.root().set(*machine->value));
      const auto slots = document.root().field(&Machine::slots);
      EXPECT_EQ((**detail::hold_result([&] { return slots.find(7); })->value)[3], 3);
      EXPECT_EQ((*must(slots.find_all(std::array{7})).at(0))[3], 3);
    }
    const auto versions = Migrations<LaterMachine>().then<Memory>([](const LaterMachine& from) {
      Memory sum{};
      sum[0] = static_cast<std::uint8_t>(from.model + from.memory[1] + from.banks.at(0)[2] +
                                         from.slots.at(7)[3] +
                                         std::get<Cartridge>(from.cartridge).bytes[4]);
      return sum;
    });
    auto document = must(Document<Memory>::open_evolving(files, k_path, versions));
    EXPECT_EQ((*detail::hold_result([&] { return document.root().get(); })->value)[0], 12);
  });
}

struct Switches {
  bool one = false;
  std::array<bool, 2> pair{};
  std::deque<bool> many;
  std::map<bool, std::uint8_t> keyed;
  VARVE_KLADDE_CHECKED_STRUCT(Switches, one, pair, many, keyed)
};

void spoil(bool& flag) { std::memset(&flag, 0xAB, 1); }

TEST_F(DocumentValues, ABoolWithAStrayByteIsStoredAsTrue) {
  Switches switches{false, {}, {false}, {}};
  auto document = must(Document<Switches>::create(files, k_path, switches));
  spoil(switches.one);
  spoil(switches.pair[1]);
  spoil(switches.many[0]);
  must(document.root().set(switches));
  const auto keyed = document.root().field(&Switches::keyed);
  must(keyed.put(true, 1));
  must(keyed.put(switches.one, 2));
  EXPECT_EQ(must(keyed.size()), 1U);
  must(document.close());
  const auto raw = must(Store::open(files, k_path, {.read_only = true}));
  for (const Id id : raw->ids()) {
    base::Bytes bytes(raw->size(id));
    must(raw->read(id, 0, bytes));
    EXPECT_FALSE(std::ranges::contains(bytes, std::byte{0xAB})) << id;
  }
  const Switches loaded = must(evolved<Switches>());
  EXPECT_TRUE(loaded.one && loaded.pair[1] && loaded.many.at(0) && loaded.keyed.at(true) == 2);
}

TEST_F(DocumentValues, AStoredBoolWithAStrayByteIsTrueForEveryReader) {
  using Flags = std::pair<bool, PackedVector<std::optional<bool>>>;
  const Flags expected{true, {true, false}};
  store_raw(Document<Flags>::types(), {"ab 02000000", "01 cd 01 00"});
  FindingList findings;
  EXPECT_EQ(must(must(format().open(files, k_path, {}))->verify({}, findings)).verdict,
            Verdict::clean);
  typed_open::File copy = converted();
  EXPECT_TRUE(typed_open::value_of<Flags>(copy) == expected);
  EXPECT_TRUE(must(evolved<Flags>()) == expected);
}

TEST_F(DocumentValues, ACharIsNotWidened) {
  using Narrow = std::pair<char, std::uint8_t>;
  using Bytewise = std::pair<std::uint8_t, std::uint8_t>;
  using Wide = std::pair<int, int>;
  EXPECT_EQ(type_fingerprint(Document<Narrow>::types()),
            type_fingerprint(Document<Bytewise>::types()));
  store(Narrow{static_cast<char>(-3), 253});
  EXPECT_THAT(evolved<Wide>().error().message, HasSubstr("/0 is a char in the file"));
  EXPECT_EQ(must(evolved<std::pair<char, int>>()), (std::pair{static_cast<char>(-3), 253}));

  // A file without the mark gets it, and a program that declares a byte removes it.
  store(Bytewise{253, 253});
  must(evolved<Narrow>());
  EXPECT_EQ(evolved<Wide>().error().reason, "schema-mismatch");
  must(evolved<Bytewise>());
  EXPECT_EQ(must(evolved<Wide>()), Wide(253, 253));
}

}  // namespace
}  // namespace varve::kladde::test::values
