// SPDX-License-Identifier: MIT OR Apache-2.0
// A server's data directory: one store per tenant in tenants/<hex of the tenant's name>/.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "varve/store.hpp"

namespace varve::arena {

// A view of all tenants, one after the other. Its rows have one more column, `tenant`.
std::unique_ptr<StoreView> open_tenants(io::FileSystem& files, std::string path,
                                        std::vector<std::string> tenants,
                                        const OpenOptions& options);

// Fails, with advice, if `path` is a data directory.
Result<void> refuse_tenants(io::FileSystem& files, const std::string& path);

// Applies `verb` to a store, or to each tenant of a data directory. There a dry run comes first, so
// that a tenant that refuses the verb stops it before anything is written.
using WriteVerb = Result<WriteReport> (*)(io::FileSystem&, const std::string&, const WriteRequest&);
Result<WriteReport> write_each_tenant(io::FileSystem& files, const std::string& path,
                                      const WriteRequest& request, WriteVerb verb);

}  // namespace varve::arena
