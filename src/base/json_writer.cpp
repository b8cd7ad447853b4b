// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/json_writer.hpp"

#include <chrono>

#include "base/escaped_text.hpp"
#include "base/text_coding.hpp"

namespace varve::base {

namespace {

void append_digits(std::string& out, std::uint64_t value, unsigned digits) {
  char text[20];
  for (unsigned i = digits; i > 0; --i) {
    text[i - 1] = static_cast<char>('0' + value % 10);
    value /= 10;
  }
  out.append(text, digits);
}

}  // namespace

void append_double(std::string& out, double value) {
  char digits[32];
  const auto end = std::to_chars(digits, digits + sizeof digits, value).ptr;
  const std::string_view text(digits, static_cast<std::size_t>(end - digits));
  out += text;
  if (text.find_first_of(".en") == std::string_view::npos) {
    out += ".0";
  }
}

void append_json_text(std::string& out, std::string_view utf8) {
  // Room for the worst case of a whole long text would be six times its size.
  constexpr std::size_t k_piece_bytes = 1024;
  out += '"';
  while (!utf8.empty()) {
    const std::string_view piece = utf8.substr(0, k_piece_bytes);
    const std::size_t before = out.size();
    const std::size_t room = k_max_escaped_bytes * piece.size() + k_copy_slack_bytes;
    out.resize_and_overwrite(before + room, [&](char* data, std::size_t) {
      return static_cast<std::size_t>(write_escaped(data + before, piece, true) - data);
    });
    utf8.remove_prefix(piece.size());
  }
  out += '"';
}

void append_json_bytes(std::string& out, ByteSpan bytes) {
  out += "{\"$bytes\":\"";
  append_base64(out, bytes);
  out += "\"}";
}

void append_json_text_or_bytes(std::string& out, std::string_view value) {
  if (is_utf8(value)) {
    append_json_text(out, value);
  } else {
    append_json_bytes(out, as_bytes(value));
  }
}

void append_rfc3339(std::string& out, std::int64_t microseconds) {
  // Floor division: times before 1970 are negative.
  constexpr std::int64_t k_day_us = std::int64_t{86'400} * 1'000'000;
  std::int64_t day = microseconds / k_day_us;
  std::int64_t rest = microseconds % k_day_us;
  if (rest < 0) {
    rest += k_day_us;
    --day;
  }
  // The calendar repeats every 400 years, and std::chrono does not reach all of them.
  constexpr std::int64_t k_era_days = 146'097;
  const std::chrono::year_month_day date(
      std::chrono::sys_days(std::chrono::days(day % k_era_days)));
  // Years of other than four digits have no RFC 3339 form; they are written as they are.
  std::int64_t year = static_cast<int>(date.year()) + day / k_era_days * 400;
  if (year < 0) {
    out += '-';
    year = -year;
  }
  if (year > 9999) {
    append_integer(out, year);
  } else {
    append_digits(out, static_cast<std::uint64_t>(year), 4);
  }
  const auto part = [&](char before, std::int64_t value, unsigned digits) {
    out += before;
    append_digits(out, static_cast<std::uint64_t>(value), digits);
  };
  part('-', static_cast<unsigned>(date.month()), 2);
  part('-', static_cast<unsigned>(date.day()), 2);
  part('T', rest / 3'600'000'000, 2);
  part(':', rest / 60'000'000 % 60, 2);
  part(':', rest / 1'000'000 % 60, 2);
  part('.', rest % 1'000'000, 6);
  out += 'Z';
}

}  // namespace varve::base
