// SPDX-License-Identifier: MIT OR Apache-2.0
// A descriptor's hash input is its encoding without its own name, with tokens for references and
// with only the compatible part of a version. It is collected while the descriptor is decoded.
#include "kladde/payload/span_types.hpp"

#include <bit>

#include "base/cursor.hpp"
#include "base/text_coding.hpp"
#include "kladde/codec/statement.hpp"
#include "kladde/payload/fingerprint.hpp"

namespace varve::kladde {

namespace {

class SpanTypeDecoder {
 public:
  explicit SpanTypeDecoder(base::ByteSpan table) : cursor_(table) {}

  std::optional<SpanTypes> run() {
    count_ = number();
    while (valid_ && inputs_.size() < count_) {
      inputs_.emplace_back();
      descriptor(schema_.types.emplace_back());
    }
    if (!valid_ || count_ == 0 || !cursor_.at_end()) {
      return std::nullopt;
    }
    schema_.fingerprint = fingerprint_of(inputs_);
    return std::move(schema_);
  }

 private:
  void descriptor(SpanType& type) {
    type.tag = static_cast<SpanTag>(copy_byte());
    switch (type.tag) {
      case SpanTag::structure:
        type.name = text();
        for (std::uint64_t fields = copy_number(); valid_ && fields > 0; --fields) {
          reference(copy_text());
        }
        return;
      case SpanTag::enumeration:
        return enumeration(type);
      case SpanTag::opaque:
        return opaque(type);
      case SpanTag::array:
        reference();
        type.number = copy_number();
        return;
      case SpanTag::map:
        reference();
        return reference();
      case SpanTag::sequence:
      case SpanTag::fixed:
        return reference();
      default:
        valid_ = valid_ && (type.tag <= SpanTag::last_primitive || type.tag == SpanTag::text);
    }
  }

  void enumeration(SpanType& type) {
    type.name = text();
    type.number = copy_byte();
    expect(std::has_single_bit(type.number) && type.number <= 8);
    for (std::uint64_t variants = copy_number(); valid_ && variants > 0; --variants) {
      const std::uint64_t discriminant = copy_number();
      expect(type.members.empty() || type.members.back().discriminant < discriminant);
      expect(type.number >= 8 || discriminant >> (8 * type.number) == 0);
      reference(copy_text(), discriminant);
    }
  }

  void opaque(SpanType& type) {
    type.name = copy_text();
    type.name.append("::").append(copy_text());
    const std::uint64_t major = number();
    const std::uint64_t minor = number();
    number();
    out().u8(major > 0 ? 1 : 0);
    out().varint(major > 0 ? major : minor);
    type.number = copy_number();
    for (std::uint64_t parameters = copy_number(); valid_ && parameters > 0; --parameters) {
      reference();
    }
  }

  void expect(bool rule) { schema_.canonical = schema_.canonical && rule; }
  template <class T>
  T checked(const std::optional<T>& value) {
    valid_ = valid_ && value.has_value();
    return value.value_or(T{});
  }
  std::uint64_t number() {
    const std::size_t start = cursor_.position();
    const std::uint64_t value = checked(cursor_.varint());
    expect(cursor_.position() - start == varint_bytes(value));
    return value;
  }
  std::string_view text() {
    const std::string_view value = base::as_text(checked(cursor_.bytes(number())));
    expect(base::is_utf8(value));
    return value;
  }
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
  std::string_view copy_text() {
    const std::string_view value = text();
    out().varint(value.size());
    out().text(value);
    return value;
  }
  void reference(std::string_view name = {}, std::uint64_t discriminant = 0) {
    const std::uint64_t type = number();
    valid_ = valid_ && type < count_;
    inputs_.back().tokens.push_back({out().size(), static_cast<std::uint32_t>(type)});
    schema_.types.back().members.push_back(
        {std::string(name), discriminant, static_cast<std::uint32_t>(type)});
  }

  base::ByteCursor cursor_;
  std::uint64_t count_ = 0;
  std::vector<HashInput> inputs_;
  SpanTypes schema_;
  bool valid_ = true;
};

}  // namespace

std::optional<SpanTypes> decode_span_types(base::ByteSpan table) {
  return SpanTypeDecoder(table).run();
}

}  // namespace varve::kladde
