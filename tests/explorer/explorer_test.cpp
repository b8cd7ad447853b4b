// SPDX-License-Identifier: MIT OR Apache-2.0
// The explorer on stores of the project's own: pages in both directions, stores that grow, requests
// that nobody should send.
#include <gmock/gmock.h>

#include "explorer/explored_store.hpp"
#include "explorer/explorer_page.hpp"
#include "explorer/services/context.hpp"
#include "tests/explorer/explorer_support.hpp"
#include "tests/http/raw_client.hpp"

namespace varve {
namespace {

using test::ask;
using test::ask_once;
using test::Told;

const Format& jss() { return *find_format("jss"); }

std::string event(int number) {
  return R"({"kind":"create","witnessed_at":)" + std::to_string(1'783'000'000'000'000 + number) +
         R"(,"did":"did:plc:)" + std::string(24, number % 2 == 0 ? 'a' : 'b') +
         R"(","collection":"app.bsky.feed.post","rkey":"3kaaaaaaaa)" +
         std::to_string(100 + number) + R"(","rev":"3kaaaaaaaaaa2","record":{"text":"<b>&)" +
         std::to_string(number) + "\"}}";
}

void append(const std::string& path, int first, int count) {
  WriteRequest request;
  request.options["block-rows"] = "10";
  auto appender = jss().open_appender(io::posix_file_system(), path, request);
  ASSERT_TRUE(appender) << appender.error().text();
  for (int i = first; i < first + count; ++i) {
    const auto taken = (*appender)->append_line(event(i));
    ASSERT_TRUE(taken) << taken.error().text();
  }
  ASSERT_TRUE((*appender)->sync());
  ASSERT_TRUE((*appender)->close());
}

// A jss segment of 95 events with the seqs 1 to 95.
class ExplorerOfJss : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(jss().init(io::posix_file_system(), path_, {}));
    append(path_, 0, 95);
    explorer_ = test::explore(path_);
    ASSERT_NE(explorer_, nullptr);
  }
  Told records(const test::Parameters& parameters) {
    return ask(*explorer_, "/api/events.jss/records", parameters);
  }
  static std::vector<std::string> seqs(const Told& page) {
    std::vector<std::string> out;
    for (std::size_t i = 0; i < page.size("/rows"); ++i) {
      out.push_back(page.at("/rows/" + std::to_string(i) + "/record/seq"));
    }
    return out;
  }

  test::ScratchDirectory scratch_;
  std::string path_ = (scratch_ / "events.jss").string();
  std::unique_ptr<serve::Explorer> explorer_;
};

TEST_F(ExplorerOfJss, WarnsOfATimeThatLooksLikeAnAge) {
  EXPECT_THAT(records({{"since", "30s"}}).at("/warnings/0"), testing::HasSubstr("write '30s ago'"));
  const Told page = records({{"since", "1783000000.000094s"}, {"until", "2027-01-01 12:00"}});
  EXPECT_EQ(page.size("/warnings"), 0U);
  EXPECT_THAT(seqs(page), testing::ElementsAre("95"));
}

TEST_F(ExplorerOfJss, ResolvesARelativeTimeAgainstTheGivenNow) {
  EXPECT_THAT(seqs(records({{"since", "1h ago"}, {"now", "1783003600000093"}})),
              testing::ElementsAre("94", "95"));
}

TEST_F(ExplorerOfJss, PagesAreTurnedForwardAndBack) {
  EXPECT_THAT(seqs(records({{"limit", "3"}})), testing::ElementsAre("1", "2", "3"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"after", "3"}})), testing::ElementsAre("4", "5", "6"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"before", "6"}})),
              testing::ElementsAre("3", "4", "5"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"before", "18446744073709551615"}})),
              testing::ElementsAre("93", "94", "95"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"reverse", "1"}})),
              testing::ElementsAre("95", "94", "93"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"reverse", "1"}, {"after", "93"}})),
              testing::ElementsAre("92", "91", "90"));
  EXPECT_THAT(seqs(records({{"limit", "3"}, {"reverse", "1"}, {"before", "92"}})),
              testing::ElementsAre("95", "94", "93"));
  EXPECT_THAT(seqs(records({{"after", "95"}})), testing::IsEmpty());
  EXPECT_THAT(seqs(records({{"after", "18446744073709551615"}})), testing::IsEmpty());
  EXPECT_THAT(seqs(records({{"before", "0"}})), testing::IsEmpty());
  EXPECT_THAT(seqs(records({{"from", "40"}, {"to", "42"}})),
              testing::ElementsAre("40", "41", "42"));
}

