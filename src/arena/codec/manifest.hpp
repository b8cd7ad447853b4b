// SPDX-License-Identifier: MIT OR Apache-2.0
// The three small files that say how a journal is to be read: format.json (section 1.2), store.json
// (1.1) and CURRENT (1.3). Parsing and writing of their text; no files.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "arena/codec/layout.hpp"
#include "varve/result.hpp"

namespace varve::arena {

struct Manifest {
  std::uint32_t version = 2;
  std::uint64_t segment_size = k_large_segment_bytes;
  friend bool operator==(const Manifest&, const Manifest&) = default;
};

// Errors without a path: bad-manifest (damaged), unsupported-format (unsupported),
// segment-size-mismatch (damaged). `geometry`, if set, replaces the table of layout.hpp for its
// version.
Result<Manifest> parse_manifest(std::string_view text, const std::optional<Geometry>& geometry);
std::string manifest_text(const Manifest& manifest);

// What of store.json the journal needs.
struct StoreSchema {
  std::uint32_t version = 2;
  std::uint64_t dimensions = 0;
  bool encrypted = false;
  bool meaning_enabled = false;
  std::string text_encoder;
  std::string vector_encoder;
  std::string metric;
  std::string embedding_space = "null";  // JSON
  std::optional<std::uint64_t> embedding_dimensions;
  bool has_lexical_analyzer = false;
  std::string key_scheme;  // empty: a passphrase
};

// Errors: schema-mismatch (damaged), unsupported-schema (unsupported).
Result<StoreSchema> parse_schema(std::string_view text);
// The text that schema 2 engines write: two spaces, no final newline.
std::string schema_text(const StoreSchema& schema);

// The content of the ".crc32" file beside a file with this content.
std::string sidecar_text(std::string_view content);
std::optional<std::uint32_t> parse_sidecar(std::string_view text);

// committed_end: u64 segment, u64 offset, and the CRC-32 of both.
std::string committed_end_bytes(LogPlace end);
std::optional<LogPlace> parse_committed_end(std::string_view bytes);

// Whether `name` may stand in CURRENT: starts with "gen-", then only letters, digits and '-'.
bool valid_generation_name(std::string_view name);

// The number in "seg_<n>.bin", decimal without leading zeros; nullopt for other names.
inline std::optional<std::uint32_t> segment_number(std::string_view name) {
  constexpr std::string_view k_prefix = "seg_";
  constexpr std::string_view k_suffix = ".bin";
  if (!name.starts_with(k_prefix) || !name.ends_with(k_suffix) ||
      name.size() <= k_prefix.size() + k_suffix.size()) {
    return std::nullopt;
  }
  const std::string_view digits =
      name.substr(k_prefix.size(), name.size() - k_prefix.size() - k_suffix.size());
  if (digits.size() > 1 && digits[0] == '0') {
    return std::nullopt;
  }
  std::uint32_t number = 0;
  const auto result = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (result.ec != std::errc() || result.ptr != digits.data() + digits.size()) {
    return std::nullopt;
  }
  return number;
}
std::string segment_name(std::uint32_t number);

}  // namespace varve::arena
