// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve serve` as a process: what the system allows it, and how it ends.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <csignal>
#include <cstdio>

#include "tests/http/raw_client.hpp"
#include "tests/support.hpp"
#include "varve/jss.hpp"

namespace varve::serve {
namespace {

using varve::test::RawClient;

// The program, with commands of the shell before it.
class Serving {
 public:
  Serving(const std::string& before, const std::string& arguments)
      : pipe_(::popen(
            ("echo $$; " + before + " exec '" VARVE_TEST_TOOL "' serve --listen 127.0.0.1:0 " +
             arguments + " 2>&1")
                .c_str(),
            "r")) {
    pid_ = std::stoi(line());
    std::string last;
    while ((last = line()).find("serving at") == std::string::npos && !last.empty()) {
      said += last;
    }
    port = static_cast<std::uint16_t>(std::stoi("0" + last.substr(last.rfind(':') + 1)));
  }
  Serving(const Serving&) = delete;
  Serving& operator=(const Serving&) = delete;
  ~Serving() { end(); }
  // Sends SIGTERM, and waits.
  void end() {
    if (pipe_ != nullptr) {
      ::kill(pid_, SIGTERM);
      exit_status = ::pclose(std::exchange(pipe_, nullptr));
    }
  }

  std::string said;  // before it served
  std::uint16_t port = 0;
  int exit_status = -1;

 private:
  std::string line() {
    char text[4096];
    return std::fgets(text, sizeof text, pipe_) == nullptr ? "" : text;
  }
  std::FILE* pipe_;
  pid_t pid_ = 0;
};

class ServeProgram : public ::testing::Test {
 protected:
  void SetUp() override {
    if (std::string_view(VARVE_TEST_TOOL).empty()) {
      GTEST_SKIP() << "the program is not built";
    }
    ASSERT_TRUE(jss::Writer::create(io::posix_file_system(), archive_));
  }
  // How many of so many connections that stay open are answered with 200, and with 503.
  static std::pair<int, int> ask_at_once(const Serving& server, int connections) {
    std::vector<std::unique_ptr<RawClient>> clients;
    std::pair<int, int> out;
    for (int i = 0; i < connections; ++i) {
      clients.push_back(std::make_unique<RawClient>(server.port));
      const int status = clients.back()->get("/healthz").status;
      out.first += status == 200 ? 1 : 0;
      out.second += status == 503 ? 1 : 0;
      if (status == 0) {
        break;  // each would be waited for
      }
    }
    return out;
  }
  varve::test::ScratchDirectory scratch_;
  std::string archive_ = (scratch_ / "archive").string();
};

TEST_F(ServeProgram, HasMoreConnectionsThanTheUsualFiles) {
  const Serving server("ulimit -Sn 64;", archive_);
  EXPECT_EQ(ask_at_once(server, 100), std::pair(100, 0)) << server.said;
}

TEST_F(ServeProgram, RefusesWhatItHasNoFilesFor) {
  const Serving server("ulimit -n 60;", archive_);
  EXPECT_THAT(server.said, testing::HasSubstr("at most 20 connections"));
  EXPECT_EQ(ask_at_once(server, 25), std::pair(20, 5));
}

// Plans for many accounts in many small blocks, whose clients have gone.
TEST_F(ServeProgram, EndsInTimeWhateverIsWorkedOn) {
  constexpr int k_blocks = 10'000;
  std::string body = "{\"dids\":[";
  {
    auto writer = jss::Writer::open(io::posix_file_system(), archive_, {.block_rows = 1});
    ASSERT_TRUE(writer);
    for (int i = 0; i < k_blocks; ++i) {
      jss::Event event;
      event.kind = 6;
      const std::string did = "did:plc:a" + std::to_string(i);
      event.did = did;
      ASSERT_TRUE((*writer)->append(event));
      body += (i == 0 ? "\"" : ",\"") + did + '"';
    }
    ASSERT_TRUE((*writer)->seal());
  }
  body += "]}";
  // Finishing all plans takes more processor time than this.
  Serving server("ulimit -t " + std::to_string(15 * std::thread::hardware_concurrency()) + ";",
                 "--grace 0 " + archive_);
  {
    std::vector<std::unique_ptr<RawClient>> clients;
    for (int i = 0; i < 60; ++i) {
      clients.push_back(std::make_unique<RawClient>(server.port));
      clients.back()->send(
          "POST /xrpc/network.bsky.jetstream.planSnapshot HTTP/1.1\r\nHost: localhost\r\n"
          "Content-Length: " +
          std::to_string(body.size()) + "\r\n\r\n" + body);
    }
  }
  server.end();
  EXPECT_EQ(server.exit_status, 0);
}

TEST(ServeAccess, AKeyGuardsEverythingButHealthAndPreflights) {
  const varve::test::ScratchDirectory scratch;
  const std::string store = (scratch / "a").string();
  ASSERT_TRUE(jss::Writer::create(io::posix_file_system(), store));
  varve::test::write_file(scratch / "key", "s3cret\n");
  const Serving server(
      "", "--cross-origin --bearer-key-file " + (scratch / "key").string() + " " + store);
  const std::string list = "/xrpc/network.bsky.jetstream.listSegments";
  for (const std::string path : {list.c_str(), "/", "/api/stores", "/metrics", "/subscribe"}) {
    for (const char* header :
         {"", "Authorization: Bearer s3creT\r\n", "Authorization: s3cret\r\n"}) {
      const auto answer = RawClient(server.port).get(path, header);
      EXPECT_EQ(answer.status, 401) << path << " " << header;
      EXPECT_THAT(answer.body, testing::HasSubstr("invalid bearer credential"));
    }
    EXPECT_NE(RawClient(server.port).get(path, "Authorization: bearer s3cret\r\n").status, 401);
    EXPECT_EQ(RawClient(server.port)
                  .ask("OPTIONS " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
                  .status,
              path == list ? 204 : 401);
  }
  EXPECT_EQ(RawClient(server.port).get("/healthz").status, 200);
}

TEST(ServeAccess, NoExplorerLeavesOnlyTheServices) {
  const varve::test::ScratchDirectory scratch;
  const std::string store = (scratch / "a").string();
  ASSERT_TRUE(jss::Writer::create(io::posix_file_system(), store));
  const Serving server("", "--no-explorer " + store);
  EXPECT_EQ(server.said, "");
  EXPECT_EQ(RawClient(server.port).get("/").status, 404);
  EXPECT_EQ(RawClient(server.port).get("/api/stores").status, 404);
  EXPECT_EQ(RawClient(server.port).get("/subscribe").status, 426);
}

}  // namespace
}  // namespace varve::serve
