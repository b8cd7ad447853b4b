// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/text_search.hpp"

#include <utf8proc.h>

#include <algorithm>
#include <vector>

namespace varve::query {

namespace {

using CodePoints = std::vector<utf8proc_int32_t>;

bool is_ascii_byte(char c) { return static_cast<unsigned char>(c) < 0x80; }

// Returns the number of code points, after which `out` has space for one more. Negative if the text
// is not UTF-8.
utf8proc_ssize_t decode_points(std::string_view text, int options, CodePoints& out) {
  for (out.resize(text.size() + 1);;) {
    const auto count =
        utf8proc_decompose(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                           out.data(), std::ssize(out), static_cast<utf8proc_option_t>(options));
    if (count < std::ssize(out)) {
      return count;
    }
    out.resize(static_cast<std::size_t>(count) + 1);
  }
}

// Folds out[from..] in place.
void fold_tail(std::string& out, std::size_t from, CodePoints& points) {
  constexpr int k_options = UTF8PROC_CASEFOLD | UTF8PROC_COMPOSE | UTF8PROC_STABLE;
  auto size = decode_points(std::string_view(out).substr(from), k_options, points);
  if (size > 0) {
    size = utf8proc_reencode(points.data(), size, static_cast<utf8proc_option_t>(k_options));
  }
  if (size > 0) {
    out.resize(from);
    out.append(reinterpret_cast<const char*>(points.data()), static_cast<std::size_t>(size));
  }
}

std::string search_form(std::string_view text) {
  std::string folded = casefold(text);
  if (!folded.contains("\u0131") && !folded.contains("\u0307")) {
    return folded;
  }
  std::string out;
  for (const char c : folded) {
    out += c;
    for (const std::string_view turkish : {"\u0131", "i\u0307"}) {
      if (out.ends_with(turkish)) {
        out.resize(out.size() - turkish.size());
        out += 'i';
      }
    }
  }
  return out;
}

}  // namespace

// Most text is ASCII, so only the other runs go through the tables, each with the letter before it,
// which an accent may belong to.
std::string casefold(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  CodePoints points;
  for (const char *at = text.data(), *const end = at + text.size(); at != end;) {
    if (is_ascii_byte(*at)) {
      out += *at >= 'A' && *at <= 'Z' ? static_cast<char>(*at - 'A' + 'a') : *at;
      ++at;
      continue;
    }
    const char* const run_end = std::find_if(at, end, is_ascii_byte);
    const std::size_t from = out.empty() ? 0 : out.size() - 1;
    out.append(at, static_cast<std::size_t>(run_end - at));
    fold_tail(out, from, points);
    at = run_end;
  }
  return out;
}

bool has_non_ascii_letter(std::string_view text, bool capital) {
  CodePoints points;
  const auto count = std::ranges::all_of(text, is_ascii_byte) ? 0 : decode_points(text, 0, points);
  return count > 0 && std::any_of(points.begin(), points.begin() + count, [&](auto point) {
           return point >= 0x80 && (capital ? utf8proc_tolower : utf8proc_toupper)(point) != point;
         });
}

TextSearch::TextSearch(std::string_view needle) : needle_(search_form(needle)) {}

bool TextSearch::found_in(std::string_view text) const {
  return search_form(text).contains(needle_);
}

}  // namespace varve::query
