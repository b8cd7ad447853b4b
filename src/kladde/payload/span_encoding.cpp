// SPDX-License-Identifier: MIT OR Apache-2.0
// Both revisions store fields and elements in the same order. So one pass copies each scalar into
// its packed form, drops padding and dead map slots, and puts each pointer's target in its place.
#include "kladde/payload/span_encoding.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/payload/span_schema.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint8_t k_text_terminator = 0xFF;
constexpr std::uint8_t k_tag_of_spilled_small = 255;

class SpanValueEncoder {
 public:
  SpanValueEncoder(const TypeTable& table, const AllocationSource& source, std::uint64_t max_bytes)
      : table_(table), sizes_(fixed_sizes(table)), source_(source), max_bytes_(max_bytes) {}

  Result<base::Bytes> run(Id root) {
    VARVE_TRY(follow(root, 0, sizes_.front() ? Encoding::slotted : Encoding::packed));
    return std::move(bytes_);
  }

 private:
  static std::uint64_t take_unsigned(base::ByteCursor& in, Encoding encoding, std::uint64_t width) {
    const auto number = encoding == Encoding::packed ? in.varint() : read_fixed(in, width);
    VARVE_ASSERT(number.has_value());
    return number.value_or(0);
  }
  static base::ByteSpan take_bytes(base::ByteCursor& in, std::uint64_t count) {
    const auto bytes = in.bytes(count);
    VARVE_ASSERT(bytes.has_value());
    return bytes.value_or(base::ByteSpan());
  }
  std::uint64_t size_of(std::uint32_t index) const { return sizes_[index].value_or(0); }

  Result<void> follow(Id id, std::uint32_t index, Encoding encoding) {
    VARVE_ASSIGN(const std::optional<std::string> stored, source_(id));
    VARVE_ASSERT(stored.has_value());
    VARVE_TRY(content(index, encoding, stored ? base::as_bytes(*stored) : base::ByteSpan()));
    if (bytes_.size() > max_bytes_) {
      return fail(ErrorCode::limit, word::limit,
                  "the converted value exceeds --max-memory or 4 GiB");
    }
    return {};
  }

  // A value that takes all of `stored`.
  Result<void> content(std::uint32_t index, Encoding encoding, base::ByteSpan stored) {
    const Type& type = table_[index];
    if (type.kind == TypeKind::packed) {
      return content(type.references.front(), Encoding::packed, stored);
    }
    if (type.kind != TypeKind::sequence) {
      base::ByteCursor in(stored);
      return value(index, encoding, in);
    }
    const std::uint32_t element = type.references.front();
    const SequenceKind kind = kind_of_sequence(table_, type, encoding == Encoding::packed);
    if (kind == SequenceKind::map) {
      return map(element, stored);
    }
    const std::size_t start = bytes_.size();
    VARVE_ASSIGN(const std::uint64_t count, elements(element, encoding, stored));
    if (kind == SequenceKind::text) {
      out_.u8(k_text_terminator);
    } else {
      insert_count(start, count);
    }
    return {};
  }

  // Returns their number, which for packed characters is that of their bytes.
  Result<std::uint64_t> elements(std::uint32_t element, Encoding encoding, base::ByteSpan stored) {
    const Type& type = table_[element];
    if (type.kind == TypeKind::primitive &&
        (type.primitive == Primitive::u8 ||
         (type.primitive == Primitive::character && encoding == Encoding::packed))) {
      out_.bytes(stored);
      return stored.size();
    }
    std::uint64_t count = 0;
    for (base::ByteCursor in(stored); !in.at_end(); ++count) {
      VARVE_TRY(value(element, encoding, in));
    }
    return count;
  }

  // No allocation stores the count, and that of packed elements is known only after the last one.
  void insert_count(std::size_t start, std::uint64_t count) {
    const auto end = std::ssize(bytes_);
    out_.varint(count);
    const base::Bytes encoded(bytes_.begin() + end, bytes_.end());
    bytes_.erase(bytes_.begin() + end, bytes_.end());
    bytes_.insert(bytes_.begin() + static_cast<std::ptrdiff_t>(start), encoded.begin(),
                  encoded.end());
  }

  Result<void> map(std::uint32_t slot_type, base::ByteSpan stored) {
    const std::vector<TypeField>& slot = table_[slot_type].fields;
    const std::size_t start = bytes_.size();
    std::vector<std::pair<std::size_t, std::size_t>> keys;  // offsets and lengths in `bytes_`
    for (base::ByteCursor slots(stored); !slots.at_end();) {
      base::ByteCursor in(take_bytes(slots, size_of(slot_type)));
      if (in.u8() == 0) {
        continue;
      }
      const std::size_t key_start = bytes_.size();
      VARVE_TRY(value(slot[1].type, Encoding::slotted, in));
      keys.emplace_back(key_start, bytes_.size() - key_start);
      VARVE_TRY(value(slot[2].type, Encoding::slotted, in));
    }
    const auto bytes_of = [this](const std::pair<std::size_t, std::size_t>& key) {
      return base::as_text(bytes_).substr(key.first, key.second);
    };
    std::ranges::sort(keys, {}, bytes_of);
    if (std::ranges::adjacent_find(keys, {}, bytes_of) != keys.end()) {
      return fail(ErrorCode::unsupported, k_unrepresentable,
                  "a map has the same key twice, which kladde's libraries refuse; `varve get "
                  "--root` shows the value");
    }
    insert_count(start, keys.size());
    return {};
  }

