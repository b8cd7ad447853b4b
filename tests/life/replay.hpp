// SPDX-License-Identifier: MIT OR Apache-2.0
// Plays one story, and shortens it.
#pragma once

#include "tests/life/life_plan.hpp"
#include "tests/life/story.hpp"

namespace varve::test {

struct Replay {
  struct Failure {
    Rule rule = Rule::model;
    std::string message;  // with the details of each step, and the product's state
  };

  Story story;  // the steps that were taken, with their names and outcomes
  EventCounts tally;
  std::optional<Failure> failure;
  std::vector<std::string> narrative;
};

struct ReplayOptions {
  bool is_strict = false;       // a known failure breaks its rule
  std::string last_event = {};  // the life ends after the step in which this occurs
};

// Takes the story's steps in a new life, and ignores the outcomes that the story states. The life
// ends early at a broken rule, and at a known failure that its model cannot follow.
Replay replay(const LifePlan& plan, const Story& story, const ReplayOptions& options = {});

// Leaves out steps for as long as `is_kept` accepts the result, and returns the shortest replay.
// VARVE_LIFE_SHORTEN limits the number of steps that it takes in all.
Replay shorten(const LifePlan& plan, Replay longest, const ReplayOptions& options,
               const std::function<bool(const Replay&)>& is_kept);

// For example "rule 2 (a loss is reported)".
std::string title_of(Rule rule);

}  // namespace varve::test
