// SPDX-License-Identifier: MIT OR Apache-2.0
// The small files that Varve keeps next to an archive's segments.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "io/publish.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

inline constexpr std::string_view k_record_note_name = "varve-record.json";
inline constexpr std::string_view k_scope_note_name = "varve-record-scope.json";

// The first `max_bytes` of a small file in an archive's directory; empty if there is none.
Result<std::string> read_note_file(const io::Directory& directory, std::string_view name,
                                   std::size_t max_bytes);
// Replaces such a file atomically and durably. It gets the permissions of the file `segment`.
// A note whose name ends in ".json" is one object, and gets a checksum (note_json.hpp).
Result<void> write_note_file(io::Directory& directory, std::string_view name, std::string_view text,
                             std::string_view segment);

// The empty file that will replace such a note, for a caller who writes it in parts.
Result<io::StagedFile> stage_note_file(io::Directory& directory, std::string_view name,
                                       std::string_view segment);

// A note that is a JSON object with a schema and two numbers.
struct NumberNote {
  using Values = std::array<std::uint64_t, 2>;
  std::string_view name;
  std::string_view schema;
  std::array<std::string_view, 2> keys;

  // Nullopt if there is none, or it is not understood.
  Result<std::optional<Values>> read(const io::Directory& directory) const;
  Result<void> write(io::Directory& directory, Values values, std::string_view segment) const;
};

}  // namespace varve::jss
