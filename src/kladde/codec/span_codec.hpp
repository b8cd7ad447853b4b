// SPDX-License-Identifier: MIT OR Apache-2.0
// Table entries and journal records of the span revision.
//
//   entry    id delta | tag (form << 1 | follows) | Ref, Zero or Inline fields | next, unless
//   follows record   zigzag(4 * position delta + kind) | fields; 00 00 begins an escape
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "kladde/codec/layout.hpp"

namespace varve::kladde {

struct SpanEntry {
  enum class Form : std::uint8_t { ref, zero, in_line };
  Form form = Form::ref;
  std::uint32_t id = 0;
  std::uint32_t length = 0;
  std::uint64_t address = 0;  // of the bytes in the file; 0 for zeros
  std::uint64_t next = 0;     // 0 ends the chain
  std::uint32_t encoded_bytes = 0;
};
std::string to_text(const SpanEntry& entry);

struct SpanTable {
  std::vector<std::uint64_t> children;
  std::size_t child_list_bytes = 0;
  std::vector<SpanEntry> entries;
};
// `address` is where `content` lies in the file. nullopt if it is malformed.
std::optional<SpanTable> decode_span_table(base::ByteSpan content, std::uint64_t address);

struct SpanRecord {
  enum class Kind : std::uint8_t { write, splice, move, paste, seal };
  Kind kind = Kind::write;
  std::int64_t delta = 0;     // from the cursor to the position
  std::int64_t distance = 0;  // move: from the position to the destination
  std::uint64_t removed = 0;  // write, splice, paste
  std::uint64_t length = 0;   // of the bytes that are inserted or moved
  std::uint64_t number = 0;   // paste: the count of later cuts; seal: a page
  base::ByteSpan bytes;       // write, splice: unless they are external
  std::optional<std::uint64_t> external_address;
  std::uint32_t external_crc = 0;
  std::uint32_t start = 0;  // in the transaction's record bytes
  std::uint32_t encoded_bytes = 0;
};
const char* to_text(SpanRecord::Kind kind);

// The records of a transaction; nullopt if one is malformed or unknown.
std::optional<std::vector<SpanRecord>> decode_span_records(base::ByteSpan bytes);

}  // namespace varve::kladde
