// SPDX-License-Identifier: MIT OR Apache-2.0
// The standard types that a kladde document stores as its structs and maps (kladde_codec.hpp). The
// namespace `detail` is not a stable interface.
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
  static Type describe(Descriptors& all) { return Codec<AsMap>::describe(all); }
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

}  // namespace varve::kladde::detail
