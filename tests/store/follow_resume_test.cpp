// SPDX-License-Identifier: MIT OR Apache-2.0
// `follow` resumes where it stopped: it prints what `cat` prints, and does not read the log again.
#include <random>

#include "io/read_meter.hpp"
#include "kladde/codec/codec.hpp"
#include "store/follow.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

// Runs one step between two polls, and notes the bytes that each poll reads.
class SteppedOutput final : public store::FollowOutput {
 public:
  explicit SteppedOutput(std::vector<std::function<void()>> steps) : steps_(std::move(steps)) {}
  Result<bool> write(std::string_view line) override {
    text += line;
    return true;
  }
  bool flush() override { return true; }
  void interrupted(const model::Continuity&) override { ++restarts; }
  bool wait(std::chrono::milliseconds) override {
    bytes_read.push_back(io::read_meter().bytes_read() - read_before_);
    if (bytes_read.size() > steps_.size()) {
      return false;
    }
    steps_[bytes_read.size() - 1]();
    read_before_ = io::read_meter().bytes_read();
    return true;
  }

  std::string text;
  int restarts = 0;
  std::vector<std::uint64_t> bytes_read;

 private:
  std::vector<std::function<void()>> steps_;
  std::uint64_t read_before_ = io::read_meter().bytes_read();
};

class FollowResume : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    make_probe_store(format_, files_, path_, 0);
    appender_ = format_.open_appender(files_, path_, {}).value();
  }
  // Hard to compress, so that the log is long in every format.
  void append(std::uint64_t count) {
    for (; count > 0; --count, ++records_) {
      std::string text = std::to_string(records_) + '-';
      while (text.size() < 250) {
        text += std::to_string(random_());
      }
      ASSERT_TRUE(appender_->append_line(format_.probe_record(records_, text)->line));
    }
    ASSERT_TRUE(appender_->flush());
  }
  void follow(SteppedOutput& output) {
    store::FollowRequest request;
    request.path = path_;
    FindingList findings;
    EXPECT_EQ(store::follow(format_, files_, request, output, findings).value(), Verdict::clean);
    EXPECT_EQ(findings.errors() + findings.warnings(), 0U);
  }

  const Format& format_ = *find_format(GetParam());
  io::FileSystem& files_ = io::posix_file_system();
  ScratchDirectory scratch_;
  const std::string path_ = scratch_ / "store";
  std::unique_ptr<Appender> appender_;
  std::uint64_t records_ = 0;
  std::mt19937_64 random_{1};
};

TEST_P(FollowResume, ReadsNoMoreOfALongLogThanOfAShortOne) {
  append(10);
  const auto few = [this] { append(3); };
  SteppedOutput output({few, few, [this] { append(6000); }, few, [] {}, few});
  follow(output);
  EXPECT_EQ(output.restarts, 0);
  EXPECT_TRUE(output.text == run_tool({"cat", path_}).out);
  EXPECT_GT(output.bytes_read[3], 750'000U);
  // This allows for a read window. Reading again what step 3 added would exceed it.
  for (const std::size_t poll : {4U, 5U, 6U}) {
    EXPECT_LT(output.bytes_read[poll], output.bytes_read[2] + 400'000) << poll;
  }
}

TEST_P(FollowResume, ContinuesAcrossSealsAndFlushes) {
  append(5);
  std::string wanted;
  const auto reopen = [&] {
    // Closing folds a kladde journal, so its records are taken first.
    wanted += GetParam() == "kladde" ? run_tool({"cat", path_}).out : "";
    ASSERT_TRUE(appender_->close());
    appender_.reset();
    std::ignore = format_.seal(files_, path_, {});
    appender_ = format_.open_appender(files_, path_, {}).value();
  };
  const auto few = [this] { append(3); };
  SteppedOutput output({few, reopen, few, few, reopen, [] {}, few});
  follow(output);
  EXPECT_EQ(output.text, wanted + run_tool({"cat", path_}).out);
  EXPECT_EQ(output.restarts, 0);
}

TEST(KladdeFollower, CannotCountWhatAnotherWriterFlushed) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "store";
  const Format& kladde = *find_format("kladde");
  io::FileSystem& files = io::posix_file_system();
  make_probe_store(kladde, files, path, 0);
  SteppedOutput output({[&] {
    ASSERT_TRUE(append_probes(kladde, files, path, 0, 1)->close());
    std::string bytes = read_file(path);
    const kladde::Slot slot = kladde::decode_slot(1, base::as_bytes(bytes).subspan(4096));
    bytes.replace(4096 + kladde::k_slot_content_offset + slot.content_bytes + 4, 20, 20, '\0');
    write_file(path, bytes);
  }});
  store::FollowRequest request;
  request.path = path;
  FindingList findings;
  const Error error = store::follow(kladde, files, request, output, findings).error();
  EXPECT_TRUE(error.message.starts_with("records from 0 on may be missing")) << error.message;
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, FollowResume,
                         testing::Values("arena", "kladde", "tay", "jss"));

}  // namespace
}  // namespace varve::test
