// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads single fields of a CBOR record by skipping the rest. Unlike dag_cbor_walk.hpp it does not
// require canonical form, so one odd value does not hide a record's other fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.hpp"

namespace varve::jss {

// A place in a payload where an item begins. Accessors return nothing for an item of another type
// and for one that is cut off. No call allocates or recurses, and each reads a byte at most once.
class CborItem {
 public:
  CborItem() = default;  // absent
  explicit CborItem(base::ByteSpan payload) : at_(payload.data()), end_(at_ + payload.size()) {}

  explicit operator bool() const { return at_ != end_; }

  std::optional<std::string_view> text() const;  // valid UTF-8
  std::optional<std::int64_t> integer() const;
  std::optional<bool> boolean() const;
  bool is_null() const;
  // The item's own bytes; empty if it is cut off.
  base::ByteSpan encoded() const;

  // The value of a map's key.
  CborItem member(std::string_view key) const;

  // Calls visit(CborItem) for each element. False if this is not an array.
  template <class Visit>
  bool for_each_element(Visit visit) const {
    Head head;
    CborItem element = after_head(head);
    if (head.major != k_array) {
      return false;
    }
    for (std::uint64_t i = 0; i < head.value && element; ++i, element = element.next()) {
      visit(element);
    }
    return true;
  }

  // For a caller who visits every item in one pass.
  enum Major : std::uint8_t {
    k_unsigned,
    k_negative,
    k_bytes,
    k_text,
    k_array,
    k_map,
    k_tag,
    k_simple,
    k_invalid,
  };
  struct Head {
    Major major = k_invalid;
    std::uint64_t value = 0;  // a length or count is at most the number of bytes that follow
  };

  CborItem after_head(Head& head) const;
  // What follows the item; at_ is null if the item is cut off.
  CborItem next() const;
  // The content of a text or byte string, unchecked; empty for other items.
  std::string_view content() const;

 private:
  CborItem(const std::byte* at, const std::byte* end) : at_(at), end_(end) {}

  const std::byte* at_ = nullptr;
  const std::byte* end_ = nullptr;
};

}  // namespace varve::jss
