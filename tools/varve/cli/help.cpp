// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/help.hpp"

#include <algorithm>

#include <filesystem>
#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/ordinary_options.hpp"
#include "cli/products.hpp"
#include "model/missing_product.hpp"
#include "terminal/stream.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

using terminal::Style;
using terminal::Table;

std::string example_lines(std::span<const Example> examples, const Style& style,
                          std::size_t width) {
  std::size_t widest = 0;
  for (const Example& example : examples) {
    widest = std::max(widest, example.arguments.size());
  }
  std::string out;
  for (const Example& example : examples) {
    out += base::format("  varve {:{}}  {}\n", example.arguments, widest,
                        style.dim("# " + example.says));
  }
  if (style.colour()) {  // fitted() finds comments in plain text only
    const std::string plain = example_lines(examples, Style(false), terminal::k_pipe_width);
    const std::string narrow = terminal::fitted(plain, width);
    return narrow == plain ? out : narrow;
  }
  return terminal::fitted(out, width);
}

std::string paragraphs(const std::string& text, std::size_t width) {
  std::string out;
  std::size_t from = 0;
  while (from < text.size()) {
    const std::size_t end = std::min(text.find("\n\n", from), text.size());
    out += terminal::wrap_words(text.substr(from, end - from), width, 0) + "\n\n";
    from = end + 2;
  }
  return out;
}

// Those that this program can run, with a store that it can make.
std::vector<Example> first_steps(std::span<const Format* const> formats) {
  const auto missing = model::missing_products(formats);
  const auto has = [&](std::string_view product) {
    return std::ranges::count(missing, product) == 0;
  };
  std::vector<Example> steps;
  if (has("feed")) {
    steps.push_back({"feed URL --table posts -o app.db", "keep Bluesky's posts in a database"});
  }
  if (has("queue")) {
    steps.push_back({"init --as queue jobs", "create a job queue"});
  }
  if (has("log")) {
    steps.push_back({"init --as log outbox", "create a log"});
  }
  const std::string store = has("queue") ? "jobs" : "STORE";
  if (find_command("serve") != nullptr) {
    steps.push_back({"serve " + store, "look at any store in a browser"});
  }
  steps.push_back({"verify " + store, "check it"});
  steps.push_back({"backup " + store + " --into backups", "back it up, even while it is in use"});
  steps.push_back({"repair " + store + " --backups backups", "repair it"});
  return steps;
}

// Found from the program's own path, because an installation can be moved.
std::string manual_paragraph() {
  std::error_code ignored;
  const auto prefix =
      std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path().parent_path();
  const auto manual = prefix / "share/doc/varve/docs";
  return base::format("The manual is in {}; it begins with README.md.",
                      std::filesystem::exists(manual / "README.md", ignored)
                          ? terminal::printable(manual.string())
                          : "docs/ of Varve's sources");
}

std::string all_options_text(std::span<const Option> options, const Style& style,
                             std::size_t width) {
  Table own(2);
  Table offered(2);
  Table rare(2);
  for (const Option& option : options) {
    Table& table = option.from_formats ? offered : option.rare ? rare : own;
    table.add({option_heading(option), option_text(option)});
  }
  std::string out = style.bold("Options") + '\n' + own.text(width, 2);
  if (!offered.empty()) {
    out += '\n' + style.bold("Format-specific options") + '\n' + offered.text(width, 2);
  }
  return out + '\n' + style.bold("Less common options") + '\n' + rare.text(width, 2);
}

std::string ordinary_options_text(const Command& command, std::span<const Option> options,
                                  const Style& style, std::size_t width) {
  Table table(2);
  for (const std::string& name : ordinary_options_of(command.name)) {
    // A program with other formats has other options.
    if (const auto option = std::ranges::find(options, name, &Option::name);
        option != options.end()) {
      table.add({option_heading(*option), option_text(*option)});
    }
  }
  return style.bold("Options") + '\n' + table.text(width, 2) + '\n' +
         terminal::wrap_words(base::format("`varve {} --help-all` lists all {} options.",
                                           command.name, options.size()),
                              width, 0) +
         '\n';
}

}  // namespace

std::string full_description(const Command& command) {
  std::string text = command.description;
  if (!command.no_dry_run.empty()) {
    text += base::format("\n\nThere is no dry run: {}.", command.no_dry_run);
  }
  return command.page.empty() ? text : base::format("{}\n\nSee {}.", text, command.page);
}

std::vector<HelpSection> help_sections() {
  struct Task {
    const char* title;
    const char* names;
    bool is_low_level = false;
  };
  constexpr Task k_tasks[] = {
      {"Keep and query a Bluesky feed", "feed record sql export index serve mirror"},
      {"Run a job queue", "job"},
      {"Write and read a log or a document", "init append cat follow get state compact"},
      {"Check and repair", "info verify repair gaps backup"},
      {"Work with a format's parts", "plan seal convert", true},
      {"Repair by hand", "restore recover salvage", true},
      {"Inspect in detail", "stats map explain diff torture", true}};
  std::vector<HelpSection> sections;
  std::vector<const Command*> others(commands().begin(), commands().end());
  for (const auto& [title, names, is_low_level] : k_tasks) {
    sections.push_back({title, {}, is_low_level});
    for (const std::string& name : split_words(names)) {
      if (const Command* const command = find_command(name); std::erase(others, command) != 0) {
        sections.back().commands.push_back(command);
      }
    }
  }
  sections.push_back({"About varve", std::move(others), true});
  std::erase_if(sections, [](const HelpSection& section) { return section.commands.empty(); });
  return sections;
}

