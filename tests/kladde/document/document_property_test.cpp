// SPDX-License-Identifier: MIT OR Apache-2.0
// Whatever set() accepts, get() returns: random values of every supported type, some of them very
// deep or large, and some invalid. VARVE_TEST_SEED selects another first seed.
#include <gmock/gmock.h>

#include <filesystem>
#include <limits>
#include <random>

#include "kladde/format.hpp"
#include "tests/kladde/document/small_stack.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::property {

struct Weight {
  std::int64_t grams = 0;
  bool operator==(const Weight&) const = default;
};

}  // namespace varve::kladde::test::property

template <>
struct varve::kladde::StoredAs<varve::kladde::test::property::Weight> {
  static std::string store(const test::property::Weight& of) { return std::to_string(of.grams); }
  static test::property::Weight load(const std::string& text) { return {std::stoll(text)}; }
};

namespace varve::kladde::test::property {
namespace {

enum class Tide : std::int8_t { low = -1, slack = 0, high = 5 };
VARVE_KLADDE_ENUM(Tide, low, slack, high)

struct Void {
  VARVE_KLADDE_CHECKED_STRUCT(Void)
  bool operator==(const Void&) const = default;
};

// Nests through each kind of container that can.
struct Twig {
  std::string label;
  std::vector<Twig> listed;
  PackedVector<Twig> packed;
  std::map<bool, Twig> keyed;
  std::unique_ptr<Twig> next;
  VARVE_KLADDE_CHECKED_STRUCT(Twig, label, listed, packed, keyed, next)
  bool operator==(const Twig& other) const {
    return label == other.label && listed == other.listed && packed == other.packed &&
           keyed == other.keyed && (next && other.next ? *next == *other.next : next == other.next);
  }
};

using Scalars =
    std::tuple<bool, char, std::byte, std::int8_t, std::uint16_t, std::int32_t, char32_t,
               std::uint64_t, std::int64_t, float, double, Tide, std::chrono::sys_days>;

struct EveryKind {
  Scalars numbers;
  PackedVector<std::pair<Scalars, SmallString>> packed;
  SmallVector<std::optional<std::int16_t>> small;
  std::vector<std::string> texts;
  std::vector<double> raw;
  std::vector<bool> bits;
  std::deque<bool> flags;
  std::list<std::array<bool, 3>> triples;
  Bytes bytes;
  FixedBytes<300> fixed{};
  std::int16_t c_array[2]{};
  std::filesystem::path path;
  std::map<std::pair<std::string, Tide>, std::optional<std::optional<Weight>>> ordered;
  std::unordered_map<std::int32_t, std::variant<std::monostate, bool, Bytes, Void>> hashed;
  std::set<std::chrono::milliseconds> times;
  std::unordered_set<std::string> tags;
  VARVE_KLADDE_CHECKED_STRUCT(EveryKind, numbers, packed, small, texts, raw, bits, flags, triples,
                              bytes, fixed, c_array, path, ordered, hashed, times, tags)
  bool operator==(const EveryKind&) const = default;
};

struct Sample {
  EveryKind flat;
  Twig tree;
  std::unique_ptr<Void> nothing;
  VARVE_KLADDE_CHECKED_STRUCT(Sample, flat, tree, nothing)
  bool operator==(const Sample& other) const {
    return flat == other.flat && tree == other.tree && !nothing == !other.nothing;
  }
};

class Generator {
 public:
  explicit Generator(std::uint64_t seed) : random_(seed), may_spoil_(below(4) == 0) {}
  bool is_spoilt() const { return is_spoilt_; }

  void fill(Sample& sample) {
    fill(sample.flat);
    sample.nothing = below(2) == 0 ? nullptr : std::make_unique<Void>();
    constexpr std::array<std::size_t, 6> k_depths{0, 3, 17, 256, 257, 1200};
    const std::size_t only_way = below(8);
    Twig* last = &sample.tree;
    for (std::size_t depth = k_depths[below(k_depths.size())]; depth > 0; --depth) {
      const std::size_t way = only_way < 4 ? only_way : below(4);
      last = way == 0   ? &last->listed.emplace_back()
             : way == 1 ? &last->packed.emplace_back()
             : way == 2 ? &last->keyed[below(2) == 0]
                        : (last->next = std::make_unique<Twig>()).get();
    }
    fill(last->label);
    if (may_spoil_ && !is_spoilt_) {
      last->label += '\xff';
      is_spoilt_ = true;
    }
  }

 private:
  std::size_t below(std::size_t bound) { return random_() % bound; }
  // Around the sizes at which the encoding changes. Only outermost containers are large.
  std::size_t length() {
    constexpr std::array<std::size_t, 12> k_lengths{0, 0, 1, 2, 3, 5, 63, 65, 129, 257, 1100, 4200};
    return k_lengths[below(depth_ == 0 ? k_lengths.size() : below(50) == 0 ? 10 : 6)];
  }

