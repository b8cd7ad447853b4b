// SPDX-License-Identifier: MIT OR Apache-2.0
// The reason of a job's failure whose text the store does not have, as after a run under Tay.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace varve::model {

// Empty for 0, and for an interrupted or postponed run (7), which is not a failure.
constexpr std::string_view diagnostic_text(std::uint64_t code) {
  constexpr std::array<std::string_view, 9> k_texts = {"",
                                                       "returned an error",
                                                       "raised an exception",
                                                       "threw a value",
                                                       "the worker died",
                                                       "timed out",
                                                       "returned an invalid result",
                                                       "",
                                                       "its dependency was unavailable"};
  return code < k_texts.size() ? k_texts[code] : "";
}

}  // namespace varve::model
