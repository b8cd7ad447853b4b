// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/explain_rows.hpp"

#include <utility>

#include "base/checksum.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_shown_text_bytes = 120;

const char* tag_meaning(std::uint8_t tag) {
  constexpr const char* k_meanings[] = {"nil",     "false", "true", "negative integer",
                                        "integer", "float", "text", "opaque bytes",
                                        "list",    "map"};
  return tag <= k_tag_map ? k_meanings[tag] : "";
}

}  // namespace

void RowWriter::unit(std::uint64_t offset, std::uint64_t length, std::string name,
                     const Refusal* refusal) {
  container(offset, length, 0, std::move(name), refusal != nullptr ? refusal->word : "",
            refusal != nullptr ? refusal->message : "",
            refusal != nullptr ? Check::fails : Check::holds);
}

void RowWriter::checked_fields(std::span<const FieldSpec> specs, std::uint64_t offset,
                               ByteSpan data) {
  fields(specs, offset, data, 1, std::endian::big, [&](const FieldSpec& spec, ExplainRow& row) {
    if (row.length == spec.length && (row.field == "crc" || row.field == "header_crc")) {
      const bool matches =
          base::crc32c(data.first(spec.offset)) == base::u32be(data.data() + spec.offset);
      row.check = matches ? Check::holds : Check::fails;
    }
  });
}

void RowWriter::value(std::uint64_t offset, ByteSpan value, unsigned depth, std::string field) {
  value_offset_ = offset;
  value_begin_ = value.data();
  node(value.data(), depth, std::move(field));
}

// A map's pair: its key is told with the tag and length that precede it.
const std::byte* RowWriter::pair(const std::byte* at, unsigned depth) {
  const std::size_t length = base::u32be(at + 1);
  const std::string_view key(reinterpret_cast<const char*>(at + 5), length);
  const auto offset = value_offset_ + static_cast<std::uint64_t>(at - value_begin_);
  bytes(offset, ByteSpan(at, 5 + length), 5 + length, depth, "key",
        std::string(key.substr(0, k_shown_text_bytes)), "map key", Check::none, Class::payload);
  return node(at + 5 + length, depth, std::string(key.substr(0, k_shown_text_bytes)));
}

const std::byte* RowWriter::node(const std::byte* at, unsigned depth, std::string field) {
  const std::uint8_t tag = base::u8(*at);
  const auto offset = value_offset_ + static_cast<std::uint64_t>(at - value_begin_);
  if (tag != k_tag_list && tag != k_tag_map) {
    std::string text;
    const std::byte* end = append_value_json(text, at, false);
    const auto length = static_cast<std::size_t>(end - at);
    if (text.size() > k_shown_text_bytes) {
      text.resize(k_shown_text_bytes);
    }
    bytes(offset, ByteSpan(at, length), length, depth, std::move(field), std::move(text),
          tag_meaning(tag), Check::none, Class::payload);
    return end;
  }
  const std::uint32_t count = base::u32be(at + 1);
  bytes(offset, ByteSpan(at, 5), 5, depth, std::move(field), std::to_string(count),
        tag == k_tag_map ? "map: pairs that follow" : "list: elements that follow", Check::none,
        Class::payload);
  at += 5;
  for (std::uint32_t i = 0; i < count; ++i) {
    at = tag == k_tag_map ? pair(at, depth + 1) : node(at, depth + 1, std::to_string(i));
  }
  return at;
}

}  // namespace varve::tay
