// SPDX-License-Identifier: MIT OR Apache-2.0
// A log's consumer in a forked child, which inherits neither the lock nor the file of its place.
#include <chrono>
#include <optional>
#include <thread>

#include "tests/process/writers.hpp"
#include "varve/log.hpp"

namespace varve::test {
namespace {

TEST(InheritedConsumer, CommitsNothingAndLeavesTheBatchToTheParent) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "log";
  ASSERT_TRUE(Log::open(path).value().append("invoice"));
  auto mailer = Consumer::open(path, "mailer").value();
  ASSERT_EQ(mailer.read_batch(1).value().size(), 1U);

  const std::string before = tree_snapshot(path);
  EXPECT_TRUE(passes_in_child([&] { EXPECT_EQ(reason_of(mailer.commit()), "forked"); }));
  EXPECT_TRUE(passes_in_child([&] { EXPECT_EQ(reason_of(mailer.read_batch(1)), "locked"); }));
  EXPECT_TRUE(passes_in_child([&] { EXPECT_EQ(reason_of(mailer.remove()), "locked"); }));
  EXPECT_EQ(tree_snapshot(path), before);

  EXPECT_TRUE(mailer.commit());
  EXPECT_TRUE(mailer.read_batch(1).value().empty());
}

TEST(InheritedConsumer, CommitsOnceTheChildHasTakenTheName) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "log";
  ASSERT_TRUE(Log::open(path).value().append("invoice"));
  std::optional<Consumer> mailer = Consumer::open(path, "mailer").value();

  const auto take_over = [&] {
    // passes_in_child() ends a child that waits for too long.
    auto batch = mailer->read_batch(1);
    for (; reason_of(batch) == "locked"; batch = mailer->read_batch(1)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    ASSERT_TRUE(batch) << batch.error().text();
    ASSERT_EQ(batch->size(), 1U);
    EXPECT_EQ(reason_of(mailer->commit()), "(success)");
  };
  EXPECT_TRUE(passes_in_child(take_over, [&] { mailer.reset(); }));
  EXPECT_TRUE(Consumer::open(path, "mailer").value().read_batch(1).value().empty());
}

}  // namespace
}  // namespace varve::test
