// SPDX-License-Identifier: MIT OR Apache-2.0
// How C++ types are stored in a kladde document (kladde_document.hpp). The namespace `detail` is
// not a stable interface.
#pragma once

#include <algorithm>
#include <optional>
#include <tuple>
#include <variant>

#include "varve/kladde_changes.hpp"
#include "varve/kladde_checks.hpp"
#include "varve/kladde_codec_keyed.hpp"
#include "varve/kladde_declare.hpp"
#include "varve/kladde_encoding.hpp"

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
// The enum's size and the names and values that are listed determine the file's fingerprint. It
// does not compile unless it lists every enumerator. With VARVE_KLADDE_ALLOW, storing one that is
// not listed fails instead.
#define VARVE_KLADDE_ENUM(Name, ...)                                           \
  VARVE_KLADDE_SWITCH(Name, __VA_ARGS__)                                       \
  [[maybe_unused]] constexpr auto kladde_enumerators(Name) {                   \
    using enum Name;                                                           \
    return std::tuple(std::string_view(#Name), std::string_view(#__VA_ARGS__), \
                      std::array{__VA_ARGS__});                                \
  }

namespace varve::kladde::detail {

template <class T>
inline constexpr Layout layout_of = Layout::slotted;
template <class T>
inline constexpr Layout layout_of<PackedVector<T>> = Layout::packed;
template <class T>
inline constexpr Layout layout_of<SmallVector<T>> = Layout::small;

// The merge() of a type that owns no allocation.
template <class T>
struct LeafCodec {
  using Merged = T;
  static Result<void> merge(Output& out, Former& old, std::uint32_t, const T& value) {
    T passed{};
    Codec<T>::decode(old, passed);
    return Codec<T>::encode(out, value);
  }
};

// A char is stored as an unsigned byte on every platform. Any byte but 0 is a true bool, since
// files of earlier releases may have one.
template <Scalar T>
struct Codec<T> : LeafCodec<T> {
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(T);
  static constexpr bool has_varint = std::is_integral_v<T> && size > 1;
  static Type describe(Descriptors&) {
    Type type;
    if constexpr (std::is_same_v<T, bool>) {
      type.primitive = Primitive::boolean;
    } else if constexpr (std::is_same_v<T, char>) {
      type = Descriptors::char_of();
    } else if constexpr (std::is_floating_point_v<T>) {
      type.primitive = size == 4 ? Primitive::f32 : Primitive::f64;
    } else {
      type.primitive =
          static_cast<Primitive>(std::countr_zero(size) + (std::is_signed_v<T> ? 4 : 0));
    }
    return type;
  }
  static Result<void> encode(Output& out, const T& value) {
    if constexpr (has_varint) {
      if (out.packed) {
        const auto number = static_cast<std::uint64_t>(value);
        put_number(out, std::is_signed_v<T> ? (number << 1) ^ (0 - (number >> 63)) : number, size);
        return {};
      }
    }
    if constexpr (std::is_same_v<T, bool>) {
      put_bools(out, &value, 1);
    } else {
      put_bytes(out, &value, size);
    }
    return {};
  }
  static bool decode(Input& in, T& value) {
    if constexpr (has_varint) {
      if (in.packed) {
        const std::uint64_t number = take_varint(in);
        value = static_cast<T>(std::is_signed_v<T> ? (number >> 1) ^ (0 - (number & 1)) : number);
        return true;
      }
    }
    if constexpr (std::is_same_v<T, bool>) {
      value = *in.at++ != std::byte{0};
    } else {
      std::memcpy(&value, std::exchange(in.at, in.at + size), size);
    }
    return true;
  }
  // Bits are compared, because -0.0 equals 0.0 and a NaN equals nothing.
  static bool same(Former& old, const T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      // A stray byte on either side differs, so the save replaces it.
      const std::byte stored = *old.at++;
      return stored <= std::byte{1} && std::memcmp(&stored, &value, size) == 0;
    } else {
      using Bits = std::array<std::byte, size>;
      T stored{};
      decode(old, stored);
      return std::memcmp(std::bit_cast<Bits>(stored).data(), &value, size) == 0;
    }
  }
};

template <Enum T>
struct Codec<T> : LeafCodec<T> {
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
  static Result<void> encode(Output& out, const T& value) {
    if (std::ranges::count(std::get<2>(listed), value) == 0 && !is_lenient(out.heap)) {
      return unlisted_enumerator(std::get<0>(listed), std::to_string(+std::to_underlying(value)));
    }
    put_number(out, number_of(value), size);
    return {};
  }
  static bool decode(Input& in, T& value) {
    value = static_cast<T>(static_cast<std::underlying_type_t<T>>(take_number(in, size)));
    return true;
  }
  static bool same(Former& old, const T& value) {
    return take_number(old, size) == number_of(value);
  }
};

inline std::string_view text_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

template <Text T>
struct Codec<T> {
  using Merged = T;
  static constexpr bool fixed = std::same_as<T, std::string>;
  static constexpr std::size_t size = sizeof(Id);
  static constexpr Layout layout = fixed ? Layout::packed : Layout::small;
  static Type describe(Descriptors& all) {
    Type character;
    character.primitive = Primitive::character;
    return all.container_of(all.add(std::move(character)), layout);
  }
  static Result<void> encode(Output& out, const T& value) { return put_utf8(out, layout, value); }
  static bool decode(Input& in, T& value) {
    const std::string_view text = text_of(take_content(in, layout));
    value.clear();
    value.append(text.data(), text.size());  // faster than assign(), which allows for an overlap
    return true;
  }
  static bool same(Former& old, const T& value) {
    return same_content(old, layout, std::as_bytes(std::span(value)));
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t, const T& value) {
    return merge_utf8(out, old, layout, value);
  }
};

// Whether readers would take a vector of T for a map and skip its elements that are not live.
template <class T>
constexpr bool looks_like_slot() {
  if constexpr (Converted<T>) {
    return looks_like_slot<StoredType<T>>();
  } else if constexpr (Struct<T>) {
    std::string_view rest = "live,key,value";
    for (const char c : field_names_of<T>()) {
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
  using Merged = V;
  using T = typename V::value_type;
  static constexpr Layout layout = layout_of<V>;
  static constexpr bool fixed = layout != Layout::small;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    static_assert(!looks_like_slot<T>(), "the fields live, key, value are reserved for maps");
    static_assert(Codec<T>::size > 0, "a vector cannot count elements that have no bytes");
    static_assert(Codec<T>::fixed || layout != Layout::slotted,
                  "elements that contain small strings or small vectors need a PackedVector");
    if constexpr (std::derived_from<V, std::vector<T>>) {
      check_derived_container<V, std::vector<T>>();
    }
    return all.container_of(all.index_of<T>(), layout);
  }
  static Result<void> encode(Output& out, const V& value) {
    if constexpr (is_raw()) {
      return put_content(out, layout, raw_bytes(value));
    } else {
      if (needs_new_stack(out.depth)) {
        return encode_on_new_stack(out, {std::addressof(value), encode_again});
      }
      std::vector<std::byte> content;
      content.reserve(k_is_packed ? 0 : items(value).size() * Codec<T>::size);
      Output inner{out.heap, content, k_is_packed, out.depth + 1};
      for (const auto& element : items(value)) {
        VARVE_TRY(Codec<T>::encode(inner, element));
      }
      return put_content(out, layout, content);
    }
  }
  static bool decode(Input& in, V& value) {
    if (needs_new_stack(in.depth)) {
      return decode_on_new_stack(in, std::addressof(value), decode_erased<Codec, V>);
    }
    const auto content = take_content(in, layout);
    Items& all = value;
    all.clear();
    if (content.empty()) {
      return true;
    }
    if constexpr (is_raw()) {
      all.resize(content.size() / sizeof(T));
      std::memcpy(all.data(), content.data(), content.size());
      return true;
    } else {
      if constexpr (k_is_contiguous && !k_is_packed) {
        all.reserve(content.size() / Codec<T>::size);
      }
      Input inner{in.heap, content.data(), k_is_packed, in.depth + 1};
      while (inner.at != content.data() + content.size()) {
        if constexpr (std::same_as<T, bool>) {
          bool element = false;
          Codec<T>::decode(inner, element);
          all.push_back(element);
        } else if (!Codec<T>::decode(inner, all.emplace_back())) {
          return false;
        }
      }
      return true;
    }
  }
  static bool same(Former& old, const V& value) {
    if constexpr (is_raw()) {
      return same_content(old, layout, raw_bytes(value));
    } else {
      if (needs_new_stack(old.depth)) {
        return false;
      }
      Former inner = enter_content(old, layout);
      if (!k_is_packed &&
          static_cast<std::size_t>(inner.end - inner.at) != items(value).size() * Codec<T>::size) {
        return false;
      }
      for (const auto& element : items(value)) {
        if (inner.at == inner.end || !same_value<T>(inner, element)) {
          return false;
        }
      }
      return inner.at == inner.end;
    }
  }
  static Result<void> merge(Output& out, Former& old, [[maybe_unused]] std::uint32_t type,
                            const V& value) {
    const Items& all = value;
    if constexpr (is_raw()) {
      return merge_content(out, old, layout, raw_bytes(value), sizeof(T));
    } else if constexpr (std::same_as<T, bool>) {
      std::vector<std::byte> flags;
      Output inner{out.heap, flags, false};
      for (const bool& flag : all) {
        put_bools(inner, &flag, 1);
      }
      return merge_content(out, old, layout, flags, 1);
    } else if constexpr (k_is_contiguous) {
      return merge_elements(out, old, type,
                            {operations_of<T>(), all.size(), all.data(), sizeof(T)});
    } else {
      Elements elements{operations_of<T>(), all.size()};
      for (const T& element : all) {
        elements.addresses.push_back(std::addressof(element));
      }
      return merge_elements(out, old, type, elements);
    }
  }

 private:
  static constexpr bool k_is_packed = layout != Layout::slotted;
  static constexpr bool k_is_contiguous = std::derived_from<V, std::vector<T>>;
  using Items = std::conditional_t<k_is_contiguous, std::vector<T>, V>;
  static const Items& items(const V& value) { return value; }
  static Result<void> encode_again(Output& out, const void* value) {
    return encode(out, *static_cast<const V*>(value));
  }
  // Whether the elements are in memory as they are stored.
  static constexpr bool is_raw() {
    if constexpr (k_is_contiguous && Scalar<T> && !std::same_as<T, bool>) {
      return Merges<T> && (!k_is_packed || sizeof(T) == 1 || std::is_floating_point_v<T>);
    } else {
      return false;
    }
  }
  static std::span<const std::byte> raw_bytes(const V& value) {
    return std::as_bytes(std::span(items(value)));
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
  static Result<void> encode([[maybe_unused]] Output& out, const F&... fields) {
    Result<void> done;
    (void)(succeeded(Codec<F>::encode(out, fields), done) && ...);
    return done;
  }
  static bool decode([[maybe_unused]] Input& in, F&... fields) {
    return (Codec<F>::decode(in, fields) && ...);
  }
  static bool same([[maybe_unused]] Former& old, const F&... fields) {
    return (same_value<F>(old, fields) && ...);
  }
  static Result<void> merge(Output& out, [[maybe_unused]] Former& old, std::uint32_t type,
                            const F&... fields) {
    [[maybe_unused]] const TypeField* field = type_at(out.heap, type).fields.data();
    Result<void> done;
    (void)(succeeded(merge_value<F>(out, old, field++->type, fields), done) && ...);
    return done;
  }
};

template <Struct T>
struct Codec<T> {
  using Merged = T;
  using Fields = FieldList<FieldsOf<T>>;
  static constexpr bool fixed = Fields::fixed;
  static constexpr std::size_t size = Fields::size;
  static Type describe(Descriptors& all) {
    check_struct<T>();
    return Descriptors::struct_of(struct_name_of<T>(), field_names_of<T>(), Fields::indices(all));
  }
  static Result<void> encode(Output& out, const T& value) {
    return std::apply([&](const auto&... fields) { return Fields::encode(out, fields...); },
                      detail::fields_of(value));
  }
  static bool decode(Input& in, T& value) {
    return std::apply([&](auto&... fields) { return Fields::decode(in, fields...); },
                      detail::fields_of(value));
  }
  static bool same(Former& old, const T& value) {
    return std::apply([&](const auto&... fields) { return Fields::same(old, fields...); },
                      detail::fields_of(value));
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const T& value) {
    return std::apply(
        [&](const auto&... fields) { return Fields::merge(out, old, type, fields...); },
        detail::fields_of(value));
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
        detail::fields_of(sample));
    return position;
  }
};

template <Converted T>
auto stored_form_of(const T& value) {
  return detail::hold_result([&]() -> decltype(auto) { return StoredAs<T>::store(value); });
}

template <Converted T>
struct Codec<T> {
  using Merged = T;
  using Stored = StoredType<T>;
  static constexpr bool fixed = Codec<Stored>::fixed;
  static constexpr std::size_t size = Codec<Stored>::size;
  static Type describe(Descriptors& all) { return Codec<Stored>::describe(all); }
  static Result<void> encode(Output& out, const T& value) {
    return Codec<Stored>::encode(out, detail::stored_form_of(value)->value);
  }
  static bool decode(Input& in, T& value) {
    auto stored = hold<Stored>();
    [[maybe_unused]] const Input begin = in;
    if (!Codec<Stored>::decode(in, stored->value)) {
      return false;
    }
    auto loaded = detail::hold_result([&] { return StoredAs<T>::load(std::move(stored->value)); });
    if constexpr (std::same_as<decltype(loaded->value), Result<T>>) {
      if (!loaded->value) {
        return refuse_stored(begin, size, std::move(loaded->value).error());
      }
      value = *std::move(loaded->value);
    } else {
      value = std::move(loaded->value);
    }
    return true;
  }
  static bool same(Former& old, const T& value) {
    return same_value<Stored>(old, detail::stored_form_of(value)->value);
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const T& value) {
    return merge_value<Stored>(out, old, type, detail::stored_form_of(value)->value);
  }
};

}  // namespace varve::kladde::detail
