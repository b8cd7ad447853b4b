// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/arguments.hpp"

#include <array>
#include <utility>

#include <algorithm>
#include "base/format.hpp"
#include "base/whole_number.hpp"

namespace varve::cli {

namespace {

std::unexpected<Error> bad(std::string_view option, std::string_view text, std::string_view want) {
  return fail(ErrorCode::invalid_argument, std::string(option),
              base::format("--{} '{}': {}", option, text, want));
}

}  // namespace

std::string Arguments::value(std::string_view name, std::string_view otherwise) const {
  const auto found = options.find(name);
  return std::string(found == options.end() ? otherwise : found->second.back());
}

std::vector<std::string> Arguments::values(std::string_view name) const {
  const auto found = options.find(name);
  return found == options.end() ? std::vector<std::string>() : found->second;
}

std::unexpected<Error> usage_error(std::string message, std::string path) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(message), std::move(path));
}

Result<std::uint64_t> parse_count(std::string_view option, std::string_view text) {
  const auto value = base::whole_number<std::uint64_t>(text);
  if (!value) {
    return bad(option, text, "expected a non-negative integer");
  }
  return *value;
}

Result<unsigned> parse_threads(std::string_view option, std::string_view text) {
  VARVE_ASSIGN(const std::uint64_t count, parse_count(option, text));
  return static_cast<unsigned>(std::min<std::uint64_t>(count, k_max_threads));
}

Result<std::chrono::milliseconds> parse_duration_in(std::chrono::milliseconds bare_unit,
                                                    std::string_view option,
                                                    std::string_view text) {
  constexpr std::uint64_t k_max_ms = std::chrono::milliseconds(std::chrono::years(100)).count();
  VARVE_ASSIGN(const std::uint64_t ms, model::parse_duration_ms(option, text, bare_unit));
  return std::chrono::milliseconds(std::min(ms, k_max_ms));
}

Result<std::chrono::milliseconds> parse_duration(std::string_view option, std::string_view text) {
  return parse_duration_in(std::chrono::seconds(1), option, text);
}

Result<std::chrono::milliseconds> parse_period(std::string_view option, std::string_view text) {
  VARVE_ASSIGN(const auto time, parse_duration(option, text));
  if (time.count() == 0) {
    return bad(option, text, "expected a positive duration");
  }
  return time;
}

Result<base::TypedTime> parse_time(std::string_view option, std::string_view text,
                                   std::int64_t now_us) {
  auto time = base::parse_typed_time(text, now_us);
  if (!time) {
    return bad(option, text, base::time_refusal(text));
  }
  return *std::move(time);
}

Result<SeqRange> parse_seq(std::string_view text) {
  constexpr std::string_view k_want = "expected a range such as 5..9, 5.., ..9 or 5";
  SeqRange range;
  const std::size_t dots = text.find("..");
  const std::string_view first = text.substr(0, dots);
  const std::string_view last = dots == std::string_view::npos ? text : text.substr(dots + 2);
  if (!first.empty() && !(range.first = base::whole_number<std::uint64_t>(first))) {
    return bad("seq", text, k_want);
  }
  if (!last.empty() && !(range.last = base::whole_number<std::uint64_t>(last))) {
    return bad("seq", text, k_want);
  }
  if (!range.first && !range.last) {
    return bad("seq", text, k_want);
  }
  if (range.first && range.last && *range.first > *range.last) {
    return bad("seq", text, "the range ends before it begins");
  }
  return range;
}

PayloadForm parse_payload_form(std::string_view text) {
  constexpr std::array<std::string_view, 6> k_names{"json",   "base64", "hex",
                                                    "sha256", "none",   "text"};
  for (std::size_t i = 0; i < k_names.size(); ++i) {
    if (text == k_names[i]) {
      return static_cast<PayloadForm>(i);
    }
  }
  return PayloadForm::json;
}

FileAndOffset parse_file_and_offset(std::string_view text) {
  const std::size_t at = text.rfind('@');
  if (at != std::string_view::npos) {
    const std::string_view digits = text.substr(at + 1);
    const auto offset = digits.starts_with("0x")
                            ? base::whole_number<std::uint64_t>(digits.substr(2), 16)
                            : base::whole_number<std::uint64_t>(digits);
    if (offset) {
      return {std::string(text.substr(0, at)), offset};
    }
  }
  return {std::string(text), std::nullopt};
}

}  // namespace varve::cli
