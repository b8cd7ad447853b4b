// SPDX-License-Identifier: MIT OR Apache-2.0
// A file in memory that DuckDB can open by name, so that it never touches the disk itself.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::output {

class MemoryFile {
 public:
  static Result<std::unique_ptr<MemoryFile>> create(std::string_view content = {});
  MemoryFile(const MemoryFile&) = delete;
  MemoryFile& operator=(const MemoryFile&) = delete;
  ~MemoryFile();

  // The name as a string literal of SQL.
  std::string literal() const;
  Result<std::string> content() const;
  // What is never written reads as zeros, and takes no memory.
  Result<void> write_at(std::string_view content, std::uint64_t offset);

 private:
  MemoryFile() = default;
  int descriptor_ = -1;
};

}  // namespace varve::output
