// SPDX-License-Identifier: MIT OR Apache-2.0
// A RepairReport as one line, as an exit code and as JSON.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/json_writer.hpp"
#include "base/shell_word.hpp"
#include "base/words.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "store/open.hpp"
#include "varve/repair.hpp"

namespace varve {

namespace {

using model::Bound;
using model::Harm;

// How the summary names an amount. Codes are separated by spaces.
struct CountedNoun {
  std::string_view codes;
  std::string_view one;
  std::string_view many;
};

constexpr CountedNoun k_lost_nouns[] = {
    {"jobs_vanish", "unfinished job", "unfinished jobs"},
    {"ended_jobs_vanish", "ended job", "ended jobs"},
    {"jobs_may_vanish", "unlisted job", "unlisted jobs"},
    {"results_vanish", "result", "results"},
    {"records_lost copy_has_more", "record", "records"},
    {"entries_lost unnamed_entries_lost entries_of_other_state", "entry", "entries"},
    {"fields_lost", "field", "fields"},
    {"allocations_zeroed", "allocation", "allocations"},
    {"changes_undone", "change", "changes"},
};

// What the summary says about a consequence. STORE stands for the store's path.
struct Phrase {
  std::string_view codes;
  std::string_view text;
  bool is_for_queues = false;
};

constexpr Phrase k_uncounted_losses[] = {
    {"nothing_kept", "all of its contents"},
    {"newer_changes_lost store_missing", "whatever is newer than the backup"},
    {"policy_changes", "any change to its settings since the backup"},
    {"gaps_return", "any edit of its list of gaps since the backup"},
    {"newer_gaps_lost", "any gap that was listed after the backup"},
    {"gap_bounds_lost", "the bounds of a gap"},
    {"backup_has_more", "records that only a backup has"},
    {"entries_from_backup", "any later changes to the entries that come from the backup"},
    {"start_lost", "the rows before its first segment"},
    {"settings_lost", "its policies"},
    {"retention_lost", "its retention"},
    {"consumer_rewound", "a consumer's place"},
    {"numbers_change", "the old numbering of its records"},
    {"repair_completed", "whatever the interrupted repair announced, if anything"},
};

// Of a repair that may well have lost nothing.
constexpr Phrase k_doubts[] = {
    {"unproven_fill",
     "nothing proves that the records from the backup are the right ones, or that none is missing "
     "after them"},
    {"end_unproven", "its end was cut short, which is harmless only if a crash did that"},
};

constexpr Phrase k_next_steps[] = {
    {"bad_sectors unreadable_bytes", "check the disk"},
    {"fault_remains", "run `varve verify STORE` for the fault that remains"},
    {"backup_has_more", "keep the backup that has more"},
    {"unproven_records", "check the log's last records"},
    {"tenants_remain", "repair the data directory again, for its other tenants"},
    {"jobs_held", "review `varve job list STORE --held`"},
    {"terms_lost", "replace the jobs that have lost a lock or an expiry"},
    {"settings_lost policy_changes", "check `varve job policy STORE`", true},
    {"schedules_go_back", "check `varve job schedules STORE`"},
    {"retention_lost", "run `varve compact STORE --retention TIME`"},
    {"gaps_return gap_bounds_lost newer_gaps_lost", "check the gaps in `varve info STORE`"},
    {"gaps", "let its feed or recorder refetch the gaps, or pass --allow-gap to readers"},
    {"records_repeat consumer_kept consumer_rewound", "expect consumers to repeat records"},
    {"numbers_change", "take a new backup, because the older ones cannot fill later damage"},
    {"follow_up earlier_loss", "read the notes above"},
};

std::vector<std::string> phrases_for(const RepairReport& report, std::span<const Phrase> table) {
  std::vector<std::string> out;
  const Format* const format = store::find_format(formats(), report.format);
  const bool is_queue = format != nullptr && format->descriptor().job_queue != nullptr;
  for (const Phrase& phrase : table) {
    if (phrase.is_for_queues && !is_queue) {
      continue;
    }
    if (std::ranges::any_of(report.consequences, [&](const Consequence& one) {
          return base::lists_word(phrase.codes, one.code);
        })) {
      std::string& text = out.emplace_back(phrase.text);
      if (const std::size_t at = text.find("STORE"); at != std::string::npos) {
        text.replace(at, std::string_view("STORE").size(), base::shell_word(report.path));
      }
    }
  }
  return out;
}

// Empty if none of these is lost.
std::string amount_lost(const RepairReport& report, const CountedNoun& noun) {
  std::uint64_t count = 0;
  Bound bound = Bound::exact;
  for (const Consequence& one : report.consequences) {
    if (base::lists_word(noun.codes, one.code)) {
      count += one.count;
      bound = std::max(bound, one.bound);
    }
  }
  if (count == 0) {
    const bool may_be_none =
        noun.codes == "changes_undone" ||
        std::ranges::count(report.consequences, "loss_unproven", &Consequence::code) != 0;
    return bound == Bound::at_least
               ? fmt::format("an unknown number of {}{}", noun.many, may_be_none ? ", if any" : "")
               : "";
  }
  constexpr std::array k_bounds{"", "up to ", "at least "};
  return k_bounds[std::to_underlying(bound)] + model::count_of(count, noun.one, noun.many);
}

// "Lost: 3 unfinished jobs. Held: 12 jobs."
std::string harm_text(const RepairReport& report, bool is_done) {
  std::vector<std::string> losses;
  for (const CountedNoun& noun : k_lost_nouns) {
    if (std::string amount = amount_lost(report, noun); !amount.empty()) {
      losses.push_back(std::move(amount));
    }
  }
  const bool has_amount = !losses.empty();
  for (std::string& loss : phrases_for(report, k_uncounted_losses)) {
    losses.push_back(std::move(loss));
  }
  const std::vector<std::string> doubts = phrases_for(report, k_doubts);
  if (losses.empty() && doubts.empty() && report.harm() >= Harm::lost) {
    losses.emplace_back("an unknown amount");
  } else if (!losses.empty() && !doubts.empty() && !has_amount) {
    losses.emplace_back("possibly its last records");
  }
  std::string out = is_done ? "Nothing was lost." : "The repair loses nothing.";
  if (!losses.empty()) {
    out = fmt::format("{} {}.", is_done ? "Lost:" : "The repair loses", fmt::join(losses, "; "));
  } else if (!doubts.empty()) {
    out = fmt::format("No loss is known, but {}.", fmt::join(doubts, ", and "));
  } else if (is_done &&
             std::ranges::count(report.consequences, "earlier_loss", &Consequence::code) != 0) {
    out = "This repair lost no record, but a backup may have more.";
  } else if (report.harm() != Harm::none) {
    out = is_done ? "No record was lost." : "The repair loses no record.";
  }
  const auto held = std::ranges::find(report.consequences, "jobs_held", &Consequence::code);
  if (held != report.consequences.end()) {
    out +=
        fmt::format(" {} {}.", is_done ? "Held:" : "It holds", model::count_of(held->count, "job"));
  }
  return out;
}

Json text_or_null(const std::string& text) { return text.empty() ? Json() : Json(text); }

}  // namespace

Consequence::Harm RepairReport::harm() const {
  Harm worst = Harm::none;
  for (const Consequence& one : consequences) {
    worst = std::max(worst, one.harm);
  }
  return worst;
}

std::string_view to_text(RepairMethod method) {
  constexpr std::array k_names{"none", "recover", "fill", "salvage", "restore"};
  return k_names[std::to_underlying(method)];
}

std::string_view to_text(RepairStep step) {
  constexpr std::array k_names{"recover",
                               "fill",
                               "salvage",
                               "restore",
                               "finish_restored",
                               "fill_restored",
                               "register_consumers",
                               "rewind_consumers"};
  return k_names[std::to_underlying(step)];
}

std::string_view to_text(RepairOutcome outcome) {
  constexpr std::array k_names{"healthy", "planned", "needs_consent", "repaired"};
  return k_names[std::to_underlying(outcome)];
}

std::string summary(const RepairReport& report) {
  if (report.outcome == RepairOutcome::healthy) {
    return report.consequences.empty()
               ? report.path + " is healthy. Nothing was changed."
               : fmt::format("{} is healthy, apart from {}. Nothing was changed.", report.path,
                             model::count_of(report.consequences.size(), "warning"));
  }
  if (report.outcome != RepairOutcome::repaired) {
    return fmt::format("Nothing was changed. {} To carry it out, run: {}", harm_text(report, false),
                       report.command);
  }
  std::vector<std::string> steps = phrases_for(report, k_next_steps);
  steps.emplace_back(steps.empty() ? "start its writer" : "then start its writer");
  return fmt::format("{} is repaired. {} Next, {}.", report.path, harm_text(report, true),
                     fmt::join(steps, "; "));
}

int exit_code(const RepairReport& report) {
  if (report.outcome == RepairOutcome::healthy) {
    return 0;
  }
  if (report.outcome == RepairOutcome::repaired &&
      std::ranges::count(report.consequences, "tenants_remain", &Consequence::code) == 0) {
    return report.harm() == Harm::none ? 0 : 1;
  }
  return exit_code(Verdict::damaged);
}

Json to_json(const RepairReport& report) {
  Json consequences = Json::array();
  for (const Consequence& one : report.consequences) {
    consequences.push(model::consequence_json(one));
  }
  Json steps = Json::array();
  for (const RepairStep step : report.steps) {
    steps.push(to_text(step));
  }
  std::string backup_time;
  if (report.backup_time_us) {
    base::append_rfc3339(backup_time, *report.backup_time_us);
  }
  Json out = Json::object();
  out.set("schema", "varve.repair/1")
      .set("path", report.path)
      .set("format", report.format)
      .set("verdict", to_text(report.verdict))
      .set("outcome", to_text(report.outcome))
      .set("method", to_text(report.method))
      .set("steps", std::move(steps))
      .set("harm", model::harm_name(report.harm()))
      .set("needs", Json::object()
                        .set("harm", report.needs.harm)
                        .set("discard_newer", report.needs.discard_newer)
                        .set("unproven", report.needs.unproven))
      .set("consequences", std::move(consequences))
      .set("backups_found", report.backups_found)
      .set("backups_used", Json::Array(report.backups_used.begin(), report.backups_used.end()))
      .set("backup_time", text_or_null(backup_time))
      .set("command", text_or_null(report.command))
      .set("original", text_or_null(report.original))
      .set("lost_and_found", text_or_null(report.lost_and_found))
      .set("summary", summary(report));
  return out;
}

}  // namespace varve
