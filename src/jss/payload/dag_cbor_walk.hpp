// SPDX-License-Identifier: MIT OR Apache-2.0
// One pass over a DAG-CBOR value that refuses everything that is not strict (section 5.3): what
// could be spelled in another way, floats, tags other than 42, anything but UTF-8 text. No
// allocation; the handler is told each item once it is known to be right.
//
// The place in the payload and what the handler makes (its `Out`, no larger than a pointer) go from
// call to call in registers: in memory, each item would wait for the one before it. So each call
// takes the Out so far and gives the next one:
//
//   begin(out, is_map), end(out, is_map)
//   element(out, first)       before an array element; `first` in its array
//   key(out, text, first)     a map key; `first` in its map
//   text(out, t)
//   bytes(out, b), link(out, cid), integer(out, negative, magnitude), boolean(out, v), null(out)
//
// Its k_for_json says whether values that JSON cannot tell apart are refused too.
//
// key and text give a false Out if the text is not UTF-8: a handler that looks at each byte anyway
// checks that cheaply. An integer is `magnitude`, or -1 - `magnitude` if negative.
#pragma once

#include <optional>
#include <string_view>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "jss/payload/cid.hpp"
#include "varve/result.hpp"

namespace varve::jss {

// The words of the faults.
inline constexpr const char* k_cbor_truncated = "cbor-truncated";
inline constexpr const char* k_cbor_trailing = "cbor-trailing-bytes";
inline constexpr const char* k_cbor_not_minimal = "cbor-not-minimal";
inline constexpr const char* k_cbor_indefinite = "cbor-indefinite-length";
inline constexpr const char* k_cbor_simple = "cbor-float-or-simple";
inline constexpr const char* k_cbor_tag = "cbor-tag";
inline constexpr const char* k_cbor_link = "cbor-link";
inline constexpr const char* k_cbor_key = "cbor-map-key";
inline constexpr const char* k_cbor_key_order = "cbor-key-order";
inline constexpr const char* k_cbor_utf8 = "cbor-utf8";
inline constexpr const char* k_cbor_depth = "cbor-depth";
// Strict, but {"$link": text} and {"$bytes": text} would be read back as a link and as bytes.
inline constexpr const char* k_cbor_ambiguous = "cbor-ambiguous-json";
// Strict, but AT Protocol integers are signed and have 64 bits.
inline constexpr const char* k_cbor_integer = "cbor-integer-range";

// Items inside this many containers are looked at; deeper ones are refused.
inline constexpr std::size_t k_max_cbor_depth = 256;

template <class Handler>
class DagCborWalk {
 public:
  using Out = typename Handler::Out;

  DagCborWalk(base::ByteSpan payload, Handler& handler)
      : begin_(payload.data()), end_(begin_ + payload.size()), handler_(handler) {}

  // Walks the whole payload. The fault's offset counts from its start; `out` is left alone then.
  std::optional<Fault> run(Out& out) {
    const Step last = take_item({begin_, out}, 0, false);
    if (last.at == nullptr) {
      return fault_;
    }
    if (last.at != end_) {
      return Fault{k_cbor_trailing, offset(last.at), {}, {}};
    }
    out = last.out;
    return std::nullopt;
  }

 private:
  // How far the walk has come; no place after a fault.
  struct Step {
    const std::byte* at;
    Out out;
  };
  struct Head {
    unsigned major = 0;
    unsigned info = 0;
    std::uint64_t value = 0;
  };

  std::uint64_t offset(const std::byte* p) const { return static_cast<std::uint64_t>(p - begin_); }
  std::uint64_t left(const std::byte* at) const { return static_cast<std::uint64_t>(end_ - at); }
  // Gives a null pointer, for the caller to hand on.
  [[gnu::noinline]] const std::byte* refuse(const char* word, const std::byte* where) {
    fault_ = Fault{word, offset(where), {}, {}};
    return nullptr;
  }
  Step refused(const char* word, const std::byte* where) { return {refuse(word, where), Out{}}; }

  // Gives the place behind the head.
  [[gnu::always_inline]] const std::byte* take_head(const std::byte* at, Head& head) {
    if (at == end_) {
      return refuse(k_cbor_truncated, at);
    }
    const std::uint8_t first = base::u8(*at);
    head.major = first >> 5;
    head.info = first & 31;
    head.value = head.info;
    return head.info < 24 ? at + 1 : take_long_head(at, head);
  }

  const std::byte* take_long_head(const std::byte* at, Head& head) {
    if (head.major == 7) {
      return refuse(k_cbor_simple, at);
    }
    if (head.info > 27) {
      return refuse(k_cbor_indefinite, at);
    }
    const unsigned size = 1U << (head.info - 24);
    if (left(at) - 1 < size) {
      return refuse(k_cbor_truncated, at);
    }
    std::uint64_t least = 24;
    switch (size) {
      case 1:
        head.value = base::u8(at[1]);
        break;
      case 2:
        head.value = base::u16be(at + 1);
        least = std::uint64_t{1} << 8;
        break;
      case 4:
        head.value = base::u32be(at + 1);
        least = std::uint64_t{1} << 16;
        break;
      default:
        head.value = base::u64be(at + 1);
        least = std::uint64_t{1} << 32;
        break;
    }
    return head.value < least ? refuse(k_cbor_not_minimal, at) : at + 1 + size;
  }

