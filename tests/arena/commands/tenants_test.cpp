// SPDX-License-Identifier: MIT OR Apache-2.0
// A server's data directory as several stores.
#include "store/backup/backup_directory.hpp"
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
    FindingList none;
    EXPECT_TRUE(view->get("v", {}, none).error().message.contains("/data/tenants/616461"));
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

std::string atom_frame(const std::string& id) {
  return frame(txn(R"({"Atom":{"id":")" + id + R"(","vector":{"dim":4096,"indices":[1]}}})"), 0);
}

TEST(ArenaTenants, RowsNameTheirTenantAndDamageDoesNotHideOtherTenants) {
  io::SimulatedFileSystem files;
  put_tenant(files, "616461", flipped(atom_frame("a"), 20, 1) + atom_frame("b") + marker());
  put_tenant(files, "626f62", atom_frame("c") + atom_frame("d") + marker());
  const auto view = format().open(files, "/data", {}).value();
  const Scanned state = state_of(*view);
  EXPECT_EQ(state.verdict, Verdict::damaged);
  ASSERT_EQ(state.lines.size(), 2U);
  EXPECT_EQ(state.lines[0], R"({"tenant":"bob","kind":"atom","id":"c","dim":4096,"indices":[1]})");

  ScanRequest request;
  request.limit = 2;
  const Scanned log = scan(*view, request);
  ASSERT_EQ(log.lines.size(), 2U);
  EXPECT_TRUE(log.lines[0].starts_with(R"({"tenant":"ada",)") && log.lines[0].contains("\"b\""));
  EXPECT_TRUE(log.lines[1].starts_with(R"({"tenant":"bob",)") && log.lines[1].contains("\"c\""));
  request.reverse = true;
  EXPECT_TRUE(scan(*view, request).lines.at(0).contains("\"d\""));
  FindingList findings;
  EXPECT_EQ(view->stats(findings).value().distributions.back().name, "bob: frames a segment");
}

TEST(ArenaTenants, RecoveryAndCompactionCoverEachStoreOrNone) {
  io::SimulatedFileSystem files;
  put_tenant(files, "616461", atom_frame("a") + atom_frame("b").substr(0, 30));
  put_tenant(files, "626f62", flipped(atom_frame("c"), 20, 1) + marker());
  const std::uint64_t hash = files.hash();
  EXPECT_EQ(format().recover(files, "/data", {}).error().code, ErrorCode::damaged);
  EXPECT_EQ(files.hash(), hash);
  put_tenant(files, "626f62", atom_frame("c") + atom_frame("c") + marker());
  EXPECT_TRUE(format()
                  .recover(files, "/data", {})
                  .value()
                  .actions.at(0)
                  .file.starts_with("tenants/616461/"));
  ASSERT_TRUE(format().compact(files, "/data", {}));
  const Verified verified = verify(*format().open(files, "/data", {}).value());
  EXPECT_EQ(verified.report.verdict, Verdict::clean);
  EXPECT_EQ(verified.report.intact_records, 2U);
}

TEST(ArenaTenants, OneBackupCoversIdleAndLiveStoresAndOtherFiles) {
  io::SimulatedFileSystem files;
  put_tenant(files, "616461", atom_frame("a") + marker());
  put_tenant(files, "626f62", atom_frame("b") + marker());
  put(files, "/data/server.toml", "port = 1");
  const auto writer = Journal::open(files, "/data/tenants/626f62", quiet_options()).value();
  const auto report = format().backup(files, "/data", "/copy", {});
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(text_of_file(files, "/copy/data/server.toml"), "port = 1");
  const auto copy = [&] { return store::open_view(format(), files, "/copy/data", {}).value(); };
  EXPECT_EQ(state_of(*copy()).lines, state_of(*format().open(files, "/data", {}).value()).lines);
  EXPECT_EQ(verify(*copy()).report.verdict, Verdict::clean);
  ASSERT_TRUE(format().recover(files, "/copy/data/tenants/626f62", {}));
  EXPECT_EQ(verify(*copy()).report.verdict, Verdict::clean);
  put(files, "/copy/data/server.toml", "port = 2");
  EXPECT_EQ(verify(*copy()).report.verdict, Verdict::damaged);
}

TEST(ArenaTenants, TheDataDirectoryIsNotAppendedToAndOtherDirectoriesAreNotTakenForOne) {
  io::SimulatedFileSystem files;
  put(files, "/data/tenants/abcd/notes", "x");
  EXPECT_EQ(format().detect(files, "/data"), Confidence::none);
  put_tenant(files, "616461", "");
  const std::uint64_t hash = files.hash();
  EXPECT_EQ(format().open_appender(files, "/data", {}).error().reason, "tenants");
  EXPECT_EQ(files.hash(), hash);
}

}  // namespace
}  // namespace varve::arena::test
