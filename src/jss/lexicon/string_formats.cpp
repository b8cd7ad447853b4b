// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/string_formats.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/identifiers.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_handle_bytes = 253;
constexpr std::size_t k_max_handle_label_bytes = 63;
constexpr std::size_t k_max_record_key_bytes = 512;
constexpr std::size_t k_max_at_uri_bytes = 8192;
constexpr std::size_t k_max_datetime_bytes = 64;
constexpr std::size_t k_tid_bytes = 13;

constexpr bool ascii_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool ascii_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
constexpr bool ascii_alphanumeric(char c) { return ascii_digit(c) || ascii_letter(c); }

// Whether the text has only letters, digits and these signs.
bool is_made_of(std::string_view text, std::string_view signs) {
  return std::ranges::all_of(
      text, [signs](char c) { return ascii_alphanumeric(c) || signs.contains(c); });
}

// Shortens the text to what precedes the first `sign`, and returns what follows it.
std::optional<std::string_view> cut_at(std::string_view& text, char sign) {
  const std::size_t at = text.find(sign);
  if (at == std::string_view::npos) {
    return std::nullopt;
  }
  return std::exchange(text, text.substr(0, at)).substr(at + 1);
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  const bool has_it = text.starts_with(prefix);
  text.remove_prefix(has_it ? prefix.size() : 0);
  return has_it;
}

bool is_handle(std::string_view text) {
  if (text.size() > k_max_handle_bytes || !text.contains('.') || !is_made_of(text, ".-")) {
    return false;
  }
  for (;;) {
    const auto rest = cut_at(text, '.');
    if (text.empty() || text.size() > k_max_handle_label_bytes || text.starts_with('-') ||
        text.ends_with('-')) {
      return false;
    }
    if (!rest) {
      return ascii_letter(text.front());
    }
    text = *rest;
  }
}

bool is_at_identifier(std::string_view text) { return is_did(text) || is_handle(text); }

bool is_tid(std::string_view text) {
  return text.size() == k_tid_bytes && text.front() <= 'j' && std::ranges::all_of(text, [](char c) {
           return (c >= '2' && c <= '7') || (c >= 'a' && c <= 'z');
         });
}

bool is_record_key(std::string_view text) {
  return !text.empty() && text.size() <= k_max_record_key_bytes && text != "." && text != ".." &&
         is_made_of(text, "_~.:-");
}

// Whether each percent sign begins an escape, and the text is UTF-8 once those are decoded.
bool has_valid_escapes(std::string_view text) {
  std::string decoded;
  while (const auto rest = cut_at(text, '%')) {
    const auto byte = base::whole_number<std::uint8_t>(rest->substr(0, 2), 16);
    if (!byte || rest->size() < 2) {
      return false;
    }
    decoded.append(text).push_back(static_cast<char>(*byte));
    text = rest->substr(2);
  }
  return base::is_utf8(decoded);
}

// DID/TYPE/KEY names a space, and AUTHOR/COLLECTION/KEY after it one of its records.
bool is_space_path(std::string_view text) {
  for (int triple = 0; triple < 2; ++triple) {
    auto type = cut_at(text, '/');
    auto key = type ? cut_at(*type, '/') : std::nullopt;
    const auto rest = key ? cut_at(*key, '/') : std::nullopt;
    if (!key || !is_did(text) || !is_nsid(*type) || !is_record_key(*key)) {
      return false;
    }
    if (!rest) {
      return true;
    }
    text = *rest;
  }
  return false;
}

// Unlike the specification, it allows any record key, a final slash and a query after "at://".
bool is_at_uri(std::string_view text) {
  if (text.size() > k_max_at_uri_bytes || !is_made_of(text, R"(._~:@!$&'()*+,;=%/\[]#?-)")) {
    return false;
  }
  const auto fragment = cut_at(text, '#');
  if (fragment &&
      (!fragment->starts_with('/') || fragment->find_first_of("#?\\") != std::string_view::npos)) {
    return false;
  }
  if (take_prefix(text, "at:space/")) {
    return is_space_path(text) && has_valid_escapes(fragment.value_or(""));
  }
  if (!take_prefix(text, "at://")) {
    return false;
  }
  cut_at(text, '?');
  text.remove_suffix(text.ends_with('/') ? 1 : 0);
  auto collection = cut_at(text, '/');
  const auto key = collection ? cut_at(*collection, '/') : std::nullopt;
  return is_at_identifier(text) && (!collection || is_nsid(*collection)) &&
         (!key || (!key->empty() && !key->contains('/')));
}

