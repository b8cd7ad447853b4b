// SPDX-License-Identifier: MIT OR Apache-2.0
// Opens a consolidated span file as section 17 says that kladde's libraries do: the program's own
// type gives the fingerprint and leads the decoding, and the stored descriptors are not used.
// Of Varve's code it uses only SHA-256 and the declarations of the types. Every fault throws.
#pragma once

#include <stdexcept>

#include "base/checksum.hpp"
#include "varve/kladde_codec_std.hpp"

namespace varve::kladde::test::typed_open {

inline void require(bool rule, const char* what) {
  if (!rule) {
    throw std::runtime_error(what);
  }
}

struct Input {
  std::string_view rest;

  std::string_view take(std::size_t count) {
    require(count <= rest.size(), "the bytes end early");
    return std::exchange(rest, rest.substr(count)).substr(0, count);
  }
  std::uint64_t fixed(std::size_t width) {
    std::uint64_t number = 0;
    std::memcpy(&number, take(width).data(), width);
    return number;
  }
  std::uint64_t varint() {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint64_t byte = fixed(1);
      number |= (byte & 127) << shift;
      if (byte < 128) {
        require(byte != 0 || shift == 0, "a varint is not minimal");
        return number;
      }
    }
    throw std::runtime_error("a varint is too long");
  }
  std::int64_t zigzag() {
    const std::uint64_t number = varint();
    const auto half = static_cast<std::int64_t>(number / 2);
    return number % 2 == 0 ? half : -half - 1;
  }
};

inline std::uint32_t checksum(std::string_view bytes) {
  static const auto k_table = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
      table[byte] = byte;
      for (int bit = 0; bit < 8; ++bit) {
        table[byte] = (table[byte] >> 1) ^ (table[byte] % 2 * 0x82F63B78U);
      }
    }
    return table;
  }();
  std::uint32_t crc = ~0U;
  for (const char byte : bytes) {
    crc = (crc >> 8) ^ k_table[(crc ^ static_cast<std::uint8_t>(byte)) & 255];
  }
  return ~crc;
}

class File {
 public:
  explicit File(std::string_view bytes) : bytes_(bytes) {
    Input header{bytes};
    require(header.take(16) == std::string_view("\x8BKLADDE\r\n\x1A\n\x0C\0\0\0\0", 16), "magic");
    const std::uint64_t value_head = header.fixed(4);
    const std::uint64_t table_head = header.fixed(4);
    require(header.fixed(4) == 0, "a private chain");
    fingerprint = header.take(16);
    require(header.fixed(4) * 4096 == bytes.size(), "the journal is not at the end");
    require(bytes.substr(4096, 4096) == std::string(4096, '\0'), "page 1 is not blank");
    Input slot{content(0, 1)};
    for (std::uint64_t page = 0, delta = slot.varint(); delta != 0; delta = slot.varint()) {
      Input leaf{content(page += delta, 1)};
      require(leaf.varint() == 0, "an interior page");
      read_entries(leaf);
      ++leaves;
    }
    read_entries(slot);
    table = chain(table_head);
    value = chain(value_head);
    require(spans_.empty(), "a dead span");
  }

  std::string fingerprint;
  std::string table;
  std::string value;
  std::size_t leaves = 0;

 private:
  std::string_view content(std::uint64_t number, std::uint64_t kind) const {
    const std::string_view page = bytes_.substr(number * 4096, 4096);
    Input in{page.substr(number == 0 ? 48 : 0)};
    require(in.fixed(1) == kind && in.fixed(8) == 2, "a page's kind or epoch");
    std::string covered(page.substr(0, page.size() - in.rest.size()));
    const std::string_view found = in.take(in.fixed(2));
    require(in.fixed(4) == checksum(covered.append(found)), "a page's checksum");
    return found;
  }
  void read_entries(Input in) {
    for (std::uint64_t id = 0, end = 0; !in.rest.empty();) {
      id += in.varint();
      const std::uint64_t tag = in.fixed(1);
      const std::uint64_t length = in.varint();
      const std::uint64_t address = end + static_cast<std::uint64_t>(in.zigzag());
      end = address + length;
      require(length > 0 && (tag == 1 || (tag == 0 && in.varint() == 0)), "an entry");
      const auto part = Input{content(address / 4096, 2).substr(address % 4096 - 11)}.take(length);
      require(spans_.try_emplace(id, part, tag == 1 ? id + 1 : 0).second, "an id twice");
    }
  }
  std::string chain(std::uint64_t id) {
    std::string out;
    while (id != 0) {
      const auto [part, next] = spans_.at(id);
      spans_.erase(id);
      out += part;
      id = next;
    }
    return out;
  }

