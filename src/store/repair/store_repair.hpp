// SPDX-License-Identifier: MIT OR Apache-2.0
// Steps 2 to 6 of repair.hpp, for one store of a known format.
#pragma once

#include <span>
#include <string>

#include "varve/repair.hpp"
#include "varve/store.hpp"

namespace varve::store {

// `request.files` is ignored. Errors: see varve::repair().
VARVE_NODISCARD Result<RepairReport> repair_store(std::span<const Format* const> formats,
                                                  const Format& format, io::FileSystem& files,
                                                  const std::string& path,
                                                  const RepairRequest& request);

}  // namespace varve::store
