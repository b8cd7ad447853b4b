// SPDX-License-Identifier: MIT OR Apache-2.0
// References to the values of a kladde document (kladde_document.hpp). The namespace `detail` is
// not a stable interface.
#pragma once

#include "varve/kladde_codec_std.hpp"

namespace varve::kladde {

template <class T>
class Ref;
template <class T>
class Document;

namespace detail {

// Where a value is stored: a place of fixed offset, and the steps from there through enums and
// packed values, whose contents move. `fault` is set instead if the way there failed.
struct Location {
  struct Step {
    std::size_t index = 0;         // of a field, a variant or an element
    std::uint64_t generation = 0;  // of a packed vector's allocation
  };
  Heap* heap = nullptr;
  Id id = 0;
  std::uint32_t offset = 0;
  std::uint32_t first_type = 0;  // of the value at the offset
  std::uint32_t type = 0;        // of the value after the steps
  std::uint64_t generation = 0;
  const char* fault = nullptr;
  std::vector<Step> steps = {};
};

// A borrowed key of a map.
struct KeyView {
  std::span<const std::byte> bytes;
  Encoder encoder;
};
template <class K>
KeyView key_view(const K& key, std::string&& buffer = {}) {
  return {detail::key_bytes(key, buffer), {std::addressof(key), encode_key<K>}};
}

Location field_of(const Location& record, std::size_t position);
Location element_of(const Location& vector, std::size_t index);
Location entry_of(const Location& map, std::span<const std::byte> key);
// The fields of one variant of an enum, as a struct.
Location variant_of(const Location& choice, std::size_t index);
Result<Input> input_at(const Location& location);
Result<std::size_t> variant_index(const Location& choice);
// The bytes of the value of `key`; null if the map does not have it.
Result<const std::byte*> find_entry(const Location& map, std::span<const std::byte> key);
// The same for up to k_keys_per_batch keys.
inline constexpr std::size_t k_keys_per_batch = 256;
Result<void> find_entries(const Location& map, std::span<const std::span<const std::byte>> keys,
                          const std::byte** values);
enum class Counted : std::uint8_t { bytes, elements, entries };
Result<std::size_t> count_of(const Location& container, Counted what);
Result<void> assign(const Location& location, Encoder value);
// Without an index or offset, these two append.
Result<void> insert_element(const Location& vector, std::optional<std::size_t> index,
                            Encoder value);
Result<void> replace_text(const Location& text, std::optional<std::size_t> offset,
                          std::size_t length, std::string_view replacement);
Result<void> erase_elements(const Location& vector, std::size_t index, std::size_t count);
Result<void> put_entry(const Location& map, const KeyView& key, Encoder value);
Result<bool> erase_entry(const Location& map, std::span<const std::byte> key);
// An element of a vector, the end of one, or an entry of a map.
struct Position {
  const Location& container;
  std::optional<std::size_t> index = std::nullopt;
  std::optional<KeyView> key = std::nullopt;
};
Result<void> move_value(const Position& from, const Position& to);
Location array_element_of(const Location& array, std::size_t index);
// The value that the pointer at a location leads to.
Location target_of(const Location& pointer);

// An iteration in progress. The heap keeps `next` in step with changes of the container.
struct Walk {
  explicit Walk(Location walked);
  ~Walk();
  Walk(const Walk&) = delete;
  Walk& operator=(const Walk&) = delete;
  // These set the last three members; false at the end.
  Result<bool> next_entry();
  Result<bool> next_element();

  Location container;
  std::size_t next = 0;  // a slot of a map, or an element of a vector
  std::uint32_t serial = 0;
  Input key{};
  Input value{};
  Location location;  // of the value
};

// What for_each() passes for a T: see Ref.
template <class T>
auto view_of(Input in, const Location& location) {
  if constexpr (Scalar<T> || Enum<T> || Time<T>) {
    T value{};
    Codec<T>::decode(in, value);
    return value;
  } else if constexpr (std::same_as<T, std::string>) {
    return text_of(take_content(in, Layout::packed));
  } else if constexpr (ByteString<T>) {
    const auto bytes = take_content(in, Layout::slotted);
    return std::span(reinterpret_cast<const typename T::value_type*>(bytes.data()), bytes.size());
  } else {
    return Ref<T>(location);
  }
}

// The same for a key, which cannot have a Ref.
template <class K>
auto view_of_key(Input in, const Location& location) {
  if constexpr (is_integer_array<K> || Tuple<K> || is_rewritten_key<K>) {
    K key{};
    return Codec<K>::decode(in, key) ? Result<K>(std::move(key)) : decoding_error(*in.heap);
  } else {
    return Result<decltype(view_of<K>(in, location))>(view_of<K>(in, location));
  }
}

// Calls a visitor of for_each(), and returns whether to continue.
template <class Visit, class First, class Second>
Result<bool> visit_with(Visit& visit, First first, Second second) {
  using Returned = std::invoke_result_t<Visit&, First&, Second&>;
  if constexpr (std::is_void_v<Returned>) {
    visit(first, second);
    return true;
  } else if constexpr (std::same_as<Returned, Result<void>>) {
    VARVE_TRY(visit(first, second));
    return true;
  } else {
    return visit(first, second);
  }
}

// What a reference to any type offers.
template <class T>
class RefBase {
 public:
  explicit RefBase(Location location) : location_(std::move(location)) {}

