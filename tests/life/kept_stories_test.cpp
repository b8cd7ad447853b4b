// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes a test of each file stories/SUITE/TEST.story, and checks the tables of limits and of known
// failures against the stories and the manual.
#include <gtest/gtest.h>
#include <zstd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "tests/from_environment.hpp"
#include "tests/life/exceptions.hpp"
#include "tests/life/replay.hpp"

namespace varve::test {
namespace {

// The version with which the stories were recorded, which is that of Debian 12.
constexpr unsigned k_zstd_of_stories = 10504;

// The paths are relative to the source tree.
std::vector<std::filesystem::path> story_files() {
  const std::filesystem::path root = VARVE_TEST_SOURCE_DIR;
  std::vector<std::filesystem::path> files;
  std::error_code ignored;  // without stories, the tests of the tables fail
  for (const auto& entry :
       std::filesystem::recursive_directory_iterator(root / "tests/life/stories", ignored)) {
    if (entry.path().extension() == ".story") {
      files.push_back(entry.path().lexically_relative(root));
    }
  }
  std::ranges::sort(files);
  return files;
}

// Why this machine may tell another story than the recorded one; empty if it may not.
std::string reason_to_differ(const LifePlan& plan) {
  if (plan.depends_on_zstd && ZSTD_versionNumber() != k_zstd_of_stories) {
    return "this story was recorded with libzstd 1.5.4";
  }
  if (plan.depends_on_duckdb && !has_duckdb()) {
    return "this story was recorded with DuckDB's library";
  }
  return {};
}

class KeptStoryTest : public testing::Test {
 public:
  explicit KeptStoryTest(std::string path) : path_(std::move(path)) {}

  void TestBody() override {
    const std::vector<Story> stories = parse_stories(read_source_file(path_));
    ASSERT_FALSE(stories.empty()) << path_;
    for (const Story& story : stories) {
      check(story);
    }
    if (HasFailure()) {
      return;
    }
    if (!reason_to_skip_.empty()) {
      GTEST_SKIP() << "the life keeps the rules, but " << reason_to_skip_;
    }
    if (is_recording_) {
      std::ofstream file(std::filesystem::path(VARVE_TEST_SOURCE_DIR) / path_);
      EXPECT_TRUE(file << played_text_ << std::flush) << "cannot write " << path_;
    }
  }

 private:
  void check(const Story& story) {
    const LifePlan* const plan = find_life_plan(story.life);
    ASSERT_NE(plan, nullptr) << "there is no life " << story.life;
    const Replay played =
        replay(*plan, story, {.is_strict = from_environment("VARVE_LIFE_STRICT", 0) != 0});
    ASSERT_FALSE(played.failure) << "seed " << story.seed << " of " << path_ << " breaks "
                                 << title_of(played.failure->rule) << ": "
                                 << played.failure->message;
    const auto has_occurred = [&](const std::string& event) {
      return played.tally.contains(event);
    };
    if (played.story != story || !std::ranges::all_of(story.shows, has_occurred)) {
      if (std::string reason = reason_to_differ(*plan); !reason.empty()) {
        reason_to_skip_ = std::move(reason);
        return;
      }
    }
    for (const std::string& event : story.shows) {
      EXPECT_TRUE(has_occurred(event)) << path_ << " no longer shows \"" << event << '"';
      if (event.starts_with(k_known_failure_prefix)) {
        EXPECT_TRUE(replay(*plan, story, {.is_strict = true}).failure)
            << path_ << " no longer breaks a rule, so remove the " << event;
      }
    }
    if (!is_recording_) {
      EXPECT_EQ(played.story.text(), story.text())
          << path_ << " has changed. If it still tests what its name says, record it again with "
          << "VARVE_LIFE_RECORD=1.";
    }
    played_text_ += (played_text_.empty() ? "" : "\n") + played.story.text();
  }

  const std::string path_;
  const bool is_recording_ = from_environment("VARVE_LIFE_RECORD", 0) != 0;
  std::string played_text_;
  std::string reason_to_skip_;
};

bool register_story_tests() {
  for (const std::filesystem::path& path : story_files()) {
    testing::RegisterTest(path.parent_path().filename().c_str(), path.stem().c_str(), nullptr,
                          nullptr, __FILE__, __LINE__,
                          [path]() -> testing::Test* { return new KeptStoryTest(path); });
  }
  return true;
}
[[maybe_unused]] const bool k_has_story_tests = register_story_tests();

bool is_shown_by_a_story(const std::string& event) {
  static const std::set<std::string> k_shown = [] {
    std::set<std::string> events;
    for (const std::filesystem::path& path : story_files()) {
      for (const Story& story : parse_stories(read_source_file(path))) {
        events.insert(story.shows.begin(), story.shows.end());
      }
    }
    return events;
  }();
  return k_shown.contains(event);
}

TEST(LifeLimits, AreStatedInTheManual) {
  for (const ManualLimit& limit : manual_limits()) {
    EXPECT_TRUE(read_source_file(limit.page).contains(limit.phrase))
        << limit.page << " does not state the limit \"" << limit.name << "\": " << limit.phrase;
  }
}

TEST(LifeLimits, AreEachNeededByAKeptStoryOrDamage) {
  // That script fails unless each entry of its KEPT_DAMAGES needs the limit that it names.
  const std::string script = read_source_file("tests/repair/single_damage_test.py");
  for (const ManualLimit& limit : manual_limits()) {
    EXPECT_TRUE(is_shown_by_a_story(std::string(k_limit_prefix) + limit.name) ||
                script.contains("KeptDamage(\"" + limit.name + '"'))
        << "nothing needs the limit \"" << limit.name << "\"; keep a story, or remove the limit";
  }
}

TEST(LifeKnownFailures, AreEachShownByAKeptStory) {
  for (const KnownFailure& failure : known_failures()) {
    EXPECT_TRUE(is_shown_by_a_story(std::string(k_known_failure_prefix) + failure.name))
        << "no story shows the known failure \"" << failure.name << '"';
  }
}

}  // namespace

}  // namespace varve::test
