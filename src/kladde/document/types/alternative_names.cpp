// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/types/alternative_names.hpp"

#include <algorithm>
#include <string_view>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "varve/kladde_codec.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::string_view k_names_mark = "varve:alternatives,";

// Including the empty ones.
std::vector<std::string_view> separated(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> pieces;
  for (std::size_t end = 0; end != std::string_view::npos; text.remove_prefix(end + 1)) {
    end = text.find_first_of(separators);
    pieces.push_back(text.substr(0, end));
  }
  return pieces;
}

// `name` is qualified, a keyword or a number.
bool is_of_the_program(std::string_view name) {
  constexpr std::string_view k_keywords =
      "anonymous, namespace, const, true, false, bool, char, char8_t, char16_t, char32_t, wchar_t, "
      "short, int, long, signed, unsigned, float, double";
  return !name.empty() && (name.front() < '0' || name.front() > '9') &&
         !name.starts_with("std::") && !name.starts_with("__") && !lists_name(k_keywords, name);
}

NameWords words_of(std::string_view spelling) {
  constexpr std::string_view k_before_type = "T = ";
  spelling.remove_prefix(spelling.find(k_before_type) + k_before_type.size());
  NameWords words;
  for (const std::string_view name : separated(spelling, " ,<>(){}[]*&-'")) {
    if (!is_of_the_program(name)) {
      continue;
    }
    for (const std::string_view word : separated(name, ":")) {
      if (!word.empty() && std::ranges::count(words, word) == 0) {
        words.emplace_back(word);
      }
    }
  }
  return words;
}

}  // namespace

void add_alternative_names(TypeTable& table, std::uint32_t variant,
                           std::span<const char* const> spellings) {
  std::string mark = base::format("{}{}", k_names_mark, variant);
  bool has_words = false;
  for (const char* const spelling : spellings) {
    const NameWords words = words_of(spelling);
    has_words = has_words || !words.empty();
    mark += base::format(",{}", base::join(words, " "));
  }
  if (has_words) {
    table.push_back(Descriptors::struct_of(mark, "", {}));
  }
}

bool is_names_mark(const Type& type) { return type.name.starts_with(k_names_mark); }

AlternativeNames alternative_names_in(const TypeTable& table) {
  AlternativeNames found;
  for (const Type& type : table) {
    if (!is_names_mark(type)) {
      continue;
    }
    const auto pieces = separated(std::string_view(type.name).substr(k_names_mark.size()), ",");
    const auto variant = base::whole_number<std::uint32_t>(pieces.front());
    if (!variant || *variant >= table.size() || found.contains(*variant) ||
        table[*variant].variants.size() != pieces.size() - 1) {
      continue;
    }
    for (std::string_view words : std::span(pieces).subspan(1)) {
      NameWords& name = found[*variant].emplace_back();
      for (auto word = take_name(words); !word.empty(); word = take_name(words)) {
        name.emplace_back(word);
      }
    }
  }
  return found;
}

}  // namespace varve::kladde::detail
