// SPDX-License-Identifier: MIT OR Apache-2.0
// `--help` is short, and every other description of a command is complete.
#include <gmock/gmock.h>

#include <regex>
#include <set>

#include "cli/command.hpp"
#include "cli/ordinary_options.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

std::set<std::string> matched_names(const std::string& text, const char* pattern) {
  const std::regex expression(pattern);
  return {std::sregex_token_iterator(text.begin(), text.end(), expression, 1),
          std::sregex_token_iterator()};
}

// The options that a help text describes.
std::set<std::string> described_options(std::vector<std::string> words, const char* option) {
  words.emplace_back(option);
  const RunResult help = run_real(words);
  EXPECT_EQ(help.exit_code, 0);
  return matched_names(help.out, R"(\n {2,6}(?:-\w, )?--([\w-]+))");
}

void check_short_help(const cli::Command& command) {
  SCOPED_TRACE(command.name);
  const std::vector<std::string> words = cli::split_words(command.name);
  const std::set<std::string> shown = described_options(words, "--help");
  const std::set<std::string> all = described_options(words, "--help-all");
  EXPECT_THAT(shown, testing::Not(testing::IsEmpty()));
  EXPECT_THAT(shown, testing::IsSubsetOf(all));
  if (shown != all) {
    EXPECT_LE(shown.size() + 2, cli::k_max_help_options) << "with --help and --help-all";
    EXPECT_THAT(cli::ordinary_options_of(command.name), testing::UnorderedElementsAreArray(shown));
  } else {
    EXPECT_LE(shown.size(), cli::k_max_help_options);
  }
  for (const cli::Example& example : command.examples) {
    EXPECT_THAT(matched_names(example.arguments, R"( --([\w-]+))"), testing::IsSubsetOf(shown));
  }
}

TEST(Help, ShowsFewOptionsAndThoseOfItsExamples) {
  for (const cli::Command* command : cli::commands()) {
    check_short_help(*command);
    for (const std::string& action : cli::split_words(command->actions)) {
      check_short_help(command->action_help(*command, action));
    }
  }
}

TEST(Help, AllHasEveryOptionAndSoDoTheManPagesAndCompletions) {
  const std::string completions = run_real({"completions", "bash"}).out;
  for (const cli::Command* command : cli::commands()) {
    const std::set<std::string> all = described_options({command->name}, "--help-all");
    std::string page = run_real({"man", command->name}).out;
    std::erase(page, '\\');
    for (const cli::Option& option : cli::listed_options_of(*command, formats())) {
      SCOPED_TRACE(command->name + " --" + option.name);
      EXPECT_TRUE(all.contains(option.name));
      EXPECT_TRUE(page.contains("--" + option.name));
      EXPECT_TRUE(completions.contains("--" + option.name));
    }
  }
}

TEST(Help, BeginsWithTheOrdinaryOptionsAndNamesTheRest) {
  EXPECT_THAT(run_real({"export", "--help"}).out,
              testing::ContainsRegex("Options\n  -o, --output .*`varve export --help-all` lists"));
}

}  // namespace
}  // namespace varve::test
