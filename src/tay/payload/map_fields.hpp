// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the members of a map by name, for maps with optional keys. The bytes must have passed
// check_value. Maps on the hot path have fixed keys and use EventMatcher instead.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include <string>
#include "tay/payload/value.hpp"

namespace varve::tay {

// A missing key or a value of the wrong type or range makes good() false for ever, and the call
// returns zero or an empty value. Returned views point into the map's bytes.
class MapFields {
 public:
  // `why`, if given, is where complete() names a missing or unknown key, unless it has text
  // already.
  explicit MapFields(ByteSpan map, std::string* why = nullptr);

  // Whether the map is good and all its members were read.
  bool complete() const;
  std::string* why() const { return why_; }

  bool good() const { return good_; }
  void require(bool condition) { good_ = good_ && condition; }
  std::size_t size() const { return members_.size(); }
  bool has_unread() const { return !std::ranges::all_of(members_, &Member::read); }

  // Appends a map of the members that were not read.
  void encode_unread(Bytes& out) const;

  bool has(std::string_view key) const;
  // The encoded value, tag included.
  ByteSpan value(std::string_view key);
  bool is_nil(std::string_view key);
  bool boolean(std::string_view key);
  std::uint64_t integer(std::string_view key, std::uint64_t minimum = 0,
                        std::uint64_t maximum = k_u64_max) {
    return integer_of(value(key), minimum, maximum);
  }
  std::uint64_t time(std::string_view key) { return integer(key, 0, k_time_max); }
  std::string_view text(std::string_view key) { return text_of(value(key)); }
  ByteSpan opaque(std::string_view key) { return opaque_of(value(key)); }
  // Opaque bytes that fill `out` exactly.
  void opaque(std::string_view key, std::span<std::byte> out);
  ByteSpan map(std::string_view key);
  std::vector<ByteSpan> list(std::string_view key) { return items_of(value(key)); }

  // The same for a value inside a member, such as an item of a list.
  std::uint64_t integer_of(ByteSpan item, std::uint64_t minimum = 0,
                           std::uint64_t maximum = k_u64_max);
  std::string_view text_of(ByteSpan item);
  ByteSpan opaque_of(ByteSpan item);
  std::vector<ByteSpan> items_of(ByteSpan item);

 private:
  struct Member {
    std::string_view key;
    ByteSpan value;
    bool read = false;
  };
  bool expect_tag(ByteSpan item, std::uint8_t tag);

  std::vector<Member> members_;
  bool good_ = true;
  std::string* why_;
  std::vector<std::string> asked_;  // only with why_
};

}  // namespace varve::tay