bool is_uri(std::string_view text) {
  auto rest = cut_at(text, ':');
  if (!rest || text.empty() ||
      !(is_made_of(text, "_") || (ascii_letter(text.front()) && is_made_of(text, "+.-")))) {
    return false;
  }
  take_prefix(*rest, "//");
  return !rest->empty() && !rest->starts_with('/') &&
         rest->find_first_of(" \t\n\v\f\r") == std::string_view::npos;
}

bool is_cid_text(std::string_view text) {
  if (text.starts_with('b')) {
    const auto cid = parse_cid(text.substr(0, text.find_last_not_of('=') + 1));
    return cid && is_cid(*cid);
  }
  // The AT Protocol uses neither version 0 nor another base, so these are not decoded.
  constexpr std::size_t k_version_0_bytes = 46;
  return is_made_of(text, "") &&
         (text.starts_with("Qm") ? text.size() == k_version_0_bytes
                                 : text.size() > k_version_0_bytes &&
                                       (text.starts_with('z') || text.starts_with('k')));
}

// Takes a number of exactly so many digits; -1 if there is none.
int take_digits(std::string_view& text, std::size_t count) {
  if (text.size() < count || !std::ranges::all_of(text.substr(0, count), ascii_digit)) {
    return -1;
  }
  int number = 0;
  for (const char c : text.substr(0, count)) {
    number = 10 * number + (c - '0');
  }
  text.remove_prefix(count);
  return number;
}

// Three numbers, such as those of a date, with one separator or none.
struct NumberTriple {
  int first = -1;
  int second = -1;
  int third = -1;
  std::string_view separator;

  NumberTriple(std::string_view& text, std::size_t first_digits)
      : first(take_digits(text, first_digits)) {
    separator = text.substr(0, !text.empty() && !ascii_digit(text.front()) ? 1 : 0);
    second = take_prefix(text, separator) ? take_digits(text, 2) : -1;
    third = take_prefix(text, separator) ? take_digits(text, 2) : -1;
  }
};

// Empty, or any sign and then digits.
bool is_fraction(std::string_view text, std::size_t max_digits) {
  return text.empty() || (text.size() > 1 && text.size() - 1 <= max_digits &&
                          std::ranges::all_of(text.substr(1), ascii_digit));
}

// RFC 3339, or the forms of ISO 8601 that have other separators or no zone. Of those, Bluesky's
// library ignores a second time or offset, and takes seconds that are out of range for a fraction.
bool is_datetime(std::string_view whole) {
  std::string_view text = whole;
  auto clock = cut_at(text, 'T');
  if (!clock) {
    return false;
  }
  cut_at(*clock, 'T');
  const NumberTriple date(text, 4);
  const std::size_t zone_at = std::min(clock->find_first_of("Z+-"), clock->size());
  const std::string_view zone = clock->substr(zone_at);
  std::string_view fraction = clock->substr(0, zone_at);
  const NumberTriple time(fraction, 2);
  const bool has_offset = zone.starts_with('+') || zone.starts_with('-');
  std::string_view rest = has_offset ? zone.substr(1, zone.find_first_of("+-", 1) - 1) : "";
  const NumberTriple offset(rest, 2);
  const bool is_offset = has_offset && rest.empty() && offset.first >= 0 && offset.second >= 0 &&
                         offset.second < 60 && offset.third < 0 &&
                         (zone.starts_with('+') || offset.first + offset.second != 0);
  if (!text.empty() || !(zone.empty() || zone == "Z" || is_offset) || date.first < 0 ||
      date.second < 1 || date.second > 12 || date.third < 1 || date.third > 31 || time.first < 0 ||
      time.first > (time.second == 0 ? 24 : 23) || time.second < 0 || time.second > 59) {
    return false;
  }
  // JavaScript moves a day such as February 30 into the next month.
  if (whole.size() <= k_max_datetime_bytes && whole.ends_with(*clock) && date.separator == "-" &&
      time.separator == ":" && time.first < 24 && time.third >= 0 && time.third < 60 &&
      (fraction.empty() || fraction.starts_with('.')) && is_fraction(fraction, SIZE_MAX) &&
      (zone == "Z" ||
       (is_offset && zone.size() == 6 && offset.separator == ":" && offset.first < 24))) {
    return true;
  }
  constexpr std::size_t k_max_fraction_digits = 9;
  const std::string_view after_minutes =
      clock->substr(0, zone_at).substr(4 + time.separator.size());
  const bool has_valid_end =
      (time.third >= 0 && time.third <= 60 && is_fraction(fraction, k_max_fraction_digits)) ||
      (after_minutes.starts_with(time.separator) &&
       is_fraction(after_minutes, k_max_fraction_digits));
  const std::chrono::year_month_day day{std::chrono::year(date.first),
                                        std::chrono::month(static_cast<unsigned>(date.second)),
                                        std::chrono::day(static_cast<unsigned>(date.third))};
  return day.ok() && has_valid_end &&
         (!is_offset || (offset.first <= 14 && offset.second % 15 == 0));
}

