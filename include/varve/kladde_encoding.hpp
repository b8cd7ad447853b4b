// SPDX-License-Identifier: MIT OR Apache-2.0
// What the codecs of a kladde document (kladde_codec.hpp) are made of. They are templates, so they
// leave every loop that they can to the library. The namespace `detail` is not a stable interface.
#pragma once

#include <array>
#include <bit>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <unordered_set>
#include <utility>
#include <vector>

#include "varve/cxx23.hpp"
#include "varve/kladde.hpp"
#include "varve/kladde_declare.hpp"
#include "varve/kladde_reflection.hpp"
#include "varve/kladde_types.hpp"
#include "varve/result.hpp"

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

// An array of bytes that is stored as one byte string. A std::array has a descriptor for each
// element, so a large one makes the file slow to open.
template <std::size_t N>
struct FixedBytes : std::array<std::uint8_t, N> {};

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
  unsigned depth = 0;  // the number of containers around the value
};

// Where a value is decoded from. The bytes were validated when the document was opened.
struct Input {
  const Heap* heap;
  const std::byte* at;
  bool packed;
  unsigned depth;  // the number of containers around the value
};

// The stored value that a new one is about to replace.
struct Former : Input {
  Heap* owner;
  const std::byte* end;  // of the value, or beyond it
};

// A value may nest to any depth, so a codec of a container continues on a new stack when its own is
// nearly used up. Shallow values are spared the check.
bool is_stack_low();
inline bool needs_new_stack(unsigned depth) {
  constexpr unsigned k_max_unchecked_depth = 16;
  return depth > k_max_unchecked_depth && is_stack_low();
}

// Keeps a T off the stack if it is large. hold<T>()->value is value-initialised, and
// hold<T>(make)->value is the result of make(), which is neither copied nor moved.
template <class T>
struct Held {
  Held() : value() {}
  template <class Make>
  explicit Held(const Make& make) : value(make()) {}
  Held* operator->() { return this; }
  T value;
};
template <class T, class... Make>
auto hold(const Make&... make) {
  constexpr std::size_t k_max_stack_bytes = 1024;
  if constexpr (sizeof(Held<T>) <= k_max_stack_bytes) {
    return Held<T>(make...);
  } else {
    return std::make_unique<Held<T>>(make...);
  }
}
template <class Make>
auto hold_result(const Make& make) {
  return detail::hold<decltype(make())>(make);
}

// How a container stores its elements.
enum class Layout : std::uint8_t { slotted, packed, small };

void put_bytes(Output& out, const void* bytes, std::size_t size);
// Stores each bool as 0 or 1. One that was never initialised may have any byte.
void put_bools(Output& out, const bool* values, std::size_t count);
// An unsigned number: `width` bytes, or a varint in a packed place.
void put_number(Output& out, std::uint64_t value, std::size_t width);
std::uint64_t take_varint(Input& in);
inline std::uint64_t take_number(Input& in, std::size_t width) {
  if (in.packed) {
    return take_varint(in);
  }
  std::uint64_t value = 0;
  std::memcpy(&value, std::exchange(in.at, in.at + width), width);
  return value;
}
// A container with these encoded elements.
Result<void> put_content(Output& out, Layout layout, std::span<const std::byte> content);
std::span<const std::byte> take_content(Input& in, Layout layout);
// As put_content(); fails if the text is not UTF-8.
Result<void> put_utf8(Output& out, Layout layout, std::string_view text);
std::unexpected<Error> unlisted_enumerator(std::string_view enum_name, const std::string& number);
// Whether invalid values are encoded too, in order to find their paths.
bool is_lenient(const Heap& heap);

// For a decode() that fails. Both return false. `value` is where the
// stored value of `size` bytes begins.
bool refuse_stored(const Input& value, std::size_t size, Error error);
bool refuse_equal_keys(const Input& in);
// Why the last decode() has failed.
std::unexpected<Error> decoding_error(const Heap& heap);

