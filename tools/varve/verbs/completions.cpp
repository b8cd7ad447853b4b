// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve completions`: completion scripts for shells.

#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "cli/exit_codes.hpp"
#include "cli/session.hpp"

namespace varve::cli {

namespace {

std::string verb_names() {
  std::string names;
  for (const Command* command : commands()) {
    names += (names.empty() ? "" : " ") + command->name;
  }
  return names;
}

std::string replace_all(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

// Text within single quotes of fish.
std::string in_fish_quotes(const std::string& text) {
  return replace_all(replace_all(text, "\\", "\\\\"), "'", "\\'");
}
// A description inside a zsh option spec: brackets and colons have a meaning there.
std::string in_zsh_spec(std::string text) {
  for (const char* special : {"\\", "[", "]", ":"}) {
    text = replace_all(std::move(text), special, std::string("\\") + special);
  }
  return base::within_single_quotes(text);
}

// What the first operand of a verb can be besides a file.
std::string operand_words(const Command& command) {
  if (command.name == "help") {
    return verb_names() + " exit-codes";
  }
  if (command.name == "man") {
    return verb_names();
  }
  return command.name == "completions" ? "bash zsh fish" : "";
}

bool names_a_file(const Option& option) {
  return lists_word("FILE DIR PATH PATH... STORE NEW COPY EARLIER", option.value_name);
}

// The options that are offered after a verb and one of its actions, or after any other word.
struct OfferedOptions {
  std::string action;
  std::string pattern;  // for a shell's `case` on those two words
  std::vector<Option> options;
};

std::vector<OfferedOptions> offered_options(const Command& command,
                                            std::span<const Format* const> formats) {
  std::vector<OfferedOptions> all;
  for (const std::string& action : split_words(command.actions)) {
    Command narrowed = command;
    narrowed.options = command.action_help(command, action).options;
    all.push_back({action, command.name + ':' + action, listed_options_of(narrowed, formats)});
  }
  all.push_back({"", command.name + ":*", listed_options_of(command, formats)});
  return all;
}

std::string fish_option(const Option& option, const std::string& condition) {
  std::string out = base::format("complete -c varve -n '{}' -l {}", condition, option.name);
  out += option.short_name != 0 ? base::format(" -s {}", option.short_name) : "";
  if (!option.value_name.empty()) {
    out += names_a_file(option) ? " -r" : " -x";
  }
  out += option.choices.empty() ? "" : base::format(" -a '{}'", option.choices);
  return out + base::format(" -d '{}'\n", in_fish_quotes(option.help));
}

std::string bash_values(const Command& command, const std::vector<Option>& options) {
  std::string out;
  for (const Option& option : options) {
    if (option.value_name.empty() || names_a_file(option)) {
      continue;
    }
    std::string pattern = command.name + ":--" + option.name;
    if (option.short_name != 0) {
      pattern += base::format("|{}:-{}", command.name, option.short_name);
    }
    const std::string reply =
        base::format("COMPREPLY=($(compgen -W '{}' -- \"$current\")); ", option.choices);
    out += base::format("        {}) {}return ;;\n", pattern, option.choices.empty() ? "" : reply);
  }
  return out;
}

std::string zsh_option(const Option& option) {
  std::string action;
  if (!option.value_name.empty()) {
    action = base::format(":{}:{}", in_zsh_spec(option.value_name),
                          !option.choices.empty() ? "(" + option.choices + ")"
                          : names_a_file(option)  ? "_files"
                                                  : " ");
  }
  const std::string body = base::format("[{}]{}", in_zsh_spec(option.help), action);
  const char* repeat = option.repeatable ? "*" : "";
  std::string out = base::format("          '{}--{}{}'", repeat, option.name, body);
  if (option.short_name != 0) {
    out += base::format(" \\\n          '{}-{}{}'", repeat, option.short_name, body);
  }
  return out;
}

std::string bash_completion(std::span<const Format* const> formats) {
  std::string values;
  std::string words;
  for (const Command* command : commands()) {
    const std::vector<Option> options = listed_options_of(*command, formats);
    values += bash_values(*command, options);
    if (!command->actions.empty()) {
      values += base::format(
          "        {0}:{0}) [[ $current = -* ]] || {{ COMPREPLY=($(compgen -W '{1}' -- "
          "\"$current\")); return; }} ;;\n",
          command->name, command->actions);
    }
    for (const OfferedOptions& offered : offered_options(*command, formats)) {
      std::string names;
      for (const Option& option : offered.options) {
        names += base::format("{}--{}", names.empty() ? "" : " ", option.name);
        names += option.short_name != 0 ? base::format(" -{}", option.short_name) : "";
      }
      words += base::format("        {}) options='{}'; words='{}' ;;\n", offered.pattern, names,
                            operand_words(*command));
    }
  }
  return base::format(R"(# bash completion for varve, printed by `varve completions bash`
_varve() {{
    local current=${{COMP_WORDS[COMP_CWORD]}} previous=${{COMP_WORDS[COMP_CWORD-1]}}
    local verb=${{COMP_WORDS[1]}} options='' words=''
    COMPREPLY=()
    if [ "$COMP_CWORD" -eq 1 ]; then
        COMPREPLY=($(compgen -W '{} --help --version' -- "$current"))
        return
    fi
    case "$verb:$previous" in
{}    esac
    case "$verb:${{COMP_WORDS[2]}}" in
{}    esac
    case "$current" in
        -*) COMPREPLY=($(compgen -W "$options" -- "$current")) ;;
        *)
            if [ -n "$words" ]; then
                COMPREPLY=($(compgen -W "$words" -- "$current"))
            else
                compopt -o filenames 2>/dev/null
                mapfile -t COMPREPLY < <(compgen -f -- "$current")
            fi ;;
    esac
}}
complete -F _varve varve
)",
                      verb_names(), values, words);
}

