// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/compaction_note.hpp"

#include <simdjson.h>

#include <string>

#include "base/json_parsed.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {
constexpr std::string_view k_schema = "varve.compaction/1";
constexpr std::size_t k_max_note_bytes = 4096;
}  // namespace

Result<CompactionNote> read_compaction_note(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string stored,
               read_note_file(directory, k_compaction_note_name, k_max_note_bytes));
  const simdjson::padded_string text(stored);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  std::string_view schema;
  CompactionNote note;
  if (base::parsed(parser.iterate(text).get(document)) != simdjson::SUCCESS ||
      document["schema"].get_string().get(schema) != simdjson::SUCCESS || schema != k_schema ||
      document["watermark"].get_uint64().get(note.watermark) != simdjson::SUCCESS ||
      document["segments_hash"].get_uint64().get(note.segments_hash) != simdjson::SUCCESS) {
    return CompactionNote();
  }
  return note;
}

Result<void> write_compaction_note(io::Directory& directory, const CompactionNote& note,
                                   std::string_view segment) {
  Json out = Json::object();
  out.set("schema", k_schema)
      .set("watermark", note.watermark)
      .set("segments_hash", note.segments_hash);
  return write_note_file(directory, k_compaction_note_name, out.text() + "\n", segment);
}

}  // namespace varve::jss
