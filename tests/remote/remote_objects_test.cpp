// SPDX-License-Identifier: MIT OR Apache-2.0
// Single-file stores at plain addresses, and what of buckets needs no S3 server (see buckets.py).
#include "remote/remote_objects.hpp"

#include <gmock/gmock.h>

#include "remote/aws_signature.hpp"
#include "remote/bucket_route.hpp"
#include "store/view_pool.hpp"
#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using varve::test::run_tool;

class RemotePlainFile : public ::testing::Test {
 protected:
  void SetUp() override {
    varve::test::RunOptions options;
    options.input = R"({"op":"write","id":1,"offset":0,"bytes":{"$bytes":"aGVsbG8"}})";
    ASSERT_EQ(run_tool({"init", "--format", "kladde", local("heap")}).exit_code, 0);
    ASSERT_EQ(run_tool({"append", local("heap")}, options).exit_code, 0);
    std::filesystem::copy(local("seg_0000000000.jss"), local("a+b=c.jss"));
  }
  std::string local(const std::string& name) const { return (directory_ / name).string(); }
  std::string address(const std::string& name) const { return server_.url() + "/files/" + name; }
  void expect_as_on_disk(const std::string& name, const std::string& query = "") {
    for (const char* const verb : {"cat", "state"}) {
      const auto remote = run_tool({verb, address(name) + query});
      EXPECT_EQ(remote.exit_code, 0) << name << remote.err;
      EXPECT_EQ(remote.out, run_tool({verb, local(name)}).out) << name;
    }
  }

  ScratchDirectory scratch_;
  std::filesystem::path directory_ = make_archive(scratch_ / "files", {.segments = 2});
  ArchiveServer server_{directory_};
};

TEST_F(RemotePlainFile, ReadsAsOnDisk) {
  for (const char* const name : {"seg_0000000000.jss", "a+b=c.jss", "heap"}) {
    expect_as_on_disk(name);
    EXPECT_EQ(run_tool({"verify", address(name)}).exit_code, 0);
  }
  EXPECT_EQ(run_tool({"info", address("absent")}).exit_code, 66);
}

TEST_F(RemotePlainFile, TheLibraryOpensItByItsOrdinaryCall) {
  EXPECT_EQ(open_store(address("heap") + "?sig=1").value()->info().value().format, "kladde");
  EXPECT_EQ(open_store(server_.url()).value()->info().value().records, 1200U);
  store::ViewSource source;
  source.files = &io::posix_file_system();
  source.path = address("a+b=c.jss");
  source.format = detect_format(*source.files, source.path).value();
  source.live = true;
  EXPECT_EQ(store::ViewPool(source).take().value()->info().value().records, 600U);
  EXPECT_EQ(source.format->seal(*source.files, source.path, {}).error().reason, "not_offered");
}

TEST_F(RemotePlainFile, APresignedQueryIsSentButNeverPrinted) {
  server_.tamper([](const Asked& asked, Answer& answer) {
    if (!asked.target.ends_with("?Signature=sesame%2B") || !asked.header("authorization").empty()) {
      answer = Answer::error(403, asked.target);
    }
  });
  expect_as_on_disk("heap", "?Signature=sesame%2B");
  varve::test::RunOptions options;
  options.environment = {{"VARVE_API_KEY", "of-another-server"}};
  for (const std::string query : {"?Signature=sesame%2B", "?Signature=sesame-expired"}) {
    for (const char* const verb : {"info", "verify", "stats", "explain", "map"}) {
      const auto result = run_tool({verb, "--json", address("heap") + query}, options);
      EXPECT_EQ(result.exit_code, query.ends_with("expired") ? 77 : 0) << verb << result.err;
      EXPECT_THAT(result.out + result.err, Not(HasSubstr("sesame"))) << verb;
    }
  }
  const std::string url = address("heap") + "?Signature=sesame%2B";
  for (const auto& result :
       {run_tool({"seal", url}), run_tool({"cat", url, url}),
        run_tool({"mirror", url, local("copy")}), run_tool({"init", "--format", "jss", url})}) {
    EXPECT_EQ(result.exit_code, 64);
    EXPECT_THAT(result.err, Not(HasSubstr("sesame")));
  }
}

TEST_F(RemotePlainFile, AddressesThatDifferOnlyInTheQueryAreDifferentStores) {
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.query.contains("version")) {
      answer = Answer::redirect(302, "seg_000000000" + asked.query.at("version") + ".jss");
    }
  });
  const std::string url = address("x") + "?version=";
  EXPECT_EQ(run_tool({"diff", url + "0", url + "0"}).exit_code, 0);
  EXPECT_EQ(run_tool({"diff", url + "0", url + "1"}).exit_code, 4);
}

