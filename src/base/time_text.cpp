// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/time_text.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <utility>

#include "base/json_writer.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"

namespace varve::base {

namespace {

constexpr std::int64_t k_second_us = 1'000'000;
constexpr std::int64_t k_day_us = 86'400 * k_second_us;
constexpr std::string_view k_decimal_digits = "0123456789";
constexpr std::string_view k_lower_letters = "abcdefghijklmnopqrstuvwxyz";

// Takes tokens from the front of lower-case text.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  bool done() const { return rest_.empty(); }
  bool take(std::string_view wanted) {
    const bool found = rest_.starts_with(wanted);
    rest_.remove_prefix(found ? wanted.size() : 0);
    return found;
  }
  std::string_view take_run(std::string_view characters, std::size_t most = SIZE_MAX) {
    const std::string_view run =
        rest_.substr(0, std::min(most, rest_.find_first_not_of(characters)));
    rest_.remove_prefix(run.size());
    return run;
  }
  void skip_spaces() { take_run(" "); }
  // Exactly `count` digits that do not exceed `max`.
  std::optional<int> digits(std::size_t count, int max) {
    const std::string_view run = take_run(k_decimal_digits, count);
    const auto value = whole_number<int>(run);
    return run.size() == count && value && *value <= max ? value : std::nullopt;
  }
  // An optional fraction, in millionths.
  std::optional<std::int64_t> fraction() {
    if (!take(".") && !take(",")) {
      return 0;
    }
    std::string run(take_run(k_decimal_digits));
    if (run.empty()) {
      return std::nullopt;
    }
    run.resize(6, '0');
    return whole_number<std::int64_t>(run);
  }

  // Set for text that was typed on this machine, whose zone then applies to abbreviations.
  std::optional<std::int64_t> typed_at_us;

