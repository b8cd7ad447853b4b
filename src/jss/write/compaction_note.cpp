// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/compaction_note.hpp"

#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "base/json_parsed.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_compaction_schema = "varve.compaction/1";
constexpr std::size_t k_max_compaction_note_bytes = std::size_t{32} << 20;  // a million segments

base::Bytes lasting_fields(const CompactedSegment& segment) {
  base::Bytes fields;
  base::ByteWriter writer(fields);
  writer.text(segment.name);
  writer.u64le(segment.header.max_seq);
  writer.i64le(segment.header.max_witnessed_at);
  return fields;
}

}  // namespace

CompactionNote CompactionNote::of(std::uint64_t watermark,
                                  std::span<const CompactedSegment> segments) {
  CompactionNote note{.watermark = watermark};
  base::Xxh3Stream all;
  for (const CompactedSegment& segment : segments) {
    if (segment.header.max_seq <= watermark) {
      base::Bytes fields = lasting_fields(segment);
      note.rows[base::xxh3_64(fields)] = segment.header.event_count;
      base::ByteWriter(fields).u64le(segment.header.event_count);
      all.update(fields);
    }
  }
  note.segments_hash = all.digest();
  return note;
}

std::uint64_t CompactionNote::watermark_for(std::span<const CompactedSegment> segments) const {
  if (rows.empty()) {
    return of(watermark, segments).segments_hash == segments_hash ? watermark : 0;
  }
  // A restore may have removed the newest segments, whose seqs will then be used again.
  std::uint64_t reached = 0;
  for (const CompactedSegment& segment : segments) {
    const Header& header = segment.header;
    if (header.event_count == 0 || std::min(header.min_seq, header.max_seq) > watermark) {
      continue;
    }
    const auto noted = rows.find(base::xxh3_64(lasting_fields(segment)));
    if (noted == rows.end() || header.event_count > noted->second) {
      return 0;
    }
    reached = std::max(reached, header.max_seq);
  }
  return std::min(reached, watermark);
}

Result<CompactionNote> read_compaction_note(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string text,
               read_note_file(directory, k_compaction_note_name, k_max_compaction_note_bytes));
  simdjson::dom::parser parser;
  simdjson::dom::element json;
  std::string_view schema;
  CompactionNote note;
  if (base::parsed(parser.parse(text).get(json)) != simdjson::SUCCESS ||
      json["schema"].get(schema) != simdjson::SUCCESS || schema != k_compaction_schema ||
      json["watermark"].get(note.watermark) != simdjson::SUCCESS ||
      json["segments_hash"].get(note.segments_hash) != simdjson::SUCCESS) {
    return CompactionNote();
  }
  if (simdjson::dom::array segments; json["segments"].get(segments) == simdjson::SUCCESS) {
    for (const simdjson::dom::element segment : segments) {
      std::uint64_t hash = 0;
      if (segment.at(0).get(hash) != simdjson::SUCCESS ||
          segment.at(1).get(note.rows[hash]) != simdjson::SUCCESS) {
        return CompactionNote();
      }
    }
  }
  if (simdjson::dom::array lines;
      json["rejected_seq"].get(note.rejected.seq) == simdjson::SUCCESS &&
      json["rejected"].get(lines) == simdjson::SUCCESS) {
    for (const simdjson::dom::element line : lines) {
      if (std::uint64_t hash = 0; line.get(hash) == simdjson::SUCCESS) {
        note.rejected.lines.insert(hash);
      }
    }
  }
  return note;
}

Result<void> write_compaction_note(io::Directory& directory, const CompactionNote& note,
                                   std::string_view segment) {
  Json segments = Json::array();
  for (const auto& [hash, rows] : note.rows) {
    segments.push(Json::array().push(hash).push(rows));
  }
  Json json = Json::object();
  json.set("schema", k_compaction_schema)
      .set("watermark", note.watermark)
      .set("segments_hash", note.segments_hash)
      .set("segments", std::move(segments));
  if (!note.rejected.lines.empty()) {
    Json lines = Json::array();
    for (const std::uint64_t hash : note.rejected.lines) {
      lines.push(hash);
    }
    json.set("rejected_seq", note.rejected.seq).set("rejected", std::move(lines));
  }
  return write_note_file(directory, k_compaction_note_name, json.text() + '\n', segment);
}

}  // namespace varve::jss
