// SPDX-License-Identifier: MIT OR Apache-2.0
// Redirects, proxies, rate limits, resumed downloads and the forms that a reply may take.
#include <gmock/gmock.h>

#include <array>
#include <atomic>
#include <cstdlib>

#include "remote/remote_archive.hpp"
#include "remote/remote_socket.hpp"
#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class RemoteTransport : public ::testing::Test {
 protected:
  Result<RemoteAnswer> fetch(RemoteOptions options = quick_options()) {
    VARVE_ASSIGN(const auto client,
                 HttpClient::create(*RemoteAddress::parse(server_.url()), std::move(options)));
    RemoteRequest request;
    request.target = "/files/seg_0000000000.jss";
    request.max_bytes = 1 << 20;
    return client->send(request);
  }
  std::string segment() const { return varve::test::read_file(archive_ / "seg_0000000000.jss"); }
  static ScanRequest markers() {
    ScanRequest request;
    request.predicate.terms = {{"kind", "identity"}};
    return request;
  }
  void expect_all_rows(const ScanRequest& request, RemoteOptions options = quick_options()) {
    const auto scanned = try_scan(*open_url(server_.url(), std::move(options)), request);
    ASSERT_TRUE(scanned.summary) << scanned.summary.error().text();
    EXPECT_TRUE(scanned.findings.empty());
    EXPECT_EQ(scanned.lines, jss::test::scan_lines(*jss::test::open_view(archive_), request).lines);
  }
  static Answer closing_reply(const std::string& type, const std::string& body) {
    Answer out;
    out.raw = "HTTP/1.1 200 OK\r\nContent-Type: " + type + "\r\n\r\n" + body;
    return out;
  }

  ScratchDirectory scratch_;
  std::filesystem::path archive_ = make_archive(scratch_ / "archive", {.segments = 2});
  ArchiveServer server_{archive_};
};

TEST(DefaultKey, GoesOnlyToTheHostsThatItWasGivenFor) {
  for (const char* const url :
       {"https://jetstream.us-east.bsky.network", "https://Jetstream2.us-west.bsky.network./?a=b",
        "http://127.0.0.1:8480/a.jss", "http://localhost", "http://[::1]:1/",
        "http://own.example.org:81/a", "https://other.example.org:8443"}) {
    EXPECT_TRUE(takes_default_key(url, "own.example.org, other.example.org:8443")) << url;
  }
  for (const char* const url :
       {"http://jetstream.us-east.bsky.network", "https://relay1.us-east.bsky.network",
        "https://jetstream.us-east.host.bsky.network", "https://jetstream.example.org",
        "https://jetstream.bsky.network.example.org", "https://jetstream-bsky.network",
        "https://example.org/jetstream.bsky.network", "https://localhost@example.org/",
        "http://127.0.0.1.example.org", "https://other.example.org", "s3://localhost/a"}) {
    EXPECT_FALSE(takes_default_key(url, "own.example.org, other.example.org:8443")) << url;
  }
}

TEST(DefaultKey, IsWithheldFromAnotherStoreUnlikeTheKeyOfAFile) {
  const ScratchDirectory scratch;
  varve::test::write_file(scratch / "key", "of-the-file\n");
  ASSERT_EQ(::setenv("VARVE_API_KEY", "sesame", 1), 0);
  const auto own = store_options("http://127.0.0.1/", {});
  const auto other = store_options("https://example.org/", {});
  const auto named =
      store_options("https://example.org/", {{k_api_key_file_option, (scratch / "key").string()}});
  ::unsetenv("VARVE_API_KEY");
  EXPECT_EQ(own.value().api_key, "sesame");
  EXPECT_EQ(other.value().api_key, "");
  EXPECT_EQ(named.value().api_key, "of-the-file");
  RemoteAnswer answer;
  answer.status = 401;
  EXPECT_THAT(refusal_of(answer, *other).error.message, HasSubstr("--api-key-file"));
}

