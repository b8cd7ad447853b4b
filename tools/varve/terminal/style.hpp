// SPDX-License-Identifier: MIT OR Apache-2.0
// Colour, where the reader wants it.
#pragma once

#include <string>
#include <string_view>

#include "varve/finding.hpp"
#include "varve/json.hpp"

namespace varve::terminal {

class Style {
 public:
  explicit Style(bool colour) : colour_(colour) {}
  bool colour() const { return colour_; }

  std::string bold(std::string_view text) const { return wrap("1", text); }
  std::string dim(std::string_view text) const { return wrap("2", text); }
  std::string red(std::string_view text) const { return wrap("31", text); }
  std::string green(std::string_view text) const { return wrap("32", text); }
  std::string yellow(std::string_view text) const { return wrap("33", text); }
  std::string blue(std::string_view text) const { return wrap("34", text); }
  std::string magenta(std::string_view text) const { return wrap("35", text); }
  std::string cyan(std::string_view text) const { return wrap("36", text); }
  std::string of(Verdict verdict, std::string_view text) const;
  std::string of(Severity severity, std::string_view text) const;

 private:
  std::string wrap(std::string_view code, std::string_view text) const;
  bool colour_;
};

// Whether to colour: --color always or never decide; else only a terminal, unless NO_COLOR is set
// to anything but "" or the terminal is dumb.
bool wants_colour(std::string_view when, bool terminal);

// Text of a store that goes to a person: control characters and what is not UTF-8 are shown as
// \xNN and bidirectional controls as \uNNNN, so that a hostile name cannot move the cursor, break
// a line or reverse it.
std::string printable(std::string_view text);
// Writes the controls beyond ASCII, which JSON need not escape, as \uNNNN. JSON keeps its value.
std::string without_unicode_controls(std::string_view text);
// Whether printable() would change nothing but tabs and line ends.
bool is_harmless_text(std::string_view text);

// The same for a value of a report: a text without its quotes, and anything else as JSON.
std::string printable_value(const Json& value);

// Columns on screen, colour codes not counted.
std::size_t display_width(std::string_view text);

// `text`, without colour codes, cut to `width` columns. An ellipsis marks a cut.
std::string shortened(std::string_view text, std::size_t width);

// Words of `text` in lines of at most `width`, each but the first begun with `indent` spaces.
std::string wrap_words(std::string_view text, std::size_t width, std::size_t indent);

// The same, but a word that is too long for a line is split.
std::string wrap_strictly(std::string_view text, std::size_t width, std::size_t indent);

// A report for a terminal of `width`: long lines are wrapped. A suggested command stays in one
// piece, so that it can be copied, and its comment moves above it. A pipe gets `text` unchanged.
std::string fitted(std::string_view text, std::size_t width);

}  // namespace varve::terminal
