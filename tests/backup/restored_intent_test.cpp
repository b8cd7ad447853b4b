// SPDX-License-Identifier: MIT OR Apache-2.0
// What a restore in place does to the consumers and policies that have changed since its backup.
#include <gmock/gmock.h>

#include "arena/log/consumer.hpp"
#include "engine/backup/intent.hpp"
#include "tay/admin/restore_impact.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::StartsWith;

std::size_t take_all(BackedUpStore& log, const std::string& name) {
  auto consumer = done(arena::Consumer::open(log.disk, log.k_path, name));
  const std::size_t taken = done(consumer->read_batch(1000)).size();
  done(consumer->commit());
  return taken;
}

TEST(RestoredConsumers, ANewerOneStaysRegisteredAndSkipsNothing) {
  for (const bool backup_has_one : {false, true}) {
    BackedUpStore log("log");
    if (backup_has_one) {
      take_all(log, "mail");
    }
    const std::string backup = log.night();
    log.append(5);
    take_all(log, "billing");
    const auto foretold = log.replace_by(backup, true);
    EXPECT_THAT(foretold, Contains(StartsWith("consumer_kept: consumer billing ")));
    EXPECT_EQ(log.replace_by(backup), foretold);
    log.append(8);
    take_all(log, "mail");
    done(log.journal()->drop_consumed());
    EXPECT_EQ(take_all(log, "billing"), 9U);
  }
}

TEST(RestoredConsumers, OneThatWasRemovedIsNamed) {
  BackedUpStore log("log");
  take_all(log, "mail");
  const std::string backup = log.night();
  EXPECT_THAT(log.replace_by(backup), Not(Contains(StartsWith("consumer"))));
  done(log.disk.erase(log.path_of("consumers")));
  EXPECT_THAT(log.replace_by(backup), Contains(StartsWith("consumer_returns: consumer mail ")));
}

TEST(RestoredConsumers, OneThatWillRepeatRecordsIsNamed) {
  BackedUpStore log("log");
  take_all(log, "mail");
  log.append(5);
  const std::string backup = log.night();
  EXPECT_THAT(log.replace_by(backup, true), Not(Contains(StartsWith("records_repeat"))));
  EXPECT_EQ(take_all(log, "mail"), 5U);
  EXPECT_THAT(log.replace_by(backup), Contains(StartsWith("records_repeat: consumer mail ")));
  EXPECT_EQ(take_all(log, "mail"), 5U);
}

TEST(RestoredJobs, AreNotLeftWithoutHoldsAfterAReadError) {
  BackedUpStore queue("tay2");
  for (const std::string& name : queue.disk.paths(queue.k_path)) {
    if (name.ends_with(".tay")) {
      done(queue.disk.make_unreadable(queue.path_of(name), 0));
    }
  }
  EXPECT_FALSE(tay::carry_over(queue.disk, queue.k_path, "/missing", {}));
}

// A queue keeps its own, unless the backup has data of a later release.
TEST(RestoredPolicies, EachPauseAndLimitThatChangesIsNamed) {
  BackedUpStore queue("tay2");
  const auto set = [&](const tay::QueuePolicies& policies) {
    done(tay::write_policies(*done(queue.disk.open_directory(queue.k_path)), policies));
  };
  const auto changes = [&](const std::string& backup) {
    std::vector<std::string> said;
    for (const model::IntentChange& change :
         model::intent_changes(queue.format, queue.disk, backup + "/store", queue.k_path)) {
      said.push_back(model::consequence_of_intent(change).message);
    }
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
  EXPECT_THAT(queue.replace_by(backup), Not(Contains(StartsWith("policy_changes"))));
  EXPECT_EQ(changes(backup).size(), 3U);
  queue.zero(queue.path_of(".varve-policies"), 0, 30);
  EXPECT_THAT(changes(backup), ::testing::ElementsAre(HasSubstr("cannot be compared")));
}

}  // namespace
}  // namespace varve::test