TEST_F(RemoteTransport, FollowsRedirectsAndKeepsTheKeyAtItsOrigin) {
  ArchiveServer cdn(archive_);
  cdn.tamper([](const Asked& asked, Answer&) {
    EXPECT_EQ(asked.header("authorization") + asked.header("x-secret"), "");
  });
  RemoteOptions options = quick_options();
  options.api_key = "sesame";
  options.secret_headers = {{"X-Secret", "word"}};
  for (const int status : {301, 302, 307, 308}) {
    server_.tamper([&](const Asked& asked, Answer& answer) {
      EXPECT_EQ(asked.header("authorization") + asked.header("x-secret"), "Bearer sesameword");
      const std::string target = asked.target + (asked.target.contains('?') ? "&" : "?");
      answer =
          Answer::redirect(status, asked.query.contains("hop") ? cdn.url() + target + "token=a%2B"
                                                               : target + "hop=1");
    });
    expect_all_rows({}, options);
    expect_all_rows(markers(), options);
  }
  EXPECT_GT(cdn.requests("getBlock"), 0U);
  EXPECT_GT(cdn.requests("planSnapshot"), 0U);
}

TEST_F(RemoteTransport, AsksTheOriginAgainWhenASignedAddressHasExpired) {
  ArchiveServer cdn(archive_);
  server_.tamper([&](const Asked& asked, Answer& answer) {
    answer = Answer::redirect(
        307, cdn.url() + asked.target + "?token=" + (asked.number == 2 ? "fresh" : "expired"));
  });
  cdn.tamper([](const Asked& asked, Answer& answer) {
    if (asked.query.at("token") != "fresh") {
      answer = Answer::error(403, asked.target);
    }
  });
  EXPECT_EQ(fetch().value().body, segment());
  const auto refused = fetch();
  ASSERT_FALSE(refused);
  EXPECT_EQ(exit_code(refused.error()), 74) << "the user's key is not at fault";
  EXPECT_THAT(refused.error().text(), Not(HasSubstr("token")));
}

TEST_F(RemoteTransport, RefusesRedirectLoopsAndOtherSchemes) {
  for (const std::string& location :
       {std::string("/files/again"), "file://" + (archive_ / "seg_0000000000.jss").string()}) {
    server_.tamper([&](const Asked&, Answer& answer) { answer = Answer::redirect(302, location); });
    const auto answer = fetch();
    ASSERT_FALSE(answer);
    EXPECT_EQ(answer.error().reason, "remote-answer");
  }
  EXPECT_EQ(server_.requests("file"), 7U);
}

TEST_F(RemoteTransport, RemovesTheKeyFromWhatTheServerSays) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    answer = Answer::error(401, asked.header("authorization"));
  });
  RemoteOptions options = quick_options();
  options.api_key = "sesame";
  EXPECT_THAT(fetch(options).error().text(), HasSubstr("Bearer ***"));
}

TEST_F(RemoteTransport, AcceptsEveryFormOfReply) {
  for (const char* const raw : {
           "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nETag: \"x\"\r\n\r\n"
           "HTTP/1.1 200 OK\r\nETag: \"a\"\r\nContent-Length: 4\r\n\r\nwell",
           "HTTP/1.1 200 OK\r\netag:\"a\"  \r\nTransfer-Encoding: chunked\r\n\r\n"
           "1;x=y\r\nw\r\n3\r\nell\r\n0\r\nExpires: 0\r\n\r\n",
           "HTTP/1.1 200 \r\nETag:\r\n \"a\"\r\nContent-Length: 4\r\n\r\nwell",
           "HTTP/1.0 200 OK\nETag: \"a\"\n\nwell",
       }) {
    server_.tamper([&](const Asked&, Answer& answer) { answer.raw = raw; });
    const auto answer = fetch();
    ASSERT_TRUE(answer) << raw << answer.error().text();
    EXPECT_EQ(answer->body, "well") << raw;
    EXPECT_EQ(answer->strong_etag(), "\"a\"") << raw;
  }
}

TEST_F(RemoteTransport, ResumesAtTheLastByteAsLongAsItProgresses) {
  server_.tamper([](const Asked&, Answer& answer) { answer.cut_after = 1000; });
  EXPECT_EQ(fetch().value().body, segment());
  EXPECT_EQ(server_.requests("file"), (segment().size() + 999) / 1000);
}

