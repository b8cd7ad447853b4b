// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/replay.hpp"

#include <algorithm>
#include <cstdio>

#include "tests/from_environment.hpp"

namespace varve::test {

// One life from its start to its end.
class StoryPlayer {
 public:
  StoryPlayer(const Story& story, const ReplayOptions& options)
      : story_(story), options_(options), result_{story, {}, {}, {}} {
    result_.story.steps.clear();
    result_.story.finish.clear();
  }

  Replay play(const LifePlan& plan) {
    try {
      life_ = plan.make(story_.seed);
      live();
    } catch (const EndedAtKnownFailure&) {
      life_->outcomes_.emplace_back("ends at a known failure");
    } catch (const BrokenRule& broken) {
      result_.failure = {broken.rule, broken.what()};
    } catch (const std::exception& error) {
      result_.failure = {Rule::model, std::string("exception: ") + error.what()};
    }
    if (life_) {
      collect_outcomes();
      result_.tally = life_->tally_;
      result_.narrative = life_->narrative_;
    }
    if (life_ && result_.failure) {
      add_details(result_.failure->message);
    }
    return std::move(result_);
  }

 private:
  void live() {
    life_->uses_repair = story_.uses_repair;
    life_->is_strict_ = options_.is_strict;
    steps_ = life_->steps();
    for (const ProductLife::Step& step : steps_) {
      lots_.insert(lots_.end(), step.weight, &step);
    }
    for (const StoryStep& step : story_.steps) {
      take(step);
      collect_outcomes();
      if (life_->tally_.contains(options_.last_event)) {
        return;
      }
    }
    is_finishing_ = true;
    life_->random.seed(~story_.seed);
    life_->narrative_.emplace_back("finish:");
    life_->finish();
  }

  // Seeds the step's random source, and returns the step.
  const ProductLife::Step& choose(const StoryStep& wanted) {
    constexpr unsigned k_source_bits = 20;
    life_->random.seed(story_.seed << k_source_bits | wanted.source);
    // The first number draws the step. A named step skips it, and so gets the same later numbers.
    const std::uint64_t lot = story_.is_scripted ? 0 : life_->random();
    if (wanted.name.empty()) {
      return *lots_.at(lot % lots_.size());
    }
    const auto step = std::ranges::find(steps_, wanted.name, &ProductLife::Step::name);
    VARVE_RULE(model, step != steps_.end(), "there is no step " + wanted.name);
    return *step;
  }

  void take(const StoryStep& wanted) {
    const ProductLife::Step& step = choose(wanted);
    result_.story.steps.push_back({wanted.source, step.name});
    life_->narrative_.push_back(std::to_string(wanted.source) + ' ' + step.name + ':');
    if (from_environment("VARVE_LIFE_TRACE", 0) != 0) {
      std::printf("%s\n", life_->narrative_.back().c_str());
      std::fflush(stdout);
    }
    ++life_->tally_["steps"];
    life_->note(step.name);
    step.run();
    life_->check();
  }

  // Moves the life's new outcomes to the part of the story that is being played.
  void collect_outcomes() {
    std::vector<StoryStep>& steps = result_.story.steps;
    StepOutcomes& outcomes =
        is_finishing_ || steps.empty() ? result_.story.finish : steps.back().outcomes;
    std::ranges::move(std::exchange(life_->outcomes_, {}), std::back_inserter(outcomes));
  }

  void add_details(std::string& message) {
    for (const std::string& line : life_->narrative_) {
      message += "\n  " + line;
    }
    life_->disk.die_at(std::nullopt);
    message += '\n' + life_->state();
  }

  const Story& story_;
  const ReplayOptions& options_;
  Replay result_;
  std::unique_ptr<ProductLife> life_;
  std::vector<ProductLife::Step> steps_;
  std::vector<const ProductLife::Step*> lots_;  // each step as often as its weight says
  bool is_finishing_ = false;
};

Replay replay(const LifePlan& plan, const Story& story, const ReplayOptions& options) {
  return StoryPlayer(story, options).play(plan);
}

// Tries to leave out each half of the steps, then each quarter, and so on down to single steps.
Replay shorten(const LifePlan& plan, Replay longest, const ReplayOptions& options,
               const std::function<bool(const Replay&)>& is_kept) {
  constexpr std::uint64_t k_default_budget_steps = 2000;
  std::uint64_t budget = from_environment("VARVE_LIFE_SHORTEN", k_default_budget_steps);
  Replay best = std::move(longest);
  for (std::size_t width = best.story.steps.size() / 2; width > 0; width /= 2) {
    for (std::size_t at = 0; at + width <= best.story.steps.size();) {
      Story fewer = best.story;
      const auto from = fewer.steps.begin() + static_cast<std::ptrdiff_t>(at);
      fewer.steps.erase(from, from + static_cast<std::ptrdiff_t>(width));
      if (budget <= fewer.steps.size()) {
        return best;
      }
      budget -= fewer.steps.size();
      if (Replay again = replay(plan, fewer, options); is_kept(again)) {
        best = std::move(again);
      } else {
        at += width;
      }
    }
  }
  return best;
}

std::string title_of(Rule rule) {
  constexpr const char* k_titles[] = {"the model",
                                      "rule 1 (a name means one thing)",
                                      "rule 2 (a loss is reported)",
                                      "rule 3 (a copy never hides a loss)",
                                      "rule 4 (the advised repair works)",
                                      "rule 5 (consequences are announced)",
                                      "rule 6 (trouble ends)"};
  return k_titles[static_cast<std::size_t>(rule)];
}

}  // namespace varve::test
