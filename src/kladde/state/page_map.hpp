// SPDX-License-Identifier: MIT OR Apache-2.0
// A value for each page number, found without a search: a radix tree of three levels, whose memory
// follows the parts of the file that are in use.
#pragma once

#include <array>
#include <memory>
#include <vector>

#include "kladde/codec/layout.hpp"

namespace varve::kladde {

// A page that was never assigned has the value T(). References stay valid until clear().
template <class T>
class PageMap {
 public:
  const T& at(PageNumber page) const {
    const T* const value = find(page);
    return value != nullptr ? *value : none_;
  }
  T& operator[](PageNumber page) {
    T* const value = find(page);
    return value != nullptr ? *value : add(page);
  }
  void clear() { branches_.clear(); }

 private:
  static constexpr std::size_t k_leaf_pages = 32;
  static constexpr std::size_t k_branch_pages = 2048 * k_leaf_pages;
  using Leaf = std::array<T, k_leaf_pages>;

  T* find(PageNumber page) const {
    if (page / k_branch_pages >= branches_.size()) {
      return nullptr;
    }
    const auto& branch = branches_[page / k_branch_pages];
    const std::size_t leaf = page % k_branch_pages / k_leaf_pages;
    return leaf < branch.size() && branch[leaf] ? &(*branch[leaf])[page % k_leaf_pages] : nullptr;
  }
  [[gnu::noinline]] T& add(PageNumber page) {
    branches_.resize(std::max(branches_.size(), page / k_branch_pages + 1));
    auto& branch = branches_[page / k_branch_pages];
    const std::size_t leaf = page % k_branch_pages / k_leaf_pages;
    branch.resize(std::max(branch.size(), leaf + 1));
    branch[leaf] = std::make_unique<Leaf>();
    return (*branch[leaf])[page % k_leaf_pages];
  }

  std::vector<std::vector<std::unique_ptr<Leaf>>> branches_;
  T none_{};
};

}  // namespace varve::kladde
