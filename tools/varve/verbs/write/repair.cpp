// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve repair`: the one command for a store that is, or may be, damaged.
#include "store/repair/repair.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/shell_word.hpp"
#include "cli/open.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "remote/common/address.hpp"
#include "terminal/style.hpp"
#include "verbs/lines/text_input.hpp"
#include "verbs/write/repair_text.hpp"

namespace varve::cli {

namespace {

constexpr std::size_t k_max_output_lines = 15;

std::string plan_line(const Session& session, const std::string& text, std::size_t indent = 0) {
  const std::string printable = terminal::printable(text);
  // A command that ends the text gets a line of its own, so that it can be copied.
  const std::size_t command =
      printable.ends_with('`') ? printable.rfind(" `varve ") : std::string::npos;
  std::string out =
      std::string(indent, ' ') +
      terminal::wrap_words(printable.substr(0, command), session.width() - indent, indent + 2) +
      '\n';
  if (command != std::string::npos) {
    out += std::string(indent + 1, ' ') + printable.substr(command) + '\n';
  }
  return out;
}

std::size_t lines_in(const std::string& text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

// "the backup of 2026-07-04T03:00:00Z"
std::string backup_words(const RepairReport& plan) {
  if (!plan.backup_time_us) {  // a plain copy has no catalogue
    return "the copy " + plan.backups_used.back();
  }
  constexpr std::int64_t k_second_us = 1'000'000;
  std::string time;
  base::append_rfc3339(time, *plan.backup_time_us / k_second_us * k_second_us);
  time = time.substr(0, time.find_first_of(".Z")) + 'Z';
  return plan.backups_used.size() == 1
             ? "the backup of " + time
             : base::format("{} backups, back to that of {}", plan.backups_used.size(), time);
}

std::string method_words(const RepairReport& plan) {
  switch (plan.method) {
    case RepairMethod::recover:
      return plan.verdict == Verdict::torn ? "finish or remove the write that was cut short"
                                           : "recover it in place";
    case RepairMethod::fill:
      return "take what is damaged or missing from " + backup_words(plan);
    case RepairMethod::restore:
      return "restore " + backup_words(plan);
    case RepairMethod::salvage:
    case RepairMethod::none:
      break;
  }
  const bool has_read_all = !model::has_effect(plan.consequences, "backup_unreadable");
  return plan.backups_found != 0 && plan.needs.harm && has_read_all
             ? "salvage what is intact, since no backup can fill the damage"
             : "salvage what is intact";
}

// The consequences name the steps that concern consumers.
std::string further_steps(const RepairReport& plan) {
  std::string out;
  for (const RepairStep step : plan.steps) {
    if (step == RepairStep::finish_restored) {
      out += ", then repair any fault that it had";
    } else if (step == RepairStep::fill_restored) {
      out += ", then add what other backups prove";
    }
  }
  return out;
}

bool is_store_missing(const RepairReport& plan) {
  return model::has_effect(plan.consequences, "store_missing");
}

// The risks that --yes alone does not accept. The consequences have the amounts.
std::string risks_text(const Session& session, const RepairReport& plan) {
  const bool has_backup = !plan.backups_used.empty();
  std::string out;
  if (is_store_missing(plan)) {
    out += plan_line(session, "Refuse if the store was moved, or if its volume is not mounted.");
  } else if (plan.needs.discard_newer && plan.method != RepairMethod::restore &&
             !model::has_effect(plan.consequences, "changes_undone")) {
    out += plan_line(session, "This may discard intact records, which stay in the original.");
  } else if (plan.needs.discard_newer) {
    out += plan_line(session, plan.method == RepairMethod::restore
                                  ? "This discards any intact data that is newer than " +
                                        backup_words(plan) + '.'
                                  : "This discards intact data: the changes since the last flush "
                                    "but one.");
  }
  if (model::has_effect(plan.consequences, "unproven_pages")) {
    out += plan_line(
        session,
        "Nothing proves that the backup's pages are the damaged ones, and nothing contradicts it.");
  } else if (plan.needs.unproven && has_backup) {
    out += plan_line(session,
                     "Nothing proves that the store still had what the backup supplies. "
                     "Refuse if it was restored, or truncated on purpose, after " +
                         backup_words(plan) + '.');
  }
  return out;
}

// A pipe gets one line. A terminal gets it wrapped, and its command in one piece on the last line.
std::string summary_text(const Session& session, const RepairReport& report) {
  std::string text = terminal::printable(summary(report));
  if (const std::string command = terminal::printable(report.command);
      terminal::is_terminal(session.context().output) && !command.empty() &&
      text.ends_with(command)) {
    text.replace(text.size() - command.size() - 1, 1, "\n  ");
  }
  return terminal::fitted(text + '\n', session.width());
}

std::string plan_text(const Session& session, const RepairReport& plan) {
  std::string out;
  if (plan.method != RepairMethod::none && session.has("jobs-from")) {
    out += plan_line(session, base::format("{} is intact. Plan: add the other jobs of {}.",
                                           plan.path, backup_words(plan)));
  } else if (plan.method != RepairMethod::none) {
    if (plan.needs.harm && !session.has("backups") && !session.has("restore")) {
      out +=
          plan_line(session, "A backup may avoid this loss: if you have any, add --backups DIR.");
    }
    const std::string_view state = is_store_missing(plan)   ? "missing"
                                   : session.has("restore") ? "to be replaced"
                                                            : to_text(plan.verdict);
    out += plan_line(session, base::format("{} is {}. Plan: {}.", plan.path, state,
                                           method_words(plan) + further_steps(plan)));
    out += risks_text(session, plan);
  }
  // One line is left for the place of the original.
  const std::size_t end_lines = 1 + lines_in(summary_text(session, plan));
  const bool lists = session.has("list");
  std::size_t left = plan.consequences.size();
  for (const Consequence& one : plan.consequences) {
    const std::string line = plan_line(session, with_store_named(one.message, plan.path), 2);
    if (!lists &&
        lines_in(out) + lines_in(line) + (left > 1 ? 1 : 0) + end_lines > k_max_output_lines) {
      return out + base::format("  and {} more; --list shows all\n", left);
    }
    out += line;
    --left;
    if (lists) {
      for (const Json& item : one.items) {
        out += affected_item_line(item);
      }
    }
  }
  const bool has_items = std::ranges::any_of(plan.consequences, [](const Consequence& one) {
    return one.harm != Consequence::Harm::none && !one.items.empty();
  });
  if (has_items && !lists && !session.has("yes") && !out.contains("--list") &&
      lines_in(out) + end_lines < k_max_output_lines) {
    out += "  --list names what is affected\n";
  }
  return out;
}

// A plan with a risk needs the whole word, so that no habit accepts it.
bool ask_at_terminal(Session& session, const RepairReport& plan) {
  const bool has_risk = plan.needs.discard_newer || plan.needs.unproven;
  session.err().print(has_risk ? "Type yes to accept this: " : "Repair it? [y/N] ");
  session.err().flush();
  TextInput input("-", session.context().input);
  std::string answer;
  while (!answer.contains('\n')) {
    const auto event = input.read(Deadline::max());
    if (!event || event->status == InputStatus::end) {
      session.err().print("\n");
      session.err().flush();
      return false;
    }
    answer += event->text;
  }
  std::erase_if(answer, [](char c) { return c == ' ' || c == '\r' || c == '\n'; });
  return lists_word(has_risk ? "yes YES Yes" : "y Y yes YES Yes", answer) && !answer.empty();
}

Result<RepairRequest> repair_request(const Session& session) {
  const Arguments& arguments = session.arguments();
  RepairRequest request;
  request.backups = arguments.value("backups");
  if (session.has("backups") && request.backups.empty()) {
    return usage_error("--backups: the directory's name is empty");
  }
  request.restore = arguments.value("restore");
  if (session.has("restore") && request.restore.empty()) {
    return usage_error("--restore: the backup's name is empty");
  }
  request.dry_run = session.has("dry-run");
  request.consent = {session.has("yes"), session.has("discard-newer"),
                     session.has("accept-unproven")};
  request.files = &session.context().files;
  request.environment = &session.context().environment;
  VARVE_TRY(arguments.read("threads", parse_threads, request.threads));
  VARVE_TRY(arguments.read("max-memory", parse_size, request.max_memory_bytes));
  for (const Option& option : options_of(session.command(), session.context().formats)) {
    if (option.from_formats && session.has(option.name)) {
      request.options[option.name] = arguments.value(option.name);
    }
  }
  return request;
}

Result<int> run_repair(Session& session, const std::string& path) {
  if (serve::is_remote(path)) {  // it is refused as by every verb that writes
    VARVE_ASSIGN(const Target target, locate_target(session, path));
    VARVE_TRY(target.format->recover(session.context().files, target.path, {}));
  }
  VARVE_ASSIGN(RepairRequest request, repair_request(session));
  bool is_shown = false;
  std::vector<Consequence> planned;
  const auto show = [&](const RepairReport& plan) {
    if (!session.json() && !std::exchange(is_shown, true)) {
      planned = plan.consequences;
      session.out().print(plan_text(session, plan));
      session.out().flush();
    }
  };
  request.announce = show;
  const Context& context = session.context();
  // With --yes nobody may be there to answer.
  if (!session.has("yes") && !session.json() && terminal::is_terminal(context.input) &&
      terminal::is_terminal(context.output)) {
    request.confirm = [&](const RepairReport& plan) {
      show(plan);
      return ask_at_terminal(session, plan);
    };
  }
  VARVE_ASSIGN(const RepairReport report,
               store::repair(context.formats, path, request, session.arguments().value("format")));
  if (session.json()) {
    session.print_json(to_json(report));
    return exit_code(report);
  }
  show(report);
  // Such as the name of a backup that has more, which only the repaired store could show.
  for (const Consequence& one : report.consequences) {
    if (std::ranges::count(planned, one.message, &Consequence::message) == 0) {
      session.out().print(plan_line(session, one.message, 2));
    }
  }
  if (!report.original.empty()) {
    session.print_report("The original is kept as " + terminal::printable(report.original) + '\n');
  }
  session.out().print(summary_text(session, report));
  return exit_code(report);
}

const Registration k_repair({
    .name = "repair",
    .group = Group::write,
    .order = 3,
    .summary = "repair a store in the way that does the least harm",
    .description =
        "Compares a recovery, a fill from the backups, a salvage and a restore, carries out the "
        "least harmful one, and verifies the result. The damaged store is kept as "
        "STORE.before-VERB-TIME. Jobs that could run again are held. A healthy store is left "
        "alone, and a store that a writer has open is refused.\n\n"
        "A repair that provably does no harm runs at once. Any other prints its plan, and needs "
        "an answer at the terminal or --yes.\n\n"
        "The exit code is 0 if the store is healthy, or was repaired with nothing lost or held. It "
        "is 1 after any other repair, and 2 if the store still needs one.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"repair jobs --backups /mnt/backups", "repair it with the regular backups"},
                 {"repair jobs --dry-run --list", "show the plan and the jobs that it affects"},
                 {"repair jobs --backups /mnt/backups --yes", "accept a loss without a question"},
                 {"repair jobs --restore fetched", "make the store on a new machine"}},
    .options = {{"backups", "DIR", "a directory of `backup --into`, or one backup"},
                {"restore", "BACKUP",
                 "return to this backup, or on a new machine to the newest in a directory"},
                {"yes", "", "accept a plan that loses, holds or renumbers something", 'y'},
                {"discard-newer", "", "with --yes: also one that gives up intact, newer data"},
                {"accept-unproven", "",
                 "with --yes: also one that takes records which may be of another history"},
                {"list", "", "show the whole plan, and name the jobs or entries that it affects"}},
    .shared = k_json_option | k_open_options | k_dry_run_option | k_read_progress,
    .run = run_repair,
    .page = "docs/guide/backup.md",
});

}  // namespace

}  // namespace varve::cli
