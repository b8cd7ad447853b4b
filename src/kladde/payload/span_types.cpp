// SPDX-License-Identifier: MIT OR Apache-2.0
// Descriptor tables of the span revision, decoded as far as their fingerprint needs. A descriptor's
// hash input is its encoding without its own name, with tokens for references and with only the
// compatible part of a version.
#include "base/cursor.hpp"
#include "kladde/payload/fingerprint.hpp"

namespace varve::kladde {

namespace {

enum class SpanTag : std::uint8_t {
  last_primitive = 11,
  structure = 128,
  enumeration,
  opaque,
  array,
  map,
  sequence,
  text,
  fixed,
};

class SpanTypeDecoder {
 public:
  explicit SpanTypeDecoder(base::ByteSpan table) : cursor_(table) {}

  std::optional<Fingerprint> run() {
    count_ = number();
    while (valid_ && inputs_.size() < count_) {
      inputs_.emplace_back();
      descriptor();
    }
    return valid_ && count_ > 0 && cursor_.at_end() ? std::optional(fingerprint_of(inputs_))
                                                    : std::nullopt;
  }

 private:
  void descriptor() {
    const auto tag = static_cast<SpanTag>(copy_byte());
    switch (tag) {
      case SpanTag::structure:
        text();
        for (std::uint64_t fields = copy_number(); valid_ && fields > 0; --fields) {
          copy_text();
          reference();
        }
        return;
      case SpanTag::enumeration:
        text();
        copy_byte();
        for (std::uint64_t variants = copy_number(); valid_ && variants > 0; --variants) {
          copy_number();
          copy_text();
          reference();
        }
        return;
      case SpanTag::opaque:
        return opaque();
      case SpanTag::array:
        reference();
        copy_number();
        return;
      case SpanTag::map:
        reference();
        return reference();
      case SpanTag::sequence:
      case SpanTag::fixed:
        return reference();
      default:
        valid_ = valid_ && (tag <= SpanTag::last_primitive || tag == SpanTag::text);
    }
  }

  void opaque() {
    copy_text();
    copy_text();
    const std::uint64_t major = number();
    const std::uint64_t minor = number();
    number();
    out().u8(major > 0 ? 1 : 0);
    out().varint(major > 0 ? major : minor);
    copy_number();
    for (std::uint64_t parameters = copy_number(); valid_ && parameters > 0; --parameters) {
      reference();
    }
  }

  template <class T>
  T checked(const std::optional<T>& value) {
    valid_ = valid_ && value.has_value();
    return value.value_or(T{});
  }
  std::uint64_t number() { return checked(cursor_.varint()); }
  base::ByteSpan text() { return checked(cursor_.bytes(number())); }
  base::ByteWriter out() { return base::ByteWriter(inputs_.back().bytes); }

  std::uint8_t copy_byte() {
    const std::uint8_t value = checked(cursor_.u8());
    out().u8(value);
    return value;
  }
  std::uint64_t copy_number() {
    const std::uint64_t value = number();
    out().varint(value);
    return value;
  }
  void copy_text() {
    const base::ByteSpan bytes = text();
    out().varint(bytes.size());
    out().bytes(bytes);
  }
  void reference() {
    const std::uint64_t type = number();
    valid_ = valid_ && type < count_;
    inputs_.back().tokens.push_back({out().size(), static_cast<std::uint32_t>(type)});
  }

  base::ByteCursor cursor_;
  std::uint64_t count_ = 0;
  std::vector<HashInput> inputs_;
  bool valid_ = true;
};

}  // namespace

std::optional<Fingerprint> span_fingerprint(base::ByteSpan table) {
  return SpanTypeDecoder(table).run();
}

}  // namespace varve::kladde
