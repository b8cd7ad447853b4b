// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve man`: man pages.

#include <algorithm>
#include <cctype>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/help.hpp"
#include "cli/products.hpp"
#include "cli/session.hpp"
#include "model/missing_product.hpp"

namespace varve::cli {

namespace {

// Text for a roff line: backslashes and hyphens as themselves, quotes not taken for those around an
// argument, no line that begins with a control character.
std::string roff(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (out.empty() && (c == '.' || c == '\'')) {
      out += "\\&";
    }
    out += c == '\\' ? "\\e" : c == '-' ? "\\-" : c == '"' ? "\\(dq" : std::string(1, c);
  }
  return out;
}

std::string upper(std::string text) {
  std::transform(text.begin(), text.end(), text.begin(),
                 [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  return text;
}

std::string heading(const std::string& name) {
  return base::format(".TH {} 1 \"\" \"varve {}\" \"varve\"\n", upper(roff(name)), version());
}

std::string roff_paragraphs(const std::string& text) {
  std::string out;
  std::size_t from = 0;
  while (from < text.size()) {
    const std::size_t end = std::min(text.find("\n\n", from), text.size());
    out += ".PP\n" + roff(text.substr(from, end - from)) + '\n';
    from = end + 2;
  }
  return out;
}

std::string tagged(const std::string& tag, const std::string& text) {
  return base::format(".TP\n.B {}\n{}\n", roff(tag), roff(text));
}

std::string trimmed(std::string text) {
  return text.erase(0, std::min(text.find_first_not_of(' '), text.size()));
}

std::string exit_status() {
  std::string out = ".SH EXIT STATUS\n";
  for (const ExitCode& row : exit_codes()) {
    out += tagged(std::to_string(row.code), std::string(row.meaning));
  }
  return out;
}

std::string examples_section(std::span<const Example> examples) {
  std::string out = examples.empty() ? "" : ".SH EXAMPLES\n";
  for (const Example& example : examples) {
    out += base::format(".TP\n.B varve {}\n{}\n", roff(example.arguments), roff(example.says));
  }
  return out;
}

std::string program_man_page(std::span<const Format* const> formats) {
  std::string out = heading("varve");
  out += ".SH NAME\nvarve \\- verify, read, recover and write append\\-only stores\n";
  out += ".SH SYNOPSIS\n.B varve\n.I VERB\n[\\fIOPTIONS\\fR] \\fISTORE\\fR...\n";
  out += ".SH DESCRIPTION\n" +
         roff_paragraphs(program_description() +
                         " Standard output carries data; everything else goes to standard error.");
  for (const HelpSection& section : help_sections()) {
    out += base::format(".SH {}\n", upper(section.title));
    for (const Command* command : section.commands) {
      out += base::format(".TP\n.BR varve\\-{} (1)\n{}\n", roff(command->name),
                          roff(command->summary));
    }
  }
  if (!formats.empty()) {
    out += ".SH FORMATS\n";
    for (const Format* format : formats) {
      if (model::is_built(*format)) {
        out += tagged(std::string(format->name()), std::string(format->summary()));
      }
    }
  }
  out += ".SH ENVIRONMENT\n" + tagged("NO_COLOR", "if set, disables colour in text output");
  return out + exit_status();
}

std::string command_man_page(const Command& command, std::span<const Format* const> formats) {
  const std::string name = "varve-" + command.name;
  std::string out = heading(name);
  out += base::format(".SH NAME\n{} \\- {}\n", roff(name), roff(command.summary));
  out += base::format(".SH SYNOPSIS\n.B {}\n", roff(usage_line(command)));
  out += ".SH DESCRIPTION\n" + roff_paragraphs(full_description(command));
  for (const Operand& operand : command.operands) {
    out += tagged(operand.name, operand.help);
  }
  out += ".SH OPTIONS\n";
  for (const Option& option : listed_options_of(command, formats)) {
    out += tagged(trimmed(option_heading(option)), option_text(option));
  }
  out += examples_section(examples_of(command, formats)) + exit_status();
  return out + ".SH SEE ALSO\n.BR varve (1)\n" +
         roff_paragraphs(
             "The manual is in share/doc/varve/docs under the prefix of the installation.");
}

Result<int> run_man(Session& session, const std::string& verb) {
  const std::span<const Format* const> formats = session.context().formats;
  if (session.arguments().operands.empty()) {
    session.out().print(program_man_page(formats));
    return k_done;
  }
  VARVE_TRY(refuse_missing_command(verb));
  const Command* command = find_command(verb);
  if (command == nullptr) {
    return session.conclude(usage_error(base::format("man: unknown verb '{}'", verb)));
  }
  session.out().print(command_man_page(*command, formats));
  return k_done;
}

const Registration k_man({
    .name = "man",
    .group = Group::other,
    .order = 3,
    .summary = "print a man page",
    .description = "Prints varve(1), or the page of a verb, as roff.",
    .operands = {{"VERB", "a verb; omit it for the main page", true}},
    .examples = {{"man verify | man -l -", "read a page"},
                 {"man cat > varve-cat.1", "write one to a file"}},
    .run = run_man,
});

}  // namespace

}  // namespace varve::cli
