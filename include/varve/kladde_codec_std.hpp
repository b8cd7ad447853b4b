// SPDX-License-Identifier: MIT OR Apache-2.0
// The standard types that a kladde document stores as its structs, enums and maps
// (kladde_codec.hpp). The namespace `detail` is not a stable interface.
#pragma once

#include "varve/kladde_codec.hpp"

namespace varve::kladde::detail {

template <class T, class... F>
struct TupleCodec {
  using Fields = FieldList<std::tuple<F&...>>;
  static constexpr bool fixed = Fields::fixed;
  static constexpr std::size_t size = Fields::size;
  static Type describe(Descriptors& all) {
    return Descriptors::tuple_of("Tuple", Fields::indices(all));
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    return std::apply([&](const F&... fields) { return Fields::encode(out, fields...); }, value);
  }
  static bool decode(Input& in, T& value) {
    return std::apply([&](F&... fields) { return Fields::decode(in, fields...); }, value);
  }
};
template <class A, class B>
struct Codec<std::pair<A, B>> : TupleCodec<std::pair<A, B>, A, B> {};
template <class... F>
struct Codec<std::tuple<F...>> : TupleCodec<std::tuple<F...>, F...> {};

// Stored as a tuple, because the format's descriptor for arrays is reserved.
template <class T, std::size_t N>
struct Codec<std::array<T, N>> {
  static constexpr bool fixed = Codec<T>::fixed;
  static constexpr std::size_t size = N * Codec<T>::size;
  static Type describe(Descriptors& all) {
    return Descriptors::tuple_of("Array", std::vector<std::uint32_t>(N, all.index_of<T>()));
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const std::array<T, N>& value) {
    for (const T& element : value) {
      VARVE_TRY(Codec<T>::encode(out, element));
    }
    return {};
  }
  static bool decode(Input& in, std::array<T, N>& value) {
    return std::ranges::all_of(value, [&](T& element) { return Codec<T>::decode(in, element); });
  }
};

// The unit is part of the fingerprint, so seconds are never read as milliseconds.
template <Time T>
struct Codec<T> {
  using Count = typename T::rep;
  using Duration = std::chrono::duration<Count, typename T::period>;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Count);
  static Type describe(Descriptors& all) {
    return Descriptors::time_of(!is_instance<T, std::chrono::duration>, T::period::num,
                                T::period::den, all.index_of<Count>());
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const T& value) {
    return Codec<Count>::encode(out, std::bit_cast<Count>(value));
  }
  static bool decode(Input& in, T& value) {
    Count count{};
    Codec<Count>::decode(in, count);
    value = T(Duration(count));
    return true;
  }
};

// A set is a map whose values have no bytes.
template <Set S>
struct Codec<S> {
  using AsMap = std::map<typename S::key_type, std::tuple<>>;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    check_keyed_container<S>();
    return Codec<AsMap>::describe(all);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const S& value) {
    AsMap map;
    for (const auto& key : value) {
      map.try_emplace(map.end(), key);
    }
    return Codec<AsMap>::encode(out, map);
  }
  static bool decode(Input& in, S& value) {
    AsMap map;
    const bool decoded = Codec<AsMap>::decode(in, map);
    value.clear();
    while (!map.empty()) {
      value.insert(value.end(), std::move(map.extract(map.begin()).key()));
    }
    return decoded;
  }
};

template <>
struct Codec<std::monostate> {
  static constexpr bool fixed = true;
  static constexpr std::size_t size = 0;
  static Type describe(Descriptors&) { return Descriptors::struct_of("monostate", "", {}); }
  VARVE_NODISCARD static Result<void> encode(Output&, const std::monostate&) { return {}; }
  static bool decode(Input&, std::monostate&) { return true; }
};

// An enum of `Width` bytes whose variants have these payloads. In a slotted place all variants are
// padded to the size of the largest.
template <std::size_t Width, class... Payload>
struct UnionCodec {
  static constexpr bool fixed = (Codec<Payload>::fixed && ...);
  static constexpr std::size_t size = Width + std::max({Codec<Payload>::size...});
  template <class EncodePayload>
  VARVE_NODISCARD static Result<void> encode_variant(Output& out, std::size_t index,
                                                     EncodePayload payload) {
    const std::size_t begin = out.bytes.size();
    put_number(out, index, Width);
    VARVE_TRY(payload());
    if (!out.packed) {
      out.bytes.resize(begin + size);
    }
    return {};
  }
  template <class DecodePayload>
  static bool decode_variant(Input& in, DecodePayload payload) {
    const std::byte* const begin = in.at;
    const bool decoded = payload(take_number(in, Width));
    in.at = in.packed ? in.at : begin + size;
    return decoded;
  }
};

