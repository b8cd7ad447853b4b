// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/cbor_item.hpp"

#include <limits>

#include "base/text_coding.hpp"

namespace varve::jss {

namespace {

constexpr std::byte k_item_false{0xF4};
constexpr std::byte k_item_true{0xF5};
constexpr std::byte k_item_null{0xF6};

}  // namespace

CborItem CborItem::after_head(Head& head) const {
  head = {};
  if (at_ == end_) {
    return {};
  }
  const std::byte* at = at_;
  const auto first = std::to_integer<unsigned>(*at++);
  const auto major = static_cast<Major>(first >> 5);
  std::uint64_t value = first & 31;
  if (value >= 24) {
    if (value > 27 || end_ - at < (1 << (value - 24))) {
      return {};
    }
    const std::byte* const last = at + (1 << (value - 24));
    for (value = 0; at != last; ++at) {
      value = (value << 8) | std::to_integer<unsigned>(*at);
    }
  }
  if (major >= k_bytes && major <= k_map && value > static_cast<std::uint64_t>(end_ - at)) {
    return {};
  }
  head = {major, value};
  return {at, end_};
}

CborItem CborItem::next() const {
  CborItem rest = *this;
  // Each count is at most the payload's size, so the sum cannot overflow.
  for (std::uint64_t pending = 1; pending != 0; --pending) {
    Head head;
    rest = rest.after_head(head);
    switch (head.major) {
      case k_invalid:
        return {};
      case k_bytes:
      case k_text:
        rest.at_ += head.value;
        break;
      case k_array:
        pending += head.value;
        break;
      case k_map:
        pending += 2 * head.value;
        break;
      case k_tag:
        ++pending;
        break;
      default:
        break;
    }
  }
  return rest;
}

std::string_view CborItem::content() const {
  Head head;
  const CborItem content = after_head(head);
  return head.major == k_text || head.major == k_bytes
             ? base::as_text(base::ByteSpan(content.at_, head.value))
             : std::string_view();
}

std::optional<std::string_view> CborItem::text() const {
  Head head;
  const CborItem content = after_head(head);
  if (head.major != k_text) {
    return std::nullopt;
  }
  const std::string_view text = base::as_text(base::ByteSpan(content.at_, head.value));
  return base::is_utf8(text) ? std::optional(text) : std::nullopt;
}

std::optional<std::int64_t> CborItem::integer() const {
  Head head;
  after_head(head);
  if (head.major > k_negative ||
      head.value > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max())) {
    return std::nullopt;
  }
  const auto magnitude = static_cast<std::int64_t>(head.value);
  return head.major == k_unsigned ? magnitude : -1 - magnitude;
}

std::optional<bool> CborItem::boolean() const {
  if (at_ == end_ || (*at_ != k_item_false && *at_ != k_item_true)) {
    return std::nullopt;
  }
  return *at_ == k_item_true;
}

bool CborItem::is_null() const { return at_ != end_ && *at_ == k_item_null; }

base::ByteSpan CborItem::encoded() const {
  const CborItem rest = next();
  return rest.at_ == nullptr ? base::ByteSpan() : base::ByteSpan(at_, rest.at_);
}

CborItem CborItem::member(std::string_view key) const {
  Head map;
  CborItem entry = after_head(map);
  for (std::uint64_t i = 0; map.major == k_map && i < map.value; ++i) {
    Head name;
    const CborItem content = entry.after_head(name);
    if (name.major != k_text) {
      break;
    }
    const CborItem value(content.at_ + name.value, end_);
    if (base::as_text(base::ByteSpan(content.at_, name.value)) == key) {
      return value;
    }
    entry = value.next();
  }
  return {};
}

}  // namespace varve::jss
