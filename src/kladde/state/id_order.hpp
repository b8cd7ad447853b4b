// SPDX-License-Identifier: MIT OR Apache-2.0
// Puts things in the order of the allocation ids, or the pages, that they are about.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace varve::kladde {

// Indexes of `items` ordered by a 32-bit number that each has, and in their own order where it is
// the same: a radix sort, since there are many of them in few runs.
template <class Item, class Number>
std::vector<std::uint32_t> order_by(std::span<const Item> items, Number number) {
  std::vector<std::uint32_t> order(items.size());
  std::vector<std::uint32_t> numbers(items.size());  // read at random, so kept close together
  for (std::uint32_t i = 0; i < order.size(); ++i) {
    order[i] = i;
    numbers[i] = std::invoke(number, items[i]);
  }
  std::vector<std::uint32_t> other(order.size());
  for (unsigned shift = 0; shift < 32; shift += 8) {
    std::array<std::size_t, 257> counts{};
    for (const std::uint32_t one : numbers) {
      ++counts[((one >> shift) & 0xFF) + 1];
    }
    if (std::find(counts.begin(), counts.end(), order.size()) != counts.end()) {
      continue;  // all agree in this byte
    }
    for (std::size_t i = 1; i < counts.size(); ++i) {
      counts[i] += counts[i - 1];
    }
    for (const std::uint32_t index : order) {
      other[counts[(numbers[index] >> shift) & 0xFF]++] = index;
    }
    order.swap(other);
  }
  return order;
}

template <class Item>
std::vector<std::uint32_t> order_by_id(std::span<const Item> items) {
  return order_by(items, &Item::id);
}

}  // namespace varve::kladde
