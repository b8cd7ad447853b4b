// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/products.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "model/missing_product.hpp"

namespace varve::cli {

namespace {

struct Product {
  std::string_view name;
  std::string_view format;
  std::string_view example_words;  // by which the examples name it or its stores
};

constexpr Product k_products[] = {{"log", "arena", "log log/ outbox"},
                                  {"documents", "kladde", "kladde"},
                                  {"queue", "tay", "tay queue jobs jobs/"},
                                  {"feed", "jss", "jss feed archive archive/"}};

// Empty if the word belongs to no product. A file's name shows its format.
std::string_view product_named_by(std::string_view word) {
  for (const Product& product : k_products) {
    if (lists_word(product.example_words, word) ||
        word.contains(base::format(".{}", product.format))) {
      return product.name;
    }
  }
  return {};
}

// Unset if the example makes sense only with one of the `missing` products.
std::optional<Example> without_products(const Example& example,
                                        std::span<const std::string_view> missing) {
  const auto is_missing = [&](const std::string& word) {
    return std::ranges::count(missing, product_named_by(word)) != 0;
  };
  std::vector<std::string> words = split_words(example.arguments);
  // What follows a pipe knows the records of one format.
  const bool takes_any_store =
      lists_word("backup cat diff follow info map recover repair salvage stats verify",
                 words.front()) &&
      !example.arguments.contains('|');
  for (std::string& word : std::span(words).subspan(1)) {
    if (!is_missing(word)) {
      continue;
    }
    if (takes_any_store && word.ends_with(".jss")) {
      word.erase(word.rfind('.'));
    } else if (takes_any_store && lists_word("archive archive/ jobs", word)) {
      word = "store";
    } else {
      return std::nullopt;
    }
  }
  if (std::ranges::any_of(split_words(example.says), is_missing)) {
    return std::nullopt;
  }
  return Example{base::join(words, " "), example.says};
}

}  // namespace

Result<void> refuse_missing_command(std::string_view verb) {
  // The queue has `serve` too, but only the feed's can show every store and address.
  constexpr std::pair<const char*, const char*> k_commands_of[] = {
      {"queue", "job"}, {"feed", "feed record sql export index mirror gaps serve"}};
  for (const auto& [product, verbs] : k_commands_of) {
    if (lists_word(verbs, verb) && find_command(verb) == nullptr) {
      return model::missing_product(base::format("`varve {}`", verb), product);
    }
  }
  return {};
}

std::string missing_products_text(std::span<const Format* const> formats) {
  const auto products = model::missing_products(formats);
  if (products.empty()) {
    return {};
  }
  return base::format("this build lacks the product{} {}", products.size() > 1 ? "s" : "",
                      base::join(products, ", "));
}

std::vector<Example> examples_of(const Command& command, std::span<const Format* const> formats) {
  const auto missing = model::missing_products(formats);
  if (missing.empty()) {
    return command.examples;
  }
  std::vector<Example> examples;
  for (const Example& example : command.examples) {
    if (auto usable = without_products(example, missing)) {
      examples.push_back(*std::move(usable));
    }
  }
  return examples;
}

}  // namespace varve::cli
