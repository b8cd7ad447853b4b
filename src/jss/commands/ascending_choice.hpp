// SPDX-License-Identifier: MIT OR Apache-2.0
// Which blocks stay where their sequence numbers do not all ascend: those that hold the most rows
// together. One block with a stray high number, such as one out of a segment file that a record
// holds, then displaces nobody else's rows.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace varve::jss {

struct SeqSpan {
  std::uint64_t min_seq = 0;
  std::uint64_t max_seq = 0;
  std::uint64_t rows = 0;  // without any, the block stays and is in nobody's way
};

// For each span whether it stays: each begins above the end of those before it that stay.
std::vector<bool> choose_ascending(std::span<const SeqSpan> spans);

}  // namespace varve::jss
