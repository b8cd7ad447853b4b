// SPDX-License-Identifier: MIT OR Apache-2.0
// Comparing text without regard to case, in every script. Everything here is thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace varve::query {

// Unicode's full case folding, in normalization form C: "Straße" becomes "strasse". Accents remain.
// A run of bytes outside ASCII that is not UTF-8 stays as it is.
std::string casefold(std::string_view text);

// Whether the text has a capital, or a small letter, outside ASCII that also has the other case.
bool has_non_ascii_letter(std::string_view text, bool capital);

// Keyboards write the first, and phones the second.
inline constexpr std::string_view k_plain_apostrophe = "'";
inline constexpr std::string_view k_curly_apostrophe = "\u2019";

// The text with that one of the two in place of the other.
std::string with_apostrophe(std::string_view text, std::string_view apostrophe);
// The needles, spelled with the other apostrophe, that none of them would find.
std::vector<std::string> missing_spellings(const std::vector<std::string>& needles);

// Searches folded text. The dotted and the dotless i are equal too, because Turkish pairs them with
// other capitals than other languages do.
class TextSearch {
 public:
  explicit TextSearch(std::string_view needle);
  // An empty needle is found in every text.
  bool found_in(std::string_view text) const;

 private:
  std::string needle_;
};

// What a person has typed into a search field: words between any of Unicode's spaces, and phrases
// in straight or curly double quotes. A text matches if it has all of them, with either apostrophe.
class WordSearch {
 public:
  explicit WordSearch(std::string_view typed = {});
  // Each word or phrase may be in any of the texts.
  bool found_in(const std::vector<std::string_view>& texts) const;
  // A phrase has single spaces, which match any run of spaces in a text.
  const std::vector<std::string>& terms() const { return terms_; }

 private:
  std::vector<std::string> terms_;
  std::vector<TextSearch> searches_;
};

}  // namespace varve::query