TEST_F(RemoteTransport, NeverJoinsTwoVersionsOfAFile) {
  const std::string other(segment().size(), 'x');
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.number == 1) {
      answer.cut_after = 1000;
    } else {  // a server that ignores If-Range
      answer.set("ETag", "\"other\"");
      answer.body = other.substr(0, answer.body.size());
    }
  });
  EXPECT_EQ(fetch().value().body, other);
}

TEST_F(RemoteTransport, RateLimitsDoNotCountAsFailedAttempts) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.number <= 12) {
      answer = Answer::error(429, "quota");
    }
  });
  EXPECT_EQ(fetch().value().body, segment());
}

// The observer ends the wait, so nothing here depends on the clock.
TEST_F(RemoteTransport, PausesForAsLongAsTheServerAsks) {
  const std::pair<const char*, const char*> table[] = {
      {"Retry-After", "120"},
      {"Retry-After", "Sun, 06 Nov 1994 08:51:37 GMT"},
      {"Retry-After", "Sunday, 06-Nov-94 08:51:37 GMT"},
      {"RateLimit-Reset", "120"},
      {"X-Nothing", "120"},  // then the pause is the client's own
  };
  for (const auto& header : table) {
    server_.tamper([&](const Asked&, Answer& answer) {
      answer = Answer::error(429, "quota");
      answer.set("Date", "Sun, 06 Nov 1994 08:49:37 GMT");
      answer.set(header.first, header.second);
    });
    Pacer::Duration reported{0};
    const PauseObserver observer([&](Pacer::Duration left) { reported = left; });
    RemoteOptions options;
    options.first_pause = options.longest_pause = std::chrono::seconds(60);
    options.interrupted = [&] { return reported.count() != 0; };
    EXPECT_EQ(fetch(options).error().reason, "interrupted");
    EXPECT_EQ(std::chrono::ceil<std::chrono::minutes>(reported).count(),
              header.first[0] == 'X' ? 1 : 2)
        << header.first << ": " << header.second;
  }
  EXPECT_EQ(server_.requests("file"), std::size(table));
}

TEST_F(RemoteTransport, OnePauseHoldsBackAllClientsOfAPacer) {
  RemoteOptions options;
  options.pacer = make_pacer(options);
  ASSERT_TRUE(options.pacer->refused(std::chrono::minutes(5)));
  options.pacer->progressed();  // of a download that was already running
  int polls = 0;
  options.interrupted = [&] { return ++polls > 3; };
  EXPECT_EQ(fetch(options).error().reason, "interrupted");
  EXPECT_EQ(server_.requests("file"), 0U);
}

TEST_F(RemoteTransport, GivesUpAfterTheStatedTimeWithoutProgress) {
  for (const char* const wait : {"0", "86400"}) {
    server_.tamper([&](const Asked&, Answer& answer) {
      answer = Answer::error(429, "quota");
      answer.set("Retry-After", wait);
    });
    RemoteOptions options = quick_options();
    options.max_wait = std::chrono::milliseconds(200);
    const auto answer = fetch(options);
    ASSERT_FALSE(answer);
    EXPECT_EQ(exit_code(answer.error()), 75);
    EXPECT_THAT(answer.error().message, HasSubstr("VARVE_MAX_WAIT"));
  }
  EXPECT_LE(server_.requests("file"), 12U) << "the pauses grow although the server asks for none";
}

TEST_F(RemoteTransport, ReportsPausesAsProgress) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "listSegments" && asked.number == 1) {
      answer = Answer::error(429, "quota");
      answer.set("Retry-After", "2");
    }
  });
  const auto result = varve::test::run_tool({"verify", "--progress", "json", server_.url()});
  EXPECT_EQ(result.exit_code, 0);
  EXPECT_THAT(result.err, HasSubstr("\"waiting_s\":"));
}

