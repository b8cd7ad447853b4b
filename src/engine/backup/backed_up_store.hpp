// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "varve/file_system.hpp"

namespace varve::model {

// Catalogue::store of read_catalogue(). A program that needs only this name does not link the rest
// of that parser.
std::optional<std::string> backed_up_store(io::FileSystem& files, const std::string& directory);

}  // namespace varve::model
