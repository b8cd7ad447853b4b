// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/descriptions.hpp"

#include "base/format.hpp"
#include "base/json_writer.hpp"

namespace varve::database {

namespace {

std::string described_time(std::int64_t time_us) {
  std::string text;
  base::append_rfc3339(text, time_us);
  return text;
}

// It does not call Gap::text(), so that the wording of warnings can change.
std::string described_range(const model::Gap& gap) {
  const bool shows_numbers =
      model::is_shown_number(gap.first.value_or(0)) && model::is_shown_number(gap.last.value_or(0));
  if (gap.first && gap.last && shows_numbers) {
    return gap.first == gap.last
               ? base::format("record {} is missing", *gap.first)
               : base::format("records {} to {} are missing", *gap.first, *gap.last);
  }
  if (gap.first && gap.last && model::is_shown_number(*gap.last - *gap.first)) {
    return gap.first == gap.last
               ? "1 record is missing"
               : base::format("{} records are missing", *gap.last - *gap.first + 1);
  }
  std::string text = "records may be missing";
  if (!shows_numbers) {
    return text;
  }
  if (gap.first) {
    return base::format("records from {} on may be missing", *gap.first);
  }
  if (gap.last) {
    return base::format("records up to {} may be missing", *gap.last);
  }
  if (gap.since_us) {
    text += " from " + described_time(*gap.since_us);
  }
  if (gap.until_us) {
    text += " until " + described_time(*gap.until_us);
  }
  return text;
}

std::string described_gap(const model::Gap& gap) {
  return gap.cause.empty() ? described_range(gap) : described_range(gap) + ": " + gap.cause;
}

}  // namespace

std::string describe_listed_gap(const model::Gap& gap) {
  return described_gap(gap) + (gap.source.empty() ? "" : " (" + gap.source + ")");
}

std::string describe_break(const model::Continuity& how) {
  using enum model::Continuity::Kind;
  switch (how.kind) {
    case continues:
      return "the log continues";
    case restarted:
      return "the log was compacted after its last record was read, and its numbers restart";
    case went_back:
      return "the log went back, or was replaced: " + how.gap.cause;
    case another_store:
      return "this is not the store that was read before: " + how.gap.cause;
    case missing:
    case hole:
      break;
  }
  return described_gap(how.gap);
}

std::string describe_lost_events(std::int64_t since_us) {
  return base::format(
      "the events after {} are missing: the archive lost or removed them before they were read",
      described_time(since_us));
}

std::string describe_collection_pause(std::string_view collection, const MissedTime& pause) {
  return base::format("the archive did not record {} for a time after {}", collection,
                      described_time(pause.since_us));
}

std::string describe_absence(const MissedTime& absence) {
  return base::format(
      "accounts that are back on the list stay hidden for lack of their events from {} to {}",
      described_time(absence.since_us), described_time(absence.until_us));
}

std::string describe_account_pause(const MissedTime& pause) {
  return base::format("the archive recorded only some accounts from {} to {}",
                      described_time(pause.since_us), described_time(pause.until_us));
}

}  // namespace varve::database
