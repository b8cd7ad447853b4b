// SPDX-License-Identifier: MIT OR Apache-2.0
// Values (section 13): the canonical encoding of payloads. Each value has exactly one encoding, so
// checking one proves that encoding what was read gives the same bytes.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "tay/codec/layout.hpp"
#include "varve/tay_options.hpp"

namespace varve::tay {

using base::Bytes;
using base::ByteSpan;

inline constexpr std::size_t k_counted_head_bytes = 5;  // a tag and a length or count
inline constexpr EventBudget k_no_budget{k_no_limit, k_no_limit, k_no_limit};

inline constexpr const char* k_unknown_tag = "unknown_tag";

struct ValueFault {
  const char* word = "";
  bool limit = false;      // a budget was reached: `resource_limit`; else `invalid_payload`
  std::size_t offset = 0;  // of the node at fault

  bool is_unknown_tag() const { return std::string_view(word) == k_unknown_tag; }
};

// What reading a value cost.
struct ValueUse {
  std::uint64_t nodes = 0;  // map keys count too
  std::uint64_t bytes = 0;  // of texts and opaque bytes, keys included
  std::uint64_t depth = 0;  // of the deepest node
  bool opaque = false;      // some tag 07 was met
};

// Reads values from the front of `bytes`, left to right, each check in section 13's order. Never
// allocates by what a length claims; works without recursion, whatever the depth budget.
class ValueScanner {
 public:
  ValueScanner(ByteSpan bytes, const EventBudget& budget, std::size_t position = 0)
      : bytes_(bytes), budget_(budget), position_(position) {}

  // Reads one value whose root lies at `depth`. False if it is at fault.
  bool scan(std::uint64_t depth = 1);

  std::size_t position() const { return position_; }
  const ValueUse& use() const { return use_; }
  const ValueFault& fault() const { return fault_; }

 private:
  // An open list or map.
  struct Frame {
    std::uint64_t left = 0;  // elements or pairs to come
    bool map = false;
    std::optional<std::string_view> key;  // the previous one
  };

  bool node(std::uint64_t depth, Frame& opened);
  bool container(std::uint8_t tag, std::size_t at, Frame& opened);
  bool string(std::uint8_t tag, std::size_t at);
  bool key(Frame& frame, std::uint64_t depth);
  bool fail(const char* word, std::size_t at, bool limit = false) {
    fault_ = {word, limit, at};
    return false;
  }
  std::size_t left() const { return bytes_.size() - position_; }

  ByteSpan bytes_;
  const EventBudget& budget_;
  std::size_t position_;
  ValueUse use_;
  ValueFault fault_;
  std::vector<Frame> outer_;  // around the innermost one: most values need none
};

// Checks that `bytes` is one value and nothing else.
std::optional<ValueFault> check_value(ByteSpan bytes, const EventBudget& budget,
                                      ValueUse* use = nullptr);

// Appends encoded values. Maps: the caller gives the keys in ascending order.
class ValueWriter {
 public:
  explicit ValueWriter(Bytes& out) : out_(out) {}
  void nil() { out_.push_back(std::byte{k_tag_nil}); }
  void boolean(bool value) { out_.push_back(std::byte{value ? k_tag_true : k_tag_false}); }
  void integer(std::uint64_t value) { tagged(k_tag_unsigned, value); }
  void signed_integer(std::int64_t value) {
    tagged(value < 0 ? k_tag_negative : k_tag_unsigned, static_cast<std::uint64_t>(value));
  }
  void real(double value);  // finite
  void text(std::string_view utf8) { string(k_tag_text, base::as_bytes(utf8)); }
  void opaque(ByteSpan bytes) { string(k_tag_opaque, bytes); }
  void list(std::uint32_t count) { tagged(k_tag_list, count); }
  void map(std::uint32_t pairs) { tagged(k_tag_map, pairs); }
  // A value that is already encoded.
  void encoded(ByteSpan value) { out_.insert(out_.end(), value.begin(), value.end()); }
  // A key and its integer.
  [[gnu::always_inline]] void member(std::string_view key, std::uint64_t value) {
    tagged(k_tag_unsigned, value, string(k_tag_text, base::as_bytes(key), 1 + sizeof value));
  }

 private:
  // Growing costs more than filling, so each call above grows the buffer once.
  std::byte* grow(std::size_t bytes) {
    out_.resize(out_.size() + bytes);
    return out_.data() + out_.size() - bytes;
  }
  // Writes at `to`, or else at the end.
  template <class Number>
  void tagged(std::uint8_t tag, Number value, std::byte* to = nullptr) {
    to = to != nullptr ? to : grow(1 + sizeof value);
    *to = std::byte{tag};
    base::store_be(to + 1, value);
  }
  // Returns where the `spare_bytes` after it begin.
  std::byte* string(std::uint8_t tag, ByteSpan bytes, std::size_t spare_bytes = 0) {
    std::byte* const to = grow(k_counted_head_bytes + bytes.size() + spare_bytes);
    tagged(tag, static_cast<std::uint32_t>(bytes.size()), to);
    base::copy_bytes(to + k_counted_head_bytes, bytes.data(), bytes.size());
    return to + k_counted_head_bytes + bytes.size();
  }
  Bytes& out_;
};

}  // namespace varve::tay
