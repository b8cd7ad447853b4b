// SPDX-License-Identifier: MIT OR Apache-2.0
// Puts things in the order of the allocation ids, or the pages, that they are about.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <numeric>
#include <span>
#include <vector>

namespace varve::kladde {

// How many items ahead a pass in that order prefetches.
inline constexpr std::size_t k_prefetch_items = 12;

// Indexes of `items` ordered by a 32-bit number that each has, and in their own order where it is
// the same: a radix sort, since there are many of them in few runs.
template <class Item, class Number>
std::vector<std::uint32_t> order_by(std::span<const Item> items, Number number) {
  constexpr unsigned k_min_digit_bits = 8;
  constexpr unsigned k_max_digit_bits = 20;
  std::vector<std::uint32_t> numbers(items.size());  // read at random, so kept close together
  std::ranges::transform(items, numbers.begin(), number);
  std::vector<std::uint32_t> order(items.size());
  if (std::ranges::is_sorted(numbers)) {
    std::iota(order.begin(), order.end(), 0);
    return order;
  }
  // A digit has about as many values as there are items, so dense numbers take one pass.
  const auto bits = static_cast<unsigned>(std::bit_width(std::ranges::max(numbers)));
  const unsigned widest = std::clamp(static_cast<unsigned>(std::bit_width(items.size())),
                                     k_min_digit_bits, k_max_digit_bits);
  const unsigned passes = (bits + widest - 1) / widest;
  const unsigned digit_bits = (bits + passes - 1) / passes;
  const std::uint32_t mask = (std::uint32_t{1} << digit_bits) - 1;
  std::vector<std::uint32_t> before;
  std::vector<std::uint32_t> starts;
  for (unsigned shift = 0; shift < bits; shift += digit_bits) {
    starts.assign(std::size_t{mask} + 2, 0);
    for (const std::uint32_t one : numbers) {
      ++starts[((one >> shift) & mask) + 1];
    }
    std::partial_sum(starts.begin(), starts.end(), starts.begin());
    if (shift != 0) {
      before = order;
    }
    for (std::uint32_t i = 0; i < order.size(); ++i) {
      const std::uint32_t index = shift == 0 ? i : before[i];
      order[starts[(numbers[index] >> shift) & mask]++] = index;
    }
  }
  return order;
}

template <class Item>
void sort_by_id(std::vector<Item>& items) {
  if (std::ranges::is_sorted(items, {}, &Item::id)) {
    return;
  }
  std::vector<Item> sorted;
  sorted.reserve(items.size());
  for (const std::uint32_t index : order_by(std::span<const Item>(items), &Item::id)) {
    sorted.push_back(items[index]);
  }
  items.swap(sorted);
}

}  // namespace varve::kladde
