// SPDX-License-Identifier: MIT OR Apache-2.0
// `repair` reports what a clean store lacks of its backup, even if that may be intended.
#include <gmock/gmock.h>

#include "arena/log/consumer.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

// The plan as JSON, or the refusal.
std::string answer_of_repair(BackedUpStore& store) {
  RepairRequest request;
  request.backups = "/backups";
  request.dry_run = true;
  request.files = &store.disk;
  request.environment = &store.environment;
  request.threads = 1;
  const auto plan = repair(FillStore::k_path, request);
  return plan ? to_json(*plan).text() : plan.error().message;
}

TEST(RepairOfACleanStore, IsRefusedIfAnOlderCopyHasTakenItsPlace) {
  for (const char* const kind : {"log", "tay2", "jss", "kladde"}) {
    SCOPED_TRACE(kind);
    BackedUpStore store(kind);
    const std::string older = store.night(2);
    store.append(3);
    store.restore(store.night(2) + "/store");
    EXPECT_THAT(answer_of_repair(store), ::testing::HasSubstr(R"("consequences":[])"));
    store.restore(older + "/store");
    EXPECT_THAT(answer_of_repair(store),
                ::testing::StartsWith("the store verifies, but it was created again"));
  }
}

TEST(RepairOfACleanStore, NamesAConsumerThatOnlyTheBackupHas) {
  BackedUpStore log("log");
  done(arena::Consumer::open(log.disk, FillStore::k_path, "audit"));
  log.night();
  done(done(arena::Consumer::open(log.disk, FillStore::k_path, "audit"))->remove());
  EXPECT_THAT(answer_of_repair(log), ::testing::HasSubstr("lost the consumer audit"));
}

}  // namespace
}  // namespace varve::test