std::string zsh_completion(std::span<const Format* const> formats) {
  std::string verbs;
  std::string cases;
  for (const Command* command : commands()) {
    verbs += base::format("    '{}:{}'\n", command->name, in_zsh_spec(command->summary));
    for (const OfferedOptions& offered : offered_options(*command, formats)) {
      cases += base::format("      {})\n        _arguments \\\n", offered.pattern);
      for (const Option& option : offered.options) {
        cases += zsh_option(option) + " \\\n";
      }
      if (!command->actions.empty()) {
        cases += base::format("          '1:action:({})' \\\n", command->actions);
      }
      const std::string words = operand_words(*command);
      cases += words.empty() ? "          '*:file:_files' ;;\n"
                             : base::format("          '1:word:({})' ;;\n", words);
    }
  }
  return base::format(R"(#compdef varve
# zsh completion for varve, printed by `varve completions zsh`
_varve() {{
  local line state
  local -a verbs
  verbs=(
{})
  _arguments -C '1: :->verb' '*:: :->rest'
  case $state in
    verb) _describe 'verb' verbs ;;
    rest)
      case "${{line[1]}}:${{line[2]}}" in
{}      esac ;;
  esac
}}
_varve "$@"
)",
                      verbs, cases);
}

std::string fish_completion(std::span<const Format* const> formats) {
  std::string out =
      "# fish completion for varve, printed by `varve completions fish`\n"
      "function __varve_is; contains -- $argv (commandline -opc)[2]; end\n"
      "complete -c varve -n __fish_use_subcommand -l version -d 'version, libraries, CPU path'\n";
  for (const Command* command : commands()) {
    out += base::format("complete -c varve -f -n __fish_use_subcommand -a {} -d '{}'\n",
                        command->name, in_fish_quotes(command->summary));
    const std::string seen = "__varve_is " + command->name;
    if (!command->actions.empty()) {
      out += base::format("complete -c varve -f -n '__fish_prev_arg_in {}' -a '{}'\n",
                          command->name, command->actions);
    }
    if (const std::string words = operand_words(*command); !words.empty()) {
      out += base::format("complete -c varve -f -n '{}' -a '{}'\n", seen, words);
    }
    for (const OfferedOptions& offered : offered_options(*command, formats)) {
      std::string condition = seen;
      if (!offered.action.empty()) {
        condition += "; and __fish_seen_subcommand_from " + offered.action;
      } else if (!command->actions.empty()) {
        condition += "; and not __fish_seen_subcommand_from " + command->actions;
      }
      for (const Option& option : offered.options) {
        out += fish_option(option, condition);
      }
    }
  }
  return out;
}

Result<int> run_completions(Session& session, const std::string& shell) {
  const std::span<const Format* const> formats = session.context().formats;
  if (shell == "bash") {
    session.out().print(bash_completion(formats));
  } else if (shell == "zsh") {
    session.out().print(zsh_completion(formats));
  } else if (shell == "fish") {
    session.out().print(fish_completion(formats));
  } else {
    return session.conclude(
        usage_error(base::format("completions: unknown shell '{}'; use bash, zsh or fish", shell)));
  }
  return k_done;
}

const Registration k_completions({
    .name = "completions",
    .group = Group::other,
    .order = 2,
    .summary = "print a completion script for bash, zsh or fish",
    .description = "Prints a script that completes verbs, options, their values and file names.",
    .operands = {{"SHELL", "bash, zsh or fish"}},
    .examples = {{"completions bash > ~/.local/share/bash-completion/completions/varve",
                  "install for the current user"},
                 {"completions fish > ~/.config/fish/completions/varve.fish", "the same for fish"}},
    .run = run_completions,
});

}  // namespace

}  // namespace varve::cli
