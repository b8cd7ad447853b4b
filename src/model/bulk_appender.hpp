// SPDX-License-Identifier: MIT OR Apache-2.0
// For an Appender that can parse, encode and compress groups of lines on several threads. The work
// is speculative: a group that needs anything but the plain case is declined, and the caller passes
// its lines to append_line(), which reports what is wrong.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "varve/result.hpp"

namespace varve::model {

// Reusable: begin(), prepare(), append(). Only prepare() may run on another thread.
class LineGroup {
 public:
  struct Warning {
    std::size_t line = 0;
    const char* text = nullptr;  // as Appender::last_warning()
  };

  virtual ~LineGroup() = default;
  // `lines_ahead`: the lines of the groups that were begun and not yet appended.
  virtual void begin(std::uint64_t lines_ahead) = 0;
  // Different groups may be prepared concurrently, each with its own worker number.
  virtual void prepare(std::span<const std::string_view> lines, unsigned worker) = 0;
  // Has the effect of append_line() on each line, which all become records; or returns false and
  // changes nothing. After an error, the records may be partly written.
  virtual Result<bool> append() = 0;
  // The first occurrence of each warning.
  virtual std::span<const Warning> warnings() const = 0;
};

// Where an event stands in the stream that it was saved from.
struct StreamPosition {
  std::uint64_t seq = 0;  // 0 if the stream has none
  std::int64_t time_us = 0;
};

class BulkAppender {
 public:
  virtual ~BulkAppender() = default;
  // The number of lines per group; one that a sync or flush follows may have fewer. 0 if no group
  // can start after the lines appended so far.
  virtual std::size_t group_lines() const = 0;
  // The group must not outlive the appender. Worker numbers are below `workers`, which is the same
  // in every call.
  virtual std::unique_ptr<LineGroup> make_group(unsigned workers) = 0;
  // Nullopt unless the line is an event of a saved stream. It appends nothing.
  virtual std::optional<StreamPosition> position_of(std::string_view /*line*/) const {
    return std::nullopt;
  }
};

}  // namespace varve::model
