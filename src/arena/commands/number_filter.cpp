// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/commands/number_filter.hpp"

#include <algorithm>
#include <string>

#include "base/whole_number.hpp"
#include "engine/row_batcher.hpp"
#include "model/extra_columns.hpp"

namespace varve::arena {

Result<NumberFilter> NumberFilter::of(const Predicate& predicate) {
  const auto bound = [](std::string_view digits, std::uint64_t open) {
    return digits.empty() ? std::optional(open) : base::whole_number<std::uint64_t>(digits);
  };
  std::vector<Range> given;
  for (const std::string& value : model::filter_values(predicate, model::k_number_column)) {
    const std::string_view text = value;
    const std::size_t dots = text.find("..");
    const auto first = bound(text.substr(0, dots), 0);
    const auto last = dots == text.npos ? first : bound(text.substr(dots + 2), UINT64_MAX);
    if (text.empty() || !first || !last || *first > *last) {
      return fail(ErrorCode::invalid_argument, "number",
                  "number '" + value +
                      "': expected a record number, or an ascending range such as 100..199, "
                      "100.. or ..199");
    }
    given.push_back({*first, *last});
  }
  std::ranges::sort(given, {}, &Range::first);
  NumberFilter filter;
  for (const Range& range : given) {
    if (filter.is_set() && range.first <= filter.ranges_.back().last) {
      filter.ranges_.back().last = std::max(filter.ranges_.back().last, range.last);
    } else {
      filter.ranges_.push_back(range);
    }
  }
  return filter;
}

std::optional<std::uint64_t> NumberFilter::lowest_from(std::uint64_t number) const {
  if (!is_set()) {
    return number;
  }
  const auto range = std::ranges::lower_bound(ranges_, number, {}, &Range::last);
  return range == ranges_.end() ? std::nullopt : std::optional(std::max(number, range->first));
}

std::optional<std::uint64_t> NumberFilter::highest_up_to(std::uint64_t number) const {
  if (!is_set()) {
    return number;
  }
  const auto after = std::ranges::upper_bound(ranges_, number, {}, &Range::first);
  return after == ranges_.begin() ? std::nullopt
                                  : std::optional(std::min(number, std::prev(after)->last));
}

bool names_number_below(const Predicate& predicate, std::uint64_t first) {
  return std::ranges::any_of(
      model::filter_values(predicate, model::k_number_column), [first](std::string_view term) {
        const auto begin = base::whole_number<std::uint64_t>(term.substr(0, term.find("..")));
        return begin && *begin < first;
      });
}

}  // namespace varve::arena
