// SPDX-License-Identifier: MIT OR Apache-2.0
// The names that `backup --into` gives: STORE-NUMBER-TIME, with a suffix if it has not verified.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/json_writer.hpp"
#include "base/whole_number.hpp"

namespace varve::model {

inline constexpr std::string_view k_unverified_suffix = ".unverified";
inline constexpr std::size_t k_name_time_bytes = std::string_view("00000000T000000Z").size();

// The TIME in the name of a backup or of a kept original.
inline std::string time_in_name(std::int64_t time_us) {
  std::string time;
  base::append_rfc3339(time, time_us);
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return time.substr(0, k_name_time_bytes - 1) + 'Z';
}

struct BackupName {
  std::string stem;  // the store's name
  std::uint64_t number = 0;
  bool verified = false;
};

// nullopt for any other name. A backup that its owner renamed has left the series.
inline std::optional<BackupName> parse_backup_name(std::string_view name) {
  const bool verified = !name.ends_with(k_unverified_suffix);
  name.remove_suffix(verified ? 0 : k_unverified_suffix.size());
  const std::size_t time = name.rfind('-');
  const std::size_t dash = name.substr(0, time).rfind('-');
  if (dash == std::string_view::npos || name.size() != time + 1 + k_name_time_bytes) {
    return std::nullopt;
  }
  const auto number = base::whole_number<std::uint32_t>(name.substr(dash + 1, time - dash - 1));
  if (!number) {
    return std::nullopt;
  }
  return BackupName{std::string(name.substr(0, dash)), *number, verified};
}

}  // namespace varve::model
