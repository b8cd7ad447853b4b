// SPDX-License-Identifier: MIT OR Apache-2.0
// What `restore --replace` does to the consumers and policies that have changed since its backup.
#include <gmock/gmock.h>

#include "tay/queue/policy_file.hpp"
#include "tests/store/backed_up_store.hpp"

namespace varve::test {
namespace {

using ::testing::HasSubstr;

TEST(RestoredPolicies, EachPauseAndLimitThatChangesIsNamed) {
  BackedUpStore queue("tay2");
  const auto set = [&](const tay::QueuePolicies& policies) {
    done(tay::write_policies(*done(queue.disk.open_directory(queue.k_path)), policies));
  };
  const auto changes = [&](const std::string& backup) {
    std::vector<std::string> said = queue.replace_by(backup, true);
    std::erase_if(said, [](const std::string& one) { return !one.starts_with("policy_changes"); });
    return said;
  };
  set({{"mail", {.concurrency = 9}}, {"old", {.paused = true}}, {"same", {.rate = 3}}});
  const std::string backup = queue.night();
  EXPECT_THAT(changes(backup), ::testing::IsEmpty());
  set({{"mail", {.concurrency = 2}}, {"pay", {.paused = true}}, {"same", {.rate = 3}}});
  EXPECT_THAT(changes(backup),
              ::testing::ElementsAre(HasSubstr("mail changes: concurrency goes back from 2 to 9"),
                                     HasSubstr("queue old is paused again"),
                                     HasSubstr("the pause of queue pay ends")));
  queue.zero(queue.path_of(".varve-policies"), 0, 30);
  EXPECT_THAT(changes(backup), ::testing::ElementsAre(HasSubstr("cannot be compared")));
}

}  // namespace
}  // namespace varve::test
