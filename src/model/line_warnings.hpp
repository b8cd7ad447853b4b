// SPDX-License-Identifier: MIT OR Apache-2.0
// For an Appender that stores some questionable records instead of refusing them.
#pragma once

namespace varve::model {

class LineWarnings {
 public:
  virtual ~LineWarnings() = default;
  // What is wrong with the record accepted last (a string literal), or nullptr.
  virtual const char* last_warning() const = 0;
};

}  // namespace varve::model
