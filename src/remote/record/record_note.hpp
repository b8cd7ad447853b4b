// SPDX-License-Identifier: MIT OR Apache-2.0
// What a recorder cannot derive from the rows, stored in "varve-record.json" next to the segments.
// The position is never stored here: it is the archive's last row. A missing or unreadable note
// counts as an empty one.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "remote/record/record.hpp"

namespace varve::serve {

struct RecordNote {
  std::string source;            // the server's base address
  std::string filters;           // a hash of them, to notice a change
  std::optional<bool> numbered;  // whether the rows have the source's seqs; unknown before a row
  RecordStart start;             // applies while the archive is empty
  friend bool operator==(const RecordNote&, const RecordNote&) = default;
};

Result<RecordNote> read_record_note(const io::Directory& directory);
// Atomic and durable. The note gets the permissions of the file `segment`.
Result<void> write_record_note(io::Directory& directory, const RecordNote& note,
                               std::string_view segment);

}  // namespace varve::serve