 private:
  std::string_view rest_;
};

std::string trimmed_lower_case(std::string_view text) {
  TimeScanner scanner(text);
  std::string out(text.substr(scanner.take_run(" ").size()));
  out.erase(out.find_last_not_of(' ') + 1);
  for (char& c : out) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return out;
}

std::optional<std::int64_t> midnight_us(std::optional<int> year, std::optional<int> month,
                                        std::optional<int> day) {
  if (!year || !month || !day) {
    return std::nullopt;
  }
  const std::chrono::year_month_day date(std::chrono::year(*year),
                                         std::chrono::month(static_cast<unsigned>(*month)),
                                         std::chrono::day(static_cast<unsigned>(*day)));
  if (!date.ok()) {
    return std::nullopt;
  }
  return std::chrono::sys_days(date).time_since_epoch().count() * k_day_us;
}

// The offset in minutes of a zone abbreviation that has one meaning in the tz database.
std::optional<int> zone_minutes(std::string_view name) {
  constexpr std::array<std::pair<std::string_view, int>, 22> k_zones{{
      {"hst", -600},
      {"akst", -540},
      {"akdt", -480},
      {"pdt mst", -420},
      {"mdt", -360},
      {"est", -300},
      {"edt ast", -240},
      {"adt", -180},
      {"gmt wet", 0},
      {"cet west bst wat", 60},
      {"cest eet sast cat", 120},
      {"eest msk idt eat", 180},
      {"pkt", 300},
      {"wib", 420},
      {"hkt awst", 480},
      {"jst kst", 540},
      {"acst", 570},
      {"aest", 600},
      {"acdt", 630},
      {"aedt", 660},
      {"nzst", 720},
      {"nzdt", 780},
  }};
  const auto* zone =
      std::ranges::find_if(k_zones, [&](const auto& one) { return lists_word(one.first, name); });
  return zone != k_zones.end() ? std::optional(zone->second) : std::nullopt;
}

// The same for the abbreviations of this machine's zone, which may be ambiguous ones (CST, IST).
std::optional<int> local_zone_minutes(std::string_view name, std::int64_t now_us) {
  for (const int days : {0, 91, 182, 273}) {  // reaches standard and daylight saving time
    const auto instant = static_cast<std::time_t>((now_us - days * k_day_us) / k_second_us);
    std::tm local{};
    if (::localtime_r(&instant, &local) != nullptr && local.tm_zone != nullptr &&
        trimmed_lower_case(local.tm_zone) == name) {
      return static_cast<int>(local.tm_gmtoff / 60);
    }
  }
  return std::nullopt;
}

// "h:mm[:ss[.fraction]] [am|pm]" and an optional offset or zone, as the time since midnight UTC.
std::optional<CalendarTime> take_time_of_day(TimeScanner& text) {
  auto hour = whole_number<int>(text.take_run(k_decimal_digits, 2));
  const auto minute = text.take(":") ? text.digits(2, 59) : std::nullopt;
  const bool has_seconds = text.take(":");
  const auto second = has_seconds ? text.digits(2, 60) : 0;
  const auto fraction = has_seconds ? text.fraction() : 0;
  if (!hour || *hour > 23 || !minute || !second || !fraction) {
    return std::nullopt;
  }
  text.skip_spaces();
  if (const bool after_noon = text.take("pm"); after_noon || text.take("am")) {
    if (*hour == 0 || *hour > 12) {
      return std::nullopt;
    }
    hour = *hour % 12 + (after_noon ? 12 : 0);
    text.skip_spaces();
  }
  CalendarTime out{(*hour * 3600 + *minute * 60 + *second) * k_second_us + *fraction, false};
  std::optional<int> offset;  // in minutes
  if (const int sign = text.take("+") ? 1 : text.take("-") ? -1 : 0; sign != 0) {
    const auto hours = text.digits(2, 23);
    const bool has_minutes = text.take(":") || !(text.done() || text.take(" "));
    const auto minutes = has_minutes ? text.digits(2, 59) : 0;
    offset = hours && minutes ? std::optional(sign * (*hours * 60 + *minutes)) : std::nullopt;
  } else {
    const std::string_view zone = text.take_run(k_lower_letters);
    out.lacks_zone = zone.empty();
    offset = zone.empty() || zone == "z" || zone == "utc" ? 0 : zone_minutes(zone);
    if (!offset && text.typed_at_us) {
      offset = local_zone_minutes(zone, *text.typed_at_us);
    }
  }
  if (!offset) {
    return std::nullopt;
  }
  out.microseconds -= k_second_us * 60 * *offset;
  return out;
}

// "jul" or "july".
std::optional<int> take_month_name(TimeScanner& text) {
  constexpr std::array<std::string_view, 12> k_months{
      "january", "february", "march",     "april",   "may",      "june",
      "july",    "august",   "september", "october", "november", "december"};
  for (std::size_t i = 0; i < k_months.size(); ++i) {
    if (text.take(k_months[i]) || text.take(k_months[i].substr(0, 3))) {
      text.skip_spaces();
      return static_cast<int>(i) + 1;
    }
  }
  return std::nullopt;
}

// A date with the month by name, as `date` prints it in English locales: the weekday is optional,
// and the year comes before or after the time of day.
std::optional<CalendarTime> take_spelled_time(TimeScanner& text) {
  for (const std::string_view weekday : {"mon", "tue", "wed", "thu", "fri", "sat", "sun"}) {
    if (text.take(weekday)) {
      text.take_run(", ");
      break;
    }
  }
  std::optional<int> month = take_month_name(text);
  const auto day = whole_number<int>(text.take_run(k_decimal_digits, 2));
  const bool separated = !text.take_run(", ").empty();
  if (!month) {
    month = take_month_name(text);
  }
  TimeScanner after_year = text;
  std::optional<int> year = after_year.digits(4, 9999);
  if (year) {
    text = after_year;
    text.skip_spaces();
  }
  auto time = text.done() ? CalendarTime{} : take_time_of_day(text);
  text.skip_spaces();
  year = year ? year : text.digits(4, 9999);
  const auto midnight = midnight_us(year, month, day);
  if (!separated || !time || !midnight) {
    return std::nullopt;
  }
  time->microseconds += *midnight;
  return time;
}

std::optional<CalendarTime> take_iso_time(TimeScanner& text) {
  const auto year = text.digits(4, 9999);
  const std::string_view separator = text.take("-") ? "-" : text.take("/") ? "/" : "";
  const auto month = !separator.empty() ? text.digits(2, 12) : std::nullopt;
  const auto day = text.take(separator) ? text.digits(2, 31) : std::nullopt;
  const auto midnight = midnight_us(year, month, day);
  auto time = text.take("t") || text.take(" ") ? take_time_of_day(text) : CalendarTime{};
  if (!time || !midnight) {
    return std::nullopt;
  }
  time->microseconds += *midnight;
  return time;
}

std::optional<CalendarTime> calendar_time(const TimeScanner& start) {
  for (const auto take : {take_iso_time, take_spelled_time}) {
    TimeScanner text = start;
    if (const auto time = take(text); time && text.done()) {
      return time;
    }
  }
  return std::nullopt;
}

// "yesterday", or "yesterday 14:00" with an optional offset.
std::optional<CalendarTime> named_day_time(TimeScanner text, std::int64_t now_us) {
  const std::string_view name = text.take_run(k_lower_letters);
  if (!lists_word("yesterday today tomorrow", name)) {
    return std::nullopt;
  }
  auto time = text.take(" ") ? take_time_of_day(text) : CalendarTime{};
  if (!time || !text.done()) {
    return std::nullopt;
  }
  const std::int64_t today = now_us - (now_us % k_day_us + k_day_us) % k_day_us;
  time->microseconds += today + (name == "today" ? 0 : name == "tomorrow" ? k_day_us : -k_day_us);
  return time;
}

// total + count * unit, unless that overflows.
std::optional<std::int64_t> add_units(std::int64_t total, std::optional<std::int64_t> count,
                                      std::int64_t unit) {
  std::int64_t product = 0;
  if (!count || __builtin_mul_overflow(*count, unit, &product) ||
      __builtin_add_overflow(total, product, &total)) {
    return std::nullopt;
  }
  return total;
}

// "1h 30m", "2 days".
std::optional<std::int64_t> duration_us(std::string_view words) {
  constexpr std::array<std::pair<std::string_view, std::int64_t>, 6> k_units{{
      {"ms msec", 1000},
      {"s sec secs second seconds", k_second_us},
      {"m min mins minute minutes", 60 * k_second_us},
      {"h hr hrs hour hours", 3600 * k_second_us},
      {"d day days", k_day_us},
      {"w week weeks", 7 * k_day_us},
  }};
  TimeScanner text(words);
  std::optional<std::int64_t> total = 0;
  do {
    const auto count = text.take("a ") || text.take("an ")
                           ? 1
                           : whole_number<std::int64_t>(text.take_run(k_decimal_digits));
    text.skip_spaces();
    const std::string_view name = text.take_run(k_lower_letters);
    text.skip_spaces();
    const auto* unit = std::ranges::find_if(
        k_units, [&](const auto& known) { return !name.empty() && lists_word(known.first, name); });
    total = unit == k_units.end() ? std::nullopt : add_units(*total, count, unit->second);
  } while (total && !text.done());
  return total;
}

std::optional<std::int64_t> relative_time_us(std::string_view text, std::int64_t now_us) {
  if (text == "now") return now_us;
  if (text.starts_with("now-") || text.starts_with("now+")) {
    text.remove_prefix(3);
  }
  if (text.ends_with(" ago")) {
    return add_units(now_us, duration_us(text.substr(0, text.size() - 4)), -1);
  }
  if (text.starts_with('-') || text.starts_with('+')) {
    return add_units(now_us, duration_us(text.substr(1)), text.front() == '-' ? -1 : 1);
  }
  return std::nullopt;
}

// "@12.5", "12s", "12ms", "12us", "12ns".
std::optional<std::int64_t> count_with_unit_us(std::string_view number) {
  TimeScanner text(number);
  const bool at_sign = text.take("@");
  const std::int64_t sign = at_sign && text.take("-") ? -1 : 1;
  const auto count = whole_number<std::int64_t>(text.take_run(k_decimal_digits));
  const auto millionths = text.fraction();
  const std::string_view unit = text.take_run(k_lower_letters);
  if (!count || !millionths || !text.done() || at_sign != unit.empty()) {
    return std::nullopt;
  }
  if (unit == "ns") {
    return *count / 1000;
  }
  const std::int64_t unit_us = at_sign || unit == "s" ? k_second_us
                               : unit == "ms"         ? 1000
                               : unit == "us"         ? 1
                                                      : 0;
  if (unit_us == 0) {
    return std::nullopt;
  }
  return add_units(sign * *millionths * unit_us / k_second_us, count, sign * unit_us);
}

// What a bare number more plausibly is than microseconds, or "".
std::string likelier_meaning(std::int64_t number) {
  const auto within_century = [&](std::int64_t per_second) {
    return number / per_second >= 946'684'800 && number / per_second < 4'102'444'800;  // 2000..2099
  };
  const std::string digits = std::to_string(number);
  if (within_century(1)) return "for seconds, write " + digits + "s or " + digits + "000000";
  if (within_century(1000)) return "for milliseconds, write " + digits + "ms or " + digits + "000";
  if (within_century(1'000'000'000)) return "for nanoseconds, write " + digits + "ns";
  if (number >= 2020 && number < 2050) return "for the year, write " + digits + "-01-01";
  if (digits.starts_with("20") && (digits.size() == 8 || digits.size() == 14)) {
    const std::string date =
        digits.substr(0, 4) + '-' + digits.substr(4, 2) + '-' + digits.substr(6, 2);
    if (parse_calendar_time(date)) {
      return "for the date, write " + date;
    }
  }
  return {};
}

TypedTime doubted(std::int64_t microseconds, std::string_view how, std::string_view advice) {
  TypedTime out{microseconds, {}};
  if (!advice.empty()) {
    out.warning.append("read as ").append(how).append(", which is ");
    append_rfc3339(out.warning, microseconds);
    out.warning.append("; ").append(advice);
  }
  return out;
}

}  // namespace

std::optional<CalendarTime> parse_calendar_time(std::string_view text) {
  const std::string lower = trimmed_lower_case(text);
  return calendar_time(TimeScanner(lower));
}

std::optional<TypedTime> parse_typed_time(std::string_view text, std::int64_t now_us) {
  const std::string lower = trimmed_lower_case(text);
  if (const auto number = whole_number<std::int64_t>(lower)) {
    return likelier_meaning(*number).empty() ? std::optional(TypedTime{*number, {}}) : std::nullopt;
  }
  TimeScanner scanner(lower);
  scanner.typed_at_us = now_us;
  for (const auto& time : {calendar_time(scanner), named_day_time(scanner, now_us)}) {
    if (time) {
      return doubted(time->microseconds, "UTC", time->lacks_zone ? "add Z or an offset" : "");
    }
  }
  if (const auto time = relative_time_us(lower, now_us)) {
    return TypedTime{*time, {}};
  }
  if (const auto time = count_with_unit_us(lower)) {
    const bool like_an_age = *time > 0 && *time < k_day_us && duration_us(lower);
    return doubted(*time, "a time since 1970",
                   like_an_age ? "for an age, write '" + lower + " ago'" : "");
  }
  return std::nullopt;
}

std::string time_refusal(std::string_view text) {
  if (const auto number = whole_number<std::int64_t>(trimmed_lower_case(text))) {
    std::string refusal = "a bare number counts microseconds since 1970, so this would be ";
    append_rfc3339(refusal, *number);
    return refusal + "; " + likelier_meaning(*number);
  }
  return "not a time; use 2026-07-04T12:00Z, 2026-07-04, '1h ago', yesterday, @SECONDS, or "
         "microseconds since 1970";
}

}  // namespace varve::base
