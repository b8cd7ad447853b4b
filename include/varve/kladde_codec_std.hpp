// SPDX-License-Identifier: MIT OR Apache-2.0
// The standard types that a kladde document stores as its structs, enums and maps
// (kladde_codec.hpp). The namespace `detail` is not a stable interface.
#pragma once

#include "varve/kladde_codec.hpp"

namespace varve::kladde::detail {

template <class T, class... F>
struct TupleCodec {
  using Merged = T;
  using Fields = FieldList<std::tuple<F&...>>;
  static constexpr bool fixed = Fields::fixed;
  static constexpr std::size_t size = Fields::size;
  static Type describe(Descriptors& all) {
    return Descriptors::tuple_of("Tuple", Fields::indices(all));
  }
  static Result<void> encode(Output& out, const T& value) {
    return std::apply([&](const F&... fields) { return Fields::encode(out, fields...); }, value);
  }
  static bool decode(Input& in, T& value) {
    return std::apply([&](F&... fields) { return Fields::decode(in, fields...); }, value);
  }
  static bool same(Former& old, const T& value) {
    return std::apply([&](const F&... fields) { return Fields::same(old, fields...); }, value);
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const T& value) {
    return std::apply([&](const F&... fields) { return Fields::merge(out, old, type, fields...); },
                      value);
  }
};
template <class A, class B>
struct Codec<std::pair<A, B>> : TupleCodec<std::pair<A, B>, A, B> {};
template <class... F>
struct Codec<std::tuple<F...>> : TupleCodec<std::tuple<F...>, F...> {};

// Stored as a tuple, because the format's descriptor for arrays is reserved.
template <class A, class T, std::size_t N>
struct ArrayCodec {
  using Merged = A;
  static constexpr bool fixed = Codec<T>::fixed;
  static constexpr std::size_t size = N * Codec<T>::size;
  static Type describe(Descriptors& all) {
    return Descriptors::tuple_of("Array", std::vector<std::uint32_t>(N, all.index_of<T>()));
  }
  static Result<void> encode(Output& out, const A& value) {
    if constexpr (std::same_as<T, bool> && N > 0) {
      put_bools(out, std::data(value), N);
      return {};
    } else if constexpr (Scalar<T> && Merges<T> && N > 0) {
      if (!out.packed) {
        put_bytes(out, std::data(value), size);
        return {};
      }
    }
    for (const T& element : value) {
      VARVE_TRY(Codec<T>::encode(out, element));
    }
    return {};
  }
  static bool decode(Input& in, A& value) {
    return std::ranges::all_of(value, [&](T& element) { return Codec<T>::decode(in, element); });
  }
  static bool same(Former& old, const A& value) {
    return std::ranges::all_of(value, [&](const T& each) { return same_value<T>(old, each); });
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const A& value) {
    if constexpr (Scalar<T> && Merges<T>) {
      if (!old.packed) {
        old.at += size;
        return encode(out, value);
      }
    }
    const TypeField* field = type_at(out.heap, type).fields.data();
    for (const T& element : value) {
      VARVE_TRY(merge_value<T>(out, old, field++->type, element));
    }
    return {};
  }
};
template <class T, std::size_t N>
struct Codec<std::array<T, N>> : ArrayCodec<std::array<T, N>, T, N> {};
template <class A>
  requires std::is_bounded_array_v<A>
struct Codec<A> : ArrayCodec<A, std::remove_extent_t<A>, std::extent_v<A>> {};

// A type that is stored as the byte string Codec<T>::bytes_of(value).
template <class T>
struct ByteStringCodec {
  using Merged = T;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Id);
  static Result<void> encode(Output& out, const T& value) {
    return put_content(out, Layout::slotted, Codec<T>::bytes_of(value));
  }
  static bool same(Former& old, const T& value) {
    return same_content(old, Layout::slotted, Codec<T>::bytes_of(value));
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t, const T& value) {
    return merge_content(out, old, Layout::slotted, Codec<T>::bytes_of(value), 1);
  }
};

// The name of a file need not be UTF-8.
template <Path T>
struct Codec<T> : ByteStringCodec<T> {
  static std::span<const std::byte> bytes_of(const T& value) {
    return std::as_bytes(std::span(value.native()));
  }
  static Type describe(Descriptors& all) { return all.path_of(); }
  static bool decode(Input& in, T& value) {
    value = T(std::string(text_of(take_content(in, Layout::slotted))));
    return true;
  }
};

template <std::size_t N>
struct Codec<FixedBytes<N>> : ByteStringCodec<FixedBytes<N>> {
  static std::span<const std::byte> bytes_of(const FixedBytes<N>& value) {
    return std::as_bytes(std::span(value.data(), N));
  }
  static Type describe(Descriptors& all) {
    static_assert(N > 0, "FixedBytes needs at least one byte");
    return all.fixed_bytes_of(N);
  }
  // Opening has refused any other length than N, but a repair may have left no allocation.
  static bool decode(Input& in, FixedBytes<N>& value) {
    if (const auto content = take_content(in, Layout::slotted); content.size() == N) {
      std::memcpy(value.data(), content.data(), N);
    } else {
      value.fill(0);
    }
    return true;
  }
};

