// SPDX-License-Identifier: MIT OR Apache-2.0
// What the user typed behind a verb, and typed access to it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <chrono>
#include "base/time_text.hpp"
#include "model/options.hpp"
#include "varve/scan.hpp"

namespace varve::cli {

struct Arguments {
  std::vector<std::string> operands;
  std::map<std::string, std::vector<std::string>, std::less<>> options;  // a flag has the value "1"

  bool has(std::string_view name) const { return options.find(name) != options.end(); }
  // The (last) value, or `otherwise`.
  std::string value(std::string_view name, std::string_view otherwise = {}) const;
  std::vector<std::string> values(std::string_view name) const;
  // If the option is given, assigns what `parse`, such as one of those below, makes of its value.
  Result<void> read(std::string_view name, auto parse, auto& out) const {
    if (has(name)) {
      VARVE_ASSIGN(out, parse(name, value(name)));
    }
    return {};
  }
};

// An error in the command line that no single option's value explains.
std::unexpected<Error> usage_error(std::string message, std::string path = {});

// Parsers of option values. Each gives ErrorCode::invalid_argument with a message that names the
// option and says what was expected.

Result<std::uint64_t> parse_count(std::string_view option, std::string_view text);
// A count, capped at k_max_threads.
inline constexpr unsigned k_max_threads = 1024;
Result<unsigned> parse_threads(std::string_view option, std::string_view text);
using model::parse_size;
// The forms of model::parse_duration_ms, capped at a century so that a clock can add it.
Result<std::chrono::milliseconds> parse_duration_in(std::chrono::milliseconds bare_unit,
                                                    std::string_view option, std::string_view text);
// The same, where a bare number counts seconds.
Result<std::chrono::milliseconds> parse_duration(std::string_view option, std::string_view text);
// The same, but zero is refused.
Result<std::chrono::milliseconds> parse_period(std::string_view option, std::string_view text);
// The forms of base::parse_typed_time.
Result<base::TypedTime> parse_time(std::string_view option, std::string_view text,
                                   std::int64_t now_us);
// "A..B", "A..", "..B" or "A".
struct SeqRange {
  std::optional<std::uint64_t> first, last;
};
Result<SeqRange> parse_seq(std::string_view text);
PayloadForm parse_payload_form(std::string_view text);  // one of the option's choices

// "FILE@OFFSET", "@OFFSET", "FILE": the offset decimal or 0x-hexadecimal. A name that merely has an
// '@' in it stays whole.
struct FileAndOffset {
  std::string file;
  std::optional<std::uint64_t> offset;
};
FileAndOffset parse_file_and_offset(std::string_view text);

}  // namespace varve::cli