TEST_F(ExplorerOfJss, APageThatIsWantedSoonIsContinuedWhereItEnds) {
  // No time at all: what the first block (of ten rows) has.
  const Told first = records({{"limit", "25"}, {"soon", "0"}});
  ASSERT_EQ(first.size("/rows"), 10U);
  EXPECT_EQ(first.at("/more"), "true");
  const Told rest = records({{"limit", "15"}, {"after", first.at("/last_seq")}});
  ASSERT_EQ(rest.size("/rows"), 15U);
  EXPECT_EQ(seqs(rest).front(), "11");
  EXPECT_EQ(seqs(rest).back(), "25");
}

TEST_F(ExplorerOfJss, FiltersAreThoseOfTheFormat) {
  const test::Parameters one = {{"f.did", "did:plc:" + std::string(24, 'b')}, {"limit", "2"}};
  EXPECT_THAT(seqs(records(one)), testing::ElementsAre("2", "4"));
  const Told told = ask(*explorer_, "/api/events.jss/overview");
  EXPECT_EQ(told.at("/store/filters/log/0/name"), "did");
  EXPECT_EQ(records({{"f.nothing", "1"}}).status, 400);
  EXPECT_EQ(records({{"f.kind", "no-such-kind"}}).status, 400);
}

TEST_F(ExplorerOfJss, OneRecordInFullAndItsBytes) {
  const Told record = ask(*explorer_, "/api/events.jss/record", {{"key", "17"}});
  EXPECT_EQ(record.at("/document/record/text"), "<b>&16");
  EXPECT_EQ(ask(*explorer_, "/api/events.jss/record", {{"key", "1700"}}).status, 404);
  test::ask_checked(*explorer_, "events.jss");
  const Told place =
      ask(*explorer_, "/api/events.jss/map", {{"file", ""}, {"kind", "block"}, {"number", "1"}});
  const Told bytes =
      ask(*explorer_, "/api/events.jss/explain", {{"file", ""}, {"offset", place.at("/place")}});
  EXPECT_EQ(bytes.at("/rows/0/field"), "block 1");
}

TEST_F(ExplorerOfJss, ARecordInAHurtBlockIsNotCalledMissing) {
  std::string bytes = test::read_file(path_);
  bytes[300] = static_cast<char>(~bytes[300]);  // in the first block
  test::write_file(path_, bytes);
  const auto explorer = test::explore(path_);
  const Told hurt = ask(*explorer, "/api/events.jss/record", {{"key", "3"}});
  EXPECT_NE(hurt.status, 404);
  EXPECT_EQ(hurt.at("/exit_code"), "2") << hurt.text;
  EXPECT_EQ(ask(*explorer, "/api/events.jss/record", {{"key", "17"}}).status, 200);
}

TEST_F(ExplorerOfJss, AStoreThatGrowsIsNoticedAndCheckedAgain) {
  const std::string before = test::ask_checked(*explorer_, "events.jss").at("/generation");
  append(path_, 95, 5);
  while (ask(*explorer_, "/api/events.jss/overview").at("/generation") == before) {
  }
  EXPECT_THAT(seqs(records({{"after", "95"}, {"limit", "2"}})), testing::ElementsAre("96", "97"));
  // A small store is checked again by itself; until then the old result is said to be of before.
  while (ask(*explorer_, "/api/events.jss/overview").at("/check/changed") == "true") {
  }
  EXPECT_EQ(ask(*explorer_, "/api/events.jss/overview").at("/check/report/intact/records"), "100");
}

// However short the check is, no look falls between its end and its result.
TEST_F(ExplorerOfJss, AStoreIsBeingCheckedUntilItIsChecked) {
  for (int i = 0; i < 300; ++i) {
    serve::ExploredStore store(io::posix_file_system(), jss(), path_, "events");
    for (bool checked = false; !checked;) {
      const auto state = store.check();
      checked = state.result != nullptr;
      ASSERT_TRUE(checked || state.progress.running);
    }
  }
}

