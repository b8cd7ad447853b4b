// SPDX-License-Identifier: MIT OR Apache-2.0
// A file that keeps a reader's cursor between runs, as one line of text.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "model/cursor.hpp"

namespace varve::store {

class CursorFile {
 public:
  // Creates the file if it is missing, and locks it while the object exists. Errors: locked if
  // another reader has it; invalid_argument if it contains anything but a cursor.
  static Result<CursorFile> open(io::FileSystem& files, const std::string& path);

  // Nullopt if the file is empty.
  const std::optional<model::Cursor>& cursor() const { return cursor_; }
  // Atomic and durable.
  Result<void> save(const model::Cursor& cursor);

 private:
  CursorFile() = default;

  std::unique_ptr<io::Directory> directory_;
  std::string name_;
  std::unique_ptr<io::File> lock_;  // the file that has the name
  std::optional<model::Cursor> cursor_;
};

}  // namespace varve::store
