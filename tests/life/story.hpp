// SPDX-License-Identifier: MIT OR Apache-2.0
// A life as data: its steps by name, and what happened in each. docs/internals/lives.md describes
// the text form.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace varve::test {

// The damages, crashes and results of repairs in one part of a life, in order.
using StepOutcomes = std::vector<std::string>;

struct StoryStep {
  std::uint64_t source = 0;  // with the story's seed, it selects the step's random numbers
  std::string name;          // empty if the step is yet to be drawn by the weights
  StepOutcomes outcomes = {};
  bool operator==(const StoryStep&) const = default;
};

struct Story {
  std::vector<std::string> comments = {};  // whole lines, with their '#'
  std::string life;                        // LifePlan::name
  std::uint64_t seed = 0;
  bool uses_repair = false;
  bool is_scripted = false;             // its steps come from LifePlan::script
  std::vector<std::string> shows = {};  // the events that it is kept for
  std::vector<StoryStep> steps = {};
  StepOutcomes finish = {};
  bool operator==(const Story&) const = default;

  // The form that parse_stories() reads. It ends with a newline.
  std::string text() const;
};

// Parses any number of stories. Throws std::runtime_error, which names the line, if one is invalid.
std::vector<Story> parse_stories(const std::string& text);

}  // namespace varve::test