  std::string_view bytes_;
  std::map<std::uint64_t, std::pair<std::string_view, std::uint64_t>> spans_;
};

template <class T>
concept Sequence = requires(T& list) { list.emplace_back(); };
template <class T>
concept Array = requires {
  typename T::value_type;
  std::tuple_size<T>::value;
};

template <class T>
void decode(Input& in, T& out);

template <class T>
void decode_number(Input& in, T& out) {
  if constexpr (sizeof(T) == 1 || std::is_floating_point_v<T>) {
    std::memcpy(&out, in.take(sizeof out).data(), sizeof out);
  } else if constexpr (std::is_signed_v<T>) {
    const std::int64_t number = in.zigzag();
    require(std::in_range<T>(number), "a number is out of range");
    out = static_cast<T>(number);
  } else {
    const std::uint64_t number = in.varint();
    require(std::in_range<T>(number), "a number is out of range");
    out = static_cast<T>(number);
  }
}

template <class T>
void decode_container(Input& in, T& out) {
  for (std::uint64_t count = in.varint(); count > 0; --count) {
    if constexpr (Sequence<T>) {
      decode(in, out.emplace_back());
    } else {
      typename T::key_type key{};
      decode(in, key);
      require(!out.contains(key), "a key twice");
      if constexpr (detail::Set<T>) {
        out.insert(key);
      } else {
        decode(in, out[key]);
      }
    }
  }
}

template <class... A>
void decode_variant(Input& in, std::variant<A...>& out) {
  out = std::array{std::variant<A...>(std::in_place_type<A>)...}.at(in.varint());
  std::visit([&in](auto& chosen) { decode(in, chosen); }, out);
}

template <class T>
void decode(Input& in, T& out) {
  const auto each = [&in](auto&... parts) { (decode(in, parts), ...); };
  if constexpr (detail::Scalar<T>) {
    decode_number(in, out);
  } else if constexpr (std::is_enum_v<T>) {
    out = static_cast<T>(in.varint());
  } else if constexpr (detail::Text<T>) {
    out.assign(in.take(in.rest.find('\xFF')));
    in.take(1);
  } else if constexpr (detail::Time<T>) {
    typename T::rep count{};
    decode(in, count);
    out = T(std::chrono::duration<typename T::rep, typename T::period>(count));
  } else if constexpr (detail::Struct<T>) {
    std::apply(each, out.kladde_fields());
  } else if constexpr (detail::is_instance<T, std::optional>) {
    if (std::array{false, true}.at(in.varint())) {
      out = typename T::value_type{};
      decode(in, *out);
    }
  } else if constexpr (detail::is_instance<T, std::variant>) {
    decode_variant(in, out);
  } else if constexpr (requires { std::tuple_size<T>::value; }) {
    std::apply(each, out);
  } else if constexpr (!std::is_empty_v<T>) {
    decode_container(in, out);
  }
}

// Appendix C with the descriptors of section 17.5, one for each C++ type.
class Hasher {
 public:
  template <class T>
  std::string token() {
    static const char k_identity = 0;
    const auto [node, is_new] = nodes_.try_emplace(&k_identity, Node{depth_ + 1, {}});
    if (is_new) {
      ++depth_;
      const base::Sha256 digest = base::sha256(base::as_bytes(input<T>()));
      --depth_;
      node->second.hash = base::as_text(digest).substr(0, 16);
    }
    const Node& found = node->second;
    return found.hash.empty() ? '\1' + varint(depth_ - found.depth) : '\0' + found.hash;
  }

 private:
  struct Node {
    std::uint64_t depth;
    std::string hash;
  };
  using Unit = std::tuple<>;

  static std::string varint(std::uint64_t number) {
    const auto low = static_cast<char>(number % 128 + (number < 128 ? 0 : 128));
    return low + (number < 128 ? "" : varint(number / 128));
  }
  static std::string text(std::string_view name) { return varint(name.size()).append(name); }
  static std::vector<std::string> split(std::string_view names) {
    std::vector<std::string> out(1);
    for (const char c : names) {
      if (c == ',') {
        out.emplace_back();
      } else if (c != ' ') {
        out.back() += c;
      }
    }
    return out;
  }

