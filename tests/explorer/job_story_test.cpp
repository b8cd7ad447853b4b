// SPDX-License-Identifier: MIT OR Apache-2.0
// What `varve job show` and the explorer say about a job. tests/browser/jobs.js has real jobs.
#include "model/job_story.hpp"

#include <gtest/gtest.h>

namespace varve::model {
namespace {

ListedJob job_after_a_run(std::string state) {
  ListedJob job;
  job.state = std::move(state);
  job.attempt = 1;
  job.max_attempts = 3;
  job.attempted_at = 500;
  return job;
}

TEST(JobStory, ForfeitedAttemptsNeverRan) {
  ListedJob job = job_after_a_run("discarded");
  job.attempt = job.failure.notes.forfeited_attempts = 3;
  EXPECT_EQ(story_of(job).attempt, 0U);
  EXPECT_EQ(story_of(job).started_at, std::nullopt);

  job.failure.notes.forfeited_attempts = 2;
  job.failure.notes.attempts = {{1, "host:7", 400, true, "GiveUp: no\nmore", ""}};
  const JobStory story = story_of(job);
  EXPECT_EQ(story.attempt, 1U);
  EXPECT_EQ(story.started_at, 400U);
  ASSERT_EQ(story.runs.size(), 1U);
  EXPECT_EQ(story.runs[0].outcome, "GiveUp: no");
  EXPECT_TRUE(story.needs_retry);
}

TEST(JobStory, OnlyTheLastRunMakesAJobPostponed) {
  ListedJob job = job_after_a_run("retryable");
  job.failure.notes.postponed_at = 500;
  EXPECT_TRUE(story_of(job).is_postponed);
  EXPECT_TRUE(story_of(job).is_error_past);
  EXPECT_FALSE(story_of(job).needs_retry);
  job.attempted_at = 600;
  EXPECT_FALSE(story_of(job).is_postponed);
  EXPECT_TRUE(story_of(job).needs_retry);
}

TEST(JobStory, AFunctionThatStillRunsBlocksTheRetry) {
  ListedJob job = job_after_a_run("discarded");
  job.failure.notes.still_running = JobAttempt{1, "host:7", 500, false, "", ""};
  EXPECT_FALSE(story_of(job).needs_retry);
  EXPECT_EQ(story_of(job).facts.back().name, "function");
}

TEST(JobStory, ArgumentsAreFoundAsThePagePrintsThem) {
  constexpr std::string_view k_args = R"({"items":[1,2],"note":"a, b","order":42})";
  for (const char* text :
       {R"("order": 42)", R"(ORDER":42)", R"("note": "a, b", "order")", "[\n    1,\n    2\n  ]"}) {
    EXPECT_TRUE(arguments_mention(k_args, text)) << text;
  }
  for (const char* text : {R"("order": 4 2)", R"("order": 43)", "or der"}) {
    EXPECT_FALSE(arguments_mention(k_args, text)) << text;
  }
}

}  // namespace
}  // namespace varve::model
