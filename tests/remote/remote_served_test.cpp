// SPDX-License-Identifier: MIT OR Apache-2.0
// Both ends together: the client of remote archives against the server of this program.
#include "explorer/services/context.hpp"
#include "jss/read/gap_notes.hpp"
#include "mirror/mirror.hpp"
#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {
namespace {

class RemoteServed : public ::testing::Test {
 protected:
  void SetUp() override {
    make_archive(archive_);
    std::filesystem::remove(archive_ / "seg_0000000004.jss");
    ServedStore store;
    store.name = "archive";
    store.path = archive_.string();
    context_.stores.push_back(std::move(store));
    context_.archive = 0;
    context_.settings.limits.max_entries = 2;
    ASSERT_TRUE(install_archive_endpoints(context_));
    ASSERT_TRUE(server_.start());
  }
  void TearDown() override { server_.stop(std::chrono::milliseconds(1000)); }

  ScratchDirectory scratch_;
  std::filesystem::path archive_ = scratch_ / "archive";
  static HttpServerOptions any_port() {
    HttpServerOptions options;
    options.port = 0;
    return options;
  }
  HttpServer server_{any_port()};
  Metrics metrics_;
  ServeContext context_{server_, metrics_, io::posix_file_system(), {}, {}, {}};
};

TEST_F(RemoteServed, RowsAreThoseOfTheDisk) {
  const auto local = jss::test::open_view(archive_);
  const auto remote = open_url(server_.url());
  std::vector<ScanRequest> requests(6);
  requests[1].reverse = true;
  requests[2].predicate.terms = {{"kind", "identity"}};
  requests[3].predicate.terms = {{"collection", "app.bsky.feed.*"}, {"kind", "commit"}};
  requests[4].predicate.seq_first = 590;
  requests[4].predicate.seq_last = 1810;
  requests[5].predicate.since_us = 1'783'000'000'000'000 + 911 * 1000;
  for (const ScanRequest& wanted : requests) {
    const auto there = try_scan(*remote, wanted);
    ASSERT_TRUE(there.summary) << there.summary.error().text();
    EXPECT_EQ(there.lines, jss::test::scan_lines(*local, wanted).lines);
  }
  FindingList findings;
  const auto report = remote->verify({}, findings);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->verdict, Verdict::clean);
  EXPECT_EQ(report->intact_records, 2400U);
}

TEST_F(RemoteServed, AHoleThatTheArchiveRecordsIsNoDamageForItsClients) {
  std::filesystem::remove(archive_ / "seg_0000000001.jss");
  EXPECT_EQ(varve::test::run_tool({"plan", server_.url()}).exit_code, 2);
  EXPECT_EQ(varve::test::run_tool({"plan", "--seq", "1201..", server_.url()}).exit_code, 0);
  const model::Gap gap{.first = 601, .last = 1200, .cause = "a reason", .source = "wss://private"};
  ASSERT_TRUE(jss::record_gap(*io::posix_file_system().open_directory(archive_.string()).value(),
                              gap, "seg_0000000000.jss"));
  const auto scanned = try_scan(*open_url(server_.url()));
  EXPECT_EQ(scanned.summary.value().verdict, Verdict::clean);
  EXPECT_EQ(scanned.findings.at(0).code, "recorded-gap");
  EXPECT_EQ(varve::test::run_tool({"verify", server_.url()}).exit_code, 0);
  EXPECT_EQ(varve::test::run_tool({"cat", "--plan", server_.url()}).exit_code, 0);

  const std::string copy = scratch_ / "copy";
  EXPECT_EQ(varve::test::run_tool({"mirror", server_.url(), copy}).exit_code, 0);
  const auto verified = varve::test::run_tool({"verify", copy});
  EXPECT_EQ(verified.exit_code, 0);
  EXPECT_TRUE(verified.out.contains("records 601 to 1200")) << verified.out;
  EXPECT_FALSE(verified.out.contains("private"));
}

TEST_F(RemoteServed, EveryReaderNamesARecordedGapInItsRange) {
  const auto directory = io::posix_file_system().open_directory(archive_.string()).value();
  const std::string output = scratch_ / "export.jsonl";
  const auto names_gap = [&](std::vector<std::string> words, bool expected) {
    words.emplace_back();
    for (const std::string& store : {archive_.string(), server_.url()}) {
      words.back() = store;
      std::filesystem::remove(output);
      const auto run = varve::test::run_tool(words);
      EXPECT_EQ(run.exit_code, 0) << run.err;
      const std::string report = words[0] == "verify" || words[0] == "info" ? run.out : run.err;
      EXPECT_EQ(report.contains("gap"), expected) << testing::PrintToString(words) << report;
      EXPECT_EQ(run.err.find("recorded-gap"), run.err.rfind("recorded-gap")) << run.err;
    }
  };
  names_gap({"verify"}, false);
  names_gap({"info"}, false);
  // Those of a salvage, of a recorder, without an end, without numbers, and of a corrupt line.
  const std::vector<model::Gap> gaps = {{.first = 700, .last = 800},
                                        {.first = 700, .last = 800, .source = "wss://host"},
                                        {.first = 700},
                                        {.since_us = 1'783'000'000'700'000, .source = "wss://host"},
                                        {}};
  for (const model::Gap& gap : gaps) {
    SCOPED_TRACE(gap.json().text());
    std::filesystem::remove(archive_ / jss::k_gaps_note_name);
    ASSERT_TRUE(jss::record_gap(*directory, gap, "seg_0000000000.jss"));
    for (const char* const verb : {"cat", "verify", "info", "plan"}) {
      names_gap({verb}, true);
    }
    EXPECT_EQ(varve::test::run_tool({"state", server_.url()}).exit_code, 2);
    names_gap({"state", "--allow-gap"}, true);
    names_gap({"state", "--allow-gap", "--collection", "app.bsky.feed.post"}, true);
    names_gap({"export", "--resume", "--allow-gap", "-o", output}, true);
    names_gap({"cat", "--plan"}, true);
    names_gap({"cat", "--seq", "750..760"}, true);
    names_gap({"cat", "--seq", "..699"}, !gap.first);
    names_gap({"cat", "--seq", "1300.."}, !gap.first && !gap.since_us);
    ASSERT_TRUE(jss::set_gap_states(*directory, {{gap.id(), model::Gap::State::accepted}}));
    EXPECT_EQ(varve::test::run_tool({"state", server_.url()}).exit_code, 0);
  }
}

TEST_F(RemoteServed, AMirrorFollowsCompaction) {
  const std::string copy = (scratch_ / "copy").string();
  const auto mirror = Mirror::open(io::posix_file_system(), io::system_environment(), server_.url(),
                                   copy, quick_options(), {});
  ASSERT_TRUE(mirror) << mirror.error().text();
  const auto first = (*mirror)->round();
  ASSERT_TRUE(first) << first.error().text();
  EXPECT_EQ(first->changes.size(), 4U);
  ASSERT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
  const auto second = (*mirror)->round();
  ASSERT_TRUE(second) << second.error().text();
  EXPECT_FALSE(second->changes.empty());
  EXPECT_EQ(try_scan(*jss::test::open_view(copy)).lines,
            jss::test::scan_lines(*jss::test::open_view(archive_)).lines);
}

}  // namespace
}  // namespace varve::serve::test
