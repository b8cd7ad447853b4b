// SPDX-License-Identifier: MIT OR Apache-2.0
// Comparing text without regard to case, in every script. Everything here is thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace varve::query {

// Unicode's full case folding, in normalization form C: "Straße" becomes "strasse". Accents remain.
// A run of bytes outside ASCII that is not UTF-8 stays as it is.
std::string casefold(std::string_view text);

// Whether the text has a capital, or a small letter, outside ASCII that also has the other case.
bool has_non_ascii_letter(std::string_view text, bool capital);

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

}  // namespace varve::query