  // Without names, the fields are numbered.
  template <template <class...> class List, class... F>
  std::string structure(const List<F...>*, const std::vector<std::string>& names = {}) {
    std::string out = '\x80' + varint(sizeof...(F));
    [[maybe_unused]] std::size_t i = 0;
    ((out += text(names.empty() ? std::to_string(i) : names[i]),
      out += token<std::remove_cvref_t<F>>(), ++i),
     ...);
    return out;
  }
  template <class... A>
  std::string choice(const std::vector<std::string>& names) {
    std::string out = "\x81\x01" + varint(sizeof...(A));
    std::size_t i = 0;
    ((out += varint(i) + text(names[i]), out += token<A>(), ++i), ...);
    return out;
  }
  template <class A>
  static std::string name_of() {
    if constexpr (detail::Struct<A>) {
      return A::kladde_name;
    } else if constexpr (std::is_enum_v<A>) {
      return std::string(std::get<0>(kladde_enumerators(A{})));
    } else if constexpr (std::is_integral_v<A>) {
      return (std::is_signed_v<A> ? "i" : "u") + std::to_string(8 * sizeof(A));
    } else {
      return detail::Text<A> ? "Text" : std::is_empty_v<A> ? "monostate" : "Value";
    }
  }
  template <class... A>
  std::string variant(const std::variant<A...>*) {
    return choice<std::conditional_t<std::is_empty_v<A>, Unit, A>...>({name_of<A>()...});
  }
  // The enumerators must be listed in ascending order.
  template <class T>
  std::string enumeration() {
    const auto [name, names, values] = kladde_enumerators(T{});
    const auto largest = static_cast<std::uint64_t>(values.back());
    const std::size_t bytes = largest < 256 ? 1 : largest < 65536 ? 2 : largest >> 32 == 0 ? 4 : 8;
    std::string out = '\x81' + varint(bytes) + varint(values.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
      out += varint(static_cast<std::uint64_t>(values[i])) + text(split(names)[i]) + token<Unit>();
    }
    return out;
  }
  template <class T>
  static std::string primitive() {
    const std::uint64_t log2 = std::bit_width(sizeof(T)) - 1U;
    if constexpr (std::is_floating_point_v<T>) {
      return varint(6 + log2);
    } else {
      return varint(std::is_same_v<T, bool> ? 10 : log2 + (std::is_signed_v<T> ? 4 : 0));
    }
  }
  template <class T>
  std::string container() {
    if constexpr (Array<T>) {
      return '\x83' + token<typename T::value_type>() + varint(std::tuple_size_v<T>);
    } else if constexpr (Sequence<T>) {
      return '\x85' + token<typename T::value_type>();
    } else if constexpr (detail::Set<T>) {
      return '\x84' + token<typename T::key_type>() + token<Unit>();
    } else {
      const std::string key = token<typename T::key_type>();
      return '\x84' + key + token<typename T::mapped_type>();
    }
  }

  template <class T>
  std::string input() {
    const T* const type = nullptr;
    if constexpr (detail::Scalar<T>) {
      return primitive<T>();
    } else if constexpr (std::is_enum_v<T>) {
      return enumeration<T>();
    } else if constexpr (detail::Text<T>) {
      return "\x86";
    } else if constexpr (std::is_same_v<T, std::chrono::sys_seconds>) {
      return structure(static_cast<std::tuple<std::int64_t>*>(nullptr), {"unix_seconds"});
    } else if constexpr (detail::Struct<T>) {
      using Fields = decltype(std::declval<T&>().kladde_fields());
      return structure(static_cast<Fields*>(nullptr), split(T::kladde_field_names));
    } else if constexpr (detail::is_instance<T, std::optional>) {
      return choice<Unit, typename T::value_type>({"None", "Some"});
    } else if constexpr (detail::is_instance<T, std::variant>) {
      return variant(type);
    } else if constexpr (requires { typename T::value_type; }) {
      return container<T>();
    } else {
      return structure(type);
    }
  }

  std::map<const void*, Node> nodes_;
  std::uint64_t depth_ = 0;
};

template <class T>
T value_of(const File& file) {
  require(file.fingerprint == Hasher().token<T>().substr(1), "the file has another type");
  Input in{file.value};
  T value{};
  decode(in, value);
  require(in.rest.empty(), "bytes follow the value");
  return value;
}

}  // namespace varve::kladde::test::typed_open
