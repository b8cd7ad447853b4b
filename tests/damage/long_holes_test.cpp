// SPDX-License-Identifier: MIT OR Apache-2.0
// A store's largest file grown to 1 TiB by a hole: every look costs what the file holds.
#include <gtest/gtest.h>

#include "base/bytes.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/damage/sample_stores.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

constexpr std::uint64_t k_far = std::uint64_t{1} << 40;
constexpr std::uint64_t k_little_bytes = std::uint64_t{64} << 20;

std::string largest_file(io::SimulatedFileSystem& files) {
  return std::ranges::max(files.paths(), {}, [&](const std::string& path) {
    return path.ends_with('/') ? 0 : files.identity_of(path)->size_bytes;
  });
}

struct AddingSink final : ExplainSink {
  bool add(ExplainRow row) override {
    bytes += row.container ? 0 : row.length;
    return ++rows < 100'000;
  }
  std::uint64_t bytes = 0, rows = 0;
};

void expect_cheap_looks(const Format& format, io::SimulatedFileSystem& files,
                        std::uint64_t records) {
  CountingFileSystem counting(files);
  const auto view = format.open(counting, "/store", {});
  ASSERT_TRUE(view);
  FindingList findings;
  EXPECT_EQ((*view)->verify({}, findings).value().intact_records, records);
  EXPECT_TRUE((*view)->info());
  EXPECT_TRUE((*view)->stats(findings));
  AddingSink rows;
  EXPECT_TRUE((*view)->explain({}, rows, findings));
  EXPECT_GE(rows.bytes, k_far);
  EXPECT_LT(counting.take_count(), k_little_bytes);
}

TEST(LongHoles, AreNeitherReadNorSaved) {
  for (const SampleStore& sample : sample_stores()) {
    for (const std::string_view behind : {"", "a write that went astray"}) {
      SCOPED_TRACE(sample.path + " " + std::string(behind));
      const Format& format = *find_format(sample.format);
      io::SimulatedFileSystem files({nullptr, false});
      ASSERT_TRUE(files.copy_from(io::posix_file_system(),
                                  shared_path("fixtures/" + sample.path).string(), "/store"));
      FindingList findings;
      const auto whole = format.open(files, "/store", {}).value()->verify({}, findings);
      SalvageRequest request;
      const auto of_whole = format.salvage(files, "/store", request, findings);
      ASSERT_TRUE(whole && of_whole);
      const std::string member = largest_file(files);
      ASSERT_TRUE(files.set_size(member, k_far));
      ASSERT_TRUE(files.open_file(member, io::OpenMode::read_write)
                      .value()
                      ->write_at(base::as_bytes(behind), k_far / 2));
      expect_cheap_looks(format, files, whole->intact_records);

      // Rehearsed first: a salvage that saves the hole would fill the memory.
      const auto rehearsal = format.salvage(files, "/store", request, findings);
      ASSERT_TRUE(rehearsal);
      for (const SalvageRange& range : rehearsal->ranges) {
        ASSERT_TRUE(!range.alone || range.unit == "hole" || range.length < k_little_bytes)
            << range.unit;
      }
      request.target = "/new";
      const auto report = format.salvage(files, "/store", request, findings);
      ASSERT_TRUE(report);
      EXPECT_EQ(report->kept.records, of_whole->kept.records);
      // kladde's free pages may hold anything.
      const auto saves_it = [&](const SalvageRange& range) {
        const auto saved = files.get(report->lost_and_found + "/" + range.saved_as);
        return saved && base::as_text(*saved).contains(behind);
      };
      EXPECT_TRUE(behind.empty() || sample.format == "kladde" ||
                  std::ranges::any_of(report->ranges, saves_it));
    }
  }
}

}  // namespace
}  // namespace varve::test
