// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/position.hpp"

#include <charconv>

#include "arena/read/log_frames.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"

namespace varve::arena {

std::string Position::text() const { return base::format("{:016x}@{}", generation, offset); }

std::optional<Position> Position::parse(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view name = text.substr(0, at);
  const auto number = base::whole_number<std::uint64_t>(text.substr(at + 1));
  if (!number) {
    return std::nullopt;
  }
  if (name == k_arena_directory || valid_generation_name(name)) {
    return Position{generation_id(name), *number};
  }
  std::uint64_t id = 0;
  const char* const end = name.data() + name.size();
  if (name.size() != 16 || std::from_chars(name.data(), end, id, 16).ptr != end) {
    return std::nullopt;
  }
  return Position{id, *number};
}

std::uint64_t generation_id(std::string_view name) { return base::xxh3_64(base::as_bytes(name)); }

Result<LogPlace> place_of(Position position, std::string_view generation, const Geometry& geometry,
                          const std::string& path) {
  if (position.generation != generation_id(generation)) {
    return fail(ErrorCode::invalid_argument, reasons::k_stale_position,
                base::format("position {} does not belong to the live generation {}: the log was "
                             "compacted or trimmed since; restart from its first record",
                             position.text(), generation),
                path);
  }
  const std::uint64_t segment = position.offset / geometry.segment_bytes;
  if (segment > UINT32_MAX) {
    return no_record_at(position, path);
  }
  return LogPlace{static_cast<std::uint32_t>(segment), position.offset % geometry.segment_bytes};
}

std::unexpected<Error> no_record_at(Position position, const std::string& path) {
  return fail(ErrorCode::invalid_argument, "position",
              "no record starts at position " + position.text(), path);
}

std::unexpected<Error> position_dropped(Position position, const std::string& path) {
  return fail(ErrorCode::invalid_argument, reasons::k_stale_position,
              "the record at position " + position.text() +
                  " was dropped; restart from the log's first record",
              path);
}

Result<std::optional<std::uint64_t>> frames_before(const SegmentImage& image,
                                                   std::uint64_t offset) {
  ChunkReader reader(image, {0, false, offset}, UINT64_MAX);
  RawChunk chunk;
  while (!chunk.end) {
    VARVE_TRY(reader.next(chunk));
  }
  if (chunk.end->kind == UnitKind::invalid) {
    return not_a_frame(image, chunk.end->offset, chunk.end->fault);
  }
  return chunk.end->offset == offset ? std::optional(chunk.end->frames) : std::nullopt;
}

}  // namespace varve::arena
