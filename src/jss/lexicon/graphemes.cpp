// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/graphemes.hpp"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <iterator>

#include "jss/lexicon/grapheme_classes.hpp"

namespace varve::jss {

namespace {

// In the order of scripts/grapheme-classes.
enum class GraphemeClass : std::uint8_t {
  other,
  carriage_return,
  line_feed,
  control,
  extend,
  conjunct_extend,  // an `extend` that may lie within an Indic conjunct
  linker,           // likewise, and it joins two consonants
  joiner,           // U+200D
  spacing_mark,
  prepend,
  regional_indicator,
  pictograph,
  consonant,
  hangul_l,
  hangul_v,
  hangul_t,
  hangul_lv,
  hangul_lvt,
};

char32_t take_code_point(std::string_view& text) {
  constexpr char32_t k_replacement = 0xFFFD;
  const auto first = static_cast<unsigned char>(text.front());
  const int size = std::countl_one(first);
  text.remove_prefix(1);
  if (size == 0) {
    return first;
  }
  char32_t point = first & (0x7FU >> size);
  for (int i = 1; i < size && size <= 4; ++i) {
    if (text.empty() || (text.front() & 0xC0) != 0x80) {
      return k_replacement;
    }
    point = (point << 6) | (static_cast<unsigned char>(text.front()) & 0x3FU);
    text.remove_prefix(1);
  }
  return size == 1 || size > 4 ? k_replacement : point;
}

GraphemeClass grapheme_class(char32_t point) {
  if (point >= ' ' && point <= '~') {
    return GraphemeClass::other;
  }
  const std::uint32_t run = *std::prev(
      std::ranges::upper_bound(k_grapheme_runs, (static_cast<std::uint32_t>(point) << 8) | 0xFFU));
  const auto found = static_cast<GraphemeClass>(run & 0xFF);
  // The table has all syllables in one run. Every 28th has no final consonant.
  constexpr char32_t k_first_syllable = 0xAC00;
  return found == GraphemeClass::hangul_lvt && (point - k_first_syllable) % 28 == 0
             ? GraphemeClass::hangul_lv
             : found;
}

// What the cluster so far ends with. The comments have the numbers of the annex's rules.
class GraphemeState {
 public:
  // True if the character continues the cluster.
  bool add(GraphemeClass next) {
    const bool joins = is_joined_by(next);
    const bool extends = next == extend || next == conjunct_extend || next == linker;
    const bool in_conjunct = next == conjunct_extend || next == linker || next == joiner;
    has_joined_picture_ = has_picture_ && next == joiner;
    has_picture_ = next == pictograph || (has_picture_ && extends);
    has_linker_ = has_consonant_ && in_conjunct && (has_linker_ || next == linker);
    has_consonant_ = next == consonant || (has_consonant_ && in_conjunct);
    has_half_flag_ = next == regional_indicator && !has_half_flag_;
    last_ = next;
    return joins;
  }

 private:
  using enum GraphemeClass;

  bool is_joined_by(GraphemeClass next) const {
    const auto breaks = [](GraphemeClass one) { return one >= carriage_return && one <= control; };
    if (breaks(last_) || breaks(next)) {
      return last_ == carriage_return && next == line_feed;  // 3 to 5
    }
    if ((next >= extend && next <= spacing_mark) || last_ == prepend) {
      return true;  // 9 to 9b
    }
    switch (next) {
      case hangul_l:
      case hangul_lv:
      case hangul_lvt:
        return last_ == hangul_l;  // 6
      case hangul_v:
        return last_ == hangul_l || last_ == hangul_v || last_ == hangul_lv;  // 6 and 7
      case hangul_t:
        return last_ >= hangul_v;  // 7 and 8
      case consonant:
        return has_linker_;  // 9c
      case pictograph:
        return has_joined_picture_;  // 11
      default:
        return next == regional_indicator && has_half_flag_;  // 12 and 13
    }
  }

  GraphemeClass last_ = control;  // nothing joins the start of the text
  bool has_picture_ = false;
  bool has_joined_picture_ = false;
  bool has_consonant_ = false;
  bool has_linker_ = false;
  bool has_half_flag_ = false;
};

}  // namespace

std::size_t count_graphemes(std::string_view text) {
  std::size_t count = 0;
  for (GraphemeState state; !text.empty();) {
    count += state.add(grapheme_class(take_code_point(text))) ? 0U : 1U;
  }
  return count;
}

}  // namespace varve::jss