  template <class T>
  void fill_number(T& value) {
    using Limits = std::numeric_limits<T>;
    if constexpr (std::same_as<T, std::byte>) {
      value = static_cast<T>(random_());
    } else {
      value = std::array<T, 6>{Limits::lowest(),          Limits::max(),
                               Limits::infinity(),        Limits::denorm_min(),
                               static_cast<T>(random_()), static_cast<T>(below(300))}[below(6)];
    }
  }

  template <class C>
  void fill_container(C& all) {
    std::size_t count = length();
    ++depth_;
    for (; count > 0; --count) {
      if constexpr (detail::Text<C>) {
        all += std::array<std::string_view, 4>{"a", {"\0", 1}, "\u00e9", "\U0010ffff"}[below(4)];
      } else if constexpr (detail::Map<C>) {
        fill(all[made<typename C::key_type>()]);
      } else {
        all.insert(all.end(), made<typename C::value_type>());
      }
    }
    --depth_;
  }

  template <class T>
  T made() {
    T value{};
    fill(value);
    return value;
  }

  template <class T>
  void fill(T& value) {
    const auto fill_each = [&](auto&... part) { (this->fill(part), ...); };
    if constexpr (std::same_as<T, Tide>) {
      const bool spoils = may_spoil_ && depth_ == 0 && below(2) == 0;
      is_spoilt_ = is_spoilt_ || spoils;
      value = spoils ? Tide{1} : below(2) == 0 ? Tide::low : Tide::high;
    } else if constexpr (detail::Scalar<T>) {
      fill_number(value);
    } else if constexpr (detail::Time<T>) {
      value = std::bit_cast<T>(made<typename T::rep>());
    } else if constexpr (std::same_as<T, Weight>) {
      fill(value.grams);
    } else if constexpr (detail::Path<T>) {
      value = "\xff//" + made<std::string>();
    } else if constexpr (detail::Struct<T>) {
      std::apply(fill_each, value.kladde_fields());
    } else if constexpr (detail::Tuple<T>) {
      std::apply(fill_each, value);
    } else if constexpr (detail::is_array<T> || detail::is_fixed_bytes<T>) {
      std::ranges::for_each(value, fill_each);
    } else if constexpr (detail::is_instance<T, std::optional>) {
      below(3) == 0 ? value.reset() : fill(value.emplace());
    } else if constexpr (detail::is_instance<T, std::variant>) {
      value = std::array{T(), T(false), T(Bytes()), T(Void())}[below(4)];
      std::visit(fill_each, value);
    } else if constexpr (!std::same_as<T, std::monostate>) {
      fill_container(value);
    }
  }

  std::mt19937_64 random_;
  bool may_spoil_;
  bool is_spoilt_ = false;
  unsigned depth_ = 0;
};

// The values are compared and destroyed on the caller's stack, because both recurse.
void expect_value(Document<Sample>& document, const Sample& saved) {
  Result<Sample> loaded;
  on_small_stack([&] { loaded = document.root().get(); });
  ASSERT_TRUE(loaded) << loaded.error().text();
  EXPECT_TRUE(*loaded == saved);
}

TEST(DocumentProperty, EachValueIsRefusedOrComesBackEqual) {
  const std::uint64_t first = varve::test::from_environment("VARVE_TEST_SEED", 1);
  const std::uint64_t count = std::getenv("VARVE_TEST_FULL") != nullptr ? 1000 : 24;
  io::SimulatedFileSystem files({nullptr, false});
  Sample saved;
  for (std::uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const StoreOptions options{.journal_budget_pages = seed % 2 == 0 ? 1024U : 8U};
    auto document = must(Document<Sample>::open_evolving(files, k_path, {}, options));
    expect_value(document, saved);
    Generator generator(seed);
    Sample sample;
    generator.fill(sample);
    Result<void> done;
    on_small_stack([&] { done = document.root().set(sample); });
    ASSERT_EQ(done.has_value(), !generator.is_spoilt());
    if (done) {
      saved = std::move(sample);
    } else {
      EXPECT_THAT(done.error().message,
                  ::testing::AnyOf(::testing::StartsWith("/flat/numbers/11: "),
                                   ::testing::StartsWith("/tree/")));
      EXPECT_LT(done.error().message.size(), 500U);
    }
    expect_value(document, saved);
    if (seed % 3 != 0) {
      must(document.close());
    }
    FindingList findings;
    must(must(format().open(files, k_path, {}))->verify({}, findings));
    for (const Finding& finding : findings.findings()) {
      EXPECT_TRUE(finding.code == word::unreached || finding.code == word::unproven_tail)
          << finding.message;
    }
  }
  auto document = must(Document<Sample>::open(files, k_path));
  expect_value(document, saved);
}

}  // namespace
}  // namespace varve::kladde::test::property
