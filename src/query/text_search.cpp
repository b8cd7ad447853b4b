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

// The text with one ASCII space in place of each run of spaces and line breaks.
std::string single_spaced(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    utf8proc_int32_t point = -1;
    const auto size = static_cast<std::size_t>(std::max<utf8proc_ssize_t>(
        1, utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                            std::ssize(text), &point)));
    const utf8proc_category_t category = utf8proc_category(std::max(point, 0));
    const bool is_space = (point >= '\t' && point <= '\r') || point == 0x85 ||
                          (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_ZP);
    out += !is_space ? text.substr(0, size) : out.ends_with(' ') ? "" : " ";
    text.remove_prefix(size);
  }
  return out;
}

// The length of the quotation mark that the text begins with, or 0.
std::size_t quote_bytes(std::string_view text) {
  for (const std::string_view mark : {"\"", "\u201c", "\u201d", "\u201e", "\uff02"}) {
    if (text.starts_with(mark)) {
      return mark.size();
    }
  }
  return 0;
}

// Takes the word or phrase that `rest` begins with. A quote that is never closed is part of a word.
std::string_view take_term(std::string_view& rest) {
  const std::string_view text = rest;
  for (std::size_t at = quote_bytes(text); quote_bytes(text) != 0 && at < text.size(); ++at) {
    if (const std::size_t closing = quote_bytes(text.substr(at)); closing != 0) {
      rest.remove_prefix(at + closing);
      return text.substr(quote_bytes(text), at - quote_bytes(text));
    }
  }
  const std::string_view word = text.substr(0, text.find(' '));
  rest.remove_prefix(std::max<std::size_t>(word.size(), 1));
  return word;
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

std::string with_apostrophe(std::string_view text, std::string_view apostrophe) {
  const auto other = apostrophe == k_plain_apostrophe ? k_curly_apostrophe : k_plain_apostrophe;
  std::string out;
  for (auto at = text.find(other); at != std::string_view::npos; at = text.find(other)) {
    out.append(text.substr(0, at)).append(apostrophe);
    text.remove_prefix(at + other.size());
  }
  out.append(text);
  return out;
}

std::vector<std::string> missing_spellings(const std::vector<std::string>& needles) {
  std::vector<std::string> missing;
  for (const std::string& needle : needles) {
    for (const std::string_view apostrophe : {k_plain_apostrophe, k_curly_apostrophe}) {
      const std::string spelling = with_apostrophe(needle, apostrophe);
      const auto finds = [&](const std::string& one) { return TextSearch(one).found_in(spelling); };
      if (spelling != needle && std::ranges::none_of(needles, finds)) {
        missing.push_back(spelling);
      }
    }
  }
  return missing;
}

TextSearch::TextSearch(std::string_view needle) : needle_(search_form(needle)) {}

bool TextSearch::found_in(std::string_view text) const {
  return search_form(text).contains(needle_);
}

WordSearch::WordSearch(std::string_view typed) {
  const std::string spaced = single_spaced(typed);
  for (std::string_view rest = spaced; !rest.empty();) {
    if (const std::string_view term = take_term(rest); !term.empty() && term != " ") {
      searches_.emplace_back(with_apostrophe(terms_.emplace_back(term), k_plain_apostrophe));
    }
  }
}

bool WordSearch::found_in(const std::vector<std::string_view>& texts) const {
  for (std::size_t i = 0; i < terms_.size(); ++i) {
    const bool is_phrase = terms_[i].contains(' ');
    if (std::ranges::none_of(texts, [&](std::string_view text) {
          std::string respelled;
          if (text.contains(k_curly_apostrophe)) {
            text = respelled = with_apostrophe(text, k_plain_apostrophe);
          }
          return is_phrase ? searches_[i].found_in(single_spaced(text))
                           : searches_[i].found_in(text);
        })) {
      return false;
    }
  }
  return true;
}

}  // namespace varve::query
