// SPDX-License-Identifier: MIT OR Apache-2.0
// The documents behind the explorer's first view: tables, activity and jobs.

#include <format>
#include <fstream>

#include "jss/read/gap_notes.hpp"
#include "store/explain_store.hpp"
#include "tests/explorer/explorer_support.hpp"
#include "varve/tay.hpp"

namespace varve::test {
namespace {

// Each account is one letter. Events are ten seconds apart, and a segment has a few blocks.
class ExplorerContent : public testing::Test {
 protected:
  void add(std::string_view kind, char account, std::string_view rest) {
    lines_.push_back(std::format(R"({{"kind":"{}","did":"did:plc:{}","witnessed_at":{},{}}})", kind,
                                 std::string(24, account),
                                 1'783'000'000'000'000 + lines_.size() * 10'000'000, rest));
  }
  void post(std::string_view kind, char account, const std::string& key, std::string_view text) {
    add(kind, account,
        std::format(R"("collection":"app.bsky.feed.post","rkey":"{}"{})", key,
                    text.empty() ? "" : std::format(R"(,"record":{{"text":"{}"}})", text)));
  }
  void write() {
    const Format& format = *find_format("jss");
    std::filesystem::create_directory(path_);
    ASSERT_TRUE(format.init(io::posix_file_system(), path_, {}));
    WriteRequest request;
    request.options = {{"block-rows", "3"}, {"rotation-bytes", "4096"}};
    const auto appender = format.open_appender(io::posix_file_system(), path_, request);
    ASSERT_TRUE(appender) << appender.error().text();
    for (const std::string& line : lines_) {
      ASSERT_TRUE((*appender)->append_line(line)) << line;
    }
    ASSERT_TRUE((*appender)->close());
    explorer_ = explore(path_);
  }
  Told get(const std::string& what, const Parameters& parameters = {}) {
    return ask(*explorer_, "/api/store/" + what, parameters);
  }
  // Of all pages.
  std::string texts(Parameters parameters) {
    parameters.emplace("name", "posts");
    std::string out;
    while (true) {
      const Told page = get("table", parameters);
      EXPECT_EQ(page.status, 200) << page.text;
      for (std::size_t i = 0; i < page.size("/rows"); ++i) {
        out += page.at(std::format("/rows/{}/text", i)) + ';';
      }
      if (page.at("/next/to") == "(nothing)") {
        return out;
      }
      parameters.erase("to");
      parameters.emplace("to", page.at("/next/to"));
    }
  }

  ScratchDirectory scratch_;
  std::string path_ = (scratch_ / "store").string();
  std::vector<std::string> lines_;
  std::unique_ptr<serve::Explorer> explorer_;
};

TEST_F(ExplorerContent, PagesOfAnySizeHaveTheLivePosts) {
  post("create", 'a', "1", "Grosse Straße");
  post("create", 'a', "2", "deleted strasse");
  post("create", 'a', "3", "draft strasse");
  post("create", 'b', "1", "of a deleted account");
  post("create_resync", 'c', "1", "old strasse");
  post("update", 'a', "3", "edited");
  post("delete", 'a', "2", "");
  add("account", 'b', R"("record":{"active":false,"status":"deleted"})");
  write();
  for (const char* limit : {"1", "2", "3", "50"}) {
    EXPECT_EQ(texts({{"limit", limit}}), "edited;Grosse Straße;");
    EXPECT_EQ(texts({{"limit", limit}, {"q", "STRASSE"}, {"resyncs", "1"}}),
              "old strasse;Grosse Straße;");
  }
  EXPECT_EQ(texts({{"q", "strasse gross"}, {"resyncs", "1"}}), "Grosse Straße;");
  EXPECT_EQ(texts({{"q", "bsky"}}), "");
  EXPECT_EQ(texts({{"until", "@1783000030"}}), "Grosse Straße;");
  for (const char* name : {"", "accounts", "likes"}) {
    EXPECT_EQ(get("table", {{"name", name}, {"thread", "x"}}).status, 400) << name;
  }
  EXPECT_EQ(get("jobs").status, 422);
}

TEST_F(ExplorerContent, APostIsFoundByItsUriOrItsKey) {
  post("create", 'a', "1", "draft");
  post("create", 'a', "2", "deleted");
  post("update", 'a', "1", "edited");
  for (int i = 0; i < 200; ++i) {
    post("create", 'b', std::to_string(i), std::format("other {}", i));
  }
  post("delete", 'a', "2", "");
  write();
  const std::string posts = "at://did:plc:" + std::string(24, 'a') + "/app.bsky.feed.post/";
  EXPECT_EQ(texts({{"uri", posts + "1"}}), "edited;");
  EXPECT_EQ(texts({{"uri", posts + "2"}}), "");
  EXPECT_EQ(texts({{"uri", posts + "3"}}), "");
  EXPECT_EQ(texts({{"uri", "no uri"}}), "");
  EXPECT_EQ(texts({{"rkey", "1"}}), "other 1;edited;");
}

TEST_F(ExplorerContent, AnAccountHasItsLatestHandleAndStatus) {
  for (const char account : {'a', 'b'}) {
    add("identity", account, R"("record":{"handle":"first.example.net"})");
    add("account", account, R"("record":{"active":false,"status":"suspended"})");
  }
  add("identity", 'a', R"("record":{"handle":"second.example.net"})");
  add("account", 'a', R"("record":{"active":true})");
  post("create", 'a', "1", "shown");
  post("create", 'b', "1", "hidden");
  write();
  const Told page = get("table", {{"name", "posts"}, {"download", "1"}});
  EXPECT_EQ(page.at("/accounts/0/handle"), "second.example.net");
  EXPECT_EQ(page.at("/accounts/0/hidden"), "false");
  EXPECT_EQ(page.at("/accounts/1/hidden"), "true");
  EXPECT_EQ(get("accounts", {{"handle", "First.example.net"}}).at("/accounts/0"),
            page.at("/accounts/1"));
}

TEST_F(ExplorerContent, DamageThatMayHideATakedownIsReported) {
  add("account", 'a', R"("record":{"active":false,"status":"takendown"})");
  for (int i = 0; i < 200; ++i) {
    post("create", 'a', std::to_string(i), "text");
  }
  write();
  const Parameters account{{"did", "did:plc:" + std::string(24, 'a')}};
  EXPECT_EQ(get("accounts", account).at("/verdict"), "clean");
  EXPECT_EQ(get("activity").at("/unreadable_blocks"), "0");
  std::fstream(path_ + "/seg_0000000000.jss").seekp(300) << "oops";
  explorer_ = explore(path_);
  EXPECT_EQ(get("accounts", account).at("/verdict"), "damaged");
  EXPECT_EQ(get("activity").at("/unreadable_blocks"), "1");
}

TEST_F(ExplorerContent, FootersGiveTheTotalsAndTheShapeOfTheRows) {
  for (int i = 0; i < 100; ++i) {
    post("create", 'a', std::to_string(i), "text");
    post("delete", 'a', std::to_string(i), "");
    add("identity", 'a', R"("record":{})");
  }
  write();
  ASSERT_TRUE(std::filesystem::exists(path_ + "/seg_0000000002.jss"));
  for (const char* estimate : {"0", "1"}) {
    const Told told = get("activity", {{"estimate", estimate}});
    EXPECT_EQ(told.at("/series"),
              R"([{"name":"app.bsky.feed.post","total":"200"},{"name":"","total":"100"}])");
    EXPECT_EQ(told.at("/step_s"), "60");
    EXPECT_EQ(told.at("/buckets/1"), R"(["1783000020","4","2"])");
  }
}

TEST_F(ExplorerContent, AQueueLooksTheSameFromItsServerAsFromItsLog) {
  WriteRequest request;
  request.options["format-version"] = "2";
  ASSERT_TRUE(find_format("tay")->init(io::posix_file_system(), path_, request));
  auto store = tay::JobStore::open(io::posix_file_system(), path_).value();
  tay::JobDefinition job;
  job.worker_key = "report";
  job.args_json = R"({"month":7})";
  job.max_attempts = 1;
  for (int i = 0; i < 53; ++i) {
    ASSERT_TRUE(store->insert(tay::JobId{static_cast<std::byte>(i + 1)}, job));
  }
  for (const auto outcome : {tay::Outcome::success, tay::Outcome::timeout, tay::Outcome::timeout}) {
    const auto run = store->start_next("default").value().value();
    ASSERT_TRUE(store->finish(run.id, run.execution.value(), outcome));
  }
  job.queue_key = "gives up";
  job.max_attempts = 2;
  ASSERT_TRUE(store->insert(tay::JobId{std::byte{99}}, job));
  const auto last = store->start_next(job.queue_key).value().value();
  ASSERT_TRUE(store->finish(last.id, last.execution.value(), tay::Outcome::worker_failure));
  ASSERT_TRUE(store->cancel(last.id));
  std::string first;
  for (const bool served : {false, true}) {
    if (served) {
      tay::ListenOptions options;
      options.socket_path = (scratch_ / "socket").string();
      ASSERT_TRUE(store->listen(options));
    }
    explorer_ = explore(path_);
    const Told told = get("jobs", {{"summary", "1"}});
    EXPECT_EQ(told.at("/served"), served ? "true" : "false") << told.text;
    EXPECT_EQ(told.at("/summary/queues/0/counts/available"), "50");
    EXPECT_EQ(told.at("/summary/failures/0/counts/discarded"), "2");
    EXPECT_EQ(get("jobs", {{"after", told.at("/jobs/next")}}).size("/jobs/jobs"), 4U);
    EXPECT_EQ(told.at("/summary/failures/0/counts/cancelled"), "1");
    EXPECT_EQ(get("jobs", {{"state", "completed"}}).at("/jobs/matches"), "1");
    EXPECT_EQ(get("jobs", {{"state", "lost"}}).status, 400);
    EXPECT_TRUE(get("jobs", {{"state", "lost"}}).at("/message").contains("discarded"));
    EXPECT_EQ(
        get("record", {{"key", told.at("/summary/failures/0/id")}}).at("/queue/jobs/jobs/0/args"),
        job.args_json);
    const std::string times =
        told.at("/summary/timeline/buckets") + told.at("/summary/waiting_since");
    EXPECT_EQ(std::exchange(first, times), served ? times : "");
  }
  EXPECT_EQ(get("activity").status, 422);
}

TEST_F(ExplorerContent, ARecordHasTheFateThatGetGivesIt) {
  post("create", 'a', "kept", "one");
  post("create", 'a', "gone", "two");
  post("delete", 'a', "gone", "");
  post("create", 'b', "kept", "three");
  add("account", 'b', R"("record":{"active":false,"status":"takendown"})");
  write();
  const auto fate = [&](char account, std::string_view key) {
    const Told told = get("fate", {{"uri", std::format("at://did:plc:{}/app.bsky.feed.post/{}",
                                                       std::string(24, account), key)}});
    return told.at("/fate") + ' ' + told.at("/latest/seq");
  };
  EXPECT_EQ(fate('a', "kept"), "live 1");
  EXPECT_EQ(fate('a', "gone"), "deleted 3");
  EXPECT_EQ(fate('b', "kept"), "hidden 4");
  EXPECT_EQ(fate('c', "kept"), "unknown (nothing)");
}

TEST_F(ExplorerContent, AnOpenGapIsADoubtHoweverManyClosedOnesPrecedeIt) {
  post("create", 'a', "first", "one");
  post("create", 'a', "second", "two");
  write();
  EXPECT_EQ(get("table", {{"name", "posts"}}).at("/doubts"), "[]");
  std::ofstream list(std::filesystem::path(path_) / jss::k_gaps_note_name);
  for (std::int64_t i = 0; i <= 30; ++i) {
    model::Gap gap{{}, {}, 1'783'000'000'000'001 + i, 1'783'000'000'000'002 + i, "away", "relay"};
    gap.state = i < 30 ? model::Gap::State::accepted : model::Gap::State::open;
    list << jss::gap_line(gap);
  }
  list.close();
  explorer_ = explore(path_);
  for (const Told& told :
       {get("table", {{"name", "posts"}}), get("records", {{"face", "state"}})}) {
    EXPECT_TRUE(told.at("/doubts/0").contains("open gap")) << told.text;
    EXPECT_TRUE(told.at("/doubts/1").contains("may have deleted")) << told.text;
  }
  EXPECT_EQ(get("records").size("/doubts"), 1U);

  // The list is a side file: its findings have no bytes, and the server keeps its content.
  ask_checked(*explorer_, "store");
  EXPECT_EQ(get("findings").at("/findings/0/place"), "null");
  const Told bytes =
      get("explain", {{"file", std::string(jss::k_gaps_note_name)}, {"offset", "0"}});
  EXPECT_EQ(bytes.at("/verdict") + ' ' + bytes.at("/rows/0/field"), "clean side file");
  EXPECT_FALSE(bytes.text.contains("away"));

  // The command prints it.
  struct Values final : ExplainSink {
    bool add(ExplainRow row) override {
      all.push_back(std::move(row.value));
      return true;
    }
    std::vector<std::string> all;
  } values;
  FindingList findings;
  const output::ExplainTarget target{
      &io::posix_file_system(), find_format("jss"), path_, {}, output::SideFiles::shown};
  EXPECT_EQ(
      output::StoreExplainer(target, values, findings).run({std::string(jss::k_gaps_note_name), 0}),
      Verdict::clean);
  ASSERT_EQ(values.all.size(), 32U);
  EXPECT_TRUE(values.all.back().contains("away"));
}

}  // namespace
}  // namespace varve::test
