// SPDX-License-Identifier: MIT OR Apache-2.0
// The refusal of a program that was built with only some of the products.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/format.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

// `subject` is what needs the product, such as "`varve job`".
inline std::unexpected<Error> missing_product(std::string_view subject, std::string_view product,
                                              const std::string& path = {}) {
  return fail(
      ErrorCode::unsupported, "missing-product",
      base::format("{0} needs the product `{1}`, which this build of Varve lacks; add {1} to "
                   "the arguments of scripts/quickstart, or to VARVE_COMPONENTS, and build "
                   "again; pip needs --force-reinstall --no-cache-dir for that",
                   subject, product),
      path);
}

inline bool is_built(const Format& format) { return format.descriptor().missing_product.empty(); }

// Fails unless this program has the format. `path` is one of its stores or backups.
inline Result<void> require_built(const Format& format, const std::string& path) {
  if (is_built(format)) {
    return {};
  }
  return missing_product(base::format("the format {}", format.name()),
                         format.descriptor().missing_product, path);
}

inline std::vector<std::string_view> missing_products(std::span<const Format* const> formats) {
  std::vector<std::string_view> products;
  for (const Format* const format : formats) {
    if (!is_built(*format)) {
      products.push_back(format->descriptor().missing_product);
    }
  }
  return products;
}

}  // namespace varve::model
