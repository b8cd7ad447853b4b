// SPDX-License-Identifier: MIT OR Apache-2.0
// How C++ types are stored in a kladde document (kladde_document.hpp). Programs need only
// VARVE_KLADDE_STRUCT from this header; the namespace `detail` is not a stable interface.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "varve/kladde.hpp"
#include "varve/kladde_types.hpp"
#include "varve/result.hpp"

// Makes a struct storable. Write it inside the struct, after the fields that it lists:
//
//   struct Note {
//     std::string title;
//     std::vector<std::string> lines;
//     VARVE_KLADDE_STRUCT(Note, title, lines)
//   };
//
// The names, order and types of the fields determine the file's fingerprint.
#define VARVE_KLADDE_STRUCT(Name, ...)                            \
  static constexpr const char* kladde_name = #Name;               \
  static constexpr const char* kladde_field_names = #__VA_ARGS__; \
  auto kladde_fields() { return std::tie(__VA_ARGS__); }          \
  auto kladde_fields() const { return std::tie(__VA_ARGS__); }

namespace varve::kladde::detail {

static_assert(std::endian::native == std::endian::little);

// The allocations of an open document.
class Heap;

// Makes an allocation in the open transaction and stores its id at `pointer`; 0 for no bytes.
Result<void> allocate(Heap& heap, std::vector<std::byte> bytes, std::byte* pointer);
// As allocate(); fails if the text is not UTF-8.
Result<void> allocate_text(Heap& heap, std::string_view text, std::byte* pointer);
// The bytes that the pointer stored at `pointer` leads to.
std::span<const std::byte> target(const Heap& heap, const std::byte* pointer);
// Appends a descriptor that has one reference; returns its index.
std::uint32_t add_wrapper(TypeTable& table, TypeKind kind, std::uint32_t inner);
// Splits "a, b" into fields of these types.
std::vector<TypeField> name_fields(std::string_view names, std::span<const std::uint32_t> types);

// Containers nested deeper than this are reached through references, not read in one piece.
inline constexpr unsigned k_max_decoded_depth = 256;

// A specialisation has:
//   size                       bytes of the fixed encoding
//   describe(Descriptors&)     the type's descriptor
//   encode(heap, value, out)   writes `size` bytes and allocates what the value owns
//   decode(heap, in, value, depth)   false if the value nests too deeply
template <class T>
struct Codec;

// Collects the descriptor table of a type, which may contain itself.
struct Descriptors {
  TypeTable table;
  std::map<const void*, std::uint32_t> known;

  template <class T>
  std::uint32_t index_of() {
    static char tag = 0;
    const auto index = static_cast<std::uint32_t>(table.size());
    if (const auto [entry, fresh] = known.try_emplace(&tag, index); !fresh) {
      return entry->second;
    }
    table.emplace_back();
    Type type = Codec<T>::describe(*this);
    table[index] = std::move(type);
    return index;
  }
  static Type pointer_to(std::uint32_t content) {
    Type type;
    type.kind = TypeKind::pointer;
    type.references = {content};
    return type;
  }
};

template <class T>
concept Scalar = std::is_arithmetic_v<T> && sizeof(T) <= 8 && !std::is_same_v<T, char>;
template <class T>
concept Struct = requires { T::kladde_field_names; };
template <class T>
concept Map = requires { typename T::mapped_type; };

template <Scalar T>
struct Codec<T> {
  static constexpr std::size_t size = sizeof(T);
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
  static Result<void> encode(Heap&, const T& value, std::byte* out) {
    std::memcpy(out, &value, size);
    return {};
  }
  static bool decode(const Heap&, const std::byte* in, T& value, unsigned) {
    std::memcpy(&value, in, size);
    return true;
  }
};

template <>
struct Codec<std::string> {
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    const auto character = static_cast<std::uint32_t>(all.table.size());
    all.table.emplace_back().primitive = Primitive::character;
    const std::uint32_t text = add_wrapper(all.table, TypeKind::sequence, character);
    return Descriptors::pointer_to(add_wrapper(all.table, TypeKind::packed, text));
  }
  static Result<void> encode(Heap& heap, const std::string& value, std::byte* out) {
    return allocate_text(heap, value, out);
  }
  static bool decode(const Heap& heap, const std::byte* in, std::string& value, unsigned) {
    const auto bytes = target(heap, in);
    value = std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size());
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

template <class T>
struct Codec<std::vector<T>> {
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    static_assert(!looks_like_slot<T>(), "the fields live, key, value are reserved for maps");
    const std::uint32_t element = all.index_of<T>();
    return Descriptors::pointer_to(add_wrapper(all.table, TypeKind::sequence, element));
  }
  static Result<void> encode(Heap& heap, const std::vector<T>& value, std::byte* out) {
    std::vector<std::byte> bytes(value.size() * Codec<T>::size);
    for (std::size_t i = 0; i < value.size(); ++i) {
      VARVE_TRY(Codec<T>::encode(heap, value[i], bytes.data() + i * Codec<T>::size));
    }
    return allocate(heap, std::move(bytes), out);
  }
  static bool decode(const Heap& heap, const std::byte* in, std::vector<T>& value, unsigned depth) {
    const auto bytes = target(heap, in);
    value.clear();
    value.reserve(bytes.size() / Codec<T>::size);
    for (std::size_t at = 0; at < bytes.size(); at += Codec<T>::size) {
      T element{};
      if (depth == k_max_decoded_depth ||
          !Codec<T>::decode(heap, bytes.data() + at, element, depth + 1)) {
        return false;
      }
      value.push_back(std::move(element));
    }
    return true;
  }
};

