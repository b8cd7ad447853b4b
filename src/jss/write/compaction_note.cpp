// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/compaction_note.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "jss/read/note_json.hpp"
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
  NoteJson reader;
  const auto json = reader.parse(text, k_compaction_schema);
  const auto watermark = json ? (*json)["watermark"].number() : std::nullopt;
  const auto hash = json ? (*json)["segments_hash"].number() : std::nullopt;
  if (!json || !watermark || !hash) {
    return CompactionNote();
  }
  CompactionNote note{*watermark, *hash};
  for (const NoteValue& segment : (*json)["segments"].items()) {
    const std::vector<NoteValue> pair = segment.items();
    if (pair.size() < 2 || !pair[0].number() || !pair[1].number()) {
      return CompactionNote();
    }
    note.rows[pair[0].number().value_or(0)] = pair[1].number().value_or(0);
  }
  if (const auto seq = (*json)["rejected_seq"].number()) {
    note.rejected.seq = *seq;
    for (const NoteValue& line : (*json)["rejected"].items()) {
      if (const auto one = line.number()) {
        note.rejected.lines.insert(*one);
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
