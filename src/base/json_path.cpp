// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/json_path.hpp"

#include <vector>

namespace varve::base {

std::string json_path_at(std::string_view text, std::size_t offset) {
  struct Level {
    bool is_array = false;
    std::size_t index = 0;
    std::string_view key = {};  // empty until the member's colon
  };
  std::vector<Level> levels;
  std::string_view last_string;
  text = text.substr(0, offset);
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') {
      const std::size_t begin = ++at;
      while (at < text.size() && text[at] != '"') {
        at += text[at] == '\\' ? 2U : 1U;
      }
      last_string = text.substr(begin, at - begin);
    } else if (c == '[' || c == '{') {
      levels.push_back({c == '['});
    } else if (levels.empty()) {
      continue;
    } else if (c == ']' || c == '}') {
      levels.pop_back();
    } else if (c == ':') {
      levels.back().key = last_string;
    } else if (c == ',') {
      ++levels.back().index;
      levels.back().key = {};
    }
  }
  std::string path;
  for (const Level& level : levels) {
    if (level.is_array) {
      path += '[' + std::to_string(level.index) + ']';
    } else if (!level.key.empty()) {
      path.append(".").append(level.key);
    }
  }
  return path;
}

}  // namespace varve::base
