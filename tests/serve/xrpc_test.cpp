// SPDX-License-Identifier: MIT OR Apache-2.0
// The archive's endpoints over HTTP: the plan cases, a table of statuses, an archive that changes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <simdjson.h>

#include <atomic>
#include <thread>

#include "explorer/services/context.hpp"
#include "http/byte_answer.hpp"
#include "tests/http/raw_client.hpp"
#include "tests/support.hpp"

namespace varve::serve {
namespace {

using varve::test::RawAnswer;
using varve::test::RawClient;

const std::string k_xrpc = "/xrpc/network.bsky.jetstream.";

// JSON with the keys of each object in order, so that equal values are equal text.
std::string canonical(simdjson::dom::element json) {
  if (json.is_array()) {
    std::string out = "[";
    for (const auto item : json.get_array()) {
      out += canonical(item) + ",";
    }
    return out + "]";
  }
  if (json.is_object()) {
    std::map<std::string, std::string> members;
    for (const auto [key, value] : json.get_object()) {
      members.emplace(key, canonical(value));
    }
    std::string out = "{";
    for (const auto& [key, value] : members) {
      out += key + ":" + value + ",";
    }
    return out + "}";
  }
  return simdjson::minify(json);
}
std::string canonical(const std::string& text) {
  simdjson::dom::parser parser;
  return canonical(parser.parse(text));
}

class XrpcTest : public ::testing::Test {
 protected:
  void start(const varve::test::fs::path& path, ServeSettings settings = {}) {
    HttpServerOptions options;
    options.port = 0;
    options.observer = [this](const HttpObservation& seen) { metrics_.record(seen); };
    server_ = std::make_unique<HttpServer>(std::move(options));
    ServeContext context{.server = *server_,
                         .metrics = metrics_,
                         .files = io::posix_file_system(),
                         .settings = settings,
                         .stores = {{"archive", path.string(), "jss"}},
                         .archive = 0};
    ASSERT_TRUE(install_status_pages(context));
    ASSERT_TRUE(install_archive_endpoints(context));
    kept_ = std::move(context.kept);
    ASSERT_TRUE(server_->start());
    while (get("listSegments").status == 503) {
    }
  }
  RawAnswer get(const std::string& call, const std::string& headers = {}) {
    return RawClient(server_->port()).get(k_xrpc + call, headers);
  }
  static varve::test::fs::path plan_archive() {
    return varve::test::shared_path("fixtures/jss/plan");
  }

