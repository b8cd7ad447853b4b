// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading a store while its writer goes on: whatever the moment, nothing is called hurt that is
// not. VARVE_LIVE_READS sets how many looks a format gets (default 250; 2,500 by hand).
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <thread>

#include "tests/damage/live_look.hpp"
#include "tests/damage/salvage_checks.hpp"
#include "tests/from_environment.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

std::uint64_t reads() { return from_environment("VARVE_LIVE_READS", small_run() ? 25 : 250); }

// The lines of one transaction or record, by its number from 1.
std::vector<std::string> live_lines(const std::string& format, std::uint64_t n) {
  const std::string number = std::to_string(n);
  if (format == "arena") {
    return {"{\"payload\":{\"$bytes\":\"" + std::string(4 * (1 + n % 700), 'A') + "\"}}"};
  }
  if (format == "kladde") {
    const std::string id = std::to_string(1 + n % 7);
    return {"{\"op\":\"resize\",\"id\":" + id + ",\"size\":" + std::to_string(100 + n % 5000) + "}",
            "{\"op\":\"write\",\"id\":" + id + ",\"offset\":" + std::to_string(n % 90) +
                ",\"bytes\":{\"$bytes\":\"" + std::string(4 * (1 + n % 400), 'B') + "\"}}"};
  }
  if (format == "jss") {
    return {"{\"witnessed_at\":" + number +
            ",\"kind\":\"delete\",\"did\":\"did:plc:" + std::to_string(n % 50) +
            "\",\"collection\":\"a.b.c\",\"rkey\":\"" + number + "\",\"rev\":\"r\"}"};
  }
  char id[33];
  std::snprintf(id, sizeof id, "%032llx", static_cast<unsigned long long>(n));
  return {
      R"({"type":"inserted","event":{"at":1000,"definition":{"args":{},"definition_version":1,)"
      R"("max_attempts":10,"queue_key":"default","retry_policy":{"base_ms":1000,"cap_ms":60000,)"
      R"("jitter_divisor":4,"version":1},"scheduled_at":null,"timeout_ms":30000,)"
      R"("worker_key":"mail"},"eligible_at":1000,"expected_revision":0,"job_id":")" +
      std::string(id) + "\"}}"};
}

class LiveStore : public ::testing::TestWithParam<std::string> {
 protected:
  // Appends until told to end, in short sessions with seals between them.
  void write() {
    io::FileSystem& files = io::posix_file_system();
    WriteRequest request;
    request.threads = 1;
    for (std::uint64_t n = 1; !done_;) {
      auto appender = format_.open_appender(files, path_, request);
      ASSERT_TRUE(appender) << appender.error().text();
      for (int i = 0; i < 40 && !done_; ++i, ++n) {
        while (!is_due(n) && !done_) {
          std::this_thread::sleep_for(std::chrono::microseconds(50));
        }
        for (const std::string& line : live_lines(GetParam(), n)) {
          const auto taken = (*appender)->append_line(line);
          ASSERT_TRUE(taken) << taken.error().text();
        }
        const auto written = i % 8 == 7 ? (*appender)->sync() : (*appender)->flush();
        ASSERT_TRUE(written) << written.error().text();
      }
      ASSERT_TRUE((*appender)->end_of_input());
      ASSERT_TRUE((*appender)->close());
      appender->reset();  // lets go of the lock
      written_ = n;
      if (n % 3 == 0 && (GetParam() == "tay" || GetParam() == "jss")) {
        const auto sealed = format_.seal(files, path_, request);
        ASSERT_TRUE(sealed) << sealed.error().text();
      }
    }
  }

  // Record n is written when so many looks were taken that the log does not outgrow them; or, with
  // a pace, a thousand a second.
  bool is_due(std::uint64_t n) const {
    if (!paced_) {
      return n <= 8 * (looks_ + 1);
    }
    return std::chrono::steady_clock::now() - begun_ >= std::chrono::milliseconds(n);
  }

  void make() {
    WriteRequest request;
    request.threads = 1;
    if (GetParam() == "arena") request.options["bare"] = "1";
    if (GetParam() == "jss") fs::create_directory(path_);
    const auto made = format_.init(io::posix_file_system(), path_, request);
    ASSERT_TRUE(made) << made.error().text();
  }

  void look(std::uint64_t number) {
    OpenOptions open;
    open.threads = 1 + static_cast<unsigned>(number % 2);
    // An arena whose payloads may be any bytes has no state.
    const bool no_state = GetParam() == "arena" && number % 3 == 2;
    const LookAt at = no_state ? LookAt::log : static_cast<LookAt>(number % 3);
    const Look seen = look_beside_writer(format_, io::posix_file_system(), path_, open, at);
    torn_ += seen.torn ? 1 : 0;
    again_ += seen.again ? 1 : 0;
  }

  ScratchDirectory scratch_;
  const Format& format_ = *find_format(GetParam());
  std::string path_ = (scratch_ / ("store_" + GetParam())).string();
  std::atomic<bool> done_ = false;
  std::atomic<std::uint64_t> written_ = 0;
  std::atomic<std::uint64_t> looks_ = 0;
  bool paced_ = false;
  std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  std::uint64_t torn_ = 0;
  std::uint64_t again_ = 0;
};

TEST_P(LiveStore, NoLookFindsDamageThatIsNone) {
  ASSERT_NO_FATAL_FAILURE(make());
  std::thread writer([this] { write(); });
  // However slow the writer is: looks beside nobody would prove nothing.
  for (std::uint64_t i = 0; (i < reads() || written_ <= 1) && !HasFailure(); ++i) {
    SCOPED_TRACE("look " + std::to_string(i));
    look(i);
    ++looks_;
  }
  done_ = true;
  writer.join();
  EXPECT_GT(written_, 1U);
  RecordProperty("torn", std::to_string(torn_));
  RecordProperty("try_again", std::to_string(again_));
  std::printf("%s: %llu written, %llu looks, %llu at an unfinished end, %llu told to try again\n",
              GetParam().c_str(), static_cast<unsigned long long>(written_),
              static_cast<unsigned long long>(reads()), static_cast<unsigned long long>(torn_),
              static_cast<unsigned long long>(again_));
  // At rest it is whole.
  EXPECT_EQ(to_text(look_at(format_, io::posix_file_system(), path_).verdict), "clean");
}

TEST_P(LiveStore, VerifyBesideAThousandRecordsASecond) {
  ASSERT_NO_FATAL_FAILURE(make());
  paced_ = true;
  std::thread writer([this] { write(); });
  const std::uint64_t verifies = std::getenv("VARVE_LIVE_READS") != nullptr ? 100 : 20;
  for (std::uint64_t i = 0; i < verifies && !HasFailure(); ++i) {
    SCOPED_TRACE("verify " + std::to_string(i));
    look(3 * i);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  done_ = true;
  writer.join();
  std::printf("%s: %llu written, %llu verifies\n", GetParam().c_str(),
              static_cast<unsigned long long>(written_), static_cast<unsigned long long>(verifies));
  EXPECT_GT(written_, 1U);
  EXPECT_EQ(to_text(look_at(format_, io::posix_file_system(), path_).verdict), "clean");
}

INSTANTIATE_TEST_SUITE_P(Damage, LiveStore, ::testing::Values("arena", "kladde", "tay", "jss"),
                         [](const auto& param) { return param.param; });

}  // namespace
}  // namespace varve::test
