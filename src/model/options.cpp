// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/options.hpp"

#include "base/format.hpp"
#include "base/size_text.hpp"
#include "base/time_text.hpp"
#include "base/whole_number.hpp"

namespace varve::model {

Result<std::uint64_t> number_option(const std::map<std::string, std::string>& options,
                                    const std::string& name, std::uint64_t fallback) {
  const auto found = options.find(name);
  if (found == options.end()) {
    return fallback;
  }
  const std::string& text = found->second;
  const auto value = base::whole_number<std::uint64_t>(text);
  if (!value) {
    return fail(ErrorCode::invalid_argument, name,
                "--" + name + " " + text + ": not a non-negative integer");
  }
  return *value;
}

Result<std::uint64_t> size_option(const std::map<std::string, std::string>& options,
                                  const std::string& name, std::uint64_t fallback) {
  const auto found = options.find(name);
  return found == options.end() ? fallback : parse_size(name, found->second);
}

Result<std::uint64_t> parse_size(std::string_view option, std::string_view text) {
  if (const auto bytes = base::size_from_text(text)) {
    return *bytes;
  }
  return fail(
      ErrorCode::invalid_argument, std::string(option),
      base::format("--{} '{}': expected a size such as 4096, 64K, 512M or 2G", option, text));
}

Result<std::uint64_t> parse_duration_ms(std::string_view option, std::string_view text,
                                        std::chrono::milliseconds bare_unit) {
  if (const auto count = base::whole_number<std::uint64_t>(text)) {
    const auto unit_ms = static_cast<std::uint64_t>(bare_unit.count());
    return *count > UINT64_MAX / unit_ms ? UINT64_MAX : *count * unit_ms;
  }
  if (const auto time = base::parse_typed_time(base::format("+{}", text), 0)) {
    return static_cast<std::uint64_t>(time->microseconds) / 1000;
  }
  return fail(ErrorCode::invalid_argument, std::string(option),
              base::format("--{} '{}': expected a duration such as 500ms, 90s, 10m, 1h30m or 7d",
                           option, text));
}

}  // namespace varve::model