// The unit is part of the fingerprint, so seconds are never read as milliseconds.
template <Time T>
struct Codec<T> : LeafCodec<T> {
  using Count = typename T::rep;
  using Duration = std::chrono::duration<Count, typename T::period>;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Count);
  static Type describe(Descriptors& all) {
    return Descriptors::time_of(!is_instance<T, std::chrono::duration>, T::period::num,
                                T::period::den, all.index_of<Count>());
  }
  static Result<void> encode(Output& out, const T& value) {
    return Codec<Count>::encode(out, std::bit_cast<Count>(value));
  }
  static bool decode(Input& in, T& value) {
    Count count{};
    Codec<Count>::decode(in, count);
    value = T(Duration(count));
    return true;
  }
  static bool same(Former& old, const T& value) {
    return same_value(old, std::bit_cast<Count>(value));
  }
};

template <>
struct Codec<std::monostate> : LeafCodec<std::monostate> {
  static constexpr bool fixed = true;
  static constexpr std::size_t size = 0;
  static Type describe(Descriptors&) { return Descriptors::struct_of("monostate", "", {}); }
  static Result<void> encode(Output&, const std::monostate&) { return {}; }
  static bool decode(Input&, std::monostate&) { return true; }
  static bool same(Former&, const std::monostate&) { return true; }
};

