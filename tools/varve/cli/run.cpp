// SPDX-License-Identifier: MIT OR Apache-2.0
// From the command line to a verb and back to an exit code.

#include <algorithm>
#include <exception>
#include <new>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/help.hpp"
#include "cli/interrupt.hpp"
#include "cli/parse.hpp"
#include "cli/products.hpp"
#include "cli/read_progress.hpp"
#include "cli/remote_session.hpp"
#include "cli/session.hpp"
#include "encoders/report_json.hpp"

namespace varve::cli {

namespace {

const Command k_no_verb{};

// A verdict on what somebody stopped reading is of no interest to them. That something was not
// done, or could not be, is.
bool matters_unread(const Session& session, int code) {
  return code >= k_usage || session.command().group == Group::write;
}

// Ends a run: what could not be written decides, then the verb's own code.
int finish(Session& session, int code) {
  const auto written = session.out().finish();
  if (!written) {
    if (code != k_system_error) {  // else the verb has told it
      session.message(written.error().text());
    }
    code = k_system_error;
  } else if (session.out().closed_by_reader() && !matters_unread(session, code)) {
    code = k_done;
  }
  session.err().flush();
  return code;
}

// A command line that names no verb that could run. There is no session yet.
int refuse(const Context& context, const std::vector<std::string>& words, Error error) {
  error.message = without_secrets(std::move(error.message), words);
  Arguments arguments;
  if (std::find(words.begin(), words.end(), "--json") != words.end()) {
    arguments.options["json"] = {"1"};
  }
  Session session(context, k_no_verb, std::move(arguments));
  return finish(session, session.conclude(std::unexpected(std::move(error))));
}

int refuse(const Context& context, const std::vector<std::string>& words, std::string message) {
  return refuse(context, words, usage_error(std::move(message)).error());
}

// The verb that other tools call `word`, or else the one that it may misspell; empty if none.
std::string verb_meant_by(const std::string& word) {
  constexpr std::pair<const char*, const char*> k_synonyms[] = {
      {"dump list ls print read show", "cat"},
      {"tail watch", "follow"},
      {"query select", "sql"},
      {"create new", "init"}};
  for (const auto& [words, verb] : k_synonyms) {
    if (lists_word(words, word)) {
      return verb;
    }
  }
  const Command* const nearest = nearest_command(word);
  return nearest != nullptr ? nearest->name : std::string();
}

std::string unknown_verb(const std::string& word) {
  std::string message = base::format("unknown verb '{}'", word);
  if (lists_word("check fsck validate test", word)) {
    message += "; `varve verify STORE` checks a store";
  } else if (lists_word("fix rescue", word)) {
    message += "; `varve verify STORE` says what is wrong, and `varve repair STORE` repairs it";
  } else if (const std::string meant = verb_meant_by(word); !meant.empty()) {
    message += base::format("; did you mean `varve {}`?", meant);
  }
  return message + " (`varve --help` lists the verbs)";
}

// --help or --version. Without any word, the help is a complaint.
int describe_program(const Context& context, const std::string& word) {
  Session session(context, k_no_verb, {});
  const HelpDetail detail = word == "--help-all" ? HelpDetail::all : HelpDetail::ordinary;
  (word.empty() ? session.err() : session.out())
      .print(lists_word("--version -V", word)
                 ? version_text(context.formats)
                 : program_help(context.formats, detail, session.style(), session.width()));
  return finish(session, word.empty() ? k_usage : k_done);
}

int describe_verb(Session& session) {
  const Command& verb = session.command();
  const std::vector<std::string>& operands = session.arguments().operands;
  const bool names_action = !operands.empty() && lists_word(verb.actions, operands.front());
  const HelpDetail detail = session.has("help-all") ? HelpDetail::all : HelpDetail::ordinary;
  session.out().print(command_help(names_action ? verb.action_help(verb, operands.front()) : verb,
                                   session.context().formats, detail, session.style(),
                                   session.width()));
  return finish(session, k_done);
}

int dispatch(const Context& context, const std::vector<std::string>& words) {
  const std::string first = words.empty() ? "" : words.front();
  if (words.empty() || lists_word("--help --help-all -h --version -V", first)) {
    return describe_program(context, first);
  }
  if (first.starts_with('-')) {
    return refuse(context, words, base::format("put the verb before {}", first));
  }
  if (const auto built = refuse_missing_command(first); !built) {
    return refuse(context, words, built.error());
  }
  const Command* command = find_command(first);
  if (command == nullptr) {
    return refuse(context, words, unknown_verb(first));
  }
  auto arguments = parse(*command, context.formats, {words.begin() + 1, words.end()});
  if (!arguments) {
    return refuse(context, words, command->name + ": " + arguments.error().message);
  }
  if (command->group != Group::write) {
    hide_queries(*arguments);
  }
  Session session(context, *command, *std::move(arguments));
  if (session.has("help") || session.has("help-all")) {
    return describe_verb(session);
  }
  const serve::PauseObserver pauses = show_pauses(session);
  ReadProgress progress(session);
  const std::vector<std::string>& operands = session.arguments().operands;
  const std::string path = operands.empty() ? "" : operands.front();
  const int code = session.conclude(command->run(session, path), path);
  if (code < k_usage) {
    progress.complete();
  }
  return finish(session, code);
}

int confess(const Context& context, const char* what) {
  terminal::OutputStream err(context.error);
  err.print(
      base::format("varve: this is a bug in varve: {}\nvarve: please report it with this message "
                   "and the command that you ran\n",
                   what));
  return k_bug;
}

}  // namespace

int run(const Context& context, const std::vector<std::string>& arguments) noexcept {
  try {
    return dispatch(context, arguments);
  } catch (const std::bad_alloc&) {
    terminal::OutputStream err(context.error);
    err.print(k_out_of_memory);
    return k_system_error;
  } catch (const std::exception& error) {
    return confess(context, error.what());
  }
}

}  // namespace varve::cli
