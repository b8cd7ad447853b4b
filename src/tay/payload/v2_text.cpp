// SPDX-License-Identifier: MIT OR Apache-2.0
// Store v2 records as text.
#include <array>

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

// A field of the fixed prefix, for explain.
struct PrefixField {
  const char* name;
  std::uint8_t length;
  const char* meaning;
};
constexpr std::array k_snapshot_prefix_fields = {
    PrefixField{"job_id", 16, "the job"},
    PrefixField{"revision", 8, "logical revision"},
    PrefixField{"cycle_token", 8, "revision at which the cycle began"},
    PrefixField{"executing", 1, "1: an execution token follows"},
    PrefixField{"execution_token", 8, "revision of the start"},
};
constexpr std::array k_mutation_prefix_fields = {
    PrefixField{"job_id", 16, "the job"},
    PrefixField{"kind", 1, "event type, as in Store v1"},
    PrefixField{"expected_revision", 8, "logical revision before the change"},
    PrefixField{"new_revision", 8, "logical revision after the change"},
    PrefixField{"at", 8, "time of the change"},
};

std::span<const PrefixField> prefix_fields(std::uint8_t type) {
  if (type == k_type_snapshot) {
    return k_snapshot_prefix_fields;
  }
  return k_mutation_prefix_fields;
}

std::string prefix_field_text(const PrefixField& field, ByteSpan bytes) {
  return field.length == 16  ? base::to_hex(bytes)
         : field.length == 1 ? std::to_string(base::u8(bytes[0]))
                             : std::to_string(base::u64be(bytes.data()));
}

}  // namespace

void explain_v2_prefix(RowWriter& rows, std::uint64_t offset, std::uint8_t type, ByteSpan prefix,
                       unsigned depth) {
  std::size_t at = 0;
  for (const PrefixField& field : prefix_fields(type)) {
    if (at + field.length > prefix.size()) {
      return;
    }
    const ByteSpan bytes = prefix.subspan(at, field.length);
    rows.bytes(offset + at, bytes, field.length, depth, field.name, prefix_field_text(field, bytes),
               field.meaning, ExplainRow::Check::none);
    at += field.length;
  }
}

void append_v2_json(std::string& out, bool is_snapshot, ByteSpan payload, bool int64_as_string) {
  const std::uint8_t type = is_snapshot ? k_type_snapshot : k_type_mutation;
  const ByteSpan prefix = payload.first(v2_prefix_bytes(type, payload));
  std::size_t at = 0;
  const char* separator = "{\"";
  for (const PrefixField& field : prefix_fields(type)) {
    if (at + field.length > prefix.size()) {
      break;
    }
    const ByteSpan bytes = prefix.subspan(at, field.length);
    at += field.length;
    const std::string_view name = field.name;
    if (name == "executing") {
      continue;
    }
    out += std::exchange(separator, ",\"");
    out += name;
    out += "\":";
    const bool kind = name == "kind";
    const bool quoted = field.length == 16 || kind || int64_as_string;
    if (quoted) out += '"';
    out += kind ? std::string(event_name(base::u8(bytes[0]))) : prefix_field_text(field, bytes);
    if (quoted) out += '"';
  }
  if (is_snapshot && at == k_id_bytes + 17) {
    out += ",\"execution_token\":null";
  }
  std::string map;
  append_value_json(map, payload.data() + prefix.size(), int64_as_string);
  out += ',';
  out.append(map, 1);  // every map has members
}

}  // namespace varve::tay
