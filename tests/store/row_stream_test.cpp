// SPDX-License-Identifier: MIT OR Apache-2.0
// Batches on their way from a scan's thread to whoever pulls them.
#include "store/row_stream.hpp"

#include <future>

#include "base/interrupt.hpp"
#include "tests/no_threads.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

Batch batch_of(std::size_t rows) {
  Batch batch;
  batch.rows = rows;
  return batch;
}

// The scan goes on only when its batch has arrived.
TEST(RowStream, ABatchArrivesThoughNoOtherFollows) {
  std::promise<void> arrived;
  store::RowStream stream([&](BatchSink& sink, FindingSink&) -> Result<ScanSummary> {
    VARVE_TRY(sink.consume(batch_of(7)));
    arrived.get_future().wait();
    VARVE_TRY(sink.consume(batch_of(8)));
    return ScanSummary{};
  });
  FindingList none;
  const auto first = stream.next(none);
  arrived.set_value();
  ASSERT_TRUE(first && *first);
  EXPECT_EQ((*first)->rows, 7U);
  const auto second = stream.next(none);
  ASSERT_TRUE(second && *second);
  EXPECT_EQ((*second)->rows, 8U);
  const auto end = stream.next(none);
  ASSERT_TRUE(end);
  EXPECT_FALSE(*end);
}

TEST(RowStream, AScanThatFindsNoRowsCanBeInterruptedAndStopped) {
  store::RowStream stream([](BatchSink&, FindingSink&) -> Result<ScanSummary> {
    for (;;) {
      base::interruption_point();
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  });
  int polls = 0;
  const base::InterruptScope scope([&] { return ++polls == 2; });
  FindingList none;
  EXPECT_THROW(std::ignore = stream.next(none), base::Interrupted);
  stream.stop();
  EXPECT_FALSE(stream.next(none).value());
}

TEST(RowStream, ManyBatchesAndFindingsKeepTheirOrder) {
  constexpr std::size_t k_batches = 21'000;
  store::RowStream stream([](BatchSink& sink, FindingSink& findings) -> Result<ScanSummary> {
    for (std::size_t i = 1; i <= k_batches; ++i) {
      for (std::size_t told = 0; told < i % 3; ++told) {
        Finding finding;
        finding.offset = i;
        findings.add(std::move(finding));
      }
      VARVE_TRY(sink.consume(batch_of(i)));
    }
    return ScanSummary{};
  });
  FindingList findings(3 * k_batches);
  for (std::size_t i = 1; i <= k_batches; ++i) {
    const auto batch = stream.next(findings);
    ASSERT_TRUE(batch && *batch);
    ASSERT_EQ((*batch)->rows, i);
    if (i % 3 != 0) {
      ASSERT_EQ(findings.findings().back().offset, i);
    }
  }
  EXPECT_FALSE(*stream.next(findings));
  EXPECT_EQ(findings.findings().size(), k_batches);
}

TEST(RowStream, WithoutAThreadItEndsWithAnError) {
  const NoThreads nothing;
  store::RowStream stream([](BatchSink&, FindingSink&) -> Result<ScanSummary> { return {}; });
  FindingList none;
  const auto end = stream.next(none);
  ASSERT_FALSE(end);
  EXPECT_EQ(end.error().system_errno, EAGAIN);
}

TEST(RowStream, AStreamThatNobodyReadsEndsItsScan) {
  bool heard = false;
  {
    store::RowStream stream([&](BatchSink& sink, FindingSink&) -> Result<ScanSummary> {
      for (;;) {
        VARVE_ASSIGN(const bool more, sink.consume(batch_of(1)));
        if (!more) {
          heard = true;
          return ScanSummary{};
        }
      }
    });
  }
  EXPECT_TRUE(heard);
}

}  // namespace
}  // namespace varve::test
