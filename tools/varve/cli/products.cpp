// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/products.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "cli/command.hpp"
#include "model/missing_product.hpp"

namespace varve::cli {

Result<void> refuse_missing_command(std::string_view verb) {
  // The queue has `serve` too, but only the feed's can show every store and address.
  constexpr std::pair<const char*, const char*> k_commands_of[] = {
      {"queue", "job"}, {"feed", "feed record sql export index mirror gaps serve"}};
  for (const auto& [product, verbs] : k_commands_of) {
    if (lists_word(verbs, verb) && find_command(verb) == nullptr) {
      return model::missing_product(fmt::format("`varve {}`", verb), product);
    }
  }
  return {};
}

std::string missing_products_text(std::span<const Format* const> formats) {
  const auto products = model::missing_products(formats);
  if (products.empty()) {
    return {};
  }
  return fmt::format("this build lacks the product{} {}", products.size() > 1 ? "s" : "",
                     fmt::join(products, ", "));
}

}  // namespace varve::cli
