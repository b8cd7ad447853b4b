// SPDX-License-Identifier: MIT OR Apache-2.0
// An export's output appears complete, where it was asked for, or not at all.
#include "exports/export.hpp"
#include "tests/process/failing_allocations.hpp"
#include "tests/process/writers.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

constexpr std::uint64_t k_export_segments = 6;

class HostedExport : public ::testing::TestWithParam<std::string>, private exports::ExportObserver {
 protected:
  void SetUp() override {
    make_probe_store(format, io::posix_file_system(), scratch / "store", k_export_segments);
    fs::create_directory(out);
    options.output = out / ("rows." + GetParam());
    options.installation = fs::path(VARVE_TEST_TOOL).parent_path().parent_path();
    if (GetParam() == "dataset") {
      options.partition_by = "collection";
    }
    if (uses_duckdb()) {
      options.row_group = 2;
    }
    const auto first = run();
    if (reason_of(first) == "duckdb_missing") {
      GTEST_SKIP() << "Parquet needs DuckDB's library";
    }
    ASSERT_EQ(first.value(), 3 * k_export_segments);
    fs::remove_all(options.output);
  }

  static bool uses_duckdb() { return GetParam() == "parquet" || GetParam() == "dataset"; }

  // The number of rows that it wrote.
  Result<std::uint64_t> run() {
    VARVE_ASSIGN(const auto view, open_store(scratch / "store"));
    ScanRequest request;
    request.threads = 3;
    auto report = exports::run_export({format, *view, "store"}, request, options, nullptr, *this,
                                      io::posix_file_system(), io::system_environment());
    if (!report) {
      return std::unexpected(std::move(report).error().error);
    }
    return report->rows;
  }

  const Format& format = *find_format("jss");
  ScratchDirectory scratch;
  const fs::path out = scratch / "out";
  exports::ExportOptions options;
  std::function<void()> on_progress = [] {};

 private:
  void add(Finding finding) override { ADD_FAILURE() << finding.message; }
  void warn(const std::string&) override {}
  void progress(std::uint64_t) override { on_progress(); }
};

TEST_P(HostedExport, WhatItsObserverThrowsReachesTheCallerAndLeavesNoRows) {
  on_progress = [] { throw HostFault(); };
  EXPECT_THROW(std::ignore = run(), HostFault);
  EXPECT_TRUE(GetParam() == "dataset" || fs::is_empty(out));
  on_progress = [] {};
  EXPECT_EQ(run().value(), 3 * k_export_segments);
}

TEST_P(HostedExport, StaysWithItsOutputAfterChdir) {
  fs::create_directory(scratch / "other");
  const InDirectory here(out);
  options.output = fs::path(options.output).filename();
  on_progress = [this] { fs::current_path(scratch / "other"); };
  EXPECT_EQ(reason_of(run()), "(success)");
  EXPECT_TRUE(fs::equivalent(fs::current_path(), scratch / "other"));
  EXPECT_TRUE(fs::exists(out / options.output));
  EXPECT_TRUE(fs::is_empty(scratch / "other"));
}

TEST_P(HostedExport, PublishesNoPartialFileWithoutMemory) {
  if (!FailingAllocations::available() || uses_duckdb()) {
    GTEST_SKIP() << "needs its own operator new, whose failures DuckDB does not survive";
  }
  ASSERT_TRUE(run());
  const std::uintmax_t bytes = fs::file_size(options.output);
  std::int64_t successes = 0;
  do {
    fs::remove(options.output);
    bool done = false;
    try {
      const FailingAllocations failing(successes, false);
      done = run().has_value();
    } catch (const std::bad_alloc&) {
      EXPECT_TRUE(FailingAllocations::struck());
    }
    if (done || fs::exists(options.output)) {
      ASSERT_EQ(fs::file_size(options.output), bytes) << "allocation " << successes;
    }
    successes += 1 + successes / (small_run() ? 3 : 30);
  } while (FailingAllocations::struck());
}

INSTANTIATE_TEST_SUITE_P(All, HostedExport,
                         ::testing::Values("jsonl", "csv", "arrow", "sqlite", "parquet", "dataset"),
                         [](const auto& tested) { return tested.param; });

}  // namespace
}  // namespace varve::test
