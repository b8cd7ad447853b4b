// SPDX-License-Identifier: MIT OR Apache-2.0
#include "detect/other_store.hpp"

#include <string_view>
#include <utility>

#include "arena/detect.hpp"
#include "base/format.hpp"
#include "jss/detect.hpp"
#include "kladde/detect.hpp"
#include "tay/detect.hpp"

namespace varve::detect {

namespace {

struct StoreKind {
  std::string_view product;
  std::string_view format;
  Confidence (*detect)(io::FileSystem& files, const std::string& path);
};

// In the order of Product.
constexpr StoreKind k_store_kinds[] = {{"log", "arena", arena::detect_store},
                                       {"documents", "kladde", kladde::detect_store},
                                       {"queue", "tay", tay::detect_store},
                                       {"feed", "jss", jss::detect_store}};

}  // namespace

void name_other_store(io::FileSystem& files, const std::string& path, Product wanted,
                      Error& error) {
  // A caller may poll a locked store, which is its own.
  if (error.code == ErrorCode::locked ||
      k_store_kinds[std::to_underlying(wanted)].detect(files, path) != Confidence::none) {
    return;
  }
  for (const StoreKind& kind : k_store_kinds) {
    if (kind.detect(files, path) == Confidence::by_content) {
      error.message = base::format(
          "this is a store of the product `{}`, in the format {}; choose another path ({})",
          kind.product, kind.format, error.path == path ? error.message : error.text());
      error.path = path;
      return;
    }
  }
}

}  // namespace varve::detect
