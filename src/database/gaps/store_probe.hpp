// SPDX-License-Identifier: MIT OR Apache-2.0
// Answers the questions of decide() from an archive.
#pragma once

#include <utility>

#include "database/gaps/decision.hpp"

namespace varve::database {

// The first two arguments outlive the object. Without `extent`, last_row_up_to() gives an
// incomplete cursor.
class StoreProbe final : public ArchiveProbe {
 public:
  StoreProbe(const Format& format, StoreView& log, model::LogExtent extent = {})
      : format_(format), log_(log), extent_(std::move(extent)) {}

  Result<std::optional<model::Cursor>> first_row(const Predicate& rows) override {
    return model::cursor_of_first(rows, format_, log_);
  }
  Result<std::optional<model::Cursor>> last_row_up_to(std::uint64_t seq) override {
    return model::cursor_up_to(seq, extent_, format_, log_);
  }
  Result<model::GapPlace> place(const model::Gap& gap) override {
    return model::place_gap(gap, format_, log_);
  }

 private:
  const Format& format_;
  StoreView& log_;
  const model::LogExtent extent_;
};

}  // namespace varve::database
