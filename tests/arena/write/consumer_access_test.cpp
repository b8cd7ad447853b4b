// SPDX-License-Identifier: MIT OR Apache-2.0
// A consumer that runs as another Unix user than the log's writer, set up as the guide says.
#include <gmock/gmock.h>
#include <sys/stat.h>

#include "engine/replace/salvage_in_place.hpp"
#include "tests/acting_as.hpp"
#include "tests/arena/outbox_support.hpp"

namespace varve::arena::test {
namespace {

class ArenaSecondUser : public ::testing::Test {
 protected:
  using ActingAs = varve::test::ActingAs;
  using Access = std::tuple<uid_t, gid_t, mode_t>;
  static constexpr uid_t k_writer = 4001;
  static constexpr uid_t k_mailer = 4002;
  static constexpr gid_t k_group = 4000;

  void SetUp() override {
    if (::geteuid() != 0) {
      GTEST_SKIP() << "only root can act as other users";
    }
    ASSERT_EQ(::chown(scratch_.path().c_str(), k_writer, k_group), 0);
    ASSERT_EQ(::chmod(scratch_.path().c_str(), 0750), 0);
    const ActingAs writer(k_writer, k_group);
    ASSERT_TRUE(extend_log(*open_writer(), 10));
    using std::filesystem::perms;
    constexpr auto k_add = std::filesystem::perm_options::add;
    for (const auto& entry : std::filesystem::directory_iterator(log_)) {
      std::filesystem::permissions(entry, perms::group_read, k_add);
    }
    std::filesystem::permissions(log_, perms::group_read | perms::group_exec, k_add);
    ASSERT_EQ(::mkdir((log_ + "/consumers").c_str(), 0700), 0);
    ASSERT_EQ(::chmod((log_ + "/consumers").c_str(), 0770), 0);
  }
  std::unique_ptr<Journal> open_writer() {
    JournalOptions options = quiet_options();
    options.standalone = true;
    options.segment_bytes = 2'000;
    return Journal::open_or_create(files_, log_, options).value();
  }
  RecordNumbers take_as_mailer(std::uint64_t count) {
    const ActingAs mailer(k_mailer, k_group);
    const auto consumer = Consumer::open(files_, log_, "mailer");
    EXPECT_TRUE(consumer) << consumer.error().text();
    return consumer ? take(**consumer, count) : RecordNumbers();
  }
  Result<WriteReport> rewind() {
    WriteRequest request;
    request.options = {{"rewind-consumer", "mailer"}};
    return format().recover(files_, log_, request);
  }
  std::vector<Access> accesses() const {
    std::vector<Access> out;
    for (const char* const name : {"", "/mailer.place", "/mailer.registered"}) {
      struct stat info{};
      EXPECT_EQ(::stat((log_ + "/consumers" + name).c_str(), &info), 0) << name;
      out.emplace_back(info.st_uid, info.st_gid, info.st_mode & 07777);
    }
    return out;
  }

  io::FileSystem& files_ = io::posix_file_system();
  varve::test::ScratchDirectory scratch_;
  const std::string log_ = scratch_ / "outbox";
  const std::string place_ = log_ + "/consumers/mailer.place";
};

TEST_F(ArenaSecondUser, FollowsNewSegmentsDropsAndTruncations) {
  EXPECT_EQ(take_as_mailer(100), (RecordNumbers{0, 10}));
  for (std::uint64_t first = 10; first < 130; first += 40) {
    {
      const ActingAs writer(k_writer, k_group);
      const auto journal = open_writer();
      const ConsumedRecords consumed = journal->drop_consumed().value();
      EXPECT_EQ(consumed.dropped, first == 10 ? 10U : 40U);
      // The second truncation writes the consumer's fence.
      ASSERT_TRUE(extend_log(*journal, 42) && journal->truncate_after(first + 40));
      const auto truncated = journal->truncate_after(first + 39);
      ASSERT_TRUE(truncated) << truncated.error().text();
    }
    EXPECT_EQ(take_as_mailer(100), (RecordNumbers{first, first + 40}));
  }
}

TEST_F(ArenaSecondUser, KeepsItsAccessThroughARewind) {
  take_as_mailer(4);
  const std::vector<Access> before = accesses();
  for (const uid_t user : {uid_t{0}, k_writer, k_mailer}) {
    {
      const ActingAs acting(user, k_group);
      ASSERT_TRUE(rewind());
    }
    EXPECT_EQ(accesses(), before);
    EXPECT_EQ(take_as_mailer(4), (RecordNumbers{0, 4}));
  }
  for (const std::string& lost : {place_, log_ + "/consumers/mailer.registered"}) {
    ASSERT_TRUE(std::filesystem::remove(lost) && rewind());
    EXPECT_EQ(accesses(), before) << lost;
  }
}

TEST_F(ArenaSecondUser, KeepsItsAccessThroughASalvage) {
  take_as_mailer(4);
  const std::vector<Access> before = accesses();
  const auto segment = files_.open_file(log_ + "/seg_0.bin", io::OpenMode::read_write).value();
  ASSERT_TRUE(segment->write_at(base::as_bytes("rot"), k_header_bytes));
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files_, log_, {}, findings));
  EXPECT_EQ(accesses(), before);
  const RecordNumbers taken = take_as_mailer(100);
  EXPECT_EQ(taken.end - taken.first, 6U);  // it keeps its position
}

TEST_F(ArenaSecondUser, APlaceThatTheWriterMayNotReadIsAnObstacle) {
  take_as_mailer(4);
  ASSERT_EQ(::chmod(place_.c_str(), 0600), 0);
  const ActingAs writer(k_writer, k_group);
  EXPECT_THAT(open_writer()->drop_consumed().value().obstacle.value().message,
              ::testing::HasSubstr("read and write access to that file"));
}

}  // namespace
}  // namespace varve::arena::test
