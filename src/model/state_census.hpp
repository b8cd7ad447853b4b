// SPDX-License-Identifier: MIT OR Apache-2.0
// For a format whose state consists of independent parts, such as accounts, that follow from the
// log alone. While `diff` compares two logs, a census counts the state rows of the parts in which
// the logs agree. Only the other parts then have to be folded and compared.
#pragma once

#include <cstdint>
#include <vector>

#include "varve/scan.hpp"

namespace varve::model {

// An option of a scan of the state: the number of folds that share its memory budget.
inline constexpr const char* k_concurrent_folds_option = "concurrent-folds";
// Another: where a log may hold any bytes, records that mean nothing to the state are no fault.
inline constexpr const char* k_optional_state_option = "optional-state";

class StateCensus {
 public:
  struct Count {
    std::uint64_t rows = 0;            // of the state, outside the excluded parts
    std::vector<FilterTerm> excluded;  // selects those parts; empty if there are none
  };

  virtual ~StateCensus() = default;
  // Takes each batch of one of the two logs.
  virtual Result<void> add(const Batch& log) = 0;
  // Excludes the part of a log row that only one store has.
  virtual void exclude(const Batch& log, std::size_t row) = 0;
  // True once the excluded parts cannot be selected by filters. finish() must not be called then.
  virtual bool abandoned() const = 0;
  // Ends the input and frees the memory.
  virtual Result<Count> finish() = 0;
  // After finish(): how many of the counted rows precede a state row of an excluded part.
  virtual std::uint64_t rows_before(const Batch& state, std::size_t row) const = 0;
};

}  // namespace varve::model
