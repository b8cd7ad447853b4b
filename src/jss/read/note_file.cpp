// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/note_file.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/bytes.hpp"
#include "io/take_after.hpp"
#include "jss/read/note_json.hpp"
#include "varve/json.hpp"

namespace varve::jss {

Result<std::string> read_note_file(const io::Directory& directory, std::string_view name,
                                   std::size_t max_bytes) {
  const auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    if (file.error().system_errno == ENOENT || file.error().code == ErrorCode::invalid_argument) {
      return std::string();
    }
    return std::unexpected(file.error());
  }
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  std::string text(std::min<std::uint64_t>(max_bytes, identity.size_bytes), '\0');
  VARVE_ASSIGN(const std::size_t size,
               (*file)->read_at(std::as_writable_bytes(std::span(text)), 0));
  text.resize(size);
  return text;
}

Result<io::StagedFile> stage_note_file(io::Directory& directory, std::string_view name,
                                       std::string_view segment) {
  const std::string staging = std::string(name) + ".tmp";
  if (auto removed = directory.remove_file(staging);
      !removed && removed.error().system_errno != ENOENT) {
    return std::unexpected(std::move(removed).error());
  }
  VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, staging));
  VARVE_TRY(io::take_after(staged.file(), directory, io::replaced_or(directory, name, segment),
                           io::MadeFor::reading));
  return staged;
}

Result<void> write_note_file(io::Directory& directory, std::string_view name, std::string_view text,
                             std::string_view segment) {
  if (name.ends_with(".json") && checksum_of_note(text) == NoteChecksum::absent) {
    return write_note_file(directory, name, with_checksum(text), segment);
  }
  VARVE_ASSIGN(auto staged, stage_note_file(directory, name, segment));
  VARVE_TRY(staged.file().write_at(base::as_bytes(text), 0));
  return staged.publish(name, io::Replace::yes);
}

Result<std::optional<NumberNote::Values>> NumberNote::read(const io::Directory& directory) const {
  constexpr std::size_t k_max_bytes = 4096;
  VARVE_ASSIGN(const std::string text, read_note_file(directory, name, k_max_bytes));
  NoteJson reader;
  const auto note = reader.parse(text, schema);
  const auto first = note ? (*note)[keys[0]].number() : std::nullopt;
  const auto second = note ? (*note)[keys[1]].number() : std::nullopt;
  return first && second ? std::optional(Values{*first, *second}) : std::nullopt;
}

Result<void> NumberNote::write(io::Directory& directory, Values values,
                               std::string_view segment) const {
  Json json = Json::object();
  json.set("schema", schema)
      .set(std::string(keys[0]), values[0])
      .set(std::string(keys[1]), values[1]);
  return write_note_file(directory, name, json.text() + '\n', segment);
}

}  // namespace varve::jss