void move_error(Result<void>& from, Result<void>& to);
// Returns whether `step` has succeeded, and otherwise keeps its error.
inline bool succeeded(Result<void>&& step, Result<void>& outcome) {
  if (step.has_value()) {
    return true;
  }
  move_error(step, outcome);
  return false;
}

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
  // A struct with one byte string, which is named after its length.
  Type fixed_bytes_of(std::size_t length);
  // A std::uint8_t that open_evolving() does not widen.
  static Type char_of();
  // A byte string that open_evolving() may take from a string.
  Type path_of();
  // An optional of a pointer to one `target`.
  Type box_of(std::uint32_t target);
  static Type option_of(std::uint32_t value);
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
//   fixed                          whether the type has a fixed encoding
//   size                           the bytes of that encoding
//   describe(Descriptors&)         the type's descriptor
//   encode(out, value)
//   decode(in, value)              false after a refusal; see decoding_error()
// One that names T as `Merged` lets set() write only the differences:
//   same(old, value)               whether the stored value has the bits of `value`; if so, it has
//                                  passed it, and has made the references into it stale. It may
//                                  answer no when in doubt.
//   merge(out, old, type, value)   as encode(), but passes the stored value, whose descriptor is
//                                  `type`, and edits or frees the allocations that it owns
template <class T>
struct Codec {
  // These keep the compiler from adding other errors to the one below.
  static constexpr bool fixed = true;
  static constexpr std::size_t size = 1;
  static Result<void> encode(Output&, const T&) { return {}; }
  static bool decode(Input&, T&) { return true; }
  static Type describe(Descriptors&) {
    constexpr bool k_points = std::is_pointer_v<T> || requires { typename T::element_type; };
    static_assert(!std::is_enum_v<T>,
                  "a kladde document cannot store this type: declare the enum with "
                  "VARVE_KLADDE_ENUM(Name, enumerators...) in its namespace. For flags, specialise "
                  "varve::kladde::StoredAs, and store an integer");
    static_assert(!k_points,
                  "a kladde document cannot store this type, because the pointer may not own its "
                  "target: use a std::unique_ptr<T> or an index, or specialise "
                  "varve::kladde::StoredAs");
    static_assert(std::is_enum_v<T> || k_points,
                  "a kladde document cannot store this type. If it is a struct with public "
                  "members, write VARVE_KLADDE_DECLARE(Name, members...) outside any namespace, "
                  "with an alias for a name that has a comma. Otherwise specialise "
                  "varve::kladde::StoredAs<Name> with store() and load(), as "
                  "varve/kladde_declare.hpp shows. With reflection, varve::kladde::all_members "
                  "stores a class that has constructors");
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
concept Scalar = (std::is_arithmetic_v<T> && sizeof(T) <= 8) || std::is_same_v<T, std::byte>;
template <class T>
concept ByteString = std::same_as<T, Bytes> || std::same_as<T, std::vector<std::uint8_t>>;
template <class T>
concept Enum =
    std::is_enum_v<T> && requires(T value) { kladde_enumerators(value); } && !Converted<T>;
template <class T>
concept Text = std::same_as<T, std::string> || std::same_as<T, SmallString>;
// std::filesystem::path, without the cost of including its header.
template <class T>
concept Path = requires(const T& path) {
  T::preferred_separator;
  { path.native() } -> std::same_as<const std::string&>;
} && !Struct<T> && !Converted<T>;
template <class T>
concept Vector = (std::derived_from<T, std::vector<typename T::value_type>> ||
                  std::same_as<T, std::deque<typename T::value_type>> ||
                  std::same_as<T, std::list<typename T::value_type>>) &&
                 !Converted<T>;
template <class T>
concept Map = requires { typename T::mapped_type; } && !Converted<T>;
template <class T>
concept Set = (is_instance<T, std::set> || is_instance<T, std::unordered_set>) && !Converted<T>;
template <class T>
concept Tuple = is_instance<T, std::tuple> || is_instance<T, std::pair>;
template <class T>
concept Box = std::same_as<T, std::unique_ptr<typename T::element_type>> && !Converted<T>;
// Other clocks count from an instant that may differ in the next run.
template <class T>
concept Time = Scalar<typename T::rep> &&
               (is_instance<T, std::chrono::duration> ||
                std::same_as<T, std::chrono::sys_time<typename T::duration>>) &&
               !Converted<T>;

// False for a codec that a program has specialised, even if it derives from one of ours.
template <class T>
concept Merges = std::same_as<typename Codec<T>::Merged, T>;

using EncodeFunction = Result<void> (*)(Output& out, const void* value);
using SameFunction = bool (*)(Former& old, const void* value);
using MergeFunction = Result<void> (*)(Output& out, Former& old, std::uint32_t type,
                                       const void* value);

// A borrowed value together with the functions that encode it.
struct Encoder {
  const void* value;
  EncodeFunction encode;
  MergeFunction merge = nullptr;
};
template <class T>
Result<void> encode_erased(Output& out, const void* value) {
  return Codec<T>::encode(out, *static_cast<const T*>(value));
}
template <class T>
Encoder encoder_of(const T& value) {
  return {std::addressof(value), encode_erased<T>};
}

// These pass on exceptions, and fail if the system has no thread to give.
Result<void> encode_on_new_stack(Output& out, Encoder value);
bool decode_on_new_stack(Input& in, void* value, bool (*decode)(Input& in, void* value));
template <class OwnCodec, class T>
bool decode_erased(Input& in, void* value) {
  return OwnCodec::decode(in, *static_cast<T*>(value));
}

// A merge that keeps nothing of the stored value but the ids of its allocations.
Result<void> replace_former(Output& out, Former& old, std::uint32_t type, Encoder value);
template <class T>
bool same_value([[maybe_unused]] Former& old, [[maybe_unused]] const T& value) {
  if constexpr (Merges<T>) {
    return Codec<T>::same(old, value);
  } else {
    return false;
  }
}
template <class T>
Result<void> merge_value(Output& out, Former& old, std::uint32_t type, const T& value) {
  if constexpr (Merges<T>) {
    return Codec<T>::merge(out, old, type, value);
  } else {
    return replace_former(out, old, type, detail::encoder_of(value));
  }
}
template <class T>
bool same_erased(Former& old, const void* value) {
  return detail::same_value(old, *static_cast<const T*>(value));
}
template <class T>
Result<void> merge_erased(Output& out, Former& old, std::uint32_t type, const void* value) {
  return detail::merge_value(out, old, type, *static_cast<const T*>(value));
}
template <class T>
Encoder merger_of(const T& value) {
  return {std::addressof(value), encode_erased<T>, merge_erased<T>};
}

// For the values in a container. Those that only encode leave the last two out.
struct Operations {
  EncodeFunction encode;
  SameFunction same = nullptr;
  MergeFunction merge = nullptr;
};
template <class T>
Operations operations_of() {
  return {encode_erased<T>, same_erased<T>, merge_erased<T>};
}

// The elements of a vector: `stride` bytes apart from `first` on, or else at `addresses`.
struct Elements {
  Operations operations;
  std::size_t count = 0;
  const void* first = nullptr;
  std::size_t stride = 0;
  std::vector<const void*> addresses = {};
};

// The entries of a map or a set.
struct Entries {
  struct Entry {
    const void* key;
    const void* value;
  };
  Operations key;
  Operations value;
  std::span<const std::byte> (*key_bytes)(const void* key, std::string& buffer) = nullptr;
  bool (*less)(const void* key, const void* other) = nullptr;  // if set, they are sorted by it
  bool may_collide = false;  // different keys may be stored alike, which is an error
  bool is_ordered = true;    // otherwise an entry may stay in its slot
  std::vector<Entry> all = {};
};
Result<void> put_entries(Output& out, Entries& entries);
// The Some of a std::unique_ptr, after its discriminant.
Result<void> put_target(Output& out, Encoder target);
// Null if the pointer is.
const std::byte* take_target(Input& in);

// The descriptor at `type`. That of an enum lists one struct per variant as its references.
const Type& type_at(const Heap& heap, std::uint32_t type);
// Passes a container or a pointer, makes the references into it stale, and returns its content.
Former enter_content(Former& old, Layout layout);
// As Codec::same(), for a container with these encoded elements.
bool same_content(Former& old, Layout layout, std::span<const std::byte> content);
// Reorders the addresses.
bool are_distinct(std::span<const void*> addresses);

// As Codec::merge(). `content` is encoded elements of `element_bytes` that own nothing.
Result<void> merge_content(Output& out, Former& old, Layout layout,
                           std::span<const std::byte> content, std::size_t element_bytes);
Result<void> merge_utf8(Output& out, Former& old, Layout layout, std::string_view text);
Result<void> merge_elements(Output& out, Former& old, std::uint32_t type, const Elements& elements);
Result<void> merge_entries(Output& out, Former& old, std::uint32_t type, Entries& entries);
// `type` is that of the pointer.
Result<void> merge_target(Output& out, Former& old, std::uint32_t type, Encoder target);

}  // namespace varve::kladde::detail
