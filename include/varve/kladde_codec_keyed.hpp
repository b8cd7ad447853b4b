// SPDX-License-Identifier: MIT OR Apache-2.0
// How a kladde document stores maps and sets (kladde_codec.hpp), and looks their keys up. The
// namespace `detail` is not a stable interface.
#pragma once

#include <functional>
#include <tuple>
#include <unordered_map>

#include "varve/kladde_checks.hpp"
#include "varve/kladde_encoding.hpp"

namespace varve::kladde::detail {

template <class T>
inline constexpr bool is_integer_array = false;
template <class T, std::size_t N>
inline constexpr bool is_integer_array<std::array<T, N>> =
    N > 0 && Scalar<T> && !std::is_floating_point_v<T>;

// A key that is stored in an allocation of its own.
template <class T>
concept StringKey = std::same_as<T, std::string> || ByteString<T>;

template <class T>
constexpr bool is_key() {
  if constexpr (Converted<T>) {
    return is_key<StoredType<T>>();
  } else if constexpr (Tuple<T>) {
    return []<std::size_t... I>(std::index_sequence<I...>) {
      return sizeof...(I) > 0 && (is_key<std::tuple_element_t<I, T>>() && ...);
    }(std::make_index_sequence<std::tuple_size_v<T>>());
  } else if constexpr (Time<T>) {
    return std::is_integral_v<typename T::rep>;
  } else {
    return (Scalar<T> && std::is_integral_v<T>) || StringKey<T> || Path<T> || is_integer_array<T> ||
           Enum<T>;
  }
}

// Whether the key, or a part of it, is a path or is stored as another type.
template <class K>
inline constexpr bool is_rewritten_key = Converted<K> || Path<K>;
template <template <class...> class List, class... Part>
  requires Tuple<List<Part...>>
inline constexpr bool is_rewritten_key<List<Part...>> = (is_rewritten_key<Part> || ...);

// Without repeated separators, so that equal paths have equal bytes.
Bytes path_key(std::string_view path);

// A value with the encoding that the key has in a slot.
template <class K>
decltype(auto) stored_key(const K& key) {
  if constexpr (Converted<K>) {
    auto stored = detail::stored_key(StoredAs<K>::store(key));
    return stored;
  } else if constexpr (Path<K>) {
    return path_key(key.native());
  } else if constexpr (is_rewritten_key<K>) {
    return std::apply(
        [](const auto&... part) { return std::make_tuple(detail::stored_key(part)...); }, key);
  } else {
    return key;
  }
}
template <class K>
using StoredKey = std::remove_cvref_t<decltype(detail::stored_key(std::declval<const K&>()))>;
template <class K>
Result<void> encode_key(Output& out, const void* key) {
  return Codec<StoredKey<K>>::encode(out, detail::stored_key(*static_cast<const K*>(key)));
}
template <class K>
bool same_key(Former& old, const void* key) {
  return detail::same_value(old, detail::stored_key(*static_cast<const K*>(key)));
}

template <class K>
std::span<const std::byte> simple_key_bytes(const K& key) {
  if constexpr (StringKey<K>) {
    return std::as_bytes(std::span(key));
  } else {
    return std::as_bytes(std::span(std::addressof(key), 1));
  }
}

// Whether the key consists of bools, whose bytes may be other than 0 and 1.
template <class K>
inline constexpr bool is_bool_key = std::same_as<K, bool>;
template <std::size_t N>
inline constexpr bool is_bool_key<std::array<bool, N>> = true;
// Whether key_bytes() needs its buffer.
template <class K>
inline constexpr bool is_buffered_key = is_rewritten_key<K> || Tuple<K> || is_bool_key<K>;
void append_bools(std::string& buffer, std::span<const std::byte> bools);

// The parts of a tuple follow each other without padding. A string among them follows its length.
template <class K>
void append_key(std::string& buffer, const K& key, bool is_part) {
  if constexpr (Tuple<K>) {
    std::apply([&](const auto&... part) { (detail::append_key(buffer, part, true), ...); }, key);
  } else if constexpr (is_bool_key<K>) {
    append_bools(buffer, detail::simple_key_bytes(key));
  } else {
    const std::span<const std::byte> bytes = detail::simple_key_bytes(key);
    if (StringKey<K> && is_part) {
      const auto length = static_cast<std::uint32_t>(bytes.size());
      buffer.append(reinterpret_cast<const char*>(&length), sizeof length);
    }
    buffer.append(std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
  }
}

// What a map's index compares. It points into `key` or `buffer`.
template <class K>
std::span<const std::byte> key_bytes(const K& key, [[maybe_unused]] std::string& buffer) {
  if constexpr (is_buffered_key<K>) {
    buffer.clear();
    detail::append_key(buffer, detail::stored_key(key), false);
    return std::as_bytes(std::span(buffer));
  } else {
    return detail::simple_key_bytes(key);
  }
}
template <class K>
std::span<const std::byte> key_bytes(const K& key, std::string&& buffer = {}) {
  return detail::key_bytes(key, buffer);
}

// A map is a vector of slots: the live flag, the key, the value. A set is a map whose values have
// no bytes, and its keys ascend whatever its comparator is.
template <class C, class V>
struct SlotsCodec {
  using Merged = C;
  using K = typename C::key_type;
  static constexpr bool fixed = true;
  static constexpr std::size_t size = sizeof(Id);
  static Type describe(Descriptors& all) {
    static_assert(is_key<K>(),
                  "the key of a map or a set is an integer, an enum, a time, a std::string, a "
                  "path, a byte string, a std::array of bytes or integers, or a pair or tuple of "
                  "these; specialise varve::kladde::StoredAs to store another type as one of them");
    static_assert(Codec<V>::fixed, "the value of a map cannot contain small strings or vectors");
    check_keyed_container<C>();
    const std::array types{all.index_of<bool>(), all.index_of<K>(), all.index_of<V>()};
    return all.container_of(all.add(Descriptors::struct_of("Slot", "live, key, value", types)),
                            Layout::slotted);
  }
  static Result<void> encode(Output& out, const C& value) {
    Entries entries{{encode_key<K>}, {encode_erased<V>}};
    [[maybe_unused]] const auto copies = collect(value, entries);
    return put_entries(out, entries);
  }
  static bool decode(Input& in, C& value) {
    if (needs_new_stack(in.depth)) {
      return decode_on_new_stack(in, std::addressof(value), decode_erased<SlotsCodec, C>);
    }
    const auto content = take_content(in, Layout::slotted);
    value.clear();
    for (std::size_t at = 0; at < content.size(); at += slot_bytes()) {
      Input inner{in.heap, content.data() + at + 1, false, in.depth + 1};
      K key{};
      if (content[at] != std::byte{0} &&
          (!Codec<K>::decode(inner, key) || !add_entry(inner, value, key))) {
        return false;
      }
    }
    return true;
  }
  static bool same(Former& old, const C& value) {
    if (needs_new_stack(old.depth)) {
      return false;
    }
    Former slots = enter_content(old, Layout::slotted);
    if constexpr (k_is_hashed) {
      return same_by_key(slots, value);
    } else if constexpr (k_needs_sorting) {
      return slots.at == slots.end && value.begin() == value.end();
    } else {
      for (const auto& entry : value) {
        if (slots.at == slots.end || !same_slot(slots, entry)) {
          return false;
        }
      }
      return slots.at == slots.end;
    }
  }
  static Result<void> merge(Output& out, Former& old, std::uint32_t type, const C& value) {
    Entries entries{{encode_key<K>, same_key<K>}, operations_of<V>()};
    entries.is_ordered = !k_is_hashed;
    [[maybe_unused]] const auto copies = collect(value, entries);
    return merge_entries(out, old, type, entries);
  }

 private:
  // Another library's hash map may keep the order of insertion.
  static constexpr bool k_is_hashed =
      is_instance<C, std::unordered_map> || is_instance<C, std::unordered_set>;
  static constexpr bool k_needs_sorting = Set<C> && !std::same_as<C, std::set<K>> &&
                                          !std::same_as<C, std::set<K, std::less<>>> &&
                                          requires(const K& key) { key < key; };
  // A multimap may repeat them. Other keys cannot change which of them are equal by being stored.
  static constexpr bool k_needs_distinct_keys =
      is_rewritten_key<K> && (Set<C> || requires(C& map, const K& key) { map[key]; });
  static constexpr std::size_t slot_bytes() { return 1 + Codec<K>::size + Codec<V>::size; }

  template <class Item>
  static Entries::Entry entry_of(const Item& item) {
    if constexpr (Set<C>) {
      static constexpr V k_nothing{};
      return {std::addressof(item), &k_nothing};
    } else {
      const auto& [key, mapped] = item;
      return {std::addressof(key), std::addressof(mapped)};
    }
  }
  // Returns what must live as long as `entries`: the items, if the iterator makes temporaries.
  static auto collect(const C& value, Entries& entries) {
    entries.key_bytes = [](const void* key, std::string& buffer) {
      return detail::key_bytes(*static_cast<const K*>(key), buffer);
    };
    entries.may_collide = k_needs_distinct_keys;
    if constexpr (k_needs_sorting) {
      entries.less = [](const void* key, const void* other) {
        return *static_cast<const K*>(key) < *static_cast<const K*>(other);
      };
    }
    if constexpr (requires { value.size(); }) {
      entries.all.reserve(static_cast<std::size_t>(value.size()));
    }
    if constexpr (using Item = decltype(*value.begin()); std::is_reference_v<Item>) {
      for (const auto& item : value) {
        entries.all.push_back(entry_of(item));
      }
      return nullptr;
    } else {
      auto copies = std::make_unique<std::deque<std::remove_const_t<Item>>>();
      for (auto&& item : value) {
        entries.all.push_back(entry_of(copies->emplace_back(std::move(item))));
      }
      return copies;
    }
  }
  static bool add_entry([[maybe_unused]] Input& in, C& container, K& key) {
    if constexpr (k_needs_distinct_keys) {
      if (container.find(key) != container.end()) {
        return refuse_equal_keys(in);
      }
    }
    if constexpr (Set<C>) {
      container.insert(container.end(), std::move(key));
      return true;
    } else if constexpr (requires { container[key]; }) {
      return Codec<V>::decode(in, container[key]);
    } else {
      const auto added = container.emplace(key, std::move(hold<V>()->value));  // a multimap
      return Codec<V>::decode(in, added->second);
    }
  }
  template <class Item>
  static bool same_slot(Former& slots, const Item& item) {
    const Entries::Entry entry = entry_of(item);
    return *slots.at++ != std::byte{0} && same_key<K>(slots, entry.key) &&
           same_erased<V>(slots, entry.value);
  }
  static bool same_by_key(Former& slots, const C& value) {
    if (static_cast<std::size_t>(slots.end - slots.at) != value.size() * slot_bytes()) {
      return false;
    }
    std::vector<const void*> matched;
    for (K key{}; slots.at != slots.end;) {
      Input stored{slots.heap, slots.at + 1, false, 0};
      if (*slots.at == std::byte{0} || !Codec<K>::decode(stored, key)) {
        return false;
      }
      const auto found = value.find(key);
      if (found == value.end() || !same_slot(slots, *found)) {
        return false;
      }
      matched.push_back(std::addressof(*found));
    }
    return are_distinct(matched);  // a multimap may have written the file
  }
};

template <Map M>
struct Codec<M> : SlotsCodec<M, typename M::mapped_type> {};
template <Set S>
struct Codec<S> : SlotsCodec<S, std::tuple<>> {};

}  // namespace varve::kladde::detail
