// SPDX-License-Identifier: MIT OR Apache-2.0
// Help texts from the command table. Each begins with examples.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cli/command.hpp"
#include "terminal/style.hpp"

namespace varve::cli {

enum class HelpDetail : std::uint8_t { ordinary, all };
// `varve --help` and `varve --help-all`
std::string program_help(std::span<const Format* const> formats, HelpDetail detail,
                         const terminal::Style& style, std::size_t width);
// `varve VERB --help` and `varve VERB --help-all`
std::string command_help(const Command& command, std::span<const Format* const> formats,
                         HelpDetail detail, const terminal::Style& style, std::size_t width);
// `varve help exit-codes`
std::string exit_code_help(const terminal::Style& style, std::size_t width);
// `varve --version`
std::string version_text(std::span<const Format* const> formats);

// "varve verify [OPTIONS] STORE..."
std::string usage_line(const Command& command);
// "-o, --output FILE"
std::string option_heading(const Option& option);
// The help of an option with its choices.
std::string option_text(const Option& option);

struct HelpSection {
  std::string title;
  std::vector<const Command*> commands;
  bool is_low_level = false;  // only --help-all lists it
};
// Every command once, under the task that it serves most.
std::vector<HelpSection> help_sections();
// What the program is for, in one paragraph.
std::string program_description();

// The paragraphs about a verb: its description, why it has no dry run, and its page in the manual.
std::string full_description(const Command& command);

}  // namespace varve::cli