  // A copy of the value.
  Result<T> get() const {
    Result<Input> in = input_at(location_);
    // With a single return statement, this is built in the caller's object.
    Result<T> value(std::in_place);
    if (!in) {
      value = std::unexpected(std::move(in).error());
    } else if (!Codec<T>::decode(*in, *value)) {
      value = decoding_error(*location_.heap);
    }
    return value;
  }
  // Replaces the value, in one transaction. It compares all of the value with the stored one, and
  // journals only the differences; inside for_each() it journals all of it. Every reference into
  // the value's containers becomes stale, also if they are unchanged.
  Result<void> set(const T& value) const { return assign(location_, merger_of<T>(value)); }

 protected:
  const Location& location() const { return location_; }

 private:
  template <class, class, class>
  friend class ContainerRef;
  Location location_;
};

// A C array is read and written as a std::array.
template <class T>
struct Assignable : std::type_identity<T> {};
template <class T>
  requires std::is_bounded_array_v<T>
struct Assignable<T>
    : std::type_identity<
          std::array<typename Assignable<std::remove_extent_t<T>>::type, std::extent_v<T>>> {};

// What vectors and maps share. `Where` is an index or a key, and V the type of the values.
template <class C, class Where, class V>
class ContainerRef : public RefBase<C> {
 public:
  using RefBase<C>::RefBase;
  // Erases a value here and adds it to a container of the same document, which may be this one, in
  // one transaction. What the value owns is handed over, not copied. Fails if there is no such
  // value, or if `target` is part of it. The key's previous value is replaced.
  template <Map M>
    requires std::same_as<typename M::mapped_type, V>
  Result<void> move_to(const Where& from, const Ref<M>& target,
                       const typename M::key_type& key) const {
    return move_value(position_of(from), {target.location_, std::nullopt, detail::key_view(key)});
  }
  // The value ends up at `index`, or else last.
  template <Vector T>
    requires std::same_as<typename T::value_type, V>
  Result<void> move_to(const Where& from, const Ref<T>& target,
                       std::optional<std::size_t> index = std::nullopt) const {
    return move_value(position_of(from), {target.location_, index});
  }

 private:
  Position position_of(const Where& where, [[maybe_unused]] std::string&& buffer = {}) const {
    if constexpr (Map<C>) {
      return {this->location(), std::nullopt, detail::key_view(where, std::move(buffer))};
    } else {
      return {this->location(), where};
    }
  }
};

}  // namespace detail

// A reference to a value in a document; it must not outlive the document. Navigation does not fail:
// an index out of range or a missing key is reported (ErrorCode::invalid_argument) by the first
// call that reads or writes. So is a reference that has become stale: one into a container that has
// since been replaced, lost an element, had one inserted before its end, or had a change rolled
// back. A reference into a SmallVector names a position, and does not become stale.
//
// Vectors and maps have for_each(), which copies nothing. Its visitor gets a number, a time, an
// enum by value, a std::string as std::string_view, a byte string as std::span, any other key by
// value, and any other value as a Ref. It returns void, bool (false stops), Result<void> or
// Result<bool>; an error or an exception ends the iteration. It may change the document, and erase
// from the container: each element that stays is visited once. A view survives erase(), put() and
// set(), but not an edit of that very string in place, nor the end of the visit.
template <class T>
class Ref : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
};

template <detail::Struct T>
class Ref<T> : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
  // The member may be an inherited one.
  template <class M, class Owner = T>
    requires std::is_base_of_v<Owner, T> || std::same_as<Owner, T>
  Ref<typename detail::Assignable<M>::type> field(M Owner::* member) const {
    return Ref<typename detail::Assignable<M>::type>(
        detail::field_of(this->location(), detail::Codec<T>::position_of(member)));
  }
};

