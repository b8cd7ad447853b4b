// SPDX-License-Identifier: MIT OR Apache-2.0
// Quoting for the commands that messages advise, so that they can be pasted into a shell.
#pragma once

#include <string>
#include <string_view>

namespace varve::base {

// What stands for `text` between two single quotes.
inline std::string within_single_quotes(std::string_view text) {
  std::string out;
  for (const char c : text) {
    out += c == '\'' ? std::string_view("'\\''") : std::string_view(&c, 1);
  }
  return out;
}

// One operand, quoted only if it has to be. A path that begins with a dash gets "./", so that it is
// no option. Unless the text `is_printable`, the result is ASCII, in the $'...' form.
inline std::string shell_word(std::string_view text, bool is_printable = true) {
  constexpr std::string_view k_plain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./+,:@%=";
  constexpr std::string_view k_hex_digits = "0123456789abcdef";
  std::string word = (text.starts_with('-') ? "./" : "") + std::string(text);
  if (!word.empty() && word.find_first_not_of(k_plain) == std::string::npos) {
    return word;
  }
  if (is_printable) {
    return '\'' + within_single_quotes(word) + '\'';
  }
  std::string out = "$'";
  for (const char c : word) {
    if (const auto byte = static_cast<unsigned char>(c); byte < 0x20 || byte >= 0x7F) {
      out += {'\\', 'x', k_hex_digits[byte / 16U], k_hex_digits[byte % 16U]};
    } else if (c == '\'' || c == '\\') {
      out += {'\\', c};
    } else {
      out += c;
    }
  }
  return out + '\'';
}

}  // namespace varve::base
