// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/json/json_path.hpp"

#include <vector>

#include <algorithm>
#include "base/json/json_parsed.hpp"

namespace varve::base {

namespace {

constexpr std::string_view k_between_scalars = "[]{}:, \t\r\n";

// The string, number or literal that starts at `at`.
std::string_view scalar_at(std::string_view text, std::size_t at) {
  if (text[at] != '"') {
    return text.substr(at, text.find_first_of(k_between_scalars, at) - at);
  }
  std::size_t end = at + 1;
  while (end < text.size() && text[end] != '"') {
    end += text[end] == '\\' ? 2U : 1U;
  }
  return text.substr(at, end + 1 - at);
}

std::size_t syntax_error_offset(std::string_view text) {
  constexpr std::string_view k_value_starts = "{[\"-0123456789tfn";
  simdjson::dom::parser parser;
  std::string closers;
  std::string allowed(k_value_starts);  // as the next token's first character
  char previous = 0;
  for (std::size_t at = 0; (at = text.find_first_not_of(" \t\r\n", at)) != text.npos;) {
    const char c = text[at];
    const std::string_view token = scalar_at(text, at);
    if (!allowed.contains(c) ||
        (!token.empty() &&
         parsed(parser.parse(token.data(), token.size()).error()) != simdjson::SUCCESS)) {
      return at;
    }
    if (c == '{' || c == '[') {
      closers += c == '{' ? '}' : ']';
      allowed = std::string(c == '{' ? "\"" : k_value_starts) + closers.back();
    } else if (c == ',' || c == ':') {
      allowed = c == ',' && closers.ends_with('}') ? "\"" : k_value_starts;
    } else if (c == '"' && closers.ends_with('}') && previous != ':') {
      allowed.assign(1, ':');
    } else {
      closers.resize(closers.size() - (token.empty() ? 1 : 0));
      allowed = closers.empty() ? std::string() : std::string{',', closers.back()};
    }
    previous = c;
    at += std::max<std::size_t>(token.size(), 1);
  }
  return text.size();
}

}  // namespace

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
  simdjson::dom::parser parser;
  std::size_t end = 0;
  for (std::size_t at = 0; (at = text.find_first_not_of(k_between_scalars, end)) != text.npos;) {
    const std::string_view token = scalar_at(text, at);
    end = at + token.size();
    if (parsed(parser.parse(token.data(), token.size()).error()) != simdjson::SUCCESS) {
      const std::string path = json_path_at(text, at);
      return path.empty() ? path : " (at " + path + ')';
    }
  }
  return {};
}

std::string place_of_syntax_error(std::string_view text) {
  const std::string_view before = text.substr(0, syntax_error_offset(text));
  return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
         std::to_string(before.size() - (before.rfind('\n') + 1) + 1);
}

}  // namespace varve::base
