// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/parse.hpp"
#include "base/format.hpp"
#include "cli/products.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>

namespace varve::cli {

namespace {

std::unexpected<Error> command_usage(const Command& command, const std::string& message) {
  return usage_error(base::format("{} (see `varve {} --help`)", message, command.name));
}

std::string names_of(const Option& option) {
  std::string names = "--" + option.name;
  if (option.short_name != 0) {
    names = base::format("-{},{}", option.short_name, names);
  }
  return names;
}

// CLI11 takes an operand in brackets for a list: [a,b] would be the stores a and b, and [a] another
// store than the one meant. A zero byte, which no argument can hold, keeps the word whole.
std::string guarded(std::string word) {
  if (word.starts_with('[') && word.ends_with(']')) {
    word += '\0';
  }
  return word;
}
void unguard(std::vector<std::string>& words) {
  for (std::string& word : words) {
    if (word.ends_with('\0')) {
      word.pop_back();
    }
  }
}

// `--output=` with nothing behind it, as a script with an unset variable gives it: CLI11 would take
// the next word, which may be the store.
const std::string* option_without_value(const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (word == "--") {
      break;
    }
    if (word.starts_with("--") && word.find('=') == word.size() - 1) {
      return &word;
    }
  }
  return nullptr;
}

std::string unknown_option(const Command& command, const std::string& word,
                           std::span<const Option> options) {
  if (word == "--dry-run") {
    return "there is no --dry-run: " +
           (command.no_dry_run.empty() ? "this command changes no store" : command.no_dry_run);
  }
  std::string name = word.substr(0, word.find('='));
  name.erase(0, name.find_first_not_of('-'));
  constexpr std::pair<const char*, const char*> k_synonyms[] = {
      {"port host bind address", "listen"}, {"n head lines", "limit"}, {"seq", "from"}};
  const Option* nearest = nearest_option(name, options);
  for (const auto& [words, meant] : k_synonyms) {
    if (nearest == nullptr && lists_word(words, name)) {
      nearest = nearest_option(meant, options);
    }
  }
  return base::format("unknown option {}{}", word,
                      nearest != nullptr ? "; did you mean --" + nearest->name + '?' : "");
}

Result<void> check_operands(const Command& command, const std::vector<std::string>& operands) {
  std::size_t least = 0;
  bool unlimited = false;
  for (const Operand& operand : command.operands) {
    least += operand.optional ? 0 : 1;
    unlimited = unlimited || operand.repeats;
  }
  if (operands.empty() && !command.actions.empty()) {
    return command_usage(command, base::format("ACTION is missing; use one of {}",
                                               base::join(split_words(command.actions), ", ")));
  }
  if (operands.size() < least) {
    return command_usage(command,
                         base::format("{} is missing", command.operands[operands.size()].name));
  }
  if (!unlimited && operands.size() > command.operands.size()) {
    const std::string& extra = operands[command.operands.size()];
    const bool has_output = std::ranges::any_of(
        command.options, [](const Option& option) { return option.short_name == 'o'; });
    return command_usage(command,
                         base::format("unexpected argument '{}'{}", extra,
                                      has_output ? "; did you mean -o " + extra + '?' : ""));
  }
  for (std::size_t i = 0; i < operands.size(); ++i) {
    const Operand& operand = command.operands[std::min(i, command.operands.size() - 1)];
    if (operands[i].empty() && !operand.optional) {
      return command_usage(command, base::format("{} is empty", operand.name));
    }
  }
  return {};
}

Result<void> check_values(const Command& command, const Option& option,
                          const std::vector<std::string>& values) {
  if (values.size() > 1 && !option.repeatable && !option.value_name.empty()) {
    return command_usage(command, base::format("--{} is given twice", option.name));
  }
  for (const std::string& value : values) {
    // As a script with an unset variable gives it.
    if (value.empty() && !option.filters) {
      return command_usage(command, base::format("--{} requires a value", option.name));
    }
    if (value == "-" && lists_word(k_output_options, option.name) &&
        option.name != command.stdout_option) {
      return command_usage(
          command, base::format("--{} cannot be standard output; give a path, or ./- for that name",
                                option.name));
    }
    if (!option.choices.empty() && !lists_word(option.choices, value)) {
      const bool means_output = option.name == "format" && command.name == "export";
      return command_usage(
          command, base::format("--{} '{}': expected one of: {}{}", option.name, value,
                                base::join(split_words(option.choices), ", "),
                                means_output ? "; --to selects the form of the output" : ""));
    }
  }
  return {};
}

}  // namespace

Result<Arguments> parse(const Command& command, std::span<const Format* const> formats,
                        const std::vector<std::string>& words) {
  const std::vector<Option> options = options_of(command, formats);
  CLI::App app;
  app.set_help_flag();
  Arguments arguments;
  std::vector<std::vector<std::string>> values(options.size());
  std::vector<int> counts(options.size(), 0);
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (options[i].value_name.empty()) {
      app.add_flag(names_of(options[i]), counts[i]);
    } else {
      app.add_option(names_of(options[i]), values[i])
          ->expected(1)
          ->allow_extra_args(false)
          ->take_all();
    }
  }
  app.add_option("operands", arguments.operands);
  if (const std::string* word = option_without_value(words)) {
    return command_usage(command, base::format("{} requires a value", *word));
  }
  try {
    std::vector<std::string> reversed(words.size());  // as CLI11 wants them
    std::transform(words.rbegin(), words.rend(), reversed.begin(), guarded);
    app.parse(std::move(reversed));
  } catch (const CLI::ExtrasError&) {
    const std::string missing = missing_products_text(formats);
    return command_usage(
        command,
        unknown_option(command, app.remaining().front(), options) +
            (missing.empty() ? "" : "; " + missing + ", whose formats have further options"));
  } catch (const CLI::ParseError& error) {
    return command_usage(command, error.what());
  }
  unguard(arguments.operands);
  for (std::size_t i = 0; i < options.size(); ++i) {
    unguard(values[i]);
    if (counts[i] > 0) {
      values[i] = {"1"};
    }
    VARVE_TRY(check_values(command, options[i], values[i]));
    if (!values[i].empty()) {
      arguments.options[options[i].name] = std::move(values[i]);
    }
  }
  if (!arguments.has("help") && !arguments.has("help-all")) {
    VARVE_TRY(check_operands(command, arguments.operands));
  }
  return arguments;
}

}  // namespace varve::cli
