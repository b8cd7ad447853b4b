// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/file_lists.hpp"

#include <algorithm>
#include <array>

#include "terminal/style.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

struct FileList {
  std::string_view key;
  const char* label;
  const char* note;
};

constexpr std::array k_file_lists = {
    FileList{"copied_files", "copied", ""},
    FileList{"saved_files", "saved", "in lost+found/files"},
    FileList{"changed_while_copied", "changed",
             "while it was copied; the copy may be inconsistent"},
    FileList{"possibly_stale", "kept", "unknown to Varve; stale if it was derived from the log"},
    FileList{"unfinished_copies", "found", "an unfinished copy that this user cannot remove"},
    FileList{"left_behind", "left behind", ""},
};

std::string file_list_cell(const Json& value) {
  return terminal::printable(value.as_text() != nullptr ? *value.as_text() : value.text());
}

}  // namespace

bool is_file_list(std::string_view key) {
  return std::ranges::find(k_file_lists, key, &FileList::key) != k_file_lists.end();
}

std::string file_lists_text(const Json& detail, std::size_t width) {
  using terminal::Table;
  Table table({Table::Align::left, Table::Align::left, Table::Align::left});
  for (const FileList& list : k_file_lists) {
    const Json* entries = detail.find(list.key);
    if (entries == nullptr || entries->as_array() == nullptr) {
      continue;
    }
    // An entry is a name, or an object with a file and a reason.
    for (const Json& entry : *entries->as_array()) {
      const Json* file = entry.find("file");
      const Json* reason = entry.find("reason");
      table.add({list.label, file_list_cell(file != nullptr ? *file : entry),
                 reason != nullptr ? file_list_cell(*reason) : list.note});
    }
  }
  return table.text(width, 2);
}

}  // namespace varve::cli
