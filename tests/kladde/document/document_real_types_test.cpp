// SPDX-License-Identifier: MIT OR Apache-2.0
// The types that programs already have: declared from outside, stored as another type, or standard.
#include <filesystem>

#include "tests/kladde/convert/converting.hpp"
#include "tests/kladde/salvaging.hpp"

namespace other_library {

struct Vector {
  float x = 0, y = 0;
  bool operator==(const Vector&) const = default;
};

class Ticket {
 public:
  explicit Ticket(std::string code = "none") : code_(std::move(code)) {}
  const std::string& code() const { return code_; }
  auto operator<=>(const Ticket&) const = default;

 private:
  std::string code_;
};

struct LaterVector {
  float east = 0, z = 3;
};
VARVE_KLADDE_DECLARE(LaterVector, east, z)
VARVE_KLADDE_DECLARE_RENAMED(LaterVector, x, east)
VARVE_KLADDE_DECLARE_REMOVED(LaterVector, y)

struct Opaque {
  int width = 1, height = 2;
};
struct OpaqueData {
  int width = 0, height = 0;
  VARVE_KLADDE_CHECKED_STRUCT(OpaqueData, width, height)
  VARVE_KLADDE_RENAMED(w, width)
};

// Stored without its remark, and never 0.
struct Port {
  int number = 1;
  int remark = 0;
  auto operator<=>(const Port&) const = default;
};

}  // namespace other_library

template <>
struct varve::kladde::StoredAs<other_library::Port> {
  static int store(const other_library::Port& port) { return port.number; }
  static Result<other_library::Port> load(int number) {
    if (number == 0) {
      return fail(ErrorCode::invalid_argument, "port", "no port is 0");
    }
    return other_library::Port{number};
  }
};

VARVE_KLADDE_DECLARE(other_library::Vector, x, y)

template <>
struct varve::kladde::StoredAs<other_library::Ticket> {
  static const std::string& store(const other_library::Ticket& ticket) { return ticket.code(); }
  static other_library::Ticket load(std::string code) {
    return other_library::Ticket(std::move(code));
  }
};
template <>
struct varve::kladde::StoredAs<other_library::Opaque> {
  static other_library::OpaqueData store(const other_library::Opaque& size) {
    return {size.width, size.height};
  }
  static other_library::Opaque load(other_library::OpaqueData data) {
    return {data.width, data.height};
  }
};

