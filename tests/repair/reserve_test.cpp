// SPDX-License-Identifier: MIT OR Apache-2.0
// A log that a command has written anew has a reserve, so that it can drain on a full disk.
#include <gtest/gtest.h>

#include "io/disk_reserve.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

class ReserveOfANewLog : public ::testing::Test {
 protected:
  ReserveOfANewLog() {
    log_.append(8);
    backup_ = log_.night();
    log_.zero(log_.segment(0), 512, 8);
  }

  bool has_reserve() {
    return log_.exists(BackedUpStore::path_of(std::string(io::k_reserve_name)));
  }

  BackedUpStore log_{"log"};
  std::string backup_;
};

TEST_F(ReserveOfANewLog, IsMadeByARestore) {
  ASSERT_FALSE(has_reserve());
  log_.replace_by(backup_);
  EXPECT_TRUE(has_reserve());
}

TEST_F(ReserveOfANewLog, IsMadeByASalvage) {
  done(log_.fill(log_.disk, {}));
  EXPECT_TRUE(has_reserve());
}

TEST_F(ReserveOfANewLog, IsMadeByAFill) {
  ASSERT_TRUE(is_filled_completely(log_.fill(backup_ + "/store")));
  EXPECT_TRUE(has_reserve());
}

}  // namespace
}  // namespace varve::test