  varve::test::ScratchDirectory scratch_;
  Metrics metrics_;
  std::vector<std::shared_ptr<void>> kept_;
  std::unique_ptr<HttpServer> server_;
};

TEST_F(XrpcTest, ThePlanCases) {
  VARVE_REQUIRE_SHARED();
  simdjson::dom::parser parser;
  int cases = 0;
  for (const std::string& line :
       varve::test::lines_of(varve::test::read_file(plan_archive() / "plan_cases.jsonl"))) {
    const simdjson::dom::element json = parser.parse(line);
    ServeSettings settings;
    settings.limits.max_entries = std::uint64_t(json["maxEntries"]);
    settings.limits.whole_segment_share = double(json["threshold"]);
    start(plan_archive(), settings);
    const RawAnswer answer =
        RawClient(server_->port()).post(k_xrpc + "planSnapshot", simdjson::minify(json["request"]));
    std::string_view error;  // its message is ours
    if (json["response"]["error"].get(error) == simdjson::SUCCESS) {
      EXPECT_EQ(answer.status, 400) << line;
      EXPECT_NE(answer.body.find("\"error\":\"" + std::string(error) + "\""), std::string::npos);
    } else {
      EXPECT_EQ(answer.status, 200) << line;
      EXPECT_EQ(canonical(answer.body), canonical(json["response"])) << line;
    }
    server_.reset();
    ++cases;
  }
  EXPECT_EQ(cases, 66);
}

TEST_F(XrpcTest, TheListIsPaged) {
  VARVE_REQUIRE_SHARED();
  start(plan_archive());
  EXPECT_EQ(canonical(get("listSegments").body),
            canonical(varve::test::read_file(plan_archive() / "listSegments.json")));
  const RawAnswer first = get("listSegments?limit=4");
  EXPECT_NE(first.body.find("\"cursor\":\"4\""), std::string::npos);
  const RawAnswer second = get("listSegments?limit=4&cursor=4");
  EXPECT_EQ(second.body.find("cursor"), std::string::npos);
  EXPECT_NE(second.body.find("seg_0000000005.jss"), std::string::npos);
  EXPECT_EQ(second.body.find("seg_0000000003.jss"), std::string::npos);
}

TEST_F(XrpcTest, StatusesOfTheProtocol) {
  const varve::test::fs::path archive =
      varve::test::copy_tree(plan_archive(), scratch_ / "archive");
  varve::test::copy_tree(varve::test::shared_path("fixtures/jss/active.jss"),
                         archive / "seg_0000000006.jss");
  start(archive);
  struct Case {
    std::string call;
    int status;
    std::string error;
  };
  for (const Case& c : std::vector<Case>{
           {"listSegments?limit=0", 400, "InvalidRequest"},
           {"listSegments?limit=-1", 400, "InvalidRequest"},
           {"listSegments?limit=x", 400, "InvalidRequest"},
           {"listSegments?limit=5000", 200, ""},
           {"listSegments?limit=99999999999999999999", 200, ""},
           {"listSegments?cursor=x", 400, "InvalidRequest"},
           {"listSegments?cursor=", 200, ""},
           {"getSegment", 400, "InvalidRequest"},
           {"getSegment?name=../etc/passwd", 400, "InvalidRequest"},
           {"getSegment?name=seg_000000000A.jss", 400, "InvalidRequest"},
           {"getSegment?name=seg_0000000009.jss", 404, "SegmentNotFound"},
           {"getSegment?name=seg_0000000006.jss", 404, "SegmentNotFound"},
           {"getBlock?segment=seg_0000000000.jss", 400, "InvalidRequest"},
           {"getBlock?segment=seg_0000000000.jss&blockIndex=-1", 400, "InvalidRequest"},
           {"getBlock?segment=seg_0000000000.jss&blockIndex=1.5", 400, "InvalidRequest"},
           {"getBlock?segment=x&blockIndex=0", 400, "InvalidRequest"},
           {"getBlock?segment=seg_0000000009.jss&blockIndex=0", 404, "SegmentNotFound"},
           {"getBlock?segment=seg_0000000000.jss&blockIndex=9999", 404, "BlockNotFound"},
           {"planSnapshot", 405, "MethodNotAllowed"},
           {"planBackfill", 501, "MethodNotImplemented"},
       }) {
    const RawAnswer answer = get(c.call);
    EXPECT_EQ(answer.status, c.status) << c.call;
    if (!c.error.empty()) {
      EXPECT_NE(answer.body.find("{\"error\":\"" + c.error + "\""), std::string::npos) << c.call;
    }
  }
  const auto plan = [&](const std::string& body) {
    return RawClient(server_->port()).post(k_xrpc + "planSnapshot", body).status;
  };
  EXPECT_EQ(plan(""), 200);
  EXPECT_EQ(plan("{"), 400);
  EXPECT_EQ(plan("[]"), 400);
  EXPECT_EQ(plan("{\"kinds\":[\"x\"]}"), 400);
  EXPECT_EQ(plan("{\"kinds\":[\"sync\"],\"collections\":[\"a.b.c\"]}"), 400);
  EXPECT_EQ(plan("{\"afterSeq\":5,\"beforeSeq\":5}"), 400);
  EXPECT_EQ(plan("{\"afterSeq\":-5}"), 400);
  EXPECT_EQ(plan(std::string((2 << 20) + 1, ' ')), 413);
  RawClient head(server_->port());
  head.send("HEAD " + k_xrpc + "listSegments HTTP/1.1\r\nHost: localhost\r\n\r\n");
  EXPECT_EQ(head.answer(true).status, 200);
}

TEST_F(XrpcTest, SegmentsHaveValidatorsAndRanges) {
  VARVE_REQUIRE_SHARED();
  start(plan_archive(),
        {.cache_age_s = 60, .limits = {}, .zstd_dictionaries = {}, .cross_origin = true});
  const std::string content = varve::test::read_file(plan_archive() / "seg_0000000000.jss");
  const std::string size = std::to_string(content.size());
  const std::string call = "getSegment?name=seg_0000000000.jss";
  const RawAnswer whole = get(call);
  EXPECT_TRUE(whole.body == content);
  EXPECT_EQ(whole.header("ETag"), "\"324e084c7505d185\"");
  EXPECT_EQ(whole.header("Cache-Control"), "public, max-age=60");
  EXPECT_EQ(whole.header("Accept-Ranges"), "bytes");
  EXPECT_EQ(whole.header("Content-Type"), "application/octet-stream");
  EXPECT_EQ(whole.header("Access-Control-Allow-Origin"), "*");
  const std::string modified = whole.header("Last-Modified");

  const RawAnswer part = get(call, "Range: bytes=10-19\r\n");
  EXPECT_EQ(part.status, 206);
  EXPECT_EQ(part.header("Content-Range"), "bytes 10-19/" + size);
  EXPECT_EQ(part.body, content.substr(10, 10));
  EXPECT_EQ(get(call, "Range: bytes=-7\r\n").body, content.substr(content.size() - 7));
  EXPECT_TRUE(get(call, "Range: bytes=256-\r\n").body == content.substr(256));
  const RawAnswer beyond = get(call, "Range: bytes=" + size + "-\r\n");
  EXPECT_EQ(beyond.status, 416);
  EXPECT_EQ(beyond.header("Content-Range"), "bytes */" + size);
  const RawAnswer several = get(call, "Range: bytes=0-3, 10-19\r\n");
  EXPECT_EQ(several.status, 206);
  EXPECT_NE(several.header("Content-Type").find("multipart/byteranges; boundary="),
            std::string::npos);
  EXPECT_NE(several.body.find("Content-Range: bytes 0-3/" + size + "\r\n\r\njss0\r\n--"),
            std::string::npos);
  EXPECT_NE(several.body.find("\r\n\r\n" + content.substr(10, 10) + "\r\n--"), std::string::npos);
  EXPECT_TRUE(several.body.ends_with("--\r\n"));
  EXPECT_EQ(get(call, "Range: lines=0-3\r\n").status, 200);

  EXPECT_EQ(get(call, "If-None-Match: \"324e084c7505d185\"\r\n").status, 304);
  EXPECT_EQ(get(call, "If-None-Match: \"x\", W/\"324e084c7505d185\"\r\n").status, 304);
  EXPECT_EQ(get(call, "If-None-Match: \"x\"\r\nIf-Modified-Since: " + modified + "\r\n").status,
            200);
  EXPECT_EQ(get(call, "If-Modified-Since: " + modified + "\r\n").status, 304);
  EXPECT_EQ(get(call, "If-Modified-Since: Thu, 01 Jan 1970 00:00:00 GMT\r\n").status, 200);
  const std::string range = "Range: bytes=0-3\r\nIf-Range: ";
  EXPECT_EQ(get(call, range + "\"324e084c7505d185\"\r\n").status, 206);
  EXPECT_EQ(get(call, range + "\"other\"\r\n").status, 200);
  EXPECT_EQ(get(call, range + "W/\"324e084c7505d185\"\r\n").status, 200);
}

TEST_F(XrpcTest, ABlockIsItsFrameWithoutThePrefix) {
  VARVE_REQUIRE_SHARED();
  start(plan_archive());
  const std::string content = varve::test::read_file(plan_archive() / "seg_0000000000.jss");
  const RawAnswer block = get("getBlock?segment=seg_0000000000.jss&blockIndex=0");
  EXPECT_EQ(block.header("ETag"), "\"324e084c7505d185:0\"");
  EXPECT_EQ(block.header("Cache-Control"), "public, no-cache");
  EXPECT_TRUE(block.body.starts_with("\x28\xB5\x2F\xFD"));
  EXPECT_TRUE(block.body == content.substr(264, block.body.size()));
  EXPECT_EQ(get("getBlock?segment=seg_0000000000.jss&blockIndex=0", "Range: bytes=0-3\r\n").body,
            block.body.substr(0, 4));
}

TEST_F(XrpcTest, SegmentsThatComeLaterAreSeen) {
  const varve::test::fs::path archive = scratch_ / "archive";
  varve::test::copy_tree(plan_archive() / "seg_0000000000.jss", archive / "seg_0000000000.jss");
  start(archive);
  const auto tip = [&] {
    const RawAnswer plan = RawClient(server_->port()).post(k_xrpc + "planSnapshot", "{}");
    simdjson::dom::parser parser;
    return std::uint64_t(parser.parse(plan.body)["sealedTipSeq"]);
  };
  EXPECT_EQ(tip(), 600U);
  varve::test::copy_tree(plan_archive() / "seg_0000000001.jss", archive / "seg_0000000001.jss");
  EXPECT_EQ(tip(), 1160U);
  EXPECT_NE(get("listSegments").body.find("seg_0000000001.jss"), std::string::npos);
  EXPECT_NE(RawClient(server_->port()).get("/metrics").body.find("varve_archive_segments 2\n"),
            std::string::npos);
}

// An archive that is not there is an error: a mirror would take an empty list for an empty archive.
TEST_F(XrpcTest, ADirectoryThatWasMovedOrReplacedIsNoLongerServed) {
  const varve::test::fs::path archive = scratch_ / "archive";
  const std::string first = "seg_0000000000.jss";
  const std::string second = "seg_0000000001.jss";
  varve::test::copy_tree(plan_archive() / first, archive / first);
  start(archive);
  EXPECT_EQ(get("getSegment?name=" + first).status, 200);
  varve::test::fs::rename(archive, scratch_ / "elsewhere");
  const RawAnswer gone = get("listSegments");
  EXPECT_EQ(gone.status, 500);
  EXPECT_EQ(gone.body.find(scratch_.path().string()), std::string::npos) << gone.body;
  EXPECT_EQ(get("getSegment?name=" + first).status, 500);
  varve::test::copy_tree(plan_archive() / second, archive / second);
  const std::string list = get("listSegments").body;
  EXPECT_EQ(list.find(first), std::string::npos) << list;
  EXPECT_NE(list.find(second), std::string::npos) << list;
  EXPECT_EQ(get("getSegment?name=" + first).status, 404);
  varve::test::fs::remove_all(archive);
  EXPECT_EQ(get("listSegments").status, 500);
}

// As `cp` does it; the directory tells nothing of that.
TEST_F(XrpcTest, ASealedSegmentThatWasOverwrittenIsSeen) {
  const varve::test::fs::path segment = scratch_ / "archive" / "seg_0000000000.jss";
  const auto fixture = [](const std::string& name) {
    return varve::test::read_file(varve::test::shared_path("fixtures/jss/" + name));
  };
  varve::test::fs::create_directories(segment.parent_path());
  varve::test::write_file(segment, fixture("before_rewrite.jss"));
  std::this_thread::sleep_for(std::chrono::milliseconds(200));  // so that the list is believed
  start(segment.parent_path());
  const std::string before = get("listSegments").body;
  varve::test::write_file(segment, fixture("after_rewrite_by_upstream.jss"));
  std::string after = before;
  for (int i = 0; i < 100 && after == before; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    after = get("listSegments").body;
  }
  const std::string etag = get("getSegment?name=seg_0000000000.jss").header("ETag");
  EXPECT_NE(after.find("\"checksum\":" + etag), std::string::npos) << after;
}

TEST_F(XrpcTest, TheNeighboursOfOneServedFileAreNotServed) {
  start(plan_archive() / "seg_0000000001.jss");
  const std::string list = get("listSegments").body;
  EXPECT_EQ(list.find("seg_0000000000.jss"), std::string::npos) << list;
  EXPECT_NE(list.find("seg_0000000001.jss"), std::string::npos) << list;
  EXPECT_EQ(get("getSegment?name=seg_0000000001.jss").status, 200);
  EXPECT_EQ(get("getSegment?name=seg_0000000000.jss").status, 404);
  EXPECT_EQ(get("getBlock?segment=seg_0000000000.jss&blockIndex=0").status, 404);
}

// Twenty clients load a segment in parts while it is rewritten again and again: what they put
// together is one of the generations, or they are told to begin anew.
TEST_F(XrpcTest, NoDownloadIsASpliceOfGenerations) {
  const varve::test::fs::path archive = scratch_ / "archive";
  const std::string before =
      varve::test::read_file(varve::test::shared_path("fixtures/jss/before_rewrite.jss"));
  const std::string after = varve::test::read_file(
      varve::test::shared_path("fixtures/jss/after_rewrite_by_upstream.jss"));
  varve::test::fs::create_directories(archive);
  varve::test::write_file(archive / "seg_0000000000.jss", before);
  start(archive);
  std::atomic<bool> done = false;
  std::jthread writer([&] {
    for (int i = 0; !done; ++i) {
      varve::test::write_file(archive / "seg_0000000000.jss.tmp", i % 2 == 0 ? after : before);
      varve::test::fs::rename(archive / "seg_0000000000.jss.tmp", archive / "seg_0000000000.jss");
    }
  });
  std::atomic<int> whole = 0;
  std::atomic<int> wrong = 0;
  {
    std::vector<std::jthread> clients;
    for (int i = 0; i < 20; ++i) {
      clients.emplace_back([&] {
        RawClient client(server_->port());
        const std::string call = k_xrpc + "getSegment?name=seg_0000000000.jss";
        for (int round = 0; round < 20; ++round) {
          const RawAnswer first = client.get(call, "Range: bytes=0-499\r\n");
          const RawAnswer rest =
              client.get(call, "Range: bytes=500-\r\nIf-Range: " + first.header("ETag") + "\r\n");
          const std::string all = rest.status == 206 ? first.body + rest.body : rest.body;
          (all == before || all == after ? whole : wrong) += 1;
        }
      });
    }
  }
  done = true;
  EXPECT_EQ(whole, 400);
  EXPECT_EQ(wrong, 0);
}

TEST_F(XrpcTest, HeadGivesTheHeadersOfGet) {
  start(plan_archive());
  for (const std::string call :
       {"getSegment?name=seg_0000000001.jss", "getBlock?segment=seg_0000000001.jss&blockIndex=0",
        "getSegment?name=seg_0000000099.jss"}) {
    RawClient client(server_->port());
    client.send("HEAD " + k_xrpc + call + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const RawAnswer head = client.answer(true);
    const RawAnswer full = client.get(k_xrpc + call);  // no body is in the way
    EXPECT_EQ(head.status, full.status) << call;
    EXPECT_EQ(head.header("ETag"), full.header("ETag")) << call;
    EXPECT_EQ(head.header("Content-Length"), std::to_string(full.body.size())) << call;
  }
}

TEST_F(XrpcTest, PreflightsAreAnsweredOnlyWithCrossOrigin) {
  for (const bool cross_origin : {false, true}) {
    ServeSettings settings;
    settings.cross_origin = cross_origin;
    start(plan_archive(), settings);
    const RawAnswer answer =
        RawClient(server_->port())
            .ask("OPTIONS " + k_xrpc + "planSnapshot HTTP/1.1\r\nHost: localhost\r\n\r\n");
    EXPECT_EQ(answer.status, cross_origin ? 204 : 405);
    EXPECT_EQ(answer.header("Access-Control-Allow-Origin"), cross_origin ? "*" : "");
    EXPECT_EQ(answer.header("Access-Control-Allow-Methods"), cross_origin ? "POST" : "");
  }
}

TEST(Exposure, WarnsBeyondLoopbackWithoutAKey) {
  HttpServerOptions options;
  EXPECT_FALSE(exposure_warning(options));
  options.address = "0.0.0.0";
  EXPECT_THAT(exposure_warning(options).value_or(""), testing::HasSubstr("--bearer-key-file"));
  options.bearer_key = "key";
  EXPECT_FALSE(exposure_warning(options));
}

}  // namespace
}  // namespace varve::serve
