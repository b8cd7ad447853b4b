// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores that the explorer opens in another way than the one before: with limits, over HTTP.
#include <atomic>
#include <thread>

#include "jss/commands/view.hpp"
#include "tests/explorer/explorer_support.hpp"
#include "tests/remote/remote_support.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::serve::test {
namespace {

using varve::test::ask;
using varve::test::ask_checked;
using varve::test::Told;

TEST(ExplorerStores, MemoryAndThreadsAreThoseOfTheCommandLine) {
  const ScratchDirectory scratch;
  const std::string archive =
      make_archive(scratch / "archive", {.segments = 1, .rows = 60}).string();
  OpenOptions small;
  small.threads = 1;
  small.max_memory_bytes = 100;
  Explorer explorer(io::posix_file_system(),
                    {{&jss::format(), archive, "free"}, {&jss::format(), archive, "bound", small}});
  EXPECT_EQ(ask(explorer, "/api/free/records").size("/rows"), 60U);
  const Told bound = ask(explorer, "/api/bound/records");
  EXPECT_EQ(bound.size("/rows"), 0U);
  EXPECT_EQ(bound.at("/findings/0/code"), "limit");
  EXPECT_EQ(ask_checked(explorer, "free").at("/check/report/verdict"), "clean");
  EXPECT_EQ(ask_checked(explorer, "bound").at("/check/report/verdict"), "unknown");
}

TEST(ExplorerStores, AnArchiveOnAnotherServerIsShownAsOnDisk) {
  const ScratchDirectory scratch;
  const auto archive = make_archive(scratch / "archive", {.segments = 2, .rows = 80});
  std::filesystem::remove(archive / "seg_0000000002.jss");  // what is not sealed is not handed out
  ArchiveServer server(archive);
  const auto files = remote_format().open_files(server.url(), {}, {});
  ASSERT_TRUE(files) << files.error().text();
  Explorer explorer(io::posix_file_system(),
                    {{&jss::format(), archive.string(), "here"},
                     {&jss::format(), server.url(), "there", {}, files->get()}});
  const std::vector<std::pair<std::string, varve::test::Parameters>> questions = {
      {"/records", {{"limit", "100"}}},
      {"/records", {{"reverse", "1"}, {"f.kind", "identity"}}},
      {"/record", {{"key", "70"}}},
      {"/explain", {{"file", "seg_0000000001.jss"}, {"offset", "0"}}}};
  for (const auto& [what, parameters] : questions) {
    const Told here = ask(explorer, "/api/here" + what, parameters);
    const Told there = ask(explorer, "/api/there" + what, parameters);
    EXPECT_EQ(there.status, 200) << what << there.text;
    EXPECT_NE(here.at("/rows") + here.at("/document"), "(nothing)(nothing)") << here.text;
    EXPECT_EQ(there.at("/rows"), here.at("/rows")) << what;
    EXPECT_EQ(there.at("/document"), here.at("/document")) << what;
  }
  EXPECT_EQ(ask_checked(explorer, "there").at("/check/report/verdict"), "clean");
}

TEST(ExplorerStores, AServerThatHangsHoldsNoAnswer) {
  const ScratchDirectory scratch;
  ArchiveServer server(make_archive(scratch / "archive", {.segments = 1, .rows = 80}));
  std::atomic<bool> interrupted = false;
  const auto files =
      remote_format().open_files(server.url(), {}, [&interrupted] { return interrupted.load(); });
  ASSERT_TRUE(files) << files.error().text();
  io::FixedEnvironment clock;
  std::uint64_t lists = 0;
  // An answer that takes longer than this outlives its generation, and is computed again later.
  AnswerCache::Limits limits;
  limits.wait = std::chrono::seconds(30);
  {
    Explorer explorer(io::posix_file_system(),
                      {{&jss::format(), server.url(), "there", {}, files->get()}}, limits, clock);
    EXPECT_EQ(ask_checked(explorer, "there").at("/check/report/verdict"), "clean");
    server.tamper([](const Asked&, Answer& answer) { answer.stall = std::chrono::hours(1); });
    lists = server.requests("listSegments");
    // Each answer finds the list outdated. One that waited for it would cause a further request.
    const auto ask_later = [&] {
      clock.advance_ns(6'000'000'000);
      EXPECT_EQ(varve::test::ask_once(explorer, "/api/there/overview").status, 200);
    };
    for (int i = 0; i < 6000 && server.requests("listSegments") == lists; ++i) {
      ask_later();
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    for (int i = 0; i < 3; ++i) {
      ask_later();
    }
    interrupted = true;
  }
  EXPECT_EQ(server.requests("listSegments"), lists + 1);
}

}  // namespace
}  // namespace varve::serve::test
