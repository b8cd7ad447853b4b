// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads an option that may be repeated.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "model/table_options.hpp"

namespace varve::model {

// Empty only if the option is absent.
inline std::vector<std::string> option_values(const std::map<std::string, std::string>& options,
                                              const char* name) {
  std::vector<std::string> values;
  const auto found = options.find(name);
  if (found == options.end()) {
    return values;
  }
  const std::string& list = found->second;
  for (std::size_t begin = 0; begin <= list.size();) {
    const std::size_t end = std::min(list.find(k_value_separator, begin), list.size());
    values.push_back(list.substr(begin, end - begin));
    begin = end + 1;
  }
  return values;
}

}  // namespace varve::model
