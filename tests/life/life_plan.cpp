// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/life_plan.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <format>
#include <print>

#include "exports/export_parquet.hpp"
#include "tests/from_environment.hpp"
#include "tests/life/exceptions.hpp"
#include "tests/life/replay.hpp"
#include "tests/support.hpp"

namespace varve::test {

namespace {

// The suite runs one in so many of the lives of a full run.
constexpr std::uint64_t k_suite_divisor = 4;

std::map<std::string, LifePlan>& registered_plans() {
  static std::map<std::string, LifePlan> plans;
  return plans;
}

std::uint64_t count_lives(const LifePlan& plan) {
  if (const std::uint64_t steps = from_environment("VARVE_LIFE_STEPS", 0); steps != 0) {
    return (steps + plan.steps - 1) / plan.steps;
  }
  const bool runs_all = from_environment("VARVE_TEST_FULL", 0) != 0 || !plan.script.empty();
  const std::uint64_t usual =
      runs_all ? plan.seeds : std::max<std::uint64_t>(1, plan.seeds / k_suite_divisor);
  return from_environment("VARVE_LIFE_SEEDS", small_run() ? scaled(plan.seeds) : usual);
}

Story story_of_seed(const LifePlan& plan, std::uint64_t seed) {
  Story story{.life = plan.name,
              .seed = seed,
              .uses_repair = from_environment("VARVE_LIFE_REPAIR", seed % 3) != 0,
              .is_scripted = !plan.script.empty()};
  const std::uint64_t length = story.is_scripted ? plan.script.size() : plan.steps;
  for (std::uint64_t index = 0; index < length; ++index) {
    story.steps.push_back({index, story.is_scripted ? plan.script[index] : ""});
  }
  return story;
}

// The lives of one plan, and their common tally.
class LifeSeries {
 public:
  explicit LifeSeries(const LifePlan& plan) : plan_(plan) {
    options_.is_strict = from_environment("VARVE_LIFE_STRICT", 0) != 0;
    if (const char* const event = std::getenv("VARVE_LIFE_FIND")) {
      wanted_event_ = event;
    }
  }

  void run(std::uint64_t seed) {
    const Replay life = replay(plan_, story_of_seed(plan_, seed), options_);
    for (const auto& [event, count] : life.tally) {
      tally_[event] += count;
      first_seeds_.try_emplace(event, seed);
    }
    if (life.failure) {
      ++failures_;
      report_failure(life);
    } else if (life.tally.contains(wanted_event_)) {
      print_story_of(std::exchange(wanted_event_, {}), life);
    }
  }
  std::uint64_t failures() const { return failures_; }

  void print_tally() {
    std::string events;
    std::string exceptions;
    for (const auto& [event, count] : tally_) {
      if (event.starts_with(k_limit_prefix) || event.starts_with(k_known_failure_prefix)) {
        exceptions += std::format("{}: {}, first in seed {}\n", event, count, first_seeds_[event]);
      } else if (!event.contains(" during ")) {
        events += std::format("{} {}; ", event, count);
      }
    }
    std::print("{}\n{}{} steps, {} damages, {} failing seeds\n", events, exceptions,
               tally_["steps"], tally_["damages"], failures_);
  }

  void expect_planned_events() const {
    std::vector<std::string> wanted = plan_.also;
    for (const std::string& event : plan_.events) {
      wanted.push_back(event);
      for (const std::string& situation : plan_.situations) {
        wanted.push_back(event + " during " + situation);
      }
    }
    for (const std::string& event : wanted) {
      EXPECT_TRUE(tally_.contains(event)) << "never occurred: " << event;
    }
  }

 private:
  void report_failure(const Replay& life) const {
    const Rule rule = life.failure->rule;
    const Replay shortest = shorten(plan_, life, options_, [rule](const Replay& again) {
      return again.failure && again.failure->rule == rule;
    });
    ADD_FAILURE() << "seed " << life.story.seed << " breaks " << title_of(rule) << " after "
                  << life.story.steps.size() << " steps, of which " << shortest.story.steps.size()
                  << " suffice: " << shortest.failure->message
                  << "\nTo keep this life, save these lines as "
                     "tests/life/stories/SUITE/TEST.story:\n"
                  << shortest.story.text();
  }

  void print_story_of(const std::string& event, const Replay& life) const {
    ReplayOptions options = options_;
    options.last_event = event;
    const auto shows_it = [&event](const Replay& again) {
      return !again.failure && again.tally.contains(event);
    };
    Story shortest = shorten(plan_, replay(plan_, life.story, options), options, shows_it).story;
    shortest.shows = {event};
    std::print("{}", replay(plan_, shortest, options_).story.text());
  }

  const LifePlan& plan_;
  ReplayOptions options_;
  std::string wanted_event_;  // until a life has shown it
  EventCounts tally_;
  std::map<std::string, std::uint64_t> first_seeds_;  // by event
  std::uint64_t failures_ = 0;
};

}  // namespace

void run_lives(const LifePlan& plan) {
  const std::uint64_t first = from_environment("VARVE_LIFE_FIRST", 1);
  const std::uint64_t lives = count_lives(plan);
  const std::uint64_t max_failures = from_environment("VARVE_LIFE_FAILURES", 1);
  LifeSeries series(plan);
  for (std::uint64_t seed = first; seed < first + lives && series.failures() < max_failures;
       ++seed) {
    series.run(seed);
  }
  series.print_tally();
  // Other seeds may lack a rare event by chance.
  if (series.failures() == 0 && first == 1 && lives >= plan.seeds) {
    series.expect_planned_events();
  }
}

LifeRegistration::LifeRegistration(LifePlan plan) {
  const std::string name = plan.name;
  registered_plans().emplace(name, std::move(plan));
}

const LifePlan* find_life_plan(const std::string& name) {
  const auto found = registered_plans().find(name);
  return found != registered_plans().end() ? &found->second : nullptr;
}

bool has_duckdb() {
  const auto installation = std::filesystem::path(VARVE_TEST_TOOL).parent_path().parent_path();
  return exports::load_parquet_writer({.installation = installation}).has_value();
}

}  // namespace varve::test
