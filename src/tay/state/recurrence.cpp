// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/recurrence.hpp"

#include <cctz/time_zone.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <cctype>
#include <sstream>
#include <string>
#include <vector>

#include "base/whole_number.hpp"
#include "tay/codec/layout.hpp"
#include "tay/state/zone_rule.hpp"

namespace varve::tay {

struct CronRule {
  struct Field {
    std::bitset<60> values;
    bool starred = false;  // begins with `*`
    bool has(int value) const { return values[static_cast<std::size_t>(value)]; }
  };
  enum : std::uint8_t { minute, hour, day, month, weekday };
  std::array<Field, 5> fields;
  cctz::time_zone zone;
};

namespace {

struct CronRange {
  const char* name;
  unsigned first;
  unsigned last;
  std::string_view words;  // three letters for each value from `first`
};
constexpr std::array<CronRange, 5> k_cron_ranges = {{
    {"minute", 0, 59, ""},
    {"hour", 0, 23, ""},
    {"day of the month", 1, 31, ""},
    {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    {"day of the week", 0, 7, "sunmontuewedthufrisat"},
}};
constexpr std::array<std::pair<std::string_view, std::string_view>, 7> k_cron_names = {{
    {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"},
    {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},
    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"},
}};

// February 29 falls on a given weekday at least once in 40 years.
constexpr int k_max_searched_days = 41 * 366;
// No zone in use repeats more local time than this.
constexpr int k_max_repeated_minutes = 180;

std::unexpected<Error> bad_recurrence(std::string message) {
  return fail(ErrorCode::invalid_argument, "invalid_schedule", std::move(message));
}

std::optional<unsigned> cron_value(std::string_view text, const CronRange& range) {
  for (unsigned i = 0; i < range.words.size() / 3; ++i) {
    if (range.words.substr(std::size_t{3} * i, 3) == text) {
      return range.first + i;
    }
  }
  const auto value = base::whole_number<unsigned>(text);
  return value && *value >= range.first && *value <= range.last ? value : std::nullopt;
}

// `*`, `A` or `A-B`, each with an optional `/STEP`. `A/STEP` runs to the end of the range.
bool add_cron_item(std::string_view item, const CronRange& range, bool is_stored,
                   CronRule::Field& out) {
  const std::size_t slash = item.find('/');
  const bool stepped = slash != std::string_view::npos;
  const auto step = stepped ? base::whole_number<unsigned>(item.substr(slash + 1)) : 1U;
  item = item.substr(0, slash);
  const std::size_t dash = item.find('-');
  const auto first = item == "*" ? range.first : cron_value(item.substr(0, dash), range);
  auto last = item == "*" || stepped ? range.last : first;
  if (dash != std::string_view::npos) {
    last = item.substr(dash + 1) == "sun" && range.last == 7 && first != 0U
               ? 7U
               : cron_value(item.substr(dash + 1), range);
  }
  if (!step || *step == 0 || (*step > range.last + 1 && !is_stored) || !first || !last ||
      *first > *last) {
    return false;
  }
  for (unsigned value = *first; value <= *last; value += std::min(*step, range.last + 1)) {
    out.values.set(value);
  }
  return true;
}

Result<void> parse_cron(const std::string& expression, bool is_stored, CronRule& out) {
  std::string text = expression;
  if (is_stored) {
    std::erase(text, '+');
  }
  for (char& letter : text) {
    letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  }
  for (const auto& [name, meaning] : k_cron_names) {
    if (text == name) {
      text = meaning;
    }
  }
  std::vector<std::string> words;
  std::istringstream in(text);
  for (std::string word; in >> word;) {
    words.push_back(word);
  }
  if (words.size() != out.fields.size()) {
    return bad_recurrence("the cron expression '" + expression +
                          "' does not have five fields: minute, hour, day, month, day of the week");
  }
  for (std::size_t i = 0; i < words.size(); ++i) {
    out.fields[i].starred = words[i].starts_with('*');
    std::istringstream items(words[i] + ',');
    for (std::string item; std::getline(items, item, ',');) {
      if (!(is_stored && item.empty()) &&
          !add_cron_item(item, k_cron_ranges[i], is_stored, out.fields[i])) {
        return bad_recurrence("'" + words[i] + "' is not a valid " + k_cron_ranges[i].name +
                              " in a cron expression");
      }
    }
  }
  auto& weekdays = out.fields[CronRule::weekday].values;
  weekdays[7] = weekdays[7] || weekdays[0];
  return {};
}

// "+HH" or "+HH:MM".
std::optional<cctz::time_zone> offset_zone(std::string_view text) {
  if (text.size() != 3 && (text.size() != 6 || text[3] != ':')) {
    return std::nullopt;
  }
  const auto hours = base::whole_number<unsigned>(text.substr(1, 2));
  const auto minutes = text.size() == 6 ? base::whole_number<unsigned>(text.substr(4)) : 0U;
  if (!hours || !minutes || *hours > 23 || *minutes > 59) {
    return std::nullopt;
  }
  const std::chrono::minutes offset(*hours * 60 + *minutes);
  return cctz::fixed_time_zone(text[0] == '-' ? -offset : offset);
}

// CCTZ 2.3 extends a zone by repeating its last two listed changes. A slim file lists none that its
// rule implies, so those two may date from before the zone's present rule.
bool follows_its_rule(const cctz::time_zone& zone, const ZoneOffsets& rule) {
  constexpr int k_unlisted_year = 2200;
  const auto offset_in = [&zone](int month) {
    return zone.lookup(cctz::convert(cctz::civil_second(k_unlisted_year, month), zone)).offset;
  };
  return offset_in(1) == rule.january && offset_in(7) == rule.july;
}

Result<cctz::time_zone> find_zone(const std::string& name) {
  if (name == "Z" || name == "UTC") {
    return cctz::utc_time_zone();
  }
  if (name.starts_with('+') || name.starts_with('-')) {
    if (const auto fixed = offset_zone(name)) {
      return *fixed;
    }
  }
  // The library would also read any file by its path.
  const bool plain = !name.empty() && name[0] >= 'A' && name[0] <= 'Z' &&
                     name.find_first_of(".:") == std::string::npos;
  cctz::time_zone zone;
  const bool loaded = plain && cctz::load_time_zone(name, &zone);
  if (const auto rule = plain ? yearly_offsets(name) : std::nullopt;
      rule && (!loaded || !follows_its_rule(zone, *rule))) {
    return bad_recurrence(
        "the CCTZ library misreads this machine's file for the time zone '" + name +
        "'; set TZDIR to files made with `zic -b fat`, or name another zone with the same rules");
  }
  if (!loaded) {
    return bad_recurrence("the time zone '" + name +
                          "' is unknown; use UTC, an offset such as +05:30, or a name from the "
                          "package tzdata such as Europe/Berlin");
  }
  return zone;
}

// As in crontab(5): if both kinds of day are restricted, either may match.
bool is_cron_day(const CronRule& rule, cctz::civil_day date) {
  const CronRule::Field& days = rule.fields[CronRule::day];
  const CronRule::Field& weekdays = rule.fields[CronRule::weekday];
  const bool by_day = days.has(date.day());
  const bool by_weekday = weekdays.has(static_cast<int>(cctz::get_weekday(date)) + 1);
  return rule.fields[CronRule::month].has(date.month()) &&
         (days.starred || weekdays.starred ? by_day && by_weekday : by_day || by_weekday);
}

using CronInstant = cctz::time_point<cctz::seconds>;

std::optional<CronInstant> next_cron_time(const CronRule& rule, CronInstant after) {
  const bool follows_clock = rule.fields[CronRule::hour].starred;
  cctz::civil_minute local =
      cctz::civil_minute(cctz::convert(after, rule.zone)) - k_max_repeated_minutes;
  const cctz::civil_day end = cctz::civil_day(local) + k_max_searched_days;
  CronInstant second_pass = CronInstant::max();  // the earliest match in a repeated hour
  while (local < end) {
    if (!is_cron_day(rule, cctz::civil_day(local))) {
      local = cctz::civil_day(local) + 1;
    } else if (!rule.fields[CronRule::hour].has(local.hour())) {
      local = cctz::civil_hour(local) + 1;
    } else if (!rule.fields[CronRule::minute].has(local.minute())) {
      ++local;
    } else {
      const auto found = rule.zone.lookup(cctz::civil_second(local++));
      const bool skipped = found.kind == cctz::time_zone::civil_lookup::SKIPPED;
      if (skipped && follows_clock) {
        continue;
      }
      if (const CronInstant first = skipped ? found.trans : found.pre; first > after) {
        return std::min(first, second_pass);
      }
      if (follows_clock && found.post > after) {
        second_pass = std::min(second_pass, found.post);
      }
    }
  }
  return std::nullopt;
}

}  // namespace

Result<Recurrence> Recurrence::of(const ScheduleDefinition& definition, bool is_stored) {
  if (definition.cron.empty() == (definition.every_ms == 0) || definition.every_ms > k_time_max) {
    return bad_recurrence("a schedule needs either a cron expression or a positive interval");
  }
  VARVE_ASSIGN(const cctz::time_zone zone, find_zone(definition.timezone));
  Recurrence out;
  out.every_ms_ = definition.every_ms;
  if (!definition.cron.empty()) {
    CronRule rule;
    VARVE_TRY(parse_cron(definition.cron, is_stored, rule));
    rule.zone = zone;
    out.cron_ = std::make_shared<const CronRule>(rule);
  }
  return out;
}

std::optional<std::uint64_t> Recurrence::first(std::uint64_t now,
                                               std::optional<std::uint64_t> start) const {
  if (start > k_time_max) {
    return std::nullopt;
  }
  if (!start) {
    return after(now, now);
  }
  return cron_ ? after(std::max<std::uint64_t>(*start, 1) - 1, 0) : start;
}

// A binary search: the result lies in [due, end].
std::uint64_t Recurrence::latest(std::uint64_t time, std::uint64_t due) const {
  for (std::uint64_t end = time;;) {
    const std::uint64_t next = after(due, due).value_or(k_u64_max);
    if (next > end) {
      return due;
    }
    const std::uint64_t middle = next + (end - next) / 2;
    const std::uint64_t later = after(middle, due).value_or(k_u64_max);
    due = later <= end ? later : next;
    end = later <= end ? end : middle;
  }
}

std::optional<std::uint64_t> Recurrence::after(std::uint64_t time, std::uint64_t anchor) const {
  std::uint64_t next = k_u64_max;
  if (!cron_) {
    // No sum overflows, because each term is below 2^63.
    next = time >= anchor ? time + (every_ms_ - (time - anchor) % every_ms_)
                          : time + 1 + (anchor - time - 1) % every_ms_;
  } else if (const auto found = next_cron_time(
                 *cron_, CronInstant(cctz::seconds(static_cast<std::int64_t>(time / 1000))))) {
    next = static_cast<std::uint64_t>(found->time_since_epoch().count()) * 1000;
  }
  return next <= k_time_max ? std::optional(next) : std::nullopt;
}

}  // namespace varve::tay
