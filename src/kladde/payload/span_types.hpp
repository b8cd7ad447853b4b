// SPDX-License-Identifier: MIT OR Apache-2.0
// Descriptor tables of the span revision, and the values that they describe. A value is inline and
// is read front to back.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "varve/json.hpp"
#include "varve/kladde_types.hpp"

namespace varve::kladde {

// A file with a larger descriptor table is not recognised.
inline constexpr std::uint64_t k_max_span_schema_bytes = 1 << 20;

// Tags up to last_primitive are those of Primitive.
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

struct SpanType {
  // A field, a variant, a parameter, or a type that a container holds.
  struct Member {
    std::string name;
    std::uint64_t discriminant = 0;
    std::uint32_t type = 0;
  };
  SpanTag tag = SpanTag::text;
  std::string name;          // opaque: "library::type"
  std::uint64_t number = 0;  // enumeration: the width; array: the length; opaque: the size mode
  std::vector<Member> members;
};

struct SpanTypes {
  std::vector<SpanType> types;  // 0 is the root
  Fingerprint fingerprint{};
  bool canonical = true;  // minimal varints, UTF-8 names, discriminants that ascend and fit
};

// nullopt if `table` is not a descriptor table.
std::optional<SpanTypes> decode_span_types(base::ByteSpan table);

// Checks that `bytes` are exactly one value of the root type, and returns the part that `path`
// selects in the form of resolve_value(); null without a path. Fails with ErrorCode::unsupported
// for any other bytes or a table that breaks a rule, with ErrorCode::limit beyond 256 levels or
// `max_memory_bytes`, and with the reason "not_found".
Result<Json> read_span_value(const SpanTypes& schema, base::ByteSpan bytes,
                             std::optional<std::string_view> path, std::uint64_t max_memory_bytes);
// Checks `bytes` in the same way, and returns their digest (value_hasher.hpp).
Result<base::Sha256> digest_span_value(const SpanTypes& schema, base::ByteSpan bytes);

}  // namespace varve::kladde
