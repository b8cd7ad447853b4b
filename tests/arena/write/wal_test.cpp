// SPDX-License-Identifier: MIT OR Apache-2.0
// varve/log.h, together with varve.h. tests/examples/consensus_log.py uses it from C99 and C++11.
#include <gtest/gtest.h>

#include <stdexcept>

#include "tests/support.hpp"
#include "varve.h"
#include "varve/log.h"

namespace varve::test {
namespace {

static_assert(int{VARVE_WAL_INVALID_ARGUMENT} == VARVE_INVALID_ARGUMENT &&
              int{VARVE_WAL_INTERNAL} == VARVE_INTERNAL);

std::string wal_text(const varve_wal_record* records, std::size_t count) {
  std::string out;
  for (const varve_wal_record& record : std::span(records, count)) {
    out += std::to_string(record.number);
    out.append(static_cast<const char*>(record.data), record.size);
  }
  return out;
}

// Stops after the record "c".
int collect_wal_records(void* user, const varve_wal_record* record) {
  return (*static_cast<std::string*>(user) += wal_text(record, 1)).ends_with('c') ? 1 : 0;
}

class Wal : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(varve_wal_open(path_.c_str(), &log_, &error_), VARVE_WAL_OK) << error_.text;
    const varve_wal_bytes batch[] = {{"b", 1}, {"c", 1}};
    ASSERT_EQ(varve_wal_append(log_, "a", 1, VARVE_WAL_ANY_NUMBER, nullptr, nullptr), VARVE_WAL_OK);
    ASSERT_EQ(varve_wal_append_batch(log_, batch, 2, 1, &first_, nullptr), VARVE_WAL_OK);
    ASSERT_EQ(varve_wal_append_unsynced(log_, "d", 1, 3, &end_, nullptr), VARVE_WAL_OK);
    ASSERT_EQ(std::pair(first_, end_), std::pair(1UL, 3UL));
    ASSERT_EQ(varve_wal_sync(log_, nullptr), VARVE_WAL_OK);
  }
  void TearDown() override { EXPECT_EQ(varve_wal_close(log_, nullptr), VARVE_WAL_OK); }

  std::string reason_of(varve_wal_code code) const {
    return code != VARVE_WAL_OK && code == error_.code ? error_.reason : "";
  }
  std::pair<std::uint64_t, std::uint64_t> numbers() {
    EXPECT_EQ(varve_wal_numbers(log_, &first_, &end_, nullptr), VARVE_WAL_OK);
    return {first_, end_};
  }

  const ScratchDirectory scratch_;
  const std::string path_ = scratch_.path() / "log";
  varve_wal* log_ = nullptr;
  varve_wal_error error_{};
  std::uint64_t first_ = 0;
  std::uint64_t end_ = 0;
  const varve_wal_record* records_ = nullptr;
  void* data_ = nullptr;
  std::size_t count_ = 0;
  std::string seen_;
};