namespace varve::kladde::test::real_types {
namespace {

using other_library::Ticket;
using std::filesystem::path;

struct Link {
  std::string text;
  std::unique_ptr<Link> next;
  VARVE_KLADDE_CHECKED_STRUCT(Link, text, next)
  bool operator==(const Link& other) const {
    return text == other.text && (next && other.next ? *next == *other.next : next == other.next);
  }
};

struct Console {
  other_library::Vector position;
  std::map<Ticket, path> games;
  std::list<char> keys;
  char serial[3] = {};
  std::int16_t grid[2][2] = {};
  std::map<std::tuple<std::uint8_t, std::int32_t, path>, Link> chunks;
  FixedBytes<300> memory{};
  VARVE_KLADDE_CHECKED_STRUCT(Console, position, games, keys, serial, grid, chunks, memory)
  bool operator==(const Console&) const = default;
};

Console console() {
  Console made{{1, 2}, {{Ticket("b"), "caf\xE9"}}, {'a', '\xFF'}, "ab", {{1, 2}, {3, -4}}, {}};
  made.chunks[{1, -2, "p"}] = {"first", std::make_unique<Link>("second", nullptr)};
  made.memory[299] = 9;
  return made;
}

class RealTypes : public converting::Convert {
 protected:
  std::string shown(const std::string& file, const std::string& part) {
    FindingList findings;
    return must(must(format().open(files, file, {}))->get(part, {}, findings))
        .document.find("resolved")
        ->text();
  }
  template <class New, class Old>
  Result<New> evolved(const Old& value) {
    store(value);
    VARVE_ASSIGN(auto document, Document<New>::open_evolving(files, k_path));
    VARVE_TRY(document.close());
    return must(Document<New>::open(files, k_path)).root().get();
  }
};

TEST_F(RealTypes, TheyAreStoredShownAndConverted) {
  auto document = must(Document<Console>::create(files, k_path));
  must(document.root().set(console()));
  must(document.close());
  EXPECT_TRUE(must(must(Document<Console>::open(files, k_path)).root().get()) == console());
  converted();
  for (const char* file : {k_path, "/new"}) {
    EXPECT_EQ(shown(file, "/position/y"), "2.0");
    EXPECT_EQ(shown(file, "/games"), R"({"b":[99,97,102,233]})");
    EXPECT_EQ(shown(file, "/keys"), "[97,255]");
    EXPECT_EQ(shown(file, "/grid/1/1"), "-4");
    EXPECT_EQ(shown(file, "/memory/bytes_300/299"), "9");
  }
  EXPECT_EQ(shown(k_path, "/chunks/0/value/next/Some/0/text"), R"("second")");
}

TEST_F(RealTypes, ReferencesReachIntoThem) {
  auto document = must(Document<Console>::create(files, k_path, console()));
  const auto root = document.root();
  must(root.field(&Console::position).field(&other_library::Vector::x).set(5));
  must(root.field(&Console::grid).at(1).set({7, 8}));
  must(root.field(&Console::keys).push_front('z'));
  must(root.field(&Console::games).rename(Ticket("b"), Ticket("c")));
  const auto chunks = root.field(&Console::chunks);
  const auto second = chunks.at({1, -2, "p"}).field(&Link::next).value();
  must(second.field(&Link::text).append("!"));
  EXPECT_FALSE(must(second.field(&Link::next).has_value()));
  EXPECT_FALSE(second.field(&Link::next).value().get());
  EXPECT_THAT(second.field(&Link::text).set("\xFF").error().message,
              ::testing::StartsWith("/chunks/1,-2,p/next/text: "));
  EXPECT_FALSE(must(chunks.contains({1, -2, "pp"})) || must(chunks.contains({1, 2, "p"})));
  const std::vector<decltype(Console::chunks)::key_type> keys{{1, -2, "p"}, {1, -2, ""}};
  EXPECT_EQ(must(chunks.find_all(keys))[0]->text, "first");
  must(chunks.for_each([&](const auto& key, const auto&) { EXPECT_EQ(key, keys[0]); }));

  Console expected = console();
  expected.position.x = 5;
  expected.grid[1][0] = 7;
  expected.grid[1][1] = 8;
  expected.keys.push_front('z');
  expected.games = {{Ticket("c"), "caf\xE9"}};
  expected.chunks.begin()->second.next->text += "!";
  EXPECT_TRUE(must(root.get()) == expected);
  must(root.set(expected));
  EXPECT_FALSE(second.get());
}

TEST_F(RealTypes, TheyHaveTheDescriptorsOfWhatTheyAreStoredAs) {
  const auto fingerprint = []<class T>(std::type_identity<T>) {
    return type_fingerprint(Document<T>::types());
  };
  using Real =
      std::tuple<Ticket, path, std::list<char>, std::variant<other_library::Opaque, Ticket>>;
  using Stored = std::tuple<std::string, Bytes, std::vector<std::uint8_t>,
                            std::variant<other_library::OpaqueData, std::string>>;
  EXPECT_EQ(fingerprint(std::type_identity<Real>()), fingerprint(std::type_identity<Stored>()));
  EXPECT_EQ(Document<other_library::Vector>::types().front().name, "Vector");
}

struct Narrow {
  int w = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Narrow, w)
};
struct Frame {
  Narrow size;
  std::vector<Narrow> sizes;
  std::optional<Narrow> inner;
  VARVE_KLADDE_CHECKED_STRUCT(Frame, size, sizes, inner)
};
struct LaterFrame {
  other_library::Opaque size{0, 40};
  std::vector<other_library::Opaque> sizes;
  std::unique_ptr<other_library::Opaque> inner;
  VARVE_KLADDE_CHECKED_STRUCT(LaterFrame, size, sizes, inner)
};
struct LongerLink {
  std::unique_ptr<LongerLink> next;
  path text;
  int weight = 6;
  VARVE_KLADDE_CHECKED_STRUCT(LongerLink, next, text, weight)
};

TEST_F(RealTypes, DefaultsAndRenamesPassThroughThem) {
  const LaterFrame frame = must(evolved<LaterFrame>(Frame{{10}, {{20}}, Narrow{30}}));
  EXPECT_EQ(std::pair(frame.size.width, frame.size.height), std::pair(10, 40));
  EXPECT_EQ(std::pair(frame.sizes.at(0).width, frame.sizes.at(0).height), std::pair(20, 2));
  EXPECT_EQ(std::pair(frame.inner->width, frame.inner->height), std::pair(30, 2));
  const auto vector = must(evolved<other_library::LaterVector>(other_library::Vector{1, 2}));
  EXPECT_EQ(std::pair(vector.east, vector.z), std::pair(1.0F, 3.0F));
  const auto link = must(evolved<LongerLink>(Link{"a", std::make_unique<Link>("b", nullptr)}));
  EXPECT_EQ(std::tuple(link.next->text, link.next->weight, link.next->next.get()),
            std::tuple("b", 6, nullptr));
}

TEST_F(RealTypes, OnlyAnArrayOfItsLengthBecomesFixedBytes) {
  using Array = std::array<std::uint8_t, 3>;
  EXPECT_EQ(must(evolved<FixedBytes<3>>(Array{1, 2, 3})), (Array{1, 2, 3}));
  EXPECT_EQ(evolved<FixedBytes<4>>(Array{}).error().reason, "schema-mismatch");
  EXPECT_THAT(evolved<FixedBytes<4>>(FixedBytes<3>{}).error().message,
              ::testing::HasSubstr("is FixedBytes<3> in the file, but FixedBytes<4>"));
  EXPECT_EQ(evolved<FixedBytes<3>>(Bytes(3)).error().reason, "schema-mismatch");
  store_raw(Document<FixedBytes<3>>::types(), {"02000000", "0102"});
  EXPECT_EQ(Document<FixedBytes<3>>::open(files, k_path).error().code, ErrorCode::damaged);
}

TEST_F(RealTypes, KeysThatAreEqualOnOnlyOneSideLoseNoEntry) {
  using Files = std::map<path, int>;
  {
    auto document = must(Document<Files>::create(files, k_path, {{"dir//x", 1}}));
    must(document.root().put("dir///x", 2));
    EXPECT_EQ(must(document.root().get()), (Files{{"dir/x", 2}}));
  }
  using Named = std::map<std::pair<int, std::string>, int>;
  EXPECT_EQ((evolved<std::map<std::pair<int, path>, int>>(Named{}).error().reason),
            "schema-mismatch");
  const std::map<Bytes, int> alike{{bytes_of("a/b"), 1}, {bytes_of("a//b"), 2}};
  EXPECT_EQ(evolved<Files>(alike).error().reason, "key");
  using Ports = std::set<other_library::Port>;
  const Ports colliding{{80, 1}, {80, 2}};
  EXPECT_EQ(Document<Ports>::create(files, "/ports", colliding).error().reason, "key");
  auto ports = must(Document<Ports>::create(files, "/ports", {{80, 1}}));
  EXPECT_EQ(ports.root().set(colliding).error().reason, "key");
}

TEST_F(RealTypes, ALoadThatFailsNamesTheValue) {
  using other_library::Port;
  using Numbers = std::vector<std::pair<int, int>>;
  EXPECT_EQ((evolved<std::vector<std::pair<Port, int>>>(Numbers{{1, 0}, {0, 0}}).error().message),
            "/1/0: no port is 0");
  store(std::set{0});
  auto document = must(Document<std::set<Port>>::open(files, k_path));
  EXPECT_EQ(document.root().for_each([](const Port&) {}).error().reason, "port");
}

TEST_F(RealTypes, ASalvageOfAnyPageOpensWithTheOtherValues) {
  using Consoles = std::vector<Console>;
  Consoles all(150);
  std::ranges::generate(all, console);
  store(all);
  const base::Bytes intact = must(files.get(k_path));
  std::size_t salvaged = 0;
  for (std::size_t page = k_first_free_page; page < intact.size() / k_page_bytes; ++page) {
    base::Bytes bytes = intact;
    std::fill_n(&bytes[page * k_page_bytes + 100], 512, std::byte{0x55});
    const auto damaged = memory(bytes);
    SalvageRequest drop;
    drop.target = "/new";
    FindingList findings;
    must(kladde().salvage(*damaged, k_path, drop, findings));
    if (auto document = Document<Consoles>::open(*damaged, "/new")) {
      const Consoles left = must(document->root().get());
      const auto whole = std::ranges::count(left, console());
      salvaged += whole > 0 && whole < 150 ? 1 : 0;
    }
  }
  EXPECT_GT(salvaged, intact.size() / k_page_bytes / 2);
}

}  // namespace
}  // namespace varve::kladde::test::real_types
