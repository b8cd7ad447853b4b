// SPDX-License-Identifier: MIT OR Apache-2.0
// The part of a format's entry that hands verbs on to the functions which do them.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "engine/guarded_appender.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

// For a format that is written to by all these verbs. The functions take what the members take.
template <auto init_store, auto open_store_appender, auto recover_store, auto backup_store,
          auto salvage_store>
class WritableFormat : public Format {
 public:
  Result<WriteReport> init(io::FileSystem& files, const std::string& path,
                           const WriteRequest& request) const final {
    return init_store(files, path, request);
  }
  Result<std::unique_ptr<Appender>> open_appender(io::FileSystem& files, const std::string& path,
                                                  const WriteRequest& request) const final {
    VARVE_ASSIGN(auto appender, open_store_appender(files.anchored(), path, request));
    return guard_appender(std::move(appender), path);
  }
  Result<WriteReport> recover(io::FileSystem& files, const std::string& path,
                              const WriteRequest& request) const final {
    return recover_store(files, path, request);
  }
  Result<WriteReport> backup(io::FileSystem& files, const std::string& path,
                             const std::string& target, const WriteRequest& request) const final {
    return backup_store(files, path, target, request);
  }
  Result<SalvageReport> salvage(io::FileSystem& files, const std::string& path,
                                const SalvageRequest& request, FindingSink& findings) const final {
    return salvage_store(files, path, request, findings);
  }
};

}  // namespace varve::model
