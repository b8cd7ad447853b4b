// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/label_note.hpp"

#include <cerrno>
#include <cstdint>
#include <utility>

#include "base/bytes.hpp"
#include "base/mutex.hpp"
#include "io/per_process.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "model/make_finding.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_label_note_schema = "varve.labels/1";
constexpr std::size_t k_label_note_read_bytes = std::size_t{256} << 10;
// Several times what a thousand of the longest labels take.
constexpr std::size_t k_max_label_line_bytes = std::size_t{16} << 20;

LabelNoteRows rows_in_label_line(const NoteValue& member) {
  LabelNoteRows rows;
  for (const NoteValue& row : member.items()) {
    std::vector<std::string>& texts = rows.emplace_back();
    for (const NoteValue& text : row.items()) {
      texts.push_back(text.text());
    }
  }
  return rows;
}

// Returns whether the file ends with a line feed.
Result<bool> visit_label_lines(const io::File& file,
                               const std::function<Result<void>(std::string_view)>& visit) {
  std::string text;
  for (std::uint64_t offset = 0;;) {
    const std::size_t kept = text.size();
    text.resize(kept + k_label_note_read_bytes);
    VARVE_ASSIGN(const std::size_t size,
                 file.read_at(std::as_writable_bytes(std::span(text).subspan(kept)), offset));
    if (size == 0) {
      return kept == 0;
    }
    offset += size;
    text.resize(kept + size);
    std::size_t start = 0;
    for (std::size_t end = text.find('\n', kept); end != text.npos; end = text.find('\n', start)) {
      VARVE_TRY(visit(std::string_view(text).substr(start, end - start)));
      start = end + 1;
    }
    text.erase(0, start);
    if (text.size() > k_max_label_line_bytes) {
      VARVE_TRY(visit(""));
      text.clear();
    }
  }
}

struct LastLabelSet {
  base::Mutex mutex;
  io::FileIdentity file VARVE_GUARDED_BY(mutex);
  std::shared_ptr<const model::LabelSet> labels VARVE_GUARDED_BY(mutex);
};

std::optional<Finding> fault_of_labels(const LabelNote& note) {
  if (note.is_newer) {
    return model::error_finding("labels", std::string(k_label_note_name),
                                "a later release of Varve has written these labels; use that "
                                "release, or pass --include-hidden",
                                Verdict::unknown);
  }
  if (note.is_damaged) {
    return model::error_finding(
        "labels", std::string(k_label_note_name),
        "the copy of the labels is damaged; start the feed, which writes it "
        "again, or pass --include-hidden");
  }
  return std::nullopt;
}

}  // namespace

Result<LabelNote> read_label_note(const io::Directory& directory,
                                  const std::function<Result<void>(const LabelNoteRows&)>& visit) {
  LabelNote note;
  const auto file = directory.open_file(k_label_note_name, io::OpenMode::read);
  if (!file) {
    return file.error().system_errno == ENOENT ? Result<LabelNote>(note)
                                               : std::unexpected(file.error());
  }
  NoteJson reader;
  std::uint64_t lines = 0;
  bool has_ended = false;
  const auto take = [&](std::string_view line) -> Result<void> {
    const auto json =
        checksum_of_note(line) == NoteChecksum::matches ? reader.parse(line) : std::nullopt;
    note.is_newer = note.is_newer || (json && (*json)["schema"].text() != k_label_note_schema);
    note.is_damaged = note.is_damaged || !json || (*json)["line"].number() != lines;
    ++lines;
    if (!json || note.is_newer) {
      return {};
    }
    has_ended = (*json)["end"].is_array();
    for (const std::vector<std::string>& entry : rows_in_label_line((*json)["state"])) {
      if (entry.size() == 2) {
        note.state[entry[0]] = entry[1];
      }
    }
    if (visit) {
      return visit(rows_in_label_line((*json)["rows"]));
    }
    return {};
  };
  VARVE_ASSIGN(const bool is_complete, visit_label_lines(**file, take));
  note.is_damaged = !note.is_newer && (note.is_damaged || !has_ended || !is_complete);
  return note;
}

Result<std::shared_ptr<const model::LabelSet>> read_label_set(const io::Directory& directory) {
  const auto file = directory.identity_of(k_label_note_name);
  if (!file && file.error().system_errno == ENOENT) {
    return nullptr;
  }
  if (!file) {
    return std::unexpected(file.error());
  }
  static const io::PerProcess<LastLabelSet> cache;
  LastLabelSet& last = cache.get();
  const base::MutexLock lock(last.mutex);
  if (last.labels && last.file.same_object(*file) && last.file.size_bytes == file->size_bytes &&
      last.file.changed_ns == file->changed_ns) {
    return last.labels;
  }
  const auto labels = std::make_shared<model::LabelSet>();
  const auto add = [&](const LabelNoteRows& rows) -> Result<void> {
    for (const std::vector<std::string>& row : rows) {
      if (!row.empty()) {
        labels->add(row.front());
      }
    }
    return {};
  };
  VARVE_ASSIGN(const LabelNote note, read_label_note(directory, add));
  labels->sort();
  labels->fault = fault_of_labels(note);
  last.file = *file;
  return last.labels = labels;
}

Result<void> write_label_note(io::Directory& directory,
                              const std::map<std::string, std::string>& state,
                              const std::function<Result<LabelNoteRows>()>& next_rows,
                              std::string_view segment) {
  VARVE_ASSIGN(auto staged, stage_note_file(directory, k_label_note_name, segment));
  std::uint64_t lines = 0;
  std::uint64_t offset = 0;
  const auto write_line = [&](const char* member, const LabelNoteRows& rows) {
    Json items = Json::array();
    for (const std::vector<std::string>& row : rows) {
      items.push(Json::Array(row.begin(), row.end()));
    }
    Json line = Json::object();
    line.set("schema", k_label_note_schema).set("line", lines++).set(member, std::move(items));
    const std::string text = with_checksum(line.text());
    return staged.file().write_at(base::as_bytes(text),
                                  std::exchange(offset, offset + text.size()));
  };
  LabelNoteRows rows;
  for (const auto& [name, value] : state) {
    rows.push_back({name, value});
  }
  VARVE_TRY(write_line("state", rows));
  do {
    VARVE_ASSIGN(rows, next_rows());
    VARVE_TRY(write_line(rows.empty() ? "end" : "rows", rows));
  } while (!rows.empty());
  return staged.publish(k_label_note_name, io::Replace::yes);
}

}  // namespace varve::jss