// Text is UTF-8. Sizes and offsets count bytes, and a range may not split a character.
template <detail::Text T>
class Ref<T> : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
  Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::bytes);
  }
  Result<void> append(std::string_view text) const {
    return detail::replace_text(this->location(), std::nullopt, 0, text);
  }
  Result<void> replace(std::size_t offset, std::size_t length, std::string_view text) const {
    return detail::replace_text(this->location(), offset, length, text);
  }
};

template <class T>
class Ref<std::optional<T>> : public detail::RefBase<std::optional<T>> {
 public:
  using detail::RefBase<std::optional<T>>::RefBase;
  Result<bool> has_value() const {
    VARVE_ASSIGN(const std::size_t index, detail::variant_index(this->location()));
    return index == 1;
  }
  // Its calls fail while the optional is empty.
  Ref<T> value() const {
    return Ref<T>(detail::field_of(detail::variant_of(this->location(), 1), 0));
  }
};

template <detail::Box P>
class Ref<P> : public detail::RefBase<P> {
 public:
  using detail::RefBase<P>::RefBase;
  Result<bool> has_value() const {
    VARVE_ASSIGN(const std::size_t index, detail::variant_index(this->location()));
    return index == 1;
  }
  // Its calls fail if the pointer is null. It becomes stale when the pointer is set.
  auto value() const {
    return Ref<std::remove_const_t<typename P::element_type>>(
        detail::target_of(detail::field_of(detail::variant_of(this->location(), 1), 0)));
  }
};

template <class... A>
class Ref<std::variant<A...>> : public detail::RefBase<std::variant<A...>> {
 public:
  using detail::RefBase<std::variant<A...>>::RefBase;
  Result<std::size_t> index() const { return detail::variant_index(this->location()); }
  // Its calls fail while the variant has another alternative.
  template <class T>
    requires(std::same_as<T, A> || ...)
  Ref<T> as() const {
    constexpr std::array matches{std::same_as<T, A>...};
    const auto position = std::ranges::find(matches, true) - matches.begin();
    auto variant = detail::variant_of(this->location(), static_cast<std::size_t>(position));
    if constexpr (detail::OwnVariant<T>) {
      return Ref<T>(std::move(variant));
    } else {
      return Ref<T>(detail::field_of(variant, 0));
    }
  }
};

template <detail::Vector V>
class Ref<V> : public detail::ContainerRef<V, std::size_t, typename V::value_type> {
  using T = typename V::value_type;

 public:
  using detail::ContainerRef<V, std::size_t, T>::ContainerRef;
  Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::elements);
  }
  Ref<T> at(std::size_t index) const { return Ref<T>(detail::element_of(this->location(), index)); }
  Result<void> push_back(const T& value) const {
    return detail::insert_element(this->location(), std::nullopt, detail::encoder_of(value));
  }
  Result<void> insert(std::size_t index, const T& value) const {
    return detail::insert_element(this->location(), index, detail::encoder_of(value));
  }
  Result<void> erase(std::size_t index, std::size_t count = 1) const {
    return detail::erase_elements(this->location(), index, count);
  }
  Result<void> push_front(const T& value) const { return insert(0, value); }
  Result<void> pop_front() const { return erase(0); }
  Result<void> pop_back() const {
    VARVE_ASSIGN(const std::size_t count, size());
    return erase(count - 1);
  }
  // Calls visit(index, element) in order. `index` is the element's position at the time.
  template <class Visit>
  Result<void> for_each(Visit visit) const {
    detail::Walk walk(this->location());
    for (bool more = true; more;) {
      VARVE_ASSIGN(more, walk.next_element());
      if (more) {
        VARVE_ASSIGN(more, detail::visit_with(visit, walk.next - 1,
                                              detail::view_of<T>(walk.value, walk.location)));
      }
    }
    return {};
  }
};

// Keys are integers, enums, times, strings, paths, byte strings, arrays of bytes or integers, or
// pairs or tuples of these. They are compared byte by byte. The first keyed access builds a hash
// index in memory.
template <detail::Map M>
class Ref<M> : public detail::ContainerRef<M, typename M::key_type, typename M::mapped_type> {
  using K = typename M::key_type;
  using V = typename M::mapped_type;

