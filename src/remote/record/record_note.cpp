// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/record_note.hpp"

#include <simdjson.h>

#include "jss/write/compaction_note.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_record_note_name = "varve-record.json";
constexpr std::string_view k_record_note_schema = "varve.record-note/1";
constexpr std::size_t k_max_record_note_bytes = 8192;

template <class T>
std::optional<T> note_member(simdjson::dom::element note, std::string_view key) {
  T value{};
  return note[key].get(value) == simdjson::SUCCESS ? std::optional(value) : std::nullopt;
}

template <class T>
Json json_or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

}  // namespace

Result<RecordNote> read_record_note(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string text,
               jss::read_note_file(directory, k_record_note_name, k_max_record_note_bytes));
  simdjson::dom::parser parser;
  simdjson::dom::element json;
  RecordNote note;
  if (parser.parse(text).get(json) == simdjson::SUCCESS &&
      note_member<std::string_view>(json, "schema") == k_record_note_schema) {
    note.source = note_member<std::string_view>(json, "source").value_or("");
    note.filters = note_member<std::string_view>(json, "filters").value_or("");
    note.numbered = note_member<bool>(json, "source_seqs");
    note.start = {note_member<std::uint64_t>(json, "from_seq"),
                  note_member<std::int64_t>(json, "from_time_us")};
  }
  return note;
}

Result<void> write_record_note(io::Directory& directory, const RecordNote& note,
                               std::string_view segment) {
  Json json = Json::object();
  json.set("schema", k_record_note_schema)
      .set("source", note.source)
      .set("filters", note.filters)
      .set("source_seqs", json_or_null(note.numbered))
      .set("from_seq", json_or_null(note.start.seq))
      .set("from_time_us", json_or_null(note.start.time_us));
  return jss::write_note_file(directory, k_record_note_name, json.text() + "\n", segment);
}

}  // namespace varve::serve
