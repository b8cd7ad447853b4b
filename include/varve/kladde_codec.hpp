// SPDX-License-Identifier: MIT OR Apache-2.0
// How C++ types are stored in a kladde document (kladde_document.hpp). The namespace `detail` is
// not a stable interface.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>
#include <vector>

#include "varve/cxx23.hpp"
#include "varve/kladde.hpp"
#include "varve/kladde_changes.hpp"
#include "varve/kladde_checks.hpp"
#include "varve/kladde_types.hpp"
#include "varve/result.hpp"

// Makes a struct storable. Write it inside the struct, after the fields that it lists:
//
//   struct Note {
//     std::string title;
//     std::vector<std::string> lines;
//     VARVE_KLADDE_CHECKED_STRUCT(Note, title, lines)
//   };
//
// The names, order and types of the fields determine the file's fingerprint. It does not compile
// unless it lists every member. That includes inherited ones, for which the struct and its bases
// must be aggregates.
// clang-format off
#define VARVE_KLADDE_CHECKED_STRUCT(Name, ...)                                                 \
  VARVE_KLADDE_STRUCT(Name, __VA_ARGS__)                                                       \
  [[maybe_unused]] void kladde_is_checked() {}                                                 \
  static void kladde_every_member_must_be_listed([[maybe_unused]] const Name& kladde_all) {    \
    static_assert(std::is_empty_v<Name> __VA_OPT__(|| true), "every member must be listed");   \
    _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wshadow\"")              \
    __VA_OPT__(::varve::kladde::detail::bind_members(kladde_all, [](const auto& kladde_each) { \
      [[maybe_unused]] const auto& [__VA_ARGS__] = kladde_each;                                \
    });)                                                                                       \
    _Pragma("GCC diagnostic pop")                                                              \
  }
// clang-format on

// The same, with the same bytes in the file, for a struct with members that are not stored. A
// member that is not listed has its default value after reading.
#define VARVE_KLADDE_STRUCT(Name, ...)                            \
  static constexpr const char* kladde_name = #Name;               \
  static constexpr const char* kladde_field_names = #__VA_ARGS__; \
  auto kladde_fields() { return std::tie(__VA_ARGS__); }          \
  auto kladde_fields() const { return std::tie(__VA_ARGS__); }

