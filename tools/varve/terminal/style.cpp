// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/style.hpp"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <span>
#include <utility>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "terminal/stream.hpp"

namespace varve::terminal {

std::string Style::wrap(std::string_view code, std::string_view text) const {
  return colour_ && !text.empty() ? base::format("\x1b[{}m{}\x1b[0m", code, text)
                                  : std::string(text);
}

std::string Style::of(Verdict verdict, std::string_view text) const {
  switch (verdict) {
    case Verdict::clean:
      return green(text);
    case Verdict::torn:
    case Verdict::unknown:
      return yellow(text);
    case Verdict::damaged:
      return red(text);
  }
  return std::string(text);
}

std::string Style::of(Severity severity, std::string_view text) const {
  switch (severity) {
    case Severity::error:
      return red(text);
    case Severity::warning:
      return yellow(text);
    case Severity::note:
      return cyan(text);
  }
  return std::string(text);
}

bool wants_colour(std::string_view when, bool terminal) {
  if (when == "always" || when == "never") {
    return when == "always";
  }
  const auto set_to = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string_view(value != nullptr ? value : "");
  };
  return terminal && set_to("NO_COLOR").empty() && set_to("TERM") != "dumb";
}

namespace {

struct Character {
  char32_t point = 0;
  std::size_t bytes = 1;
};

// The first character of `text`. A byte that starts no complete sequence stands for itself.
Character first_character(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text.front());
  const auto bytes = static_cast<std::size_t>(std::countl_one(lead));
  if (bytes < 2 || bytes > 4 || bytes > text.size()) {
    return {lead, 1};
  }
  char32_t point = lead & (0x7FU >> bytes);
  for (std::size_t i = 1; i < bytes; ++i) {
    point = (point << 6) | (static_cast<unsigned char>(text[i]) & 0x3FU);
  }
  return {point, bytes};
}

using PointRange = std::pair<char32_t, char32_t>;
// Bidirectional controls, and the line and paragraph separators.
constexpr PointRange k_layout_controls[] = {
    {0x061C, 0x061C}, {0x200E, 0x200F}, {0x2028, 0x202E}, {0x2066, 0x2069}};
constexpr PointRange k_zero_width[] = {{0x0300, 0x036F}, {0x200B, 0x200D}};
// East Asian wide characters and emoji, by block. Too wide a guess only shortens a line.
constexpr PointRange k_double_width[] = {{0x1100, 0x115F}, {0x231A, 0x23F3},   {0x2600, 0x27BF},
                                         {0x2B1B, 0x2B55}, {0x2E80, 0xA4CF},   {0xAC00, 0xD7A3},
                                         {0xF900, 0xFAFF}, {0xFE30, 0xFE6F},   {0xFF00, 0xFF60},
                                         {0xFFE0, 0xFFE6}, {0x1F000, 0x1FAFF}, {0x20000, 0x3FFFD}};

bool is_among(char32_t point, std::span<const PointRange> ranges) {
  return point >= ranges.front().first && std::ranges::any_of(ranges, [&](const PointRange& range) {
           return point >= range.first && point <= range.second;
         });
}

std::size_t columns_of(char32_t point) {
  return is_among(point, k_zero_width) ? 0 : is_among(point, k_double_width) ? 2 : 1;
}

}  // namespace

std::string printable(std::string_view text) {
  const bool utf8 = base::is_utf8(text);
  std::string out;
  while (!text.empty()) {
    const auto [point, bytes] =
        utf8 ? first_character(text) : Character{static_cast<unsigned char>(text.front()), 1};
    if (point < 0x20 || (point >= 0x7F && (point < 0xA0 || !utf8))) {
      out += base::format("\\x{:02X}", std::uint32_t{point});
    } else if (is_among(point, k_layout_controls)) {
      out += base::format("\\u{:04X}", std::uint32_t{point});
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes);
  }
  return out;
}

std::string without_unicode_controls(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    auto [point, bytes] = first_character(text);
    if (bytes > 1 && !base::is_utf8(text.substr(0, bytes))) {
      out += text.front();
      bytes = 1;
    } else if (bytes > 1 && (point < 0xA0 || is_among(point, k_layout_controls))) {
      out += base::format("\\u{:04X}", std::uint32_t{point});
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes);
  }
  return out;
}

bool is_harmless_text(std::string_view text) {
  std::string line(text);
  for (std::size_t at = 0; at < line.size(); ++at) {
    if (text[at] == '\n' || text[at] == '\t' || text.substr(at).starts_with("\r\n") ||
        text.substr(at) == "\r") {
      line[at] = ' ';
    }
  }
  return printable(line) == line;
}

std::string printable_value(const Json& value) {
  return printable(value.as_text() != nullptr ? *value.as_text() : value.text());
}

std::size_t display_width(std::string_view text) {
  std::size_t width = 0;
  while (!text.empty()) {
    if (text.front() == '\x1b') {
      text.remove_prefix(std::min(text.find('m'), text.size() - 1) + 1);
    } else {
      const Character character = first_character(text);
      width += columns_of(character.point);
      text.remove_prefix(character.bytes);
    }
  }
  return width;
}

std::string shortened(std::string_view text, std::size_t width) {
  if (display_width(text) <= width) {
    return std::string(text);
  }
  std::size_t end = 0;
  for (std::size_t used = 1; end < text.size();) {
    const Character character = first_character(text.substr(end));
    used += columns_of(character.point);
    if (used > width) {
      break;
    }
    end += character.bytes;
  }
  return std::string(text.substr(0, end)) + "\u2026";
}

std::string wrap_words(std::string_view text, std::size_t width, std::size_t indent) {
  std::string out;
  std::size_t column = indent;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(' '), text.size());
    const std::string_view word = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    const std::size_t word_width = display_width(word);
    if (column > indent && column + 1 + word_width > width) {
      out += '\n' + std::string(indent, ' ');
      column = indent;
    } else if (column > indent) {
      out += ' ';
      ++column;
    }
    out += word;
    column += word_width;
  }
  return out;
}

std::string wrap_strictly(std::string_view text, std::size_t width, std::size_t indent) {
  const std::string wrapped = wrap_words(text, width, indent);
  std::string out;
  std::size_t column = indent;
  for (std::string_view rest = wrapped; !rest.empty();) {
    const std::string_view piece =
        rest.substr(0, rest.front() == '\x1b' ? std::min(rest.find('m'), rest.size()) + 1
                                              : first_character(rest).bytes);
    column = piece == "\n" ? 0 : column + display_width(piece);
    if (column > width) {
      out.append(1, '\n').append(indent, ' ');
      column = indent + display_width(piece);
    }
    out += piece;
    rest.remove_prefix(piece.size());
  }
  return out;
}

std::string fitted(std::string_view text, std::size_t width) {
  std::string out;
  while (width != std::size_t{k_pipe_width} && text.contains('\n')) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(line.size() + 1);
    const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
    const std::string_view words = line.substr(indent);
    const bool is_command = words.starts_with("varve ");
    const std::size_t comment = line.rfind("  # ");
    if (display_width(line) <= width || (is_command && comment == line.npos)) {
      out.append(line).append(1, '\n');
    } else if (is_command) {
      out += fitted(base::format("{}\n", line.substr(comment)), width);
      out.append(line.substr(0, line.find_last_not_of(' ', comment) + 1)).append(1, '\n');
    } else {
      out.append(indent, ' ').append(wrap_words(words, width, indent)).append(1, '\n');
    }
  }
  return out.append(text);
}

}  // namespace varve::terminal
