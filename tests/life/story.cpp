// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/story.hpp"

#include <format>
#include <sstream>
#include <stdexcept>
#include <utility>

#include "base/format.hpp"
#include "tests/damage/field_path.hpp"

namespace varve::test {

namespace {

constexpr std::string_view k_outcomes_mark = ": ";
constexpr std::string_view k_outcome_separator = "; ";

// The parts before and after the first separator. Without one, the second part is empty.
std::pair<std::string, std::string> split_once(const std::string& text,
                                               std::string_view separator) {
  const std::size_t at = text.find(separator);
  if (at == std::string::npos) {
    return {text, {}};
  }
  return {text.substr(0, at), text.substr(at + separator.size())};
}

std::string story_line(const std::string& head, const StepOutcomes& outcomes) {
  return std::format("{}{}{}\n", head, outcomes.empty() ? "" : k_outcomes_mark,
                     base::join(outcomes, k_outcome_separator));
}

StepOutcomes parse_outcomes(std::string text) {
  StepOutcomes outcomes;
  while (!text.empty()) {
    auto [first, rest] = split_once(text, k_outcome_separator);
    outcomes.push_back(std::move(first));
    text = std::move(rest);
  }
  return outcomes;
}

// Returns false if the line is invalid.
bool add_story_line(Story& story, const std::string& line) {
  const auto [word, rest] = split_once(line, " ");
  if (word == "seed" && parse_number(rest)) {
    story.seed = *parse_number(rest);
  } else if (word == "operator" && (rest == "repair" || rest == "verify")) {
    story.uses_repair = rest == "repair";
  } else if (line == "scripted") {
    story.is_scripted = true;
  } else if (word == "shows" && !rest.empty()) {
    story.shows.push_back(rest);
  } else if (line == "finish" || word == "finish:") {
    story.finish = parse_outcomes(rest);
  } else if (parse_number(word) && !rest.empty()) {
    const auto [name, outcomes] = split_once(rest, k_outcomes_mark);
    story.steps.push_back({*parse_number(word), name, parse_outcomes(outcomes)});
  } else {
    return false;
  }
  return true;
}

}  // namespace

std::string Story::text() const {
  std::string out;
  for (const std::string& comment : comments) {
    out += comment + '\n';
  }
  out += std::format("life {}\nseed {}\noperator {}\n{}", life, seed,
                     uses_repair ? "repair" : "verify", is_scripted ? "scripted\n" : "");
  for (const std::string& event : shows) {
    out += "shows " + event + '\n';
  }
  for (const StoryStep& step : steps) {
    out += story_line(std::format("{} {}", step.source, step.name), step.outcomes);
  }
  return out + story_line("finish", finish);
}

std::vector<Story> parse_stories(const std::string& text) {
  std::vector<Story> stories;
  std::vector<std::string> comments;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines >> std::ws, line);) {
    if (line.starts_with('#')) {
      comments.push_back(line);
    } else if (const auto [word, name] = split_once(line, " "); word == "life") {
      stories.push_back({.comments = std::exchange(comments, {}), .life = name});
    } else if (stories.empty() || !add_story_line(stories.back(), line)) {
      throw std::runtime_error("not a line of a story: " + line);
    }
  }
  return stories;
}

}  // namespace varve::test