TEST_F(RemoteTransport, UsesTheProxyVariables) {
  const ArchiveServer origin(scratch_.path());  // has no segments
  varve::test::RunOptions options;
  options.environment = {{"http_proxy", server_.url()}, {"no_proxy", ""}, {"NO_PROXY", ""}};
  EXPECT_EQ(varve::test::run_tool({"cat", origin.url()}, options).out,
            varve::test::run_tool({"cat", archive_.string()}).out);
  EXPECT_EQ(origin.requests("listSegments"), 0U);
  options.environment[1].second = "127.0.0.1";
  EXPECT_EQ(varve::test::run_tool({"cat", origin.url()}, options).exit_code, 66);
}

TEST_F(RemoteTransport, ContinuesAfterEmptyPagesButNotForever) {
  bool stuck = false;
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.service == "listSegments" && (stuck || !asked.query.contains("cursor"))) {
      answer.body = R"({"cursor":"0","segments":[]})";
    }
  });
  expect_all_rows({});
  stuck = true;
  EXPECT_EQ(open_remote(server_.url(), {}, quick_options()).error().reason, "remote-answer");
}

TEST_F(RemoteTransport, ABlockThatChangedInTransitIsReadFromItsSegment) {
  for (int fault = 0; fault < 3; ++fault) {
    server_.tamper([&](const Asked& asked, Answer& answer) {
      if (asked.service != "getBlock") {
        return;
      }
      if (fault == 0) {
        answer.body[answer.body.size() / 2] ^= 1;
      } else {
        answer = fault == 1 ? closing_reply("text/html", "<html>Sign in</html>")
                            : closing_reply("application/octet-stream", answer.body.substr(0, 99));
      }
    });
    expect_all_rows(markers());
  }
}

TEST_F(RemoteTransport, ARangeThatChangedInTransitIsFetchedAgain) {
  for (const std::size_t from_end : {30U, 20'000U}) {  // in the footer, in a block
    bool done = false;
    server_.tamper([&](const Asked& asked, Answer& answer) {
      if (asked.service == "getSegment" &&
          answer.body.size() > std::max<std::size_t>(from_end, 256) && !std::exchange(done, true)) {
        answer.body[answer.body.size() - from_end] ^= 1;
      }
    });
    expect_all_rows({});
    EXPECT_TRUE(done);
  }
}

TEST_F(RemoteTransport, ASegmentThatIsCutOrReplacedInTransitIsNotDamage) {
  const std::string whole = segment();
  const Answer replies[] = {closing_reply("application/octet-stream", whole.substr(0, 9000)),
                            closing_reply("text/html", "<html>Sign in</html>"),
                            closing_reply("text/plain", "Try again later")};
  for (const Answer& reply : replies) {
    server_.tamper([&](const Asked& asked, Answer& answer) {
      if (asked.service == "getSegment" && asked.query.at("name") == "seg_0000000000.jss") {
        answer = reply;
      }
    });
    const auto remote = open_url(server_.url());
    const auto scanned = try_scan(*remote);
    ASSERT_FALSE(scanned.summary);
    EXPECT_EQ(exit_code(scanned.summary.error()), 74);
    FindingList findings;
    EXPECT_EQ(exit_code(remote->verify({}, findings).error()), 74);
    EXPECT_EQ(
        exit_code(open_remote(server_.url() + "/seg_0000000000.jss", {}, quick_options()).error()),
        74);
  }
}

TEST_F(RemoteTransport, ASocketCarriesAnyProtocol) {
  const auto socket = RemoteSocket::connect(server_.url(), quick_options());
  ASSERT_TRUE(socket) << socket.error().error.text();
  std::array<char, 4096> buffer{};
  EXPECT_EQ((*socket)->receive(buffer, std::chrono::milliseconds(1)).value(), 0U);
  server_.tamper([](const Asked& asked, Answer& answer) { answer.raw = "got " + asked.target; });
  ASSERT_TRUE((*socket)->send("GET /x HTTP/1.1\r\nHost: here\r\n\r\n"));
  std::string received;
  while (const auto count = (*socket)->receive(buffer, std::chrono::seconds(60))) {
    received.append(buffer.data(), *count);
  }
  EXPECT_EQ(received, "got /x");
}

}  // namespace
}  // namespace varve::serve::test