 public:
  using detail::ContainerRef<M, K, V>::ContainerRef;
  Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::entries);
  }
  Ref<V> at(const K& key) const {
    return Ref<V>(detail::entry_of(this->location(), detail::key_bytes(key)));
  }
  Result<bool> contains(const K& key) const {
    VARVE_ASSIGN(const std::byte* bytes,
                 detail::find_entry(this->location(), detail::key_bytes(key)));
    return bytes != nullptr;
  }
  Result<std::optional<V>> find(const K& key) const {
    auto bytes = detail::find_entry(this->location(), detail::key_bytes(key));
    Result<std::optional<V>> found(std::in_place);  // see get()
    if (!bytes) {
      found = std::unexpected(std::move(bytes).error());
    } else if (!decode_at(*bytes, *found)) {
      found = detail::decoding_error(*this->location().heap);
    }
    return found;
  }
  // As find() for each key. Faster in a large map, because the cache misses overlap.
  Result<std::vector<std::optional<V>>> find_all(std::span<const K> keys) const {
    std::vector<std::optional<V>> found;
    found.reserve(keys.size());
    std::array<std::span<const std::byte>, detail::k_keys_per_batch> batch;
    std::array<const std::byte*, detail::k_keys_per_batch> values{};
    std::array<std::string, detail::is_buffered_key<K> ? detail::k_keys_per_batch : 1> buffers;
    while (!keys.empty()) {
      const std::size_t count = std::min(keys.size(), batch.size());
      for (std::size_t i = 0; i < count; ++i) {
        batch[i] = detail::key_bytes(keys[i], buffers[i % buffers.size()]);
      }
      VARVE_TRY(detail::find_entries(this->location(), {batch.data(), count}, values.data()));
      for (std::size_t i = 0; i < count; ++i) {
        if (!decode_at(values[i], found.emplace_back())) {
          return detail::decoding_error(*this->location().heap);
        }
      }
      keys = keys.subspan(count);
    }
    return found;
  }
  // Inserts the key or replaces its value.
  Result<void> put(const K& key, const V& value) const {
    return detail::put_entry(this->location(), detail::key_view(key), detail::merger_of(value));
  }
  // As move_to() within this map.
  Result<void> rename(const K& from, const K& to) const { return this->move_to(from, *this, to); }
  // Returns whether the map had the key.
  Result<bool> erase(const K& key) const {
    return detail::erase_entry(this->location(), detail::key_bytes(key));
  }
  // Calls visit(key, value) in no particular order. An entry that the visitor adds may be visited.
  template <class Visit>
  Result<void> for_each(Visit visit) const {
    detail::Walk walk(this->location());
    for (bool more = true; more;) {
      VARVE_ASSIGN(more, walk.next_entry());
      if (more) {
        VARVE_ASSIGN(auto key, detail::view_of_key<K>(walk.key, walk.location));
        VARVE_ASSIGN(more, detail::visit_with(visit, std::move(key),
                                              detail::view_of<V>(walk.value, walk.location)));
      }
    }
    return {};
  }

 private:
  bool decode_at(const std::byte* bytes, std::optional<V>& value) const {
    detail::Input in{this->location().heap, bytes, false, 0};
    return bytes == nullptr || detail::Codec<V>::decode(in, value.emplace());
  }
};

// Its keys are those that a map can have.
template <detail::Set S>
class Ref<S> : public detail::RefBase<S> {
  using K = typename S::key_type;
  auto map() const { return Ref<std::map<K, std::tuple<>>>(this->location()); }

 public:
  using detail::RefBase<S>::RefBase;
  Result<std::size_t> size() const { return map().size(); }
  Result<bool> contains(const K& key) const { return map().contains(key); }
  // These two return whether the set has changed.
  Result<bool> insert(const K& key) const {
    VARVE_ASSIGN(const bool known, contains(key));
    if (!known) {
      VARVE_TRY(map().put(key, {}));
    }
    return !known;
  }
  Result<bool> erase(const K& key) const { return map().erase(key); }
  // Calls visit(key) in no particular order.
  template <class Visit>
  Result<void> for_each(Visit visit) const {
    return map().for_each([&](const auto& key, const auto&) { return visit(key); });
  }
};

template <class T, std::size_t N>
class Ref<std::array<T, N>> : public detail::RefBase<std::array<T, N>> {
 public:
  using detail::RefBase<std::array<T, N>>::RefBase;
  Ref<T> at(std::size_t index) const {
    return Ref<T>(detail::array_element_of(this->location(), index));
  }
};

template <detail::Tuple T>
class Ref<T> : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
  template <std::size_t Index>
  auto at() const {
    return Ref<std::tuple_element_t<Index, T>>(detail::field_of(this->location(), Index));
  }
  auto first() const { return at<0>(); }
  auto second() const { return at<1>(); }
};

}  // namespace varve::kladde
