// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/compaction_note.hpp"

#include <simdjson.h>

#include <cerrno>
#include <string>
#include <utility>

#include "base/bytes.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {
constexpr std::string_view k_schema = "varve.compaction/1";
constexpr std::size_t k_max_note_bytes = 4096;
}  // namespace

Result<std::string> read_note_file(const io::Directory& directory, std::string_view name,
                                   std::size_t max_bytes) {
  const auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    if (file.error().system_errno == ENOENT || file.error().code == ErrorCode::invalid_argument) {
      return std::string();
    }
    return std::unexpected(file.error());
  }
  std::string text(max_bytes, '\0');
  VARVE_ASSIGN(const std::size_t size,
               (*file)->read_at(std::as_writable_bytes(std::span(text)), 0));
  text.resize(size);
  return text;
}

Result<void> write_note_file(io::Directory& directory, std::string_view name, std::string_view text,
                             std::string_view segment) {
  const std::string staging = std::string(name) + ".tmp";
  if (auto removed = directory.remove_file(staging);
      !removed && removed.error().system_errno != ENOENT) {
    return std::unexpected(std::move(removed).error());
  }
  VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, staging));
  VARVE_TRY(io::take_after(staged.file(), directory, segment, io::MadeFor::reading));
  VARVE_TRY(staged.file().write_at(base::as_bytes(text), 0));
  return staged.publish(name, io::Replace::yes);
}

Result<CompactionNote> read_compaction_note(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string stored,
               read_note_file(directory, k_compaction_note_name, k_max_note_bytes));
  const simdjson::padded_string text(stored);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  std::string_view schema;
  CompactionNote note;
  if (parser.iterate(text).get(document) != simdjson::SUCCESS ||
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
