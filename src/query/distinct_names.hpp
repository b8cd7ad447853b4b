// SPDX-License-Identifier: MIT OR Apache-2.0
// The column names of a result as keys.
#pragma once

#include <set>
#include <span>
#include <string>
#include <vector>

namespace varve::query {

// A name that repeats gets a number ("a", "a:2"), so that no value hides another.
inline std::vector<std::string> distinct_names(std::span<const std::string> names) {
  std::set<std::string> used(names.begin(), names.end());
  std::set<std::string> seen;
  std::vector<std::string> keys;
  for (const std::string& name : names) {
    std::string& key = keys.emplace_back(name);
    if (!seen.insert(name).second) {
      for (int n = 2; !used.insert(key).second; ++n) {
        key = name + ':' + std::to_string(n);
      }
    }
  }
  return keys;
}

}  // namespace varve::query
