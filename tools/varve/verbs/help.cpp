// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve help`: the program, a verb, the exit codes.
#include "cli/help.hpp"

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/products.hpp"
#include "cli/session.hpp"

namespace varve::cli {

namespace {

Result<int> run_help(Session& session, const std::string& verb) {
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::span<const Format* const> formats = session.context().formats;
  if (operands.empty()) {
    session.out().print(
        program_help(formats, HelpDetail::ordinary, session.style(), session.width()));
    return k_done;
  }
  const std::string topic = base::join(operands, " ");
  if (topic == "exit-codes") {
    session.out().print(exit_code_help(session.style(), session.width()));
    return k_done;
  }
  VARVE_TRY(refuse_missing_command(verb));
  const Command* const command = find_command(verb);
  const bool has_action = operands.size() > 1;
  if (command != nullptr && (!has_action || lists_word(command->actions, operands.back()))) {
    session.out().print(
        command_help(has_action ? command->action_help(*command, operands.back()) : *command,
                     formats, HelpDetail::ordinary, session.style(), session.width()));
    return k_done;
  }
  return session.conclude(
      usage_error(base::format("help: unknown topic '{}'; give a command or exit-codes", topic)));
}

const Registration k_help({
    .name = "help",
    .group = Group::other,
    .order = 1,
    .summary = "show help for a command, or the exit codes",
    .description = "Prints the same text as `varve VERB --help`, or the table of exit codes.",
    .operands = {{"TOPIC", "a command, or exit-codes", true},
                 {"ACTION", "an action of `job`", true}},
    .examples = {{"help exit-codes", "what each exit code means"},
                 {"help cat", "help on a command"}},
    .run = run_help,
});

}  // namespace

}  // namespace varve::cli
