// SPDX-License-Identifier: MIT OR Apache-2.0
// Which store a directory belongs to, however its path is spelled. The lock and the schema that
// every writer must meet lie in the store.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "varve/file_system.hpp"

namespace varve::arena {

// Of a directory that has a log of its own as well as a store.
inline constexpr const char* k_log_beside_store = "log-beside-store";

struct StoreAround {
  std::unique_ptr<io::Directory> store;  // null: none was found
  std::optional<Error> unlockable;       // why none was found although there may be one
};

// Looks for the store whose vectors_data.bin is `directory`, which was opened by `path`.
Result<StoreAround> find_store_around(io::FileSystem& files, const std::string& path,
                                      const io::Directory& directory);

// Why a directory that is no store's arena is not written to either: it is a generation of an
// arena, which alone knows which of them is live.
Result<std::optional<Error>> refusal_of_generation(io::FileSystem& files, const std::string& path,
                                                   const io::Directory& directory);

}  // namespace varve::arena
