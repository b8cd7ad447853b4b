// SPDX-License-Identifier: MIT OR Apache-2.0
// Scratch files that the system frees when they are closed, however the process ends.
#pragma once

#include <cstdlib>
#include <memory>
#include <string>

#include "io/publish.hpp"

namespace varve::io {

// $TMPDIR, or else /var/tmp, because /tmp is often memory.
inline std::string default_scratch_directory() {
  const char* const chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

inline Result<std::unique_ptr<File>> create_unnamed(FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto directory, files.open_directory(path));
  const std::string name = staging_name(system_environment(), ".varve-scratch-");
  VARVE_ASSIGN(auto file, directory->open_file(name, OpenMode::create_exclusive));
  VARVE_TRY(directory->remove_file(name));
  return file;
}

}  // namespace varve::io
