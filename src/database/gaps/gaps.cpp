// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/gaps.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"

namespace varve::database {

namespace {

// By GapState. Every release takes a name that it does not know for "kept".
constexpr std::array<std::string_view, 4> k_gap_states{"unknown", "unread", "missed", "kept"};

// Only a source's gap keeps its times, which tell it from a later loss with the same numbers. A
// gap without any bound has only its cause, of which one word is kept: a hash.
model::Gap stored_bounds(const model::LogGap& gap) {
  if (!gap.first && !gap.last && !gap.since_us && !gap.until_us) {
    return {.cause = base::format("{:x}", base::xxh3_64(base::as_bytes(gap.cause)))};
  }
  return gap.origin == model::GapOrigin::source
             ? model::Gap{gap.first, gap.last, gap.since_us, gap.until_us}
             : model::Gap{gap.first, gap.last};
}

// Release 0.4 stored only "records 5 to 9 are missing", "record 5 is missing" or "records from 5 on
// may be missing", followed by a cause.
std::optional<model::Gap> bounds_of_release_0_4(std::string_view description) {
  std::vector<std::string> words = base::split_words(description);
  words.resize(4);
  const auto number = [&](std::size_t at) { return base::whole_number<std::uint64_t>(words[at]); };
  const model::Gap gap = words[0] == "record" ? model::Gap{number(1), number(1)}
                         : words[1] == "from" ? model::Gap{number(2)}
                                              : model::Gap{number(1), number(3)};
  return words[0].starts_with("record") && gap.first ? std::optional(gap) : std::nullopt;
}

}  // namespace

Result<void> GapLedger::read() {
  VARVE_ASSIGN(const auto rows,
               database_.query("select bounds, state from " + layout_.own("varve_gap_bounds")));
  for (const Database::Texts& row : rows) {
    std::vector<std::string> words = base::split_words(row[0]);
    const std::string& state = row[1];
    const std::string cause = words.size() == 5 ? words[4] : "";
    words.resize(4);
    entries_[row[0]] = {
        {base::whole_number<std::uint64_t>(words[0]), base::whole_number<std::uint64_t>(words[1]),
         base::whole_number<std::int64_t>(words[2]), base::whole_number<std::int64_t>(words[3]),
         cause},
        state == k_gap_states[0]   ? GapState::unknown
        : state == k_gap_states[1] ? GapState::unread
        : state == k_gap_states[2] ? GapState::missed
                                   : GapState::kept};
  }
  if (rows.empty()) {
    VARVE_ASSIGN(const auto listed,
                 database_.run("select description from " + layout_.own("varve_gaps")));
    for (const std::string& description : listed) {
      if (const auto gap = bounds_of_release_0_4(description)) {
        note({*gap}, GapState::missed);
      }
    }
  }
  return {};
}

GapState KnownGaps::state_of(const model::LogGap& gap) const {
  const model::Gap bounds = stored_bounds(gap);
  GapState state = GapState::unknown;
  for (const auto& [key, entry] : entries_) {
    const bool has_times = entry.bounds.since_us || entry.bounds.until_us;
    if (entry.bounds == bounds ||
        (!has_times && (gap.origin == model::GapOrigin::source
                            ? gap.first && entry.bounds == model::Gap{gap.first, gap.last}
                            : entry.bounds.covers(bounds)))) {
      state = std::max(state, entry.state);
    }
  }
  return state;
}

void KnownGaps::note(const model::LogGap& gap, GapState state) {
  const auto word = [](const auto& bound) { return bound ? std::to_string(*bound) : "-"; };
  const model::Gap bounds = stored_bounds(gap);
  const std::string key =
      base::format("{} {} {} {}{}{}", word(bounds.first), word(bounds.last), word(bounds.since_us),
                   word(bounds.until_us), bounds.cause.empty() ? "" : " ", bounds.cause);
  entries_[key] = {bounds, state};
  changed_.insert(key);
}

void KnownGaps::note_corrections_since(std::int64_t time_us) {
  for (auto& [key, entry] : entries_) {
    if (entry.state == GapState::unread && entry.bounds.until_us.value_or(INT64_MAX) > time_us) {
      entry.state = GapState::missed;
      changed_.insert(key);
    }
  }
}

std::vector<std::int64_t> KnownGaps::times_ahead() const {
  std::vector<std::int64_t> times_us;
  for (const auto& [key, entry] : entries_) {
    const model::Gap& mark = entry.bounds;
    if (entry.state == GapState::kept && !mark.first && !mark.since_us && mark.until_us) {
      times_us.push_back(*mark.until_us);
    }
  }
  return times_us;
}

std::optional<std::int64_t> KnownGaps::ahead_until_us() const {
  const std::vector<std::int64_t> times_us = times_ahead();
  return times_us.empty() ? std::nullopt : std::optional(std::ranges::max(times_us));
}

void KnownGaps::note_ahead_until(std::int64_t time_us) {
  note({{.until_us = time_us}, model::GapOrigin::source}, GapState::kept);
}

Result<std::int64_t> GapLedger::write() {
  for (const std::string& key : std::exchange(changed_, {})) {
    VARVE_TRY(database_.run(
        base::format("insert into {} as t values ($1, $2) on conflict (bounds) do update "
                     "set state = excluded.state where t.state <> excluded.state",
                     layout_.own("varve_gap_bounds")),
        {key, std::string(k_gap_states.at(static_cast<std::size_t>(entries_[key].state)))}));
  }
  std::string now;
  base::append_rfc3339(now, io::system_environment().now_us());
  std::int64_t added = 0;
  std::string scratch;
  for (const std::string& description : std::exchange(descriptions_, {})) {
    VARVE_ASSIGN(const auto rows,
                 database_.run(base::format("insert into {} values ($1, $2) on conflict do nothing "
                                            "returning 1",
                                            layout_.own("varve_gaps")),
                               {now, std::string(stored_key(description, scratch))}));
    added += std::ssize(rows);
  }
  return added;
}

}  // namespace varve::database