TEST_F(ExplorerOfJss, DamageIsFoundWhereItLies) {
  std::string bytes = test::read_file(path_);
  bytes[700] = static_cast<char>(bytes[700] ^ 4);
  test::write_file(path_, bytes);
  explorer_ = test::explore(path_);
  const Told overview = test::ask_checked(*explorer_, "events.jss");
  EXPECT_EQ(overview.at("/check/report/verdict"), "damaged");
  const Told findings = ask(*explorer_, "/api/events.jss/findings", {{"severity", "error"}});
  ASSERT_GE(findings.size("/findings"), 1U);
  const Told unit = ask(*explorer_, "/api/events.jss/explain",
                        {{"file", ""}, {"offset", findings.at("/findings/0/offset")}});
  EXPECT_EQ(unit.at("/verdict"), "damaged");
  const Told map = ask(*explorer_, "/api/events.jss/map");
  EXPECT_EQ(map.at("/files/0/state"), "hurt");
  const Told page = records({{"limit", "500"}});
  EXPECT_EQ(page.at("/verdict"), "damaged");
  EXPECT_EQ(page.size("/rows"), 85U) << "all but the hurt block's";
}

TEST_F(ExplorerOfJss, WhatNobodyShouldSendIsRefused) {
  const std::string api = "/api/events.jss";
  test::ask_checked(*explorer_, "events.jss");
  const std::string long_text(5'000, 'x');
  const std::vector<std::pair<std::string, test::Parameters>> bad = {
      {"/records", {{"after", "-1"}}},
      {"/records", {{"after", "18446744073709551616"}}},
      {"/records", {{"after", "1"}, {"before", "1"}}},
      {"/records", {{"after", "1"}, {"start", "1"}}},
      {"/records", {{"limit", "0"}}},
      {"/records", {{"limit", "501"}}},
      {"/records", {{"face", "both"}}},
      {"/records", {{"face", "state"}, {"after", "1"}}},
      {"/records", {{"reverse", "yes"}}},
      {"/records", {{"since", "some day"}}},
      {"/records", {{"did", "did:plc:x"}}},
      {"/records", {{"f.did", long_text}}},
      {"/records", {{"f.did", ""}}},
      {"/record", {}},
      {"/record", {{"key", long_text}}},
      {"/record", {{"key", "@x"}}},
      {"/explain", {{"file", ""}}},
      {"/explain", {{"file", "../../etc/passwd"}, {"offset", "0"}}},
      {"/explain", {{"file", "/etc/passwd"}, {"offset", "0"}}},
      {"/explain", {{"file", ""}, {"offset", "99999999999"}}},
      {"/map", {{"file", "none"}}},
      {"/map", {{"file", ""}, {"from", "10"}, {"to", "5"}}},
      {"/map", {{"file", ""}, {"units", "4001"}}},
      {"/map", {{"file", ""}, {"kind", "nothing"}}},
      {"/findings", {{"severity", "awful"}}},
      {"/findings", {{"limit", "501"}}},
  };
  for (const auto& [path, parameters] : bad) {
    const Told told = ask(*explorer_, api + path, parameters);
    EXPECT_EQ(told.status, 400) << path << ' ' << told.text;
    EXPECT_EQ(told.at("/schema"), "varve.error/1");
  }
  for (const char* path : {"/api/none/overview", "/api/events.jss", "/api/events.jss/",
                           "/api/events.jss/../x", "/api/", "/explorer/", "/explorer/../x", "/x"}) {
    EXPECT_EQ(ask(*explorer_, path).status, 404) << path;
  }
  EXPECT_EQ(ask_once(*explorer_, api + "/records", {}, "POST").status, 405);
  EXPECT_EQ(ask_once(*explorer_, api + "/check", {}, "GET").status, 405);
  EXPECT_EQ(ask_once(*explorer_, "/", {}, "POST").status, 405);
  EXPECT_EQ(ask_once(*explorer_, api + "/check", {}, "POST").status, 200);
}

TEST_F(ExplorerOfJss, PagesOfOtherSitesMayNotLookIn) {
  serve::HttpRequest request;
  request.method = "GET";
  request.path = "/api/stores";
  request.headers.emplace("sec-fetch-site", "cross-site");
  EXPECT_EQ(explorer_->handle(request).status, 403);
}

TEST_F(ExplorerOfJss, ReadingChangesNothing) {
  const std::string before = test::read_file(path_);
  const auto time = std::filesystem::last_write_time(path_);
  test::ask_checked(*explorer_, "events.jss");
  records({});
  ask(*explorer_, "/api/events.jss/stats");
  EXPECT_EQ(test::read_file(path_), before);
  EXPECT_EQ(std::filesystem::last_write_time(path_), time);
}

TEST_F(ExplorerOfJss, StoresOfOneNameHaveDifferentIds) {
  const std::string other = (scratch_ / "other" / "events.jss").string();
  test::copy_tree(path_, other);
  const std::string odd = (scratch_ / "a b'<script>.jss").string();
  test::copy_tree(path_, odd);
  serve::Explorer explorer(io::posix_file_system(),
                           {{&jss(), path_}, {&jss(), other + "/"}, {&jss(), odd}});
  const Told told = ask(explorer, "/api/stores");
  EXPECT_EQ(told.at("/stores/0/id"), "events.jss");
  EXPECT_EQ(told.at("/stores/1/id"), "events.jss-2");
  EXPECT_EQ(told.at("/stores/2/id"), "a-b--script-.jss");
}

TEST_F(ExplorerOfJss, IsOneOfTheServersServices) {
  serve::HttpServerOptions options;
  options.port = 0;
  serve::HttpServer server(options);
  serve::Metrics metrics;
  serve::ServeContext context{server, metrics, io::posix_file_system(), {}, {}, {}};
  context.stores.push_back({"my-events", path_, "jss"});
  ASSERT_TRUE(serve::install_explorer(context));
  ASSERT_TRUE(server.start());
  test::RawClient client(server.port());
  const test::RawAnswer page = client.get("/");
  EXPECT_EQ(page.status, 200);
  EXPECT_THAT(page.header("Content-Security-Policy"), testing::StartsWith("default-src 'none'"));
  EXPECT_THAT(client.get("/api/stores").body, testing::HasSubstr("\"id\":\"my-events\""));
  EXPECT_EQ(client.get("/api/my-events/records?after=-1").status, 400);
  EXPECT_EQ(client.get("/explorer/%2e%2e/index.html").status, 404);
  EXPECT_EQ(client.post("/api/my-events/check", "").status, 200);
  server.stop(std::chrono::milliseconds(100));
}

TEST(ExplorerFiles, OnlyThoseOfTheStoreAreShown) {
  const test::ScratchDirectory scratch;
  const std::filesystem::path archive = scratch / "archive";
  std::filesystem::create_directory(archive);
  ASSERT_TRUE(jss().init(io::posix_file_system(), (archive / "seg_0000000000.jss").string(), {}));
  test::write_file(scratch / "secret", "the key of the house");
  test::write_file(archive / "notes", "of the store's own");
  std::filesystem::create_symlink(scratch / "secret", archive / "link");
  std::filesystem::create_directory_symlink(scratch.path(), archive / "up");
  const auto explorer = test::explore(archive.string());
  ASSERT_NE(explorer, nullptr);
  const auto status = [&](const std::string& file) {
    const Told told = ask(*explorer, "/api/archive/explain", {{"file", file}, {"offset", "0"}});
    EXPECT_THAT(told.text, testing::Not(testing::HasSubstr("\"raw\":\"7468652")));  // "the k"
    return told.status;
  };
  EXPECT_EQ(status("seg_0000000000.jss"), 200);
  EXPECT_EQ(status("notes"), 200);
  for (const char* file : {"../secret", "./../secret", "notes/../../secret", "link", "up/secret",
                           "up/archive/notes", "/etc/hostname", "//", ".."}) {
    EXPECT_EQ(status(file), 400) << file;
  }
}

TEST(ExplorerPage, LoadsOnlyItsOwnFilesAndNothingInline) {
  test::ScratchDirectory scratch;
  serve::Explorer explorer(io::posix_file_system(), {});
  const Told page = ask(explorer, "/");
  ASSERT_EQ(page.status, 200);
  EXPECT_EQ(page.header("Content-Type"), "text/html; charset=utf-8");
  EXPECT_EQ(page.header("X-Content-Type-Options"), "nosniff");
  EXPECT_THAT(page.header("Content-Security-Policy"), testing::StartsWith("default-src 'none'"));
  EXPECT_THAT(page.header("Content-Security-Policy"), testing::Not(testing::HasSubstr("unsafe")));
  EXPECT_THAT(page.text,
              testing::Not(testing::ContainsRegex("<style|style=|http:|https:| on[a-z]+=")));
  for (const serve::PageFile& file : serve::page_files()) {
    const Told told = ask(explorer, "/explorer/" + std::string(file.name));
    EXPECT_EQ(told.status, 200) << file.name;
    EXPECT_THAT(told.text, testing::Not(testing::HasSubstr("innerHTML"))) << file.name;
    serve::HttpRequest again;
    again.method = "GET";
    again.path = "/explorer/" + std::string(file.name);
    again.headers.emplace("If-None-Match", told.header("ETag"));
    EXPECT_EQ(explorer.handle(again).status, 304);
  }
}

}  // namespace
}  // namespace varve
