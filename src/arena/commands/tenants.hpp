// SPDX-License-Identifier: MIT OR Apache-2.0
// A server's data directory: one store per tenant in tenants/<hex of the tenant's name>/.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "varve/store.hpp"

namespace varve::arena {

// The tenants' directories relative to `path`, sorted, if `path` is a data directory or its
// `tenants` and is not a store itself. Otherwise empty.
std::vector<std::string> find_tenants(io::FileSystem& files, const std::string& path);

// A view whose `info` and `verify` cover every tenant. Reading records needs one tenant's path.
std::unique_ptr<StoreView> open_tenants(io::FileSystem& files, std::string path,
                                        std::vector<std::string> tenants,
                                        const OpenOptions& options);

}  // namespace varve::arena