// Makes an enum storable. Write it in the enum's namespace:
//
//   enum class Color : std::uint8_t { red, green };
//   VARVE_KLADDE_ENUM(Color, red, green)
//
// The enum's size and the names and values that are listed determine the file's fingerprint. The
// compiler warns about an enumerator that is not listed, and storing it fails.
#define VARVE_KLADDE_ENUM(Name, ...)                                           \
  VARVE_KLADDE_SWITCH(Name, __VA_ARGS__)                                       \
  [[maybe_unused]] constexpr auto kladde_enumerators(Name) {                   \
    using enum Name;                                                           \
    return std::tuple(std::string_view(#Name), std::string_view(#__VA_ARGS__), \
                      std::array{__VA_ARGS__});                                \
  }

namespace varve::kladde {

// A vector whose elements are stored without padding and with integers as varints. A change of an
// element's size moves those after it, and the first access to an element reads those before it.
template <class T>
struct PackedVector : std::vector<T> {
  using std::vector<T>::vector;
};

// A packed vector that is stored in place up to 128 bytes, and again below 64. Its size varies, so
// it may be part of the root, a PackedVector or a SmallVector, but not of a std::vector or a map.
template <class T>
struct SmallVector : std::vector<T> {
  using std::vector<T>::vector;
};

// A byte string: a value, or the key of a map. std::vector<std::uint8_t> is stored alike.
using Bytes = std::vector<std::byte>;

// A string that is stored as a SmallVector is.
struct SmallString : std::string {
  using std::string::string;
  SmallString() = default;
  SmallString(std::string text) : std::string(std::move(text)) {}
};

}  // namespace varve::kladde

namespace varve::kladde::detail {

static_assert(std::endian::native == std::endian::little);

// The allocations of an open document.
class Heap;

// Where a value is encoded to: the end of `bytes`. What it owns is allocated in `heap`.
struct Output {
  Heap& heap;
  std::vector<std::byte>& bytes;
  bool packed;
};

// Where a value is decoded from. The bytes were validated when the document was opened.
struct Input {
  const Heap* heap;
  const std::byte* at;
  bool packed;
  unsigned depth;  // the number of containers around the value
};

// Containers nested deeper than this are reached through references, not read in one piece.
inline constexpr unsigned k_max_decoded_depth = 256;

// How a container stores its elements.
enum class Layout : std::uint8_t { slotted, packed, small };

// An unsigned number: `width` bytes, or a varint in a packed place.
void put_number(Output& out, std::uint64_t value, std::size_t width);
std::uint64_t take_number(Input& in, std::size_t width);
// A container with these encoded elements.
VARVE_NODISCARD Result<void> put_content(Output& out, Layout layout,
                                         std::span<const std::byte> content);
std::span<const std::byte> take_content(Input& in, Layout layout);
// As put_content(); fails if the text is not UTF-8.
VARVE_NODISCARD Result<void> put_utf8(Output& out, Layout layout, std::string_view text);
std::unexpected<Error> unlisted_enumerator(std::string_view enum_name, const std::string& number);
// Whether equal maps must have equal encodings, whatever their order of iteration.
bool sorts_maps(const Heap& heap);

// Contains the compiler's spelling of T, with its namespaces.
template <class T>
const char* spelling_of() {
  return __PRETTY_FUNCTION__;
}

// Collects the descriptor table of a type, which may contain itself.
struct Descriptors {
  TypeTable table;
  std::map<const void*, std::uint32_t> known;
  // Of the alternatives of each std::variant, by its index.
  std::map<std::uint32_t, std::vector<const char*>> spellings;

  // The key of a type in `known`.
  template <class T>
  static const void* tag_of() {
    static char tag = 0;
    return &tag;
  }
  template <class T>
  std::uint32_t index_of();
  std::uint32_t add(Type type);
  // The table as a file stores it.
  TypeTable finish() &&;
  Type container_of(std::uint32_t element, Layout layout);
  // `names` are separated by commas.
  static Type struct_of(std::string_view name, std::string_view names,
                        std::span<const std::uint32_t> types);
  // A struct with the fields "0", "1" and so on.
  static Type tuple_of(std::string_view name, std::span<const std::uint32_t> types);
  // A struct with one field that is named after the unit, `numerator` / `denominator` seconds.
  static Type time_of(bool is_point, std::intmax_t numerator, std::intmax_t denominator,
                      std::uint32_t count);
  static Type enum_of(std::string_view name, std::size_t width, std::string_view names,
                      std::span<const std::uint64_t> values);
  // A struct with the field "0", for a variant that is no struct. Without a `kind`, it is named
  // after the primitive, struct or enum at `type`. Otherwise its name includes those of the `held`
  // types, as in "Vec<Credit>", so that the fingerprint tells it from a "Vec<Debit>".
  Type alternative_of(std::string_view kind, std::span<const std::string_view> held,
                      std::uint32_t type) const;
  // An enum with one variant per struct, numbered from 0.
  static Type union_of(std::string_view name, std::size_t width, std::span<const Type> structs);
};

// A specialisation has:
//   fixed                    whether the type has a fixed encoding
//   size                     the bytes of that encoding
//   describe(Descriptors&)   the type's descriptor
//   encode(out, value)
//   decode(in, value)        false if the value nests too deeply
template <class T>
struct Codec {
  // These keep the compiler from adding other errors to the one below.
  static constexpr bool fixed = true;
  static constexpr std::size_t size = 1;
  static Result<void> encode(Output&, const T&) { return {}; }
  static bool decode(Input&, T&) { return true; }
  static Type describe(Descriptors&) {
    static_assert(sizeof(T) == 0,
                  "a kladde document cannot store this type: declare a struct with "
                  "VARVE_KLADDE_CHECKED_STRUCT or an enum with VARVE_KLADDE_ENUM, or use a type "
                  "that varve/kladde_document.hpp lists");
    return {};
  }
};

template <class T>
std::uint32_t Descriptors::index_of() {
  const auto index = static_cast<std::uint32_t>(table.size());
  if (const auto [entry, fresh] = known.try_emplace(tag_of<T>(), index); !fresh) {
    return entry->second;
  }
  table.emplace_back();
  Type type = Codec<T>::describe(*this);
  table[index] = std::move(type);
  return index;
}

template <class T, template <class...> class Template>
inline constexpr bool is_instance = false;
template <template <class...> class Template, class... A>
inline constexpr bool is_instance<Template<A...>, Template> = true;

template <class T>
concept Scalar = (std::is_arithmetic_v<T> && sizeof(T) <= 8 && !std::is_same_v<T, char>) ||
                 std::is_same_v<T, std::byte>;
template <class T>
concept ByteString = std::same_as<T, Bytes> || std::same_as<T, std::vector<std::uint8_t>>;
template <class T>
concept Enum = std::is_enum_v<T> && requires(T value) { kladde_enumerators(value); };
template <class T>
concept Struct = requires { T::kladde_field_names; };
template <class T>
concept Text = std::same_as<T, std::string> || std::same_as<T, SmallString>;
template <class T>
concept Vector = std::derived_from<T, std::vector<typename T::value_type>> ||
                 std::same_as<T, std::deque<typename T::value_type>>;
template <class T>
concept Map = requires { typename T::mapped_type; };
template <class T>
concept Set = is_instance<T, std::set> || is_instance<T, std::unordered_set>;
// Other clocks count from an instant that may differ in the next run.
template <class T>
concept Time =
    Scalar<typename T::rep> && (is_instance<T, std::chrono::duration> ||
                                std::same_as<T, std::chrono::sys_time<typename T::duration>>);
template <class T>
inline constexpr bool is_integer_array = false;
template <class T, std::size_t N>
inline constexpr bool is_integer_array<std::array<T, N>> =
    N > 0 && Scalar<T> && !std::is_floating_point_v<T>;
template <class T>
concept Key =
    (Scalar<T> && std::is_integral_v<T>) || std::same_as<T, std::string> || ByteString<T> ||
    is_integer_array<T> || Enum<T> || (Time<T> && std::is_integral_v<typename T::rep>);

template <class T>
inline constexpr Layout layout_of = Layout::slotted;
template <class T>
inline constexpr Layout layout_of<PackedVector<T>> = Layout::packed;
template <class T>
inline constexpr Layout layout_of<SmallVector<T>> = Layout::small;

template <Scalar T>
struct Codec<T> {
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(T);
  static constexpr bool has_varint = std::is_integral_v<T> && size > 1;
  static Type describe(Descriptors&) {
    Type type;
    if constexpr (std::is_same_v<T, bool>) {
      type.primitive = Primitive::boolean;
    } else if constexpr (std::is_floating_point_v<T>) {
      type.primitive = size == 4 ? Primitive::f32 : Primitive::f64;
    } else {
      type.primitive =
          static_cast<Primitive>(std::countr_zero(size) + (std::is_signed_v<T> ? 4 : 0));
    }
    return type;
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    if constexpr (has_varint) {
      auto number = static_cast<std::uint64_t>(value);
      if (std::is_signed_v<T> && out.packed) {
        number = (number << 1) ^ (0 - (number >> 63));
      }
      put_number(out, number, size);
    } else {
      const auto bytes = std::as_bytes(std::span(&value, 1));
      out.bytes.insert(out.bytes.end(), bytes.begin(), bytes.end());
    }
    return {};
  }
  static bool decode(Input& in, T& value) {
    if constexpr (has_varint) {
      if (in.packed) {
        const std::uint64_t number = take_number(in, size);
        value = static_cast<T>(std::is_signed_v<T> ? (number >> 1) ^ (0 - (number & 1)) : number);
        return true;
      }
    }
    std::memcpy(&value, std::exchange(in.at, in.at + size), size);
    return true;
  }
};

template <Enum T>
struct Codec<T> {
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(T);
  static constexpr auto listed = kladde_enumerators(T{});
  static std::uint64_t number_of(T value) { return static_cast<std::make_unsigned_t<T>>(value); }
  static Type describe(Descriptors&) {
    check_enum<T>();
    std::vector<std::uint64_t> numbers(std::get<2>(listed).size());
    std::ranges::transform(std::get<2>(listed), numbers.begin(), number_of);
    return Descriptors::enum_of(std::get<0>(listed), size, std::get<1>(listed), numbers);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    if (std::ranges::count(std::get<2>(listed), value) == 0) {
      return unlisted_enumerator(std::get<0>(listed), std::to_string(+std::to_underlying(value)));
    }
    put_number(out, number_of(value), size);
    return {};
  }
  static bool decode(Input& in, T& value) {
    value = static_cast<T>(static_cast<std::underlying_type_t<T>>(take_number(in, size)));
    return true;
  }
};

template <Text T>
struct Codec<T> {
  static constexpr bool fixed = std::same_as<T, std::string>;
  static constexpr std::size_t size = sizeof(Id);
  static constexpr Layout layout = fixed ? Layout::packed : Layout::small;
  static Type describe(Descriptors& all) {
    Type character;
    character.primitive = Primitive::character;
    return all.container_of(all.add(std::move(character)), layout);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    return put_utf8(out, layout, value);
  }
  static bool decode(Input& in, T& value) {
    const auto bytes = take_content(in, layout);
    value.assign(std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
    return true;
  }
};

// Whether readers would take a vector of T for a map and skip its elements that are not live.
template <class T>
constexpr bool looks_like_slot() {
  if constexpr (Struct<T>) {
    std::string_view rest = "live,key,value";
    for (const char c : std::string_view(T::kladde_field_names)) {
      if (c != ' ' && !rest.starts_with(c)) {
        return false;
      }
      rest.remove_prefix(c != ' ' ? 1 : 0);
    }
    return rest.empty();
  } else {
    return false;
  }
}

template <Vector V>
struct Codec<V> {
  using T = typename V::value_type;
  static constexpr Layout layout = layout_of<V>;
  static constexpr bool fixed = layout != Layout::small;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    static_assert(!looks_like_slot<T>(), "the fields live, key, value are reserved for maps");
    static_assert(Codec<T>::size > 0, "a vector cannot count elements that have no bytes");
    static_assert(Codec<T>::fixed || layout != Layout::slotted,
                  "elements that contain small strings or small vectors need a PackedVector");
    if constexpr (!is_instance<V, std::deque>) {
      check_derived_container<V, std::vector<T>>();
    }
    return all.container_of(all.index_of<T>(), layout);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const V& value) {
    if constexpr (ByteString<V>) {
      return put_content(out, layout, std::as_bytes(std::span(value)));
    }
    std::vector<std::byte> content;
    Output inner{out.heap, content, layout != Layout::slotted};
    for (std::size_t i = 0; i < value.size(); ++i) {
      VARVE_TRY(Codec<T>::encode(inner, value[i]));
    }
    return put_content(out, layout, content);
  }
  static bool decode(Input& in, V& value) {
    const auto content = take_content(in, layout);
    if constexpr (ByteString<V>) {
      const auto* const first = reinterpret_cast<const T*>(content.data());
      value.assign(first, first + content.size());
      return true;
    }
    Input inner{in.heap, content.data(), layout != Layout::slotted, in.depth + 1};
    value.clear();
    while (inner.at != content.data() + content.size()) {
      T element{};
      if (in.depth == k_max_decoded_depth || !Codec<T>::decode(inner, element)) {
        return false;
      }
      value.push_back(std::move(element));
    }
    return true;
  }
};

// A map is a vector of slots: the live flag, the key, the value.
template <Map M>
struct Codec<M> {
  using K = typename M::key_type;
  using V = typename M::mapped_type;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    static_assert(Key<K>,
                  "the key of a map or a set is an integer, an enum, a time, a std::string, a byte "
                  "string, or a std::array of bytes or integers");
    static_assert(Codec<V>::fixed, "the value of a map cannot contain small strings or vectors");
    check_keyed_container<M>();
    const std::array types{all.index_of<bool>(), all.index_of<K>(), all.index_of<V>()};
    return all.container_of(all.add(Descriptors::struct_of("Slot", "live, key, value", types)),
                            Layout::slotted);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const M& value) {
    std::vector<std::byte> content;
    Output inner{out.heap, content, false};
    const auto put_slot = [&](const K& key, const V& mapped) -> Result<void> {
      content.push_back(std::byte{1});
      VARVE_TRY(Codec<K>::encode(inner, key));
      return Codec<V>::encode(inner, mapped);
    };
    std::map<K, const V*> sorted;
    const bool sorts = sorts_maps(out.heap);
    for (const auto& [key, mapped] : value) {
      if (sorts) {
        sorted.emplace(key, &mapped);
      } else {
        VARVE_TRY(put_slot(key, mapped));
      }
    }
    for (const auto& [key, mapped] : sorted) {
      VARVE_TRY(put_slot(key, *mapped));
    }
    return put_content(out, Layout::slotted, content);
  }
  static bool decode(Input& in, M& value) {
    const auto content = take_content(in, Layout::slotted);
    value.clear();
    for (std::size_t at = 0; at < content.size(); at += 1 + Codec<K>::size + Codec<V>::size) {
      Input inner{in.heap, content.data() + at + 1, false, in.depth + 1};
      K key{};
      if (content[at] != std::byte{0} &&
          (in.depth == k_max_decoded_depth || !Codec<K>::decode(inner, key) ||
           !Codec<V>::decode(inner, entry_for(value, key)))) {
        return false;
      }
    }
    return true;
  }

 private:
  static V& entry_for(M& map, K& key) {
    if constexpr (requires { map[key]; }) {
      return map[key];
    } else {
      return map.emplace(key, V{})->second;  // a multimap
    }
  }
};

template <class Tuple>
struct FieldList;
template <class... F>
struct FieldList<std::tuple<F&...>> {
  static constexpr bool fixed = (Codec<F>::fixed && ...);
  static constexpr std::size_t size = (Codec<F>::size + ... + 0);
  static std::array<std::uint32_t, sizeof...(F)> indices([[maybe_unused]] Descriptors& all) {
    return {all.index_of<F>()...};
  }
  VARVE_NODISCARD static Result<void> encode([[maybe_unused]] Output& out, const F&... fields) {
    Result<void> done;
    (void)((done = Codec<F>::encode(out, fields)).has_value() && ...);
    return done;
  }
  static bool decode([[maybe_unused]] Input& in, F&... fields) {
    return (Codec<F>::decode(in, fields) && ...);
  }
};

template <Struct T>
struct Codec<T> {
  using Fields = FieldList<decltype(std::declval<T&>().kladde_fields())>;
  static constexpr bool fixed = Fields::fixed;
  static constexpr std::size_t size = Fields::size;
  static Type describe(Descriptors& all) {
    check_struct<T>();
    return Descriptors::struct_of(T::kladde_name, T::kladde_field_names, Fields::indices(all));
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    return std::apply([&](const auto&... fields) { return Fields::encode(out, fields...); },
                      value.kladde_fields());
  }
  static bool decode(Input& in, T& value) {
    return std::apply([&](auto&... fields) { return Fields::decode(in, fields...); },
                      value.kladde_fields());
  }
  // The position of a member among the stored fields; their number if it is not stored.
  template <class M, class Owner>
  static std::size_t position_of(M Owner::* member) {
    static const T sample{};
    const void* const wanted = &(sample.*member);
    std::size_t position = 0;
    // The types are compared too, because an empty member may share its address with another.
    std::apply(
        [&]<class... F>(const F&... fields) {
          (void)(((std::is_same_v<const F, const M> && &fields == wanted) || ++position == 0) ||
                 ...);
        },
        sample.kladde_fields());
    return position;
  }
};

}  // namespace varve::kladde::detail
