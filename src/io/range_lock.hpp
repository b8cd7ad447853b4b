// SPDX-License-Identifier: MIT OR Apache-2.0
// Numbered signals between the readers and the writer of a file, as shared locks on single bytes
// past its data. They exclude nobody, never wait, and end with the file's handle or process.
#pragma once

#include <cstdint>
#include <optional>

#include "varve/file_system.hpp"

namespace varve::io {

// A writer holds this on its store's directory if it may have no file locked.
inline constexpr std::uint64_t k_directory_writer_signal = 0;

// The file must outlive this. For a file that is not the operating system's, or a file system
// without such locks, nothing can be held and nothing is seen.
class RangeLocks {
 public:
  RangeLocks() = default;
  explicit RangeLocks(const File& file);
  // Signals on a directory are seen only on this machine.
  explicit RangeLocks(const Directory& directory);

  // Returns whether the signal is now held. A handle must not hold adjacent signals.
  bool hold(std::uint64_t signal) const;
  void release_all() const;
  // Whether another handle holds a signal in [from, to).
  bool held_elsewhere(std::uint64_t from, std::uint64_t to) const;

 private:
  std::optional<int> descriptor_;
};

}  // namespace varve::io
