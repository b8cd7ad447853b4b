// SPDX-License-Identifier: MIT OR Apache-2.0
// The indefinite article for a name that a message takes from a table.
#pragma once

#include <string>
#include <string_view>

namespace varve::base {

// "an orange" or "a pear". It goes by the first letter, which must be in lower case.
inline std::string with_article(std::string_view noun) {
  return (noun.find_first_of("aeiou") == 0 ? "an " : "a ") + std::string(noun);
}

}  // namespace varve::base
