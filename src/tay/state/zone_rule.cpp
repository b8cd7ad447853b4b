// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/zone_rule.hpp"

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "base/whole_number.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_zone_rule_bytes = 256;
constexpr int k_hour_seconds = 3600;

// Reads a rule such as "WET0WEST,M3.5.0/1,M10.5.0" (RFC 9636, section 3.3).
struct ZoneRuleReader {
  std::string_view rest;

  void advance(std::size_t count) { rest.remove_prefix(std::min(count, rest.size())); }
  bool take(std::string_view text) {
    const bool found = rest.starts_with(text);
    advance(found ? text.size() : 0);
    return found;
  }
  std::optional<int> number() {
    const std::string_view digits = rest.substr(0, rest.find_first_not_of("0123456789"));
    advance(digits.size());
    return digits.size() <= 2 ? base::whole_number<int>(digits) : std::nullopt;
  }
  // Skips a name. The offset after it counts westwards.
  std::optional<int> offset() {
    advance(take("<") ? rest.find('>') + 1 : rest.find_first_of("+-0123456789,"));
    const int sign = take("-") ? 1 : -1;
    take("+");
    const auto hours = number();
    const int minutes = take(":") ? number().value_or(0) : 0;
    const int seconds = take(":") ? number().value_or(0) : 0;
    return hours ? std::optional(sign * (*hours * k_hour_seconds + minutes * 60 + seconds))
                 : std::nullopt;
  }
  std::optional<int> month() {
    advance(rest.find(','));
    return take(",M") ? number() : std::nullopt;
  }
};

Result<std::string> last_line_of_zone(const std::string& zone) {
  const char* const set = std::getenv("TZDIR");  // NOLINT(concurrency-mt-unsafe): never set here
  const std::string directory = set != nullptr && *set != '\0' ? set : "/usr/share/zoneinfo";
  VARVE_ASSIGN(const auto file,
               io::posix_file_system().open_file(directory + '/' + zone, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  std::string end(std::min(identity.size_bytes, k_max_zone_rule_bytes), '\0');
  VARVE_TRY(
      file->read_at(std::as_writable_bytes(std::span(end)), identity.size_bytes - end.size()));
  return end.substr(end.rfind('\n', end.size() - 2) + 1);
}

}  // namespace

std::optional<ZoneOffsets> yearly_offsets(const std::string& zone) {
  const std::string line = last_line_of_zone(zone).value_or("");
  ZoneRuleReader in{line};
  const auto standard = in.offset();
  const int daylight = in.offset().value_or(standard.value_or(0) + k_hour_seconds);
  const auto begins = in.month();
  const auto ends = in.month();
  if (!standard || !begins || !ends) {
    return std::nullopt;
  }
  // A change in January or July counts as later than the first day of that month.
  const auto offset_in = [&](int month) {
    return ((*begins < month) != (*ends < month)) != (*ends < *begins) ? daylight : *standard;
  };
  return ZoneOffsets{offset_in(1), offset_in(7)};
}

}  // namespace varve::tay
