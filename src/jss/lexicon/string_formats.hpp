// SPDX-License-Identifier: MIT OR Apache-2.0
// The formats that a lexicon can require of a string. Each accepts whatever the releases 0.6 or 0.7
// of Bluesky's library do, because applications have written such records in good faith.
#pragma once

#include <string_view>

namespace varve::jss {

struct StringFormat {
  std::string_view name;
  bool (*accepts)(std::string_view text);
};

// Null for an unknown name.
const StringFormat* find_string_format(std::string_view name);

}  // namespace varve::jss
