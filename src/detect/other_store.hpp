// SPDX-License-Identifier: MIT OR Apache-2.0
// Explains a failure to open or create a store where another product has its own.
#pragma once

#include <cstdint>
#include <string>

#include "varve/file_system.hpp"
#include "varve/result.hpp"

namespace varve::detect {

enum class Product : std::uint8_t { log, documents, queue, feed };

// If `path` is a store of another product than `wanted`, the message of `error` then says so first.
// Its code, reason and errno stay, since programs decide by them.
void name_other_store(io::FileSystem& files, const std::string& path, Product wanted, Error& error);

// The same for the error of a result, if it has one.
template <typename T>
Result<T> naming_other_store(io::FileSystem& files, const std::string& path, Product wanted,
                             Result<T> result) {
  if (!result) {
    name_other_store(files, path, wanted, result.error());
  }
  return result;
}

}  // namespace varve::detect
