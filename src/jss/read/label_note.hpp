// SPDX-License-Identifier: MIT OR Apache-2.0
// A feed's copy of its labels. It can have millions, so it is read and written a line at a time.
// Each line is a note with a checksum (note_json.hpp), and has its own number:
//
//   {"schema":"varve.labels/1","line":0,"state":[[NAME,VALUE],...],...}
//   {"schema":"varve.labels/1","line":1,"rows":[[SUBJECT,TEXT,...],...],...}
//   {"schema":"varve.labels/1","line":2,"end":[],...}
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "model/label_set.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

inline constexpr std::string_view k_label_note_name = "varve-labels.jsonl";

using LabelNoteRows = std::vector<std::vector<std::string>>;

struct LabelNote {
  std::map<std::string, std::string> state = {};
  bool is_damaged = false;
  bool is_newer = false;  // a later release has written it
};

// Visits the rows of each intact line, unless `visit` is null. A missing file is an empty note.
Result<LabelNote> read_label_note(
    const io::Directory& directory,
    const std::function<Result<void>(const LabelNoteRows&)>& visit = nullptr);

// The subjects of the rows; null if there is no file. A statement can have many scans, so the
// process keeps the last result for as long as its file is unchanged. Thread-safe.
Result<std::shared_ptr<const model::LabelSet>> read_label_set(const io::Directory& directory);

// As write_note_file(). `next_rows` ends with none.
Result<void> write_label_note(io::Directory& directory,
                              const std::map<std::string, std::string>& state,
                              const std::function<Result<LabelNoteRows>()>& next_rows,
                              std::string_view segment);

}  // namespace varve::jss