  // The `size` bytes at `at`; what they belong to began at `where`.
  [[gnu::always_inline]] const std::byte* take_string(const std::byte* at, std::uint64_t size,
                                                      const std::byte* where,
                                                      std::string_view& out) {
    if (size > left(at)) {
      return refuse(k_cbor_truncated, where);
    }
    out = {reinterpret_cast<const char*>(at), static_cast<std::size_t>(size)};
    return at + size;
  }

  // `marked`: the item is the only value of a map, under a key that JSON gives a meaning.
  Step take_item(Step step, std::size_t depth, bool marked) {
    const std::byte* const where = step.at;
    if (depth > k_max_cbor_depth) {
      return refused(k_cbor_depth, where);
    }
    Head head;
    std::string_view content;
    const std::byte* at = take_head(where, head);
    if (at == nullptr) {
      return {nullptr, Out{}};
    }
    switch (head.major) {
      case 0:
      case 1:
        return {at, handler_.integer(step.out, head.major == 1, head.value)};
      case 2:
        at = take_string(at, head.value, where, content);
        return at == nullptr ? Step{nullptr, Out{}}
                             : Step{at, handler_.bytes(step.out, base::as_bytes(content))};
      case 3: {
        at = take_string(at, head.value, where, content);
        if (at == nullptr) {
          return {nullptr, Out{}};
        }
        if (Handler::k_for_json && marked) {
          return refused(k_cbor_ambiguous, where);
        }
        const Out out = handler_.text(step.out, content);
        return out ? Step{at, out} : refused(k_cbor_utf8, where);
      }
      case 4:
      case 5:
        // Each item takes a byte at least, so a greater count cannot be fulfilled.
        if (head.value > left(at)) {
          return refused(k_cbor_truncated, where);
        }
        return head.major == 4 ? take_array({at, step.out}, head.value, depth)
                               : take_map({at, step.out}, head.value, depth);
      case 6:
        return take_link({at, step.out}, head, where);
      default:
        return take_simple({at, step.out}, head, where);
    }
  }

  Step take_array(Step step, std::uint64_t count, std::size_t depth) {
    step.out = handler_.begin(step.out, false);
    for (std::uint64_t i = 0; i < count; ++i) {
      step.out = handler_.element(step.out, i == 0);
      step = take_item(step, depth + 1, false);
      if (step.at == nullptr) {
        return step;
      }
    }
    step.out = handler_.end(step.out, false);
    return step;
  }

  Step take_map(Step step, std::uint64_t count, std::size_t depth) {
    step.out = handler_.begin(step.out, true);
    std::string_view key;
    for (std::uint64_t i = 0; i < count; ++i) {
      const std::string_view before = key;
      step = take_key(step, before, i == 0, key);
      if (step.at != nullptr) {
        step = take_item(step, depth + 1, count == 1 && (key == "$link" || key == "$bytes"));
      }
      if (step.at == nullptr) {
        return step;
      }
    }
    step.out = handler_.end(step.out, true);
    return step;
  }

  // Shorter keys come first, then the lower bytes.
  static bool ascends(std::string_view before, std::string_view key) {
    if (before.size() != key.size()) {
      return before.size() < key.size();
    }
    // The first byte mostly decides, without a call.
    return !key.empty() && (before[0] == key[0] ? before < key
                                                : static_cast<unsigned char>(before[0]) <
                                                      static_cast<unsigned char>(key[0]));
  }

  [[gnu::always_inline]] Step take_key(Step step, std::string_view before, bool first,
                                       std::string_view& key) {
    const std::byte* const where = step.at;
    Head head;
    const std::byte* at = take_head(where, head);
    if (at == nullptr) {
      return {nullptr, Out{}};
    }
    if (head.major != 3) {
      return refused(k_cbor_key, where);
    }
    at = take_string(at, head.value, where, key);
    if (at == nullptr) {
      return {nullptr, Out{}};
    }
    if (!first && !ascends(before, key)) {
      return refused(k_cbor_key_order, where);
    }
    const Out out = handler_.key(step.out, key, first);
    return out ? Step{at, out} : refused(k_cbor_utf8, where);
  }

  Step take_link(Step step, const Head& tag, const std::byte* where) {
    if (tag.value != 42) {
      return refused(k_cbor_tag, where);
    }
    Head head;
    std::string_view content;
    const std::byte* at = take_head(step.at, head);
    if (at == nullptr) {
      return {nullptr, Out{}};
    }
    if (head.major != 2) {
      return refused(k_cbor_link, where);
    }
    at = take_string(at, head.value, where, content);
    if (at == nullptr) {
      return {nullptr, Out{}};
    }
    const base::ByteSpan cid = base::as_bytes(content.substr(content.empty() ? 0 : 1));
    if (content.empty() || content.front() != '\0' || !is_cid(cid)) {
      return refused(k_cbor_link, where);
    }
    return {at, handler_.link(step.out, cid)};
  }

  Step take_simple(Step step, const Head& head, const std::byte* where) {
    switch (head.info) {
      case 20:
      case 21:
        return {step.at, handler_.boolean(step.out, head.info == 21)};
      case 22:
        return {step.at, handler_.null(step.out)};
      default:
        return refused(k_cbor_simple, where);
    }
  }

  const std::byte* begin_;
  const std::byte* end_;
  Handler& handler_;
  Fault fault_;
};

}  // namespace varve::jss
