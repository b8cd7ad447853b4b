// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/json_path.hpp"

#include <vector>

#include "base/json_parsed.hpp"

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

std::string place_of_invalid_scalar(std::string_view text) {
  constexpr std::string_view k_between = "[]{}:, \t\r\n";
  simdjson::dom::parser parser;
  std::size_t end = 0;
  for (std::size_t at = 0; (at = text.find_first_not_of(k_between, end)) != text.npos;) {
    end = at + 1;
    if (text[at] == '"') {
      while (end < text.size() && text[end] != '"') {
        end += text[end] == '\\' ? 2U : 1U;
      }
      ++end;
    } else {
      end = text.find_first_of(k_between, at);
    }
    const std::string_view token = text.substr(at, end - at);
    if (parsed(parser.parse(token.data(), token.size()).error()) != simdjson::SUCCESS) {
      const std::string path = json_path_at(text, at);
      return path.empty() ? path : " (at " + path + ')';
    }
  }
  return {};
}

}  // namespace varve::base
