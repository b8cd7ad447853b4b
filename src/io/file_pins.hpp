// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps the files of one version of a store open, so that a reader can finish on them while their
// owner renames and removes them. This needs no write access and no cooperation from a writer.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

using OpenByName = std::function<Result<std::unique_ptr<File>>(const std::string& name)>;

// Thread-safe.
class FilePins {
 public:
  // Opens the files in this order, as far as descriptors can be spared; the first `essential` ones
  // even under a low limit. A file that does not open is left for its reader to report.
  FilePins(std::span<const std::string> names, const OpenByName& open, std::size_t essential = 0);

  // Whether a file was gone already.
  bool missed_any() const { return missed_; }
  // Null if the file is not pinned.
  std::shared_ptr<File> find(std::string_view name) const;

 private:
  std::map<std::string, std::shared_ptr<File>, std::less<>> files_;
  bool missed_ = false;
};
using Pins = std::shared_ptr<const FilePins>;

// Enough for both ends of a log and its metadata, and few enough for two stores in 64 descriptors.
inline constexpr std::size_t k_essential_pins = 8;

// While `pins` live, `directory` reads the pinned file `prefix` + NAME for NAME. If any other file
// is missing, it asks `find_moved`, which may be null. No other thread may be using the directory.
void read_through(std::unique_ptr<Directory>& directory, const Pins& pins, std::string prefix = {},
                  OpenByName find_moved = {});

// The file that is pinned under this path below `directory`, or null.
std::unique_ptr<File> open_pinned(const Directory& directory, std::string_view path);

}  // namespace varve::io
