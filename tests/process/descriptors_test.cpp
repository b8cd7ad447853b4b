// SPDX-License-Identifier: MIT OR Apache-2.0
// A host that has too many open files for a moment. Calls may fail then, but no writer may stop.
#include <fcntl.h>
#include <sys/resource.h>

#include <random>

#include "tests/process/writers.hpp"
#include "varve/jss.hpp"
#include "varve/log.hpp"
#include "varve/tay.hpp"

namespace varve::test {
namespace {

// Takes all of the process's descriptors except `left`.
class DescriptorShortage {
 public:
  explicit DescriptorShortage(std::size_t left) {
    constexpr rlim_t k_limit = 128;
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &usual_), 0);
    const rlimit low{k_limit, usual_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
    for (int file = 0; (file = ::open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0;) {
      taken_.push_back(file);
    }
    for (; left != 0; --left, taken_.pop_back()) {
      ::close(taken_.back());
    }
  }
  ~DescriptorShortage() {
    std::ranges::for_each(taken_, ::close);
    ::setrlimit(RLIMIT_NOFILE, &usual_);
  }
  DescriptorShortage(const DescriptorShortage&) = delete;
  DescriptorShortage& operator=(const DescriptorShortage&) = delete;

 private:
  rlimit usual_{};
  std::vector<int> taken_;
};

// For the tests that meet a class for the first time during the shortage.
constexpr const char* k_sanitizer_needs_descriptors =
    "UBSan opens a pipe to check an object's class, and reports a fault if it cannot";

std::string incompressible_mebibyte() {
  std::string out(std::size_t{1} << 20, '\0');
  std::ranges::generate(
      out, [random = std::mt19937(1)]() mutable { return static_cast<char>(random()); });
  return out;
}

class FewDescriptors : public ::testing::TestWithParam<WriterKind> {};

TEST_P(FewDescriptors, StopNoWriter) {
  const WriterKind& kind = GetParam();
  if (kind.has_thread) {
    GTEST_SKIP() << "its client would take the descriptor that its listener needs to answer";
  }
  if (address_sanitized() && kind.name == "jss_Writer") {
    GTEST_SKIP() << k_sanitizer_needs_descriptors;
  }
  for (std::size_t left = 0; left < 12; ++left) {
    SCOPED_TRACE(left);
    const ScratchDirectory scratch;
    const std::string path = scratch / "store";
    ASSERT_TRUE(kind.create(path));
    const auto writer = kind.open(path).value();
    ASSERT_TRUE(writer->add(0) && writer->upkeep());
    RecordNumbers acknowledged{0, 3};
    {
      const DescriptorShortage shortage(left);
      const auto add = [&](unsigned number) {
        if (writer->add(number)) {
          acknowledged.insert(number);
        }
      };
      add(1);
      std::ignore = writer->upkeep();
      add(2);
    }
    EXPECT_EQ(reason_of(writer->add(3)), "(success)");
    EXPECT_TRUE(writer->close());
    EXPECT_TRUE(std::ranges::includes(kind.stored(path), acknowledged));
    EXPECT_EQ(verdict_of_store(path), Verdict::clean);
  }
}

INSTANTIATE_TEST_SUITE_P(All, FewDescriptors, ::testing::ValuesIn(writer_kinds()),
                         [](const auto& tested) { return tested.param.name; });

TEST(FewDescriptorsAtANewSegment, RefuseALogsWholeBatch) {
  if (address_sanitized()) {
    GTEST_SKIP() << k_sanitizer_needs_descriptors;
  }
  const ScratchDirectory scratch;
  const std::string record = incompressible_mebibyte();
  const std::vector<std::string_view> batch(5, record);
  Log log = Log::open(scratch / "log").value();
  ASSERT_TRUE(log.append("first"));
  {
    const DescriptorShortage shortage(0);
    EXPECT_EQ(log.append_batch(batch).error().system_errno, EMFILE);
    EXPECT_EQ(log.append("second"), 1U);
  }
  EXPECT_EQ(log.append_batch(batch), 2U);
  EXPECT_TRUE(log.read(6) == record);
}

TEST(FewDescriptorsForARead, AreReportedAsSuchAndNotAsDamage) {
  const ScratchDirectory scratch;
  // A writer would read its own record from memory.
  ASSERT_TRUE(Log::open(scratch / "log").value().append("first"));
  Log log = Log::open(scratch / "log").value();
  Log::Reader reader = Log::Reader::open(scratch / "log").value();
  {
    const DescriptorShortage shortage(0);
    for (const auto& read : {log.read(0), reader.read(0)}) {
      ASSERT_FALSE(read);
      EXPECT_EQ(read.error().code, ErrorCode::io);
      EXPECT_EQ(read.error().system_errno, EMFILE);
    }
  }
  EXPECT_EQ(log.read(0), "first");
  EXPECT_EQ(reader.read(0), "first");
}

TEST(FewDescriptorsAtANewSegment, LetTheRowsOfAnArchiveWait) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "archive";
  io::FileSystem& files = io::posix_file_system();
  ASSERT_TRUE(jss::Writer::create(files, path));
  const auto writer = jss::Writer::open(files, path, {.threads = 1, .block_rows = 1}).value();
  jss::Event event;
  event.kind = 3;
  event.did = "did:web:example.org";
  event.collection = "org.example.probe";
  event.rkey = "key";
  ASSERT_TRUE(writer->append(event) && writer->seal());
  std::uint64_t taken = 1;
  {
    const DescriptorShortage shortage(1);
    while (taken < 100 && writer->append(event)) {
      ++taken;
    }
    EXPECT_LT(taken, 100U);  // the rows that wait are limited
    EXPECT_EQ(writer->sync().error().system_errno, EMFILE);
  }
  EXPECT_EQ(writer->append(event), taken + 1);
  EXPECT_TRUE(writer->close());
  const std::string rows = rendered_rows(*open_store(path).value(), Face::log).value();
  EXPECT_EQ(lines_of(rows).size(), taken + 1);
}

TEST(FewDescriptorsAtANewSegment, RefuseOnlyTheJobThatNeedsIt) {
  if (address_sanitized()) {
    GTEST_SKIP() << k_sanitizer_needs_descriptors;
  }
  const ScratchDirectory scratch;
  tay::JobStoreOptions options;
  options.format_version = 1;
  options.rotation_bytes = 17 << 20;
  const auto jobs =
      tay::JobStore::create(io::posix_file_system(), scratch / "jobs", options).value();
  tay::JobDefinition definition;
  definition.worker_key = "worker";
  definition.args_json = R"({"filling":")" + std::string(250'000, 'x') + R"("})";
  const auto insert = [&] { return jobs->insert(jobs->new_id(), definition); };
  const fs::path segments = scratch / "jobs/segments";
  // More and more descriptors are free, until the rotation succeeds.
  for (std::size_t left = 0; std::distance(fs::directory_iterator(segments), {}) < 2; ++left) {
    ASSERT_LT(left, 16U);
    const DescriptorShortage shortage(left);
    for (int count = 0; count < 100 && insert(); ++count) {
    }
    ASSERT_FALSE(jobs->poisoned()) << left;
  }
  EXPECT_TRUE(insert());
}

}  // namespace
}  // namespace varve::test
