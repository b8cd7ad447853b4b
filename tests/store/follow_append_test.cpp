// SPDX-License-Identifier: MIT OR Apache-2.0
// A follower of a kladde file gets the records of appenders that flush on closing.
#include <atomic>
#include <thread>

#include "store/follow.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

// Starts a writer after the first poll, and stops following when it has finished.
class OutputBesideWriter final : public store::FollowOutput {
 public:
  explicit OutputBesideWriter(std::function<void()> writer) : writer_(std::move(writer)) {}
  Result<bool> write(std::string_view) override { return ++lines > 0; }
  bool flush() override { return true; }
  void interrupted(const model::Continuity&) override { ADD_FAILURE(); }
  bool wait(std::chrono::milliseconds) override {
    if (!thread_.joinable()) {
      thread_ = std::jthread([this] {
        writer_();
        done_ = true;
      });
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(30));
    return !done_;
  }

  int lines = 0;

 private:
  std::function<void()> writer_;
  std::atomic<bool> done_ = false;
  std::jthread thread_;
};

TEST(KladdeFollower, GetsEveryRecordOfConsecutiveAppenders) {
  const ScratchDirectory scratch;
  const Format& kladde = *find_format("kladde");
  io::FileSystem& files = io::posix_file_system();
  store::FollowRequest request;
  request.path = scratch / "store";
  make_probe_store(kladde, files, request.path, 0);
  OutputBesideWriter output([&] {
    for (int i = 0; i < 5; ++i) {
      EXPECT_TRUE(append_probes(kladde, files, request.path, 0, 2)->close());
    }
  });
  FindingList findings;
  EXPECT_TRUE(store::follow(kladde, files, request, output, findings));
  EXPECT_EQ(output.lines, 10);
}

}  // namespace
}  // namespace varve::test
