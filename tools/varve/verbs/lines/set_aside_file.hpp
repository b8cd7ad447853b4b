// SPDX-License-Identifier: MIT OR Apache-2.0
// The file of `append --set-aside`: a JSON line for each input line that could not be stored.
#pragma once

#include <memory>
#include <string>

#include "cli/session.hpp"
#include "verbs/lines/json_input.hpp"

namespace varve::cli {

class SetAsideFile {
 public:
  // Creates the file, or continues that of an earlier run. EEXIST for a file with other content,
  // and a usage error if it is one of the inputs.
  static Result<SetAsideFile> open(const Session& session, const std::string& path,
                                   const std::vector<std::string>& inputs);

  Result<void> add(const std::string& input, const InputPlace& place, const Error& reason,
                   std::string_view text);
  Result<void> sync();
  // Of this run.
  std::uint64_t lines() const { return lines_; }
  const std::string& path() const { return file_->path(); }

 private:
  std::unique_ptr<io::File> file_;
  std::uint64_t size_bytes_ = 0;
  std::uint64_t lines_ = 0;
  std::uint64_t synced_lines_ = 0;
};

}  // namespace varve::cli
