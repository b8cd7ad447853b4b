// SPDX-License-Identifier: MIT OR Apache-2.0
// What the writer of a bare log notes about it in the first entry of .varve-counts, which no
// segment needs (record_index.hpp). Hints are not synced, and no record depends on one.
#pragma once

#include "arena/codec/layout.hpp"
#include "arena/log/position.hpp"
#include "base/bytes.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

// The offsets of the hints. Each is a hash of its subject.
enum class Hint : std::uint8_t {
  lazy_start = 0,     // first_record has durably named this generation
  without_holes = 8,  // a writer had that option; no subject
};

inline base::Bytes hint_bytes(std::string_view subject) {
  base::Bytes out;
  base::ByteWriter(out).u64le(~generation_id(subject));
  return out;
}

inline bool has_hint(const io::Directory& arena, Hint hint, std::string_view subject = "") {
  const auto file = arena.open_file(k_counts_name, io::OpenMode::read);
  base::Bytes stored(sizeof(std::uint64_t));
  return file && (*file)->read_at(stored, static_cast<std::uint64_t>(hint)) &&
         stored == hint_bytes(subject);
}

// Writes to .varve-counts. A failure loses only these bytes.
inline void write_counts(io::Directory& arena, base::ByteSpan bytes, std::uint64_t offset) {
  const auto file = arena.open_file(k_counts_name, io::OpenMode::create);
  if (file && io::take_after(**file, arena, k_lock_name, io::MadeFor::writing)) {
    std::ignore = (*file)->write_at(bytes, offset);
  }
}

inline void put_hint(io::Directory& arena, Hint hint, std::string_view subject = "") {
  if (!has_hint(arena, hint, subject)) {
    write_counts(arena, hint_bytes(subject), static_cast<std::uint64_t>(hint));
  }
}

}  // namespace varve::arena