// The parts of a language tag, which its grammar takes from the front.
class Subtags {
 public:
  explicit Subtags(std::string_view tag) : rest_(tag) {}

  bool is_done() const { return !rest_; }
  std::string_view front() const { return rest_ ? rest_->substr(0, rest_->find('-')) : ""; }
  bool take(std::size_t least, std::size_t most, bool (*kind)(char) = ascii_alphanumeric) {
    std::string_view part = rest_.value_or("");
    const auto after = cut_at(part, '-');
    const bool fits =
        part.size() >= least && part.size() <= most && std::ranges::all_of(part, kind);
    rest_ = fits ? after : rest_;
    return fits;
  }
  // False unless there is at least one.
  bool take_all(std::size_t least, std::size_t most) {
    bool has_one = false;
    while (take(least, most)) {
      has_one = true;
    }
    return has_one;
  }

 private:
  std::optional<std::string_view> rest_;
};

// Well-formed, as in section 2.1 of RFC 5646.
bool is_language(std::string_view text) {
  constexpr std::string_view k_irregular_tags =
      "en-GB-oed i-ami i-bnn i-default i-enochian i-hak i-klingon i-lux i-mingo i-navajo i-pwn "
      "i-tao i-tay i-tsu sgn-BE-FR sgn-BE-NL sgn-CH-DE";
  Subtags tags(text);
  const auto is_private = [&] { return tags.front() == "x" || tags.front() == "X"; };
  if (!is_private()) {
    if (tags.take(2, 3, ascii_letter)) {
      for (int extended = 0; extended < 3 && tags.take(3, 3, ascii_letter);) {
        ++extended;
      }
    } else if (!tags.take(4, 8, ascii_letter)) {
      return !text.empty() && base::lists_word(k_irregular_tags, text);
    }
    tags.take(4, 4, ascii_letter);  // the script
    if (!tags.take(2, 2, ascii_letter)) {
      tags.take(3, 3, ascii_digit);  // the region
    }
    while (!tags.front().empty() && tags.take(ascii_digit(tags.front()[0]) ? 4 : 5, 8)) {
      // a variant
    }
    while (!is_private() && tags.take(1, 1)) {
      if (!tags.take_all(2, 8)) {
        return false;  // an empty extension
      }
    }
  }
  if (is_private() && !(tags.take(1, 1) && tags.take_all(1, 8))) {
    return false;
  }
  return tags.is_done() || base::lists_word(k_irregular_tags, text);
}

constexpr std::array<StringFormat, 11> k_string_formats{{{"at-identifier", is_at_identifier},
                                                         {"at-uri", is_at_uri},
                                                         {"cid", is_cid_text},
                                                         {"datetime", is_datetime},
                                                         {"did", is_did},
                                                         {"handle", is_handle},
                                                         {"language", is_language},
                                                         {"nsid", is_nsid},
                                                         {"record-key", is_record_key},
                                                         {"tid", is_tid},
                                                         {"uri", is_uri}}};

}  // namespace

const StringFormat* find_string_format(std::string_view name) {
  const auto* const found = std::ranges::find(k_string_formats, name, &StringFormat::name);
  return found != k_string_formats.end() ? found : nullptr;
}

}  // namespace varve::jss