// An enum of `Width` bytes whose variants have these payloads. In a slotted place all variants are
// padded to the size of the largest.
template <std::size_t Width, class... Payload>
struct UnionCodec {
  static constexpr bool fixed = (Codec<Payload>::fixed && ...);
  static constexpr std::size_t size = Width + std::max({Codec<Payload>::size...});
  template <class EncodePayload>
  static Result<void> encode_variant(Output& out, std::size_t index, EncodePayload payload) {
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
  // `payload` gets the struct of the variant's fields. It runs only if the variant stays the same.
  template <class MergePayload>
  static Result<void> merge_variant(Output& out, Former& old, std::uint32_t type, std::size_t index,
                                    Encoder value, MergePayload payload) {
    const std::byte* const begin = old.at;
    if (take_number(old, Width) != index) {
      old.at = begin;
      return replace_former(out, old, type, value);
    }
    auto merged = encode_variant(
        out, index, [&] { return payload(type_at(out.heap, type).references[index]); });
    old.at = old.packed ? old.at : begin + size;
    return merged;
  }
};

// The type of the only field of a struct.
inline std::uint32_t only_field_of(const Heap& heap, std::uint32_t type) {
  return type_at(heap, type).fields.front().type;
}

template <class T>
struct Codec<std::optional<T>> : UnionCodec<1, T> {
  using Merged = std::optional<T>;
  static Type describe(Descriptors& all) { return Descriptors::option_of(all.index_of<T>()); }
  static Result<void> encode(Output& out, const std::optional<T>& value) {
    return Codec::encode_variant(
        out, value ? 1 : 0, [&] { return value ? Codec<T>::encode(out, *value) : Result<void>(); });
  }
  static bool decode(Input& in, std::optional<T>& value) {
    value.reset();
    return Codec::decode_variant(in, [&](std::uint64_t index) {
      return index == 0 || Codec<T>::decode(in, value.emplace());
    });
  }
  static bool same(Former& old, const std::optional<T>& value) {
    return Codec::decode_variant(old, [&](std::uint64_t index) {
      return value ? index == 1 && same_value<T>(old, *value) : index == 0;
    });
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type,
                            const std::optional<T>& value) {
    const auto payload = [&](std::uint32_t fields) -> Result<void> {
      if (!value) {
        return {};
      }
      return merge_value<T>(out, old, only_field_of(out.heap, fields), *value);
    };
    return Codec::merge_variant(out, old, type, value ? 1 : 0, detail::encoder_of(value), payload);
  }
};

// An optional of a pointer, because today's kladde has no null pointer. The target's codec is used
// only inside functions, so that a struct can point to itself.
template <Box P>
struct Codec<P> : UnionCodec<1, Id> {
  using Merged = P;
  using T = std::remove_const_t<typename P::element_type>;
  static Type describe(Descriptors& all) {
    static_assert(!std::is_polymorphic_v<T> || std::is_final_v<T>,
                  "a kladde document would store only the base class of this std::unique_ptr's "
                  "target; specialise varve::kladde::StoredAs for the std::unique_ptr, and store a "
                  "std::variant of the derived classes");
    static_assert(Codec<T>::fixed,
                  "the target of a std::unique_ptr cannot contain small strings or vectors");
    return all.box_of(all.index_of<T>());
  }
  static Result<void> encode(Output& out, const P& value) {
    return Codec::encode_variant(out, value ? 1 : 0, [&]() -> Result<void> {
      if (!value) {
        return {};
      }
      return put_target(out, encoder_of<T>(*value));
    });
  }
  static bool decode(Input& in, P& value) {
    if (needs_new_stack(in.depth)) {
      return decode_on_new_stack(in, std::addressof(value), decode_erased<Codec, P>);
    }
    value.reset();
    return Codec::decode_variant(in, [&](std::uint64_t index) {
      Input inner{in.heap, index == 0 ? nullptr : take_target(in), false, in.depth + 1};
      if (inner.at == nullptr) {
        return true;
      }
      auto target = std::make_unique<T>();
      const bool decoded = Codec<T>::decode(inner, *target);
      value = std::move(target);
      return decoded;
    });
  }
  static bool same(Former& old, const P& value) {
    return Codec::decode_variant(old, [&](std::uint64_t index) {
      if (index == 0 || !value) {
        return index == 0 && !value;
      }
      Former inner = enter_content(old, Layout::slotted);
      return inner.at != inner.end && !needs_new_stack(old.depth) && same_value<T>(inner, *value);
    });
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const P& value) {
    const auto payload = [&](std::uint32_t fields) -> Result<void> {
      if (!value) {
        return {};
      }
      return merge_target(out, old, only_field_of(out.heap, fields), merger_of<T>(*value));
    };
    return Codec::merge_variant(out, old, type, value ? 1 : 0, detail::encoder_of(value), payload);
  }
};

template <class T>
struct Unconverted : std::type_identity<T> {};
template <Converted T>
struct Unconverted<T> : Unconverted<StoredType<T>> {};

// Whether an alternative is stored as a variant with its own name and fields. Any other one is the
// only field of its variant.
template <class A>
concept OwnVariant = Struct<typename Unconverted<A>::type> ||
                     std::same_as<typename Unconverted<A>::type, std::monostate>;

template <class T>
inline constexpr bool is_fixed_bytes = false;
template <std::size_t N>
inline constexpr bool is_fixed_bytes<FixedBytes<N>> = true;

// Empty if the descriptor of A names it. The names are part of the fingerprint.
template <class A>
constexpr std::string_view alternative_name() {
  if constexpr (Converted<A>) {
    return alternative_name<StoredType<A>>();
  } else if constexpr ((Path<A> || Box<A> || is_instance<A, std::list> || std::same_as<A, char>) &&
                       !Merges<A>) {
    return "Array";  // as in the files of a program that has its own codec for the type
  } else if constexpr (Text<A>) {
    return "String";
  } else if constexpr (Path<A> || Box<A>) {
    return Path<A> ? "Bytes" : "Option";
  } else if constexpr (Vector<A>) {
    return ByteString<A> ? "Bytes" : "Vec";
  } else if constexpr (Map<A> || Set<A>) {
    return Map<A> ? "Map" : "Set";
  } else if constexpr (is_instance<A, std::optional> || is_instance<A, std::variant>) {
    return is_instance<A, std::optional> ? "Option" : "Variant";
  } else if constexpr (Scalar<A> || Enum<A> || Time<A> || is_fixed_bytes<A>) {
    return "";
  } else {
    return Tuple<A> ? "Tuple" : "Array";
  }
}

// Collects the structs and enums that a standard type holds, and not those inside the structs.
struct DeclaredNames {
  template <class T>
  void add() {
    if constexpr (Converted<T>) {
      add<StoredType<T>>();
    } else if constexpr (Struct<T>) {
      names.push_back(struct_name_of<T>());
    } else if constexpr (Box<T> && Merges<T>) {
      add<typename Codec<T>::T>();
    } else if constexpr (Enum<T>) {
      names.push_back(std::get<0>(Codec<T>::listed));
    } else if constexpr (Tuple<T> || is_instance<T, std::variant>) {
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
  using Merged = std::variant<A...>;
  static Type describe(Descriptors& all) {
    const std::array<Type, sizeof...(A)> variants{describe_alternative<A>(all)...};
    if (const auto own = all.known.find(Descriptors::tag_of<std::variant<A...>>());
        own != all.known.end()) {
      all.spellings[own->second] = {spelling_of<A>()...};
    }
    return Descriptors::union_of("Variant", 4, variants);
  }
  static Result<void> encode(Output& out, const std::variant<A...>& value) {
    const auto payload = [&]<class T>(const T& chosen) { return Codec<T>::encode(out, chosen); };
    return Codec::encode_variant(out, value.index(), [&] { return std::visit(payload, value); });
  }
  static bool decode(Input& in, std::variant<A...>& value) {
    return Codec::decode_variant(in, [&](std::uint64_t index) {
      return decode_alternative(in, value, index, std::index_sequence_for<A...>());
    });
  }
  static bool same(Former& old, const std::variant<A...>& value) {
    const auto payload = [&]<class T>(const T& chosen) { return same_value<T>(old, chosen); };
    return Codec::decode_variant(old, [&](std::uint64_t index) {
      return index == value.index() && std::visit(payload, value);
    });
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type,
                            const std::variant<A...>& value) {
    const auto payload = [&](std::uint32_t fields) {
      return std::visit(
          [&]<class T>(const T& chosen) {
            return merge_value<T>(out, old,
                                  OwnVariant<T> ? fields : only_field_of(out.heap, fields), chosen);
          },
          value);
    };
    return Codec::merge_variant(out, old, type, value.index(), detail::encoder_of(value), payload);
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
