// SPDX-License-Identifier: MIT OR Apache-2.0
// A RepairReport as one line, as an exit code and as JSON.

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/shell_word.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "store/open.hpp"
#include "varve/repair.hpp"

namespace varve {

namespace {

using model::Bound;
using model::Harm;

using model::EffectRule;

// The texts in one column of the table for the report's consequences, each once.
std::vector<std::string> phrases_for(const RepairReport& report,
                                     std::string_view EffectRule::* column) {
  constexpr std::string_view k_store_placeholder = "STORE";
  std::vector<std::string> out;
  const Format* const format = store::find_format(formats(), report.format);
  const bool is_queue = format != nullptr && format->descriptor().job_queue != nullptr;
  for (const EffectRule& rule : model::k_effects) {
    std::string text(rule.*column);
    if (text.empty() || (column == &EffectRule::next && rule.is_next_for_queues && !is_queue) ||
        std::ranges::count(report.consequences, rule.code, &Consequence::code) == 0) {
      continue;
    }
    if (const std::size_t at = text.find(k_store_placeholder); at != std::string::npos) {
      text.replace(at, k_store_placeholder.size(), base::shell_word(report.path));
    }
    if (std::ranges::count(out, text) == 0) {
      out.push_back(std::move(text));
    }
  }
  return out;
}

// Empty if none of these is lost.
std::string amount_lost(const RepairReport& report, const EffectRule::Noun& noun) {
  std::uint64_t count = 0;
  Bound bound = Bound::exact;
  bool may_be_none = model::has_effect(report.consequences, "loss_unproven");
  for (const Consequence& one : report.consequences) {
    if (const EffectRule* const rule = model::rule_of(one);
        rule != nullptr && rule->noun.one == noun.one) {
      count += one.count;
      bound = std::max(bound, one.bound);
      may_be_none = may_be_none || model::is_effect(one, "changes_undone");
    }
  }
  if (count == 0) {
    return bound == Bound::at_least
               ? base::format("an unknown number of {}{}", noun.many, may_be_none ? ", if any" : "")
               : "";
  }
  constexpr std::array k_bounds{"", "up to ", "at least "};
  return k_bounds[std::to_underlying(bound)] + model::count_of(count, noun.one, noun.many);
}

// "Lost: 3 unfinished jobs. Held: 12 jobs."
std::string harm_text(const RepairReport& report, bool is_done) {
  std::vector<std::string> losses;
  for (const EffectRule& rule : model::k_effects) {
    if (std::string amount = rule.noun.one.empty() ? "" : amount_lost(report, rule.noun);
        !amount.empty() && std::ranges::count(losses, amount) == 0) {
      losses.push_back(std::move(amount));
    }
  }
  const bool has_amount = !losses.empty();
  for (std::string& loss : phrases_for(report, &EffectRule::loss)) {
    losses.push_back(std::move(loss));
  }
  const std::vector<std::string> doubts = phrases_for(report, &EffectRule::doubt);
  if (losses.empty() && doubts.empty() && report.harm() >= Harm::lost) {
    losses.emplace_back(model::k_unknown_amount);
  } else if (!losses.empty() && !doubts.empty() && !has_amount) {
    losses.emplace_back("possibly its last records");
  }
  std::string out = is_done ? "Nothing was lost." : "The repair loses nothing.";
  if (!losses.empty()) {
    out = base::format("{} {}.", is_done ? "Lost:" : "The repair loses", base::join(losses, "; "));
  } else if (!doubts.empty()) {
    out = base::format("No loss is known, but {}.", base::join(doubts, ", and "));
  } else if (is_done && model::has_effect(report.consequences, "earlier_loss")) {
    out = "This repair lost no record, but a backup may have more.";
  } else if (model::has_effect(report.consequences, "jobs_held")) {  // they may lack later events
    out = is_done ? "No job was lost." : "The repair loses no job.";
  } else if (report.harm() != Harm::none) {
    out = is_done ? "No record was lost." : "The repair loses no record.";
  }
  if (const Consequence* const held = model::find_effect(report.consequences, "jobs_held")) {
    out += base::format(" {} {}.", is_done ? "Held:" : "It holds",
                        model::count_of(held->count, "job"));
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
    const bool may_lack_records = model::has_effect(report.consequences, "backup_has_more") ||
                                  model::has_effect(report.consequences, "earlier_loss");
    return report.consequences.empty()
               ? report.path + " is healthy. Nothing was changed."
               : base::format("{} is healthy, apart from {}{}. Nothing was changed.", report.path,
                              model::count_of(report.consequences.size(), "warning"),
                              may_lack_records ? ": a backup may have records that it lacks" : "");
  }
  if (report.outcome != RepairOutcome::repaired) {
    return base::format("Nothing was changed. {} To carry it out, run: {}",
                        harm_text(report, false), report.command);
  }
  std::vector<std::string> steps = phrases_for(report, &EffectRule::next);
  steps.emplace_back(steps.empty() ? "start its writer" : "then start its writer");
  return base::format("{} is repaired. {} Next, {}.", report.path, harm_text(report, true),
                      base::join(steps, "; "));
}

int exit_code(const RepairReport& report) {
  if (report.outcome == RepairOutcome::healthy) {
    return 0;
  }
  if (report.outcome == RepairOutcome::repaired &&
      !model::has_effect(report.consequences, "tenants_remain")) {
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
