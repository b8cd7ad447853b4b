// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/process/writers.hpp"

#include <atomic>
#include <thread>

#include "tests/no_threads.hpp"

namespace varve::test {
namespace {

class HostedWriter : public ::testing::TestWithParam<WriterKind> {
 protected:
  void SetUp() override { ASSERT_TRUE(kind.create(path)); }
  std::unique_ptr<AnyWriter> open_with_record_0(const std::string& by) const {
    auto writer = kind.open(by).value();
    EXPECT_TRUE(writer->add(0));
    return writer;
  }

  const WriterKind& kind = GetParam();
  ScratchDirectory scratch;
  const std::string path = scratch / "store";
};

TEST_P(HostedWriter, StaysWithItsStoreAfterChdir) {
  const fs::path other = scratch / "other";
  fs::create_directory(other);
  ASSERT_TRUE(kind.create(other / "store"));
  ASSERT_TRUE(kind.open(other / "store").value()->add(9));
  const std::string untouched = tree_snapshot(other);

  const InDirectory here(scratch.path());
  const auto writer = open_with_record_0("store");
  fs::current_path(other);
  EXPECT_EQ(reason_of(writer->add(1)), "(success)");
  EXPECT_EQ(reason_of(writer->upkeep()), "(success)");
  EXPECT_TRUE(writer->add(2));
  EXPECT_TRUE(writer->close());
  EXPECT_EQ(kind.stored(path), (RecordNumbers{0, 1, 2}));
  EXPECT_EQ(tree_snapshot(other), untouched);
}

TEST_P(HostedWriter, RefusesAForkedChildAndWritesNothingThere) {
  if (kind.has_thread && !can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  auto writer = open_with_record_0(path);
  const std::string before = tree_snapshot(path);
  EXPECT_TRUE(passes_in_child([&] {
    const auto added = writer->add(1);
    ASSERT_EQ(reason_of(added), "forked");
    EXPECT_TRUE(added.error().text().contains("open the store again"));
    EXPECT_EQ(reason_of(writer->upkeep()), "forked");
    EXPECT_TRUE(writer->close());
    writer.reset();
  }));
  EXPECT_EQ(tree_snapshot(path), before);
  const auto second = kind.open(path);
  ASSERT_FALSE(second) << "the child released the parent's lock";
  EXPECT_EQ(second.error().code, ErrorCode::locked);
  EXPECT_TRUE(writer->add(2));
  EXPECT_TRUE(writer->close());
  EXPECT_EQ(kind.stored(path), (RecordNumbers{0, 2}));
}

TEST_P(HostedWriter, AChildDoesNotBlockOnAThreadThatWasInsideTheWriter) {
  if (!can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  auto writer = open_with_record_0(path);
  std::atomic<bool> inside = false;
  const std::jthread busy([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      inside = true;
      inside.notify_one();
      EXPECT_TRUE(writer->upkeep());
    }
  });
  inside.wait(false);
  for (int round = 0; round < 8; ++round) {
    ASSERT_TRUE(passes_in_child([&] {
      EXPECT_FALSE(writer->add(1));
      std::ignore = writer->close();
      writer.reset();
    }));
  }
}

// As a daemon does: the owner forks and exits without closing, and the child takes over.
TEST_P(HostedWriter, TheLockEndsWithItsOwnerWhileAChildLives) {
  if (kind.has_thread && !can_fork_with_threads()) {
    GTEST_SKIP() << "not under a sanitizer";
  }
  detail::Pipe owner_gone;
  detail::Pipe answer;
  EXPECT_TRUE(passes_in_child([&] {
    static AnyWriter* const never_closed = open_with_record_0(path).release();
    if (::fork() == 0) {
      detail::Pipe::close_end(owner_gone.write_end);
      char byte = 0;
      std::ignore = ::read(owner_gone.read_end, &byte, 1);
      const auto again = kind.open(path);
      byte = again && !never_closed->add(2) && (*again)->add(1) && (*again)->close() ? 'y' : 'n';
      std::ignore = ::write(answer.write_end, &byte, 1);
      ::_exit(0);
    }
  }));
  detail::Pipe::close_end(owner_gone.write_end);
  detail::Pipe::close_end(answer.write_end);
  char byte = 0;
  ASSERT_EQ(::read(answer.read_end, &byte, 1), 1);
  EXPECT_EQ(byte, 'y');
  EXPECT_EQ(kind.stored(path), (RecordNumbers{0, 1}));
}

TEST_P(HostedWriter, CloseReleasesTheStoreAndLaterCallsWriteNothing) {
  const auto writer = open_with_record_0(path);
  ASSERT_TRUE(writer->close());
  EXPECT_TRUE(kind.open(path).value()->add(1));
  const std::string before = tree_snapshot(scratch.path());
  if (writer->is_open()) {
    const auto added = writer->add(2);
    ASSERT_FALSE(added);
    EXPECT_EQ(added.error().code, ErrorCode::poisoned);
    EXPECT_FALSE(writer->upkeep());
    std::ignore = writer->close();
  }
  EXPECT_EQ(tree_snapshot(scratch.path()), before);
  EXPECT_EQ(kind.stored(path), (RecordNumbers{0, 1}));
}

TEST_P(HostedWriter, AThrowingCallbackReachesTheCallerAndLeavesNoHalfChange) {
  if (!kind.takes_callback) {
    GTEST_SKIP() << "this writer calls nothing of its caller's; see the allocation tests";
  }
  const auto writer = open_with_record_0(path);
  EXPECT_THROW(writer->call_throwing_callback(), HostFault);
  RecordNumbers expected{0};
  if (const auto added = writer->add(1)) {
    expected.insert(1);
  } else {
    EXPECT_EQ(added.error().code, ErrorCode::poisoned);
  }
  std::ignore = writer->close();
  EXPECT_TRUE(kind.open(path)) << "close() kept the lock";
  EXPECT_EQ(kind.stored(path), expected);
  EXPECT_EQ(verdict_of_store(path), Verdict::clean);
}

TEST_P(HostedWriter, WorksWhereNoThreadCanStart) {
  const NoThreads limit;
  if (kind.has_thread) {
    const auto refused = kind.open(path);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().system_errno, EAGAIN);
    EXPECT_EQ(kind.stored(path), RecordNumbers{});
    return;
  }
  const auto writer = open_with_record_0(path);
  EXPECT_EQ(reason_of(writer->upkeep()), "(success)");
  EXPECT_TRUE(writer->close());
  EXPECT_EQ(kind.stored(path), RecordNumbers{0});
}

INSTANTIATE_TEST_SUITE_P(All, HostedWriter, ::testing::ValuesIn(writer_kinds()),
                         [](const auto& tested) { return tested.param.name; });

}  // namespace
}  // namespace varve::test
