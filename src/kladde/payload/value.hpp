// SPDX-License-Identifier: MIT OR Apache-2.0
// Values read by their descriptors (Appendix B): as JSON, and the pointers in them.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "base/cursor.hpp"
#include "kladde/payload/type_rules.hpp"
#include "varve/json.hpp"
#include "varve/kladde.hpp"

namespace varve::kladde {

struct PointerUse {
  Id target = 0;
  std::uint32_t type = 0;  // of what it points to
};

// What reading a value gave.
struct ValueRead {
  Json json;                         // null if only pointers were asked for
  std::vector<PointerUse> pointers;  // those that are not null, in order
  bool opaque = false;               // bytes that no descriptor explains were passed over
};

struct ValueFault {
  std::size_t offset = 0;  // in the value
  const char* what = "";
};

// Takes a little-endian number of `width` bytes, at most 8.
std::optional<std::uint64_t> read_fixed(base::ByteCursor& cursor, std::uint64_t width);

// How bytes are shown that no descriptor explains. `name` is "library::type".
Json opaque_json(std::string name, base::ByteSpan bytes);

// Takes one primitive; nullopt if the bytes are not a valid one.
std::optional<Json> read_primitive(Primitive primitive, Encoding encoding,
                                   base::ByteCursor& cursor);

// Reads values of a table that breaks no rule.
class ValueReader {
 public:
  explicit ValueReader(const TypeTable& table) : table_(table), sizes_(fixed_sizes(table)) {}

  // The root value: `bytes` are all of its allocation.
  std::expected<ValueRead, ValueFault> read_root(base::ByteSpan bytes, bool want_json) const {
    return read(0, sizes_.front() ? Encoding::slotted : Encoding::packed, bytes, want_json);
  }
  // What a pointer leads to: `bytes` are all of the target, `type` is PointerUse::type.
  std::expected<ValueRead, ValueFault> read_target(std::uint32_t type, base::ByteSpan bytes,
                                                   bool want_json) const {
    return read(type, Encoding::slotted, bytes, want_json);
  }
  // A value that takes all of `bytes`.
  std::expected<ValueRead, ValueFault> read(std::uint32_t type, Encoding encoding,
                                            base::ByteSpan bytes, bool want_json) const;
  // Takes one value from bytes that read_root() or read_target() accepted.
  Json take(std::uint32_t type, Encoding encoding, base::ByteCursor& cursor, bool want_json) const;
  std::optional<std::uint64_t> fixed_size(std::uint32_t type) const { return sizes_[type]; }
  // Whether the target of a pointer of this type is a string, which must be UTF-8.
  bool is_packed_text(std::uint32_t type) const {
    if (table_[type].kind != TypeKind::packed) {
      return false;
    }
    const auto& sequence = table_[table_[type].references.front()].references;
    return !sequence.empty() && table_[sequence.front()].kind == TypeKind::primitive &&
           table_[sequence.front()].primitive == Primitive::character;
  }
  // Whether a value of the type can hold pointers, or bytes that no descriptor explains.
  bool may_point(std::uint32_t type) const;

 private:
  const TypeTable& table_;
  std::vector<std::optional<std::uint64_t>> sizes_;
};

}  // namespace varve::kladde
