// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/ascending_choice.hpp"

#include <algorithm>
#include <cstddef>

namespace varve::jss {

namespace {

constexpr std::size_t k_none = SIZE_MAX;

// The best chain of spans that ends with one of them.
struct Chain {
  std::uint64_t rows = 0;
  std::size_t last = k_none;
};

// The best chain that ends below a number, over the sorted ends (a tree of prefix maxima).
class BestChains {
 public:
  explicit BestChains(std::vector<std::uint64_t> ends) : ends_(std::move(ends)) {
    std::ranges::sort(ends_);
    best_.resize(ends_.size() + 1);
  }
  Chain below(std::uint64_t seq) const {
    Chain out;
    for (std::size_t i = rank(seq); i != 0; i &= i - 1) {
      out = better(out, best_[i]);
    }
    return out;
  }
  void add(std::uint64_t end, const Chain& chain) {
    for (std::size_t i = rank(end) + 1; i < best_.size(); i += i & (~i + 1)) {
      best_[i] = better(best_[i], chain);
    }
  }

 private:
  // How many ends lie below `seq`.
  std::size_t rank(std::uint64_t seq) const {
    return static_cast<std::size_t>(std::ranges::lower_bound(ends_, seq) - ends_.begin());
  }
  // The earlier one of two with as many rows.
  static Chain better(const Chain& a, const Chain& b) {
    return b.rows > a.rows || (b.rows == a.rows && b.last < a.last) ? b : a;
  }

  std::vector<std::uint64_t> ends_;
  std::vector<Chain> best_;
};

}  // namespace

std::vector<bool> choose_ascending(std::span<const SeqSpan> spans) {
  std::vector<std::uint64_t> ends;
  ends.reserve(spans.size());
  for (const SeqSpan& span : spans) {
    ends.push_back(span.max_seq);
  }
  BestChains chains(std::move(ends));
  std::vector<std::size_t> before(spans.size(), k_none);
  std::vector<bool> stays(spans.size());
  Chain best;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    const SeqSpan& span = spans[i];
    if (span.rows == 0) {
      stays[i] = true;
      continue;
    }
    const Chain base = chains.below(span.min_seq);
    before[i] = base.last;
    const Chain here{base.rows + span.rows, i};
    chains.add(span.max_seq, here);
    best = here.rows > best.rows ? here : best;
  }
  for (std::size_t i = best.last; i != k_none; i = before[i]) {
    stays[i] = true;
  }
  return stays;
}

}  // namespace varve::jss