TEST_F(RemotePlainFile, TheKeyIsSentOnlyIfTheServerAsksForIt) {
  varve::test::RunOptions options;
  options.environment = {{"VARVE_API_KEY", "sesame"}};
  for (const bool wanted : {true, false}) {
    server_.tamper([wanted](const Asked& asked, Answer& answer) {
      if (asked.header("authorization").empty() == wanted) {
        answer = Answer::error(wanted ? 401 : 400, "Authorization");
      }
    });
    EXPECT_EQ(run_tool({"verify", address("heap")}, options).exit_code, 0);
  }
}

TEST_F(RemotePlainFile, WorksWithoutETagsOrRanges) {
  server_.tamper([](const Asked&, Answer& answer) { answer.drop("ETag"); });
  expect_as_on_disk("a+b=c.jss");
  server_.tamper([&](const Asked& asked, Answer& answer) {
    if (asked.service == "file") {
      answer = {};
      answer.body = varve::test::read_file(local("heap"));
    }
  });
  expect_as_on_disk("heap");
}

TEST_F(RemotePlainFile, TakesARangeThatArrivesWithStatus200) {
  server_.tamper([](const Asked&, Answer& answer) {
    answer.status = answer.status == 206 ? 200 : answer.status;
  });
  expect_as_on_disk("a+b=c.jss");
  expect_as_on_disk("heap");
}

TEST_F(RemotePlainFile, AFileWithoutALengthIsNotCalledDamaged) {
  const std::string whole = varve::test::read_file(local("a+b=c.jss"));
  for (const std::size_t size : {whole.size(), whole.size() / 2}) {
    server_.tamper([body = whole.substr(0, size)](const Asked&, Answer& answer) {
      answer.raw = "HTTP/1.0 200 OK\r\n\r\n" + body;
    });
    EXPECT_EQ(run_tool({"verify", address("a+b=c.jss")}).exit_code, size == whole.size() ? 0 : 74);
  }
}

// Whichever request fails, the result is that failure and not a verdict.
TEST_F(RemotePlainFile, AFailedRequestIsNeverDamageOrAMissingStore) {
  for (const char* const name : {"heap", "a+b=c.jss"}) {
    std::uint64_t failing = 0;
    for (bool reached = true; reached; ++failing) {
      reached = false;
      std::uint64_t count = 0;
      server_.tamper([&](const Asked&, Answer& answer) {
        if (count++ == failing) {
          answer = Answer::error(400, "InvalidRequest");
          reached = true;
        }
      });
      const auto view = open_store(address(name) + "?sig=1");
      FindingList findings;
      const auto report = view ? (*view)->verify({}, findings) : std::unexpected(view.error());
      server_.tamper({});
      EXPECT_EQ(report ? exit_code(report->verdict) : exit_code(report.error()), reached ? 74 : 0)
          << name << ", request " << failing;
    }
    EXPECT_GT(failing, 4U);
  }
}

Result<BucketAccess> access_with(const std::string& bucket,
                                 std::map<std::string, std::string> variables) {
  RemoteOptions options;
  options.api_key = "of-an-archive";
  VARVE_ASSIGN(BucketAccess access,
               bucket_access(bucket, options, [&](const char* name) { return variables[name]; }));
  const std::shared_ptr<BucketRoute> route = access.options.bucket;
  VARVE_TRY(route->sign(access.options));
  return access;
}

TEST(RemoteBucket, AnonymousAccessIgnoresTheDefaultProfile) {
  const varve::test::ScratchDirectory scratch;
  std::map<std::string, std::string> variables = {{"AWS_CONFIG_FILE", scratch / "config"}};
  varve::test::write_file(
      scratch / "config",
      "[default]\naws_access_key_id = a\naws_secret_access_key = b\nregion = eu-west-1");
  EXPECT_TRUE(access_with("logs", variables)->options.signer);
  variables["VARVE_S3_ANONYMOUS"] = "1";
  const BucketAccess access = access_with("logs", variables).value();
  EXPECT_FALSE(access.options.signer);
  EXPECT_EQ(access.endpoint.archive_url(), "https://logs.s3.us-east-1.amazonaws.com");
}