// One slot of a map: the live flag, the key, the value.
template <class K, class V>
struct SlotCodec {
  static_assert((Scalar<K> && std::is_integral_v<K>) || std::is_same_v<K, std::string>,
                "the key of a map is an integer or a string");
  static constexpr std::size_t value_offset = 1 + Codec<K>::size;
  static constexpr std::size_t size = value_offset + Codec<V>::size;
  static Result<void> encode(Heap& heap, const K& key, const V& value, std::byte* out) {
    out[0] = std::byte{1};
    VARVE_TRY(Codec<K>::encode(heap, key, out + 1));
    return Codec<V>::encode(heap, value, out + value_offset);
  }
};

template <Map M>
struct Codec<M> {
  using K = typename M::key_type;
  using V = typename M::mapped_type;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    Type slot;
    slot.kind = TypeKind::structure;
    slot.name = "Slot";
    slot.fields = name_fields(
        "live, key, value", std::array{all.index_of<bool>(), all.index_of<K>(), all.index_of<V>()});
    const auto element = static_cast<std::uint32_t>(all.table.size());
    all.table.push_back(std::move(slot));
    return Descriptors::pointer_to(add_wrapper(all.table, TypeKind::sequence, element));
  }
  static Result<void> encode(Heap& heap, const M& value, std::byte* out) {
    using Slot = SlotCodec<K, V>;
    std::vector<std::byte> bytes(value.size() * Slot::size);
    std::byte* next = bytes.data();
    for (const auto& [key, mapped] : value) {
      VARVE_TRY(Slot::encode(heap, key, mapped, next));
      next += Slot::size;
    }
    return allocate(heap, std::move(bytes), out);
  }
  static bool decode(const Heap& heap, const std::byte* in, M& value, unsigned depth) {
    using Slot = SlotCodec<K, V>;
    const auto bytes = target(heap, in);
    value.clear();
    for (std::size_t at = 0; at < bytes.size(); at += Slot::size) {
      K key{};
      if (bytes[at] != std::byte{0} &&
          (depth == k_max_decoded_depth || !Codec<K>::decode(heap, &bytes[at + 1], key, depth) ||
           !Codec<V>::decode(heap, &bytes[at + Slot::value_offset], value[key], depth + 1))) {
        return false;
      }
    }
    return true;
  }
};

template <class Tuple>
struct FieldList;
template <class... F>
struct FieldList<std::tuple<F&...>> {
  static constexpr std::size_t size = (Codec<F>::size + ...);
  static auto indices(Descriptors& all) { return std::array{all.index_of<F>()...}; }
  static Result<void> encode(Heap& heap, std::byte* out, const F&... fields) {
    Result<void> done;
    ((done = done ? Codec<F>::encode(heap, fields, out) : done, out += Codec<F>::size), ...);
    return done;
  }
  static bool decode(const Heap& heap, const std::byte* in, unsigned depth, F&... fields) {
    return (Codec<F>::decode(heap, std::exchange(in, in + Codec<F>::size), fields, depth) && ...);
  }
};

template <Struct T>
struct Codec<T> {
  using Fields = FieldList<decltype(std::declval<T&>().kladde_fields())>;
  static constexpr std::size_t size = Fields::size;
  static Type describe(Descriptors& all) {
    Type type;
    type.kind = TypeKind::structure;
    type.name = T::kladde_name;
    type.fields = name_fields(T::kladde_field_names, Fields::indices(all));
    return type;
  }
  static Result<void> encode(Heap& heap, const T& value, std::byte* out) {
    return std::apply([&](const auto&... fields) { return Fields::encode(heap, out, fields...); },
                      value.kladde_fields());
  }
  static bool decode(const Heap& heap, const std::byte* in, T& value, unsigned depth) {
    return std::apply([&](auto&... fields) { return Fields::decode(heap, in, depth, fields...); },
                      value.kladde_fields());
  }
  // The position of a member among the stored fields; their number if it is not stored.
  template <class M>
  static std::size_t position_of(M T::* member) {
    static const T sample{};
    const void* const wanted = &(sample.*member);
    std::size_t position = 0;
    std::apply(
        [&](const auto&... fields) { (void)((&fields == wanted || ++position == 0) || ...); },
        sample.kladde_fields());
    return position;
  }
};

}  // namespace varve::kladde::detail
