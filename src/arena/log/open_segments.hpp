// SPDX-License-Identifier: MIT OR Apache-2.0
// The segment files that a reader keeps open between its reads.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::arena {

// Of one generation. Not thread-safe.
class OpenSegments {
 public:
  // Null if the file cannot be opened.
  const std::shared_ptr<const io::File>& get(const io::Directory& generation, std::uint32_t number);
  void close_all() { open_ = std::vector<Slot>(open_.size()); }

 private:
  static constexpr std::size_t k_min_slots = 16;

  struct Slot {
    std::uint32_t number = 0;
    std::shared_ptr<const io::File> file;
  };

  std::vector<Slot> open_ = std::vector<Slot>(k_min_slots);  // by number, modulo its size
  std::uint32_t last_opened_ = 0;
};

}  // namespace varve::arena