TEST_F(Wal, WritesAndReadsAStandaloneLog) {
  EXPECT_TRUE(fs::exists(path_ + "/varve-standalone"));
  EXPECT_STREQ(varve_wal_warning(log_), "");
  ASSERT_EQ(varve_wal_read(log_, 3, &data_, &count_, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(std::string(static_cast<char*>(data_), count_ + 1), std::string("d\0", 2));
  varve_wal_free(data_);
  EXPECT_EQ(varve_wal_for_each(log_, 1, collect_wal_records, &seen_, &end_, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(std::pair(seen_, end_), std::pair(std::string("1b2c"), 2UL));
  EXPECT_EQ(varve_wal_truncate_from(log_, 3, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(varve_wal_drop_before(log_, 1, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(numbers(), std::pair(1UL, 3UL));
  EXPECT_EQ(varve_wal_restart_at(log_, 9, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(numbers(), std::pair(9UL, 9UL));
}

TEST_F(Wal, ReportsEachFailureWithItsReason) {
  varve_wal* second = log_;
  EXPECT_EQ(varve_wal_open(path_.c_str(), &second, nullptr), VARVE_WAL_LOCKED);
  EXPECT_EQ(second, nullptr);
  EXPECT_EQ(reason_of(varve_wal_append(log_, "x", 1, 0, nullptr, &error_)), "unexpected-number");
  EXPECT_TRUE(std::string_view(error_.text).ends_with("(expected 0, found 4)"));
  EXPECT_EQ(reason_of(varve_wal_append(log_, nullptr, 0, 4, nullptr, &error_)), "payload-size");
  EXPECT_EQ(reason_of(varve_wal_append(log_, nullptr, 1, 4, nullptr, &error_)), "null");
  EXPECT_EQ(reason_of(varve_wal_sync(nullptr, &error_)), "null");
  EXPECT_EQ(reason_of(varve_wal_read(log_, 4, &data_, &count_, &error_)), "number-ahead");
  const auto throws = [](void*, const varve_wal_record*) -> int { throw std::runtime_error("x"); };
  EXPECT_EQ(varve_wal_for_each(log_, 0, throws, nullptr, nullptr, &error_), VARVE_WAL_INTERNAL);
  EXPECT_EQ(numbers(), std::pair(0UL, 4UL));

  std::string long_path = path_;
  while (long_path.size() < sizeof error_.text) {
    long_path += "/missing";
  }
  varve_wal_reader* reader = nullptr;
  EXPECT_NE(varve_wal_reader_open(long_path.c_str(), &reader, &error_), VARVE_WAL_OK);
  EXPECT_EQ(error_.system_errno, ENOENT);
  EXPECT_TRUE(std::string_view(error_.text).contains("No such file")) << error_.text;
}

TEST_F(Wal, HasAReaderThatKeepsNoPlace) {
  varve_wal_reader* reader = nullptr;
  ASSERT_EQ(varve_wal_reader_open(path_.c_str(), &reader, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(varve_wal_reader_numbers(reader, nullptr, &end_, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(end_, 4U);
  EXPECT_EQ(varve_wal_reader_read(reader, 1, &data_, nullptr, nullptr), VARVE_WAL_OK);
  EXPECT_STREQ(static_cast<char*>(data_), "b");
  varve_wal_free(data_);
  EXPECT_EQ(varve_wal_reader_for_each(reader, 0, collect_wal_records, &seen_, nullptr, nullptr),
            VARVE_WAL_OK);
  EXPECT_EQ(seen_, "0a1b2c");
  EXPECT_EQ(varve_wal_reader_read_batch(reader, 2, 9, 0, &records_, &count_, nullptr),
            VARVE_WAL_OK);
  EXPECT_EQ(wal_text(records_, count_), "2c3d");
  EXPECT_EQ(varve_wal_reader_read_batch(reader, 4, 9, 1, &records_, &count_, nullptr),
            VARVE_WAL_OK);
  EXPECT_EQ(count_, 0U);
  varve_wal_reader_close(reader);
}

TEST_F(Wal, HasConsumers) {
  varve_wal_consumer* mailer = nullptr;
  varve_wal_consumer* audit = nullptr;
  ASSERT_EQ(varve_wal_consumer_open(path_.c_str(), "mailer", &mailer, nullptr), VARVE_WAL_OK);
  ASSERT_EQ(varve_wal_consumer_open_at_end(path_.c_str(), "audit", &audit, nullptr), VARVE_WAL_OK);
  const auto batch = [&](varve_wal_consumer* consumer) {
    EXPECT_EQ(varve_wal_consumer_read_batch(consumer, 2, 0, &records_, &count_, nullptr),
              VARVE_WAL_OK);
    return wal_text(records_, count_);
  };
  const auto dropped = [&] {
    EXPECT_EQ(varve_wal_drop_consumed(log_, &end_, nullptr), VARVE_WAL_OK);
    return end_;
  };
  EXPECT_EQ(batch(audit), "");
  EXPECT_EQ(batch(mailer), "0a1b");
  EXPECT_EQ(varve_wal_consumer_commit_through(mailer, 0, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(batch(mailer), "1b2c");
  EXPECT_EQ(varve_wal_consumer_commit(mailer, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(varve_wal_consumer_skip_damage(mailer, &first_, &end_, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(std::pair(first_, end_), std::pair(3UL, 3UL));
  EXPECT_EQ(dropped(), 3U);
  EXPECT_EQ(varve_wal_consumer_remove(mailer, nullptr), VARVE_WAL_OK);
  EXPECT_EQ(dropped(), 1U);
  varve_wal_consumer_close(mailer);
  varve_wal_consumer_close(audit);
}

}  // namespace
}  // namespace varve::test