template <class T>
struct Codec<std::optional<T>> : UnionCodec<1, T> {
  static Type describe(Descriptors& all) {
    const std::array some{all.index_of<T>()};
    const std::array variants{Descriptors::struct_of("None", "", {}),
                              Descriptors::struct_of("Some", "0", some)};
    return Descriptors::union_of("Option", 1, variants);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const std::optional<T>& value) {
    return Codec::encode_variant(
        out, value ? 1 : 0, [&] { return value ? Codec<T>::encode(out, *value) : Result<void>(); });
  }
  static bool decode(Input& in, std::optional<T>& value) {
    value.reset();
    return Codec::decode_variant(in, [&](std::uint64_t index) {
      return index == 0 || Codec<T>::decode(in, value.emplace());
    });
  }
};

// Whether an alternative is stored as a variant with its own name and fields. Any other one is the
// only field of its variant.
template <class A>
concept OwnVariant = Struct<A> || std::same_as<A, std::monostate>;

// Empty if the descriptor of A names it. The names are part of the fingerprint.
template <class A>
constexpr std::string_view alternative_name() {
  if constexpr (Text<A>) {
    return "String";
  } else if constexpr (Vector<A>) {
    return ByteString<A> ? "Bytes" : "Vec";
  } else if constexpr (Map<A> || Set<A>) {
    return Map<A> ? "Map" : "Set";
  } else if constexpr (is_instance<A, std::optional> || is_instance<A, std::variant>) {
    return is_instance<A, std::optional> ? "Option" : "Variant";
  } else if constexpr (Scalar<A> || Enum<A> || Time<A>) {
    return "";
  } else {
    return is_instance<A, std::tuple> || is_instance<A, std::pair> ? "Tuple" : "Array";
  }
}

// Collects the structs and enums that a standard type holds, and not those inside the structs.
struct DeclaredNames {
  template <class T>
  void add() {
    if constexpr (Struct<T>) {
      names.emplace_back(T::kladde_name);
    } else if constexpr (Enum<T>) {
      names.push_back(std::get<0>(Codec<T>::listed));
    } else if constexpr (is_instance<T, std::tuple> || is_instance<T, std::pair> ||
                         is_instance<T, std::variant>) {
      add_each(std::type_identity<T>());
    } else if constexpr (Map<T>) {
      add_each(std::type_identity<std::pair<typename T::key_type, typename T::mapped_type>>());
    } else if constexpr (requires { typename T::value_type; }) {
      add<typename T::value_type>();
    }
  }
  template <template <class...> class List, class... Part>
  void add_each(std::type_identity<List<Part...>>) {
    (add<Part>(), ...);
  }

  std::vector<std::string_view> names;
};

template <class... A>
struct Codec<std::variant<A...>> : UnionCodec<4, A...> {
  static Type describe(Descriptors& all) {
    const std::array<Type, sizeof...(A)> variants{describe_alternative<A>(all)...};
    if (const auto own = all.known.find(Descriptors::tag_of<std::variant<A...>>());
        own != all.known.end()) {
      all.spellings[own->second] = {spelling_of<A>()...};
    }
    return Descriptors::union_of("Variant", 4, variants);
  }
  VARVE_NODISCARD static Result<void> encode(Output& out, const std::variant<A...>& value) {
    const auto payload = [&]<class T>(const T& chosen) { return Codec<T>::encode(out, chosen); };
    return Codec::encode_variant(out, value.index(), [&] { return std::visit(payload, value); });
  }
  static bool decode(Input& in, std::variant<A...>& value) {
    return Codec::decode_variant(in, [&](std::uint64_t index) {
      return decode_alternative(in, value, index, std::index_sequence_for<A...>());
    });
  }

 private:
  template <class T>
  static Type describe_alternative(Descriptors& all) {
    if constexpr (OwnVariant<T>) {
      return Codec<T>::describe(all);
    } else {
      DeclaredNames held;
      held.add<T>();
      return all.alternative_of(alternative_name<T>(), held.names, all.index_of<T>());
    }
  }
  template <std::size_t... I>
  static bool decode_alternative(Input& in, std::variant<A...>& value, std::uint64_t index,
                                 std::index_sequence<I...>) {
    return ((index == I && Codec<A>::decode(in, value.template emplace<I>())) || ...);
  }
};

}  // namespace varve::kladde::detail
