// SPDX-License-Identifier: MIT OR Apache-2.0
// What a writer is about to overwrite or to cut off is saved in a folder of the store first.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "engine/salvage_output.hpp"

namespace varve::model {

// Bytes of a store that are to be saved.
struct EndangeredBytes {
  ReadAt read;
  std::uint64_t begin = 0;
  std::uint64_t end = 0;

  // Their XXH3, which tells apart what once stood at the same place.
  Result<std::uint64_t> hash() const;
  // Writes them to `to`, from its beginning on.
  Result<void> copy(io::File& to) const;
};

// Opens a folder of `home`, made durably if it is missing, for those who may use `home`.
Result<std::unique_ptr<io::Directory>> open_aside(io::Directory& home, std::string_view folder);

// The folder next to the file `name` that has what was cut off it or overwritten in it.
std::string folder_next_to(const std::string& name);

// Durably saves bytes of the file `name` of `home` in that folder, named after their offset and
// their hash. The caller holds the file's lock.
Result<void> save_next_to(io::Directory& home, const std::string& name,
                          const EndangeredBytes& bytes);

// Whether that has failed because the user may not create files there. A recovery then continues,
// because it must work with access to the file alone.
bool is_saving_forbidden(const Error& error);

}  // namespace varve::model