std::string program_description() {
  return "Varve keeps a Bluesky feed, a job queue, a log or a document in ordinary files, without "
         "a database server. Varve verifies, backs up and repairs all of these stores. "
         "VERB is one of the commands below; most "
         "of them work on every kind of store. A STORE is a file or a directory, whose format is "
         "detected from its content. Commands that read a store never modify or lock it.";
}

std::string usage_line(const Command& command) {
  std::string line = "varve " + command.name + " [OPTIONS]";
  for (const Operand& operand : command.operands) {
    const std::string name = operand.name + (operand.repeats ? "..." : "");
    line += operand.optional ? " [" + name + "]" : " " + name;
  }
  return line;
}

std::string option_heading(const Option& option) {
  std::string text = option.short_name != 0 ? base::format("-{}, ", option.short_name) : "    ";
  text += "--" + option.name;
  return option.value_name.empty() ? text : text + ' ' + option.value_name;
}

std::string option_text(const Option& option) {
  std::string text = option.help;
  if (!option.choices.empty()) {
    text += base::format(" [{}]", base::join(split_words(option.choices), "|"));
  }
  if (option.repeatable) {
    text += " (may be repeated)";
  }
  return text;
}

std::string program_help(std::span<const Format* const> formats, HelpDetail detail,
                         const Style& style, std::size_t width) {
  std::string out = example_lines(first_steps(formats), style, width);
  out += "\nvarve VERB [OPTIONS] STORE...\n\n";
  out += paragraphs(program_description(), width);
  for (const HelpSection& section : help_sections()) {
    if (section.is_low_level && detail == HelpDetail::ordinary) {
      continue;
    }
    Table verbs(2);
    for (const Command* command : section.commands) {
      verbs.add({command->name, command->summary});
    }
    out += style.bold(section.title) + '\n' + verbs.text(width, 2) + '\n';
  }
  if (!formats.empty()) {
    Table table(2);
    for (const Format* format : formats) {
      if (model::is_built(*format)) {
        table.add({std::string(format->name()), std::string(format->summary())});
      }
    }
    out += style.bold("Formats") + '\n' + table.text(width, 2) + '\n';
  }
  if (const std::string missing = missing_products_text(formats); !missing.empty()) {
    out += "Some commands and formats are absent, because " + missing + ".\n";
  }
  if (detail == HelpDetail::ordinary) {
    out += "`varve --help-all` also lists the low-level commands.\n";
  }
  out += "`varve VERB --help` describes a command; `varve help exit-codes` lists the exit codes.\n";
  return terminal::fitted(out + manual_paragraph() + '\n', width);
}

std::string command_help(const Command& command, std::span<const Format* const> formats,
                         HelpDetail detail, const Style& style, std::size_t width) {
  std::string out = example_lines(examples_of(command, formats), style, width);
  out += (out.empty() ? "" : "\n") + usage_line(command) + "\n\n";
  out += paragraphs(full_description(command) + "\n\n" + manual_paragraph(), width);
  Table operands(2);
  for (const Operand& operand : command.operands) {
    if (!operand.help.empty()) {
      operands.add({operand.name, operand.help});
    }
  }
  if (!operands.empty()) {
    out += operands.text(width, 2) + '\n';
  }
  const std::vector<Option> options = listed_options_of(command, formats);
  if (detail == HelpDetail::all || options.size() <= k_max_help_options) {
    return out + all_options_text(options, style, width);
  }
  return out + ordinary_options_text(command, options, style, width);
}

std::string exit_code_help(const Style& style, std::size_t width) {
  Table table({Table::Align::right, Table::Align::left});
  for (const ExitCode& row : exit_codes()) {
    table.add({std::to_string(row.code), std::string(row.meaning)});
  }
  std::string out = style.bold("Exit codes, the same for every verb") + '\n' + table.text(width, 2);
  out += '\n' + terminal::wrap_words(
                    "With several stores, the exit code is the first of 70, 74, 77, 66, 73, 75 and "
                    "64 that occurred; otherwise 2 takes precedence over 3, then 1, then 0. A "
                    "closed output pipe (`| head`) gives 0, except for codes from 64 up and verbs "
                    "that write.",
                    width, 0);
  return out + '\n';
}

std::string version_text(std::span<const Format* const> formats) {
  std::string out = base::format("varve {}\nformats:", version());
  for (const Format* format : formats) {
    if (model::is_built(*format)) {
      out += ' ';
      out += format->name();
    }
  }
  return out + '\n' + version_details();
}

}  // namespace varve::cli
