// SPDX-License-Identifier: MIT OR Apache-2.0
// Values of options, for the program and the formats alike. Invalid text is
// ErrorCode::invalid_argument, with the option's name as reason.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include <chrono>
#include <string_view>
#include "varve/result.hpp"

namespace varve::model {

// Empty where the option is absent.
inline std::string text_option(const std::map<std::string, std::string>& options,
                               const std::string& name) {
  const auto found = options.find(name);
  return found != options.end() ? found->second : std::string();
}
// An option that is a whole number in decimal; `fallback` where it is absent.
Result<std::uint64_t> number_option(const std::map<std::string, std::string>& options,
                                    const std::string& name, std::uint64_t fallback);
// The same for a size.
Result<std::uint64_t> size_option(const std::map<std::string, std::string>& options,
                                  const std::string& name, std::uint64_t fallback);

// "4096", "64K", "1GiB": powers of 1024.
Result<std::uint64_t> parse_size(std::string_view option, std::string_view text);
// "500ms", "90s", "1h 30m", "7d". A number alone counts `bare_unit`s, and saturates.
Result<std::uint64_t> parse_duration_ms(std::string_view option, std::string_view text,
                                        std::chrono::milliseconds bare_unit);

}  // namespace varve::model