  Result<void> fields(const std::vector<TypeField>& list, Encoding encoding, base::ByteCursor& in) {
    for (const TypeField& field : list) {
      VARVE_TRY(value(field.type, encoding, in));
    }
    return {};
  }

  Result<void> variant(std::uint32_t index, Encoding encoding, base::ByteCursor& in) {
    const Type& type = table_[index];
    const std::size_t start = in.position();
    const std::uint64_t discriminant = take_unsigned(in, encoding, type.width);
    const auto chosen =
        std::ranges::lower_bound(type.variants, discriminant, {}, &TypeVariant::discriminant);
    VARVE_ASSERT(chosen != type.variants.end());
    out_.varint(discriminant);
    VARVE_TRY(fields(chosen->fields, encoding, in));
    if (encoding == Encoding::slotted) {
      take_bytes(in, start + size_of(index) - in.position());  // the padding
    }
    return {};
  }

  Result<void> pointer(std::uint32_t target, Encoding encoding, base::ByteCursor& in) {
    if (const auto id = static_cast<Id>(take_unsigned(in, encoding, sizeof(Id))); id != 0) {
      return follow(id, target, Encoding::slotted);
    }
    const Type& type = table_[target];
    const Type& inner = type.kind == TypeKind::packed ? table_[type.references.front()] : type;
    if (inner.kind != TypeKind::sequence) {
      return fail(ErrorCode::unsupported, k_unrepresentable,
                  "a pointer to a single value is null, which the span revision cannot store; "
                  "`varve get --root` shows it as null");
    }
    return content(target, Encoding::slotted, {});  // an empty container has no allocation
  }

  void character(Encoding encoding, base::ByteCursor& in) {
    const Json read = read_primitive(Primitive::character, encoding, in).value_or(Json(""));
    out_.text(*read.as_text());
  }

  void primitive(std::uint32_t index, Encoding encoding, base::ByteCursor& in) {
    const Primitive kind = table_[index].primitive;
    const std::uint64_t width = size_of(index);
    if (kind == Primitive::character) {
      return character(encoding, in);
    }
    if (kind == Primitive::boolean) {
      return out_.varint(take_unsigned(in, Encoding::slotted, 1) != 0 ? 1 : 0);
    }
    if (width == 1 || kind == Primitive::f32 || kind == Primitive::f64) {
      return out_.bytes(take_bytes(in, width));
    }
    const std::uint64_t number = take_unsigned(in, encoding, width);
    if (encoding == Encoding::packed || kind < Primitive::i8) {
      return out_.varint(number);
    }
    const std::uint64_t mask = UINT64_MAX >> (64 - 8 * width);
    const bool is_negative = number >> (8 * width - 1) != 0;
    out_.varint(is_negative ? (~number & mask) << 1 | 1 : number << 1);
  }

  Result<void> value(std::uint32_t index, Encoding encoding, base::ByteCursor& in) {
    const Type& type = table_[index];
    if (sizes_[index] == 0) {
      return {};
    }
    switch (type.kind) {
      case TypeKind::structure:
        return fields(type.fields, encoding, in);
      case TypeKind::enumeration:
        return variant(index, encoding, in);
      case TypeKind::pointer:
        return pointer(type.references.front(), encoding, in);
      case TypeKind::slotted:
        return value(type.references.front(), Encoding::slotted, in);
      case TypeKind::small: {
        const std::uint64_t tag = take_unsigned(in, Encoding::slotted, 1);
        if (tag == k_tag_of_spilled_small) {
          return value(type.references[1], Encoding::packed, in);
        }
        return content(type.references[0], Encoding::packed, take_bytes(in, tag));
      }
      default:
        VARVE_ASSERT(type.kind == TypeKind::primitive);
        primitive(index, encoding, in);
        return {};
    }
  }

  const TypeTable& table_;
  std::vector<std::optional<std::uint64_t>> sizes_;
  const AllocationSource& source_;
  std::uint64_t max_bytes_;
  base::Bytes bytes_;
  base::ByteWriter out_{bytes_};
};

}  // namespace

Result<base::Bytes> to_span_value(const TypeTable& table, Id root, const AllocationSource& source,
                                  std::uint64_t max_bytes) {
  return SpanValueEncoder(table, source, max_bytes).run(root);
}

}  // namespace varve::kladde
