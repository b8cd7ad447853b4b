// SPDX-License-Identifier: MIT OR Apache-2.0
// A server's data directory as several stores.
#include "tests/arena/compaction_support.hpp"

namespace varve::arena::test {
namespace {

void put_tenant(io::SimulatedFileSystem& files, const std::string& hex_name,
                const std::string& log) {
  put_store(files, *geometry_of(4), "/data/tenants/" + hex_name);
  put(files, "/data/tenants/" + hex_name + "/vectors_data.bin/seg_0.bin", log);
}

TEST(ArenaTenants, VerifyAndInfoCoverEachStore) {
  io::SimulatedFileSystem files;
  const std::string log = frame(txn(R"({"Delete":{"id":"v"}})"), 0) + marker();
  put_tenant(files, "616461", log);
  put_tenant(files, "626f62", log);
  for (const char* path : {"/data", "/data/tenants"}) {
    ASSERT_EQ(detect_format(files, path).value(), &format()) << path;
    const auto view = format().open(files, path, {}).value();
    const Verified verified = verify(*view);
    EXPECT_EQ(verified.report.verdict, Verdict::clean);
    EXPECT_EQ(verified.report.intact_records, 2U);
    EXPECT_TRUE(view->info().value().detail.text().contains(R"(626f62","name":"bob","records":1)"));
    EXPECT_TRUE(scan(*view).error.value().message.contains("/data/tenants/616461"));
  }

  put_tenant(files, "626f62", flipped(log, 20, 1));
  ASSERT_TRUE(files.add_directory("/data/tenants/6379"));
  const Verified damaged = verify(*format().open(files, "/data", {}).value());
  EXPECT_EQ(damaged.report.verdict, Verdict::damaged);
  std::vector<std::string> errors;
  for (const Finding& finding : damaged.findings.findings()) {
    if (finding.severity == Severity::error) {
      errors.push_back(finding.file);
    }
  }
  EXPECT_EQ(errors, (std::vector<std::string>{"tenants/626f62/vectors_data.bin/seg_0.bin",
                                              "tenants/6379/"}));
  EXPECT_EQ(damaged.report.segments.at(0).verdict, Verdict::clean);
}

TEST(ArenaTenants, TheDataDirectoryIsNotWrittenAndOtherDirectoriesAreNotTakenForOne) {
  io::SimulatedFileSystem files;
  put(files, "/data/tenants/abcd/notes", "x");
  EXPECT_EQ(format().detect(files, "/data"), Confidence::none);
  put_tenant(files, "616461", "");
  const std::uint64_t hash = files.hash();
  EXPECT_FALSE(format().recover(files, "/data", {}));
  EXPECT_FALSE(format().open_appender(files, "/data", {}));
  EXPECT_EQ(files.hash(), hash);
}

}  // namespace
}  // namespace varve::arena::test