TEST(RemoteBucket, TheVariablesChooseEndpointAndSignature) {
  const BucketAccess anonymous = access_with("logs", {}).value();
  EXPECT_EQ(anonymous.endpoint.archive_url(), "https://logs.s3.us-east-1.amazonaws.com");
  EXPECT_FALSE(anonymous.options.signer);
  EXPECT_EQ(anonymous.options.api_key, "");
  EXPECT_EQ(access_with("a.b", {{"AWS_DEFAULT_REGION", "eu-west-1"}})->endpoint.archive_url(),
            "https://s3.eu-west-1.amazonaws.com/a.b");
  const BucketAccess custom = access_with("logs", {{"AWS_ENDPOINT_URL", "http://general"},
                                                   {"AWS_ENDPOINT_URL_S3", "http://own:9000/s3/"},
                                                   {"AWS_REGION", "auto"},
                                                   {"AWS_DEFAULT_REGION", "eu-west-1"},
                                                   {"AWS_ACCESS_KEY_ID", "id"},
                                                   {"AWS_SECRET_ACCESS_KEY", "secret"},
                                                   {"AWS_SESSION_TOKEN", "token"}})
                                  .value();
  EXPECT_EQ(custom.endpoint.archive_url(), "http://own:9000/s3/logs");
  EXPECT_EQ(custom.options.signer.value_or(AwsSigner()).region, "auto");
  EXPECT_EQ(custom.options.secret_headers, (HeaderMap{{"x-amz-security-token", "token"}}));
}

TEST(RemoteBucket, BadNamesAndVariablesAreRefused) {
  for (const char* const bucket : {"", "a@b", "a:1", "..", "a?b"}) {
    EXPECT_FALSE(access_with(bucket, {})) << bucket;
  }
  EXPECT_FALSE(access_with("logs", {{"AWS_ACCESS_KEY_ID", "id"}}));
  EXPECT_FALSE(access_with("logs", {{"AWS_REGION", "x/y"}}));
  EXPECT_FALSE(access_with("logs", {{"AWS_SESSION_TOKEN", "two\nlines"}}));
  EXPECT_FALSE(access_with("logs", {{"AWS_ENDPOINT_URL", "own:9000"}}));
}

// The listing example of the S3 API reference, "Signature Calculations for the Authorization
// Header".
TEST(RemoteBucket, SignsThePublishedExample) {
  const AwsSigner signer{"us-east-1", "AKIAIOSFODNN7EXAMPLE",
                         "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
  const HeaderMap headers = sign_s3_request(
      signer, "GET", "https://examplebucket.s3.amazonaws.com/?prefix=J&max-keys=2", {}, 1369353600);
  EXPECT_EQ(headers.find("Authorization")->second,
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
            "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(RemoteBucket, TheHostFollowsOnlyAPlainRegion) {
  const auto route = access_with("logs", {})->options.bucket;
  RemoteAnswer moved;
  moved.status = 301;
  moved.headers = {{"x-amz-bucket-region", "x.example.org/"}};
  EXPECT_FALSE(route->follow_region(moved));
  moved.headers = {{"x-amz-bucket-region", "eu-north-1"}};
  EXPECT_TRUE(route->follow_region(moved));
  EXPECT_EQ(route->endpoint().origin, "https://logs.s3.eu-north-1.amazonaws.com");
}

TEST(RemoteBucket, ParsesAListing) {
  const std::string xml =
      R"(<?xml version="1.0"?><ListBucketResult xmlns="x"><KeyCount>2</KeyCount>)"
      "<IsTruncated>true</IsTruncated><NextContinuationToken>a=&amp;</NextContinuationToken>"
      "<Contents><KeyId>no</KeyId><Key>p/&lt;&#xE9;&#8364;&amp;amp;&x</Key>"
      "<Size>7</Size></Contents>"
      "<CommonPrefixes><Prefix>p/d/</Prefix></CommonPrefixes></ListBucketResult>";
  const ObjectPage page = parse_object_page(xml).value();
  ASSERT_EQ(page.objects.size(), 1U);
  EXPECT_EQ(page.objects[0].key, "p/<\xC3\xA9\xE2\x82\xAC&amp;&x");
  EXPECT_EQ(page.objects[0].size_bytes, 7U);
  EXPECT_EQ(page.prefixes, std::vector<std::string>{"p/d/"});
  EXPECT_EQ(page.token, "a=&");
  for (std::size_t size = 0; size < xml.size(); ++size) {
    EXPECT_FALSE(parse_object_page(xml.substr(0, size))) << "a cut listing would hide segments";
  }
  EXPECT_FALSE(
      parse_object_page("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"));
}

}  // namespace
}  // namespace varve::serve::test
