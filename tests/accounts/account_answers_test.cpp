// SPDX-License-Identifier: MIT OR Apache-2.0
// Hostile and odd answers of directories, relays and accounts' servers.
#include "record/accounts/account_answers.hpp"

#include <gmock/gmock.h>

#include "jss/payload/cid.hpp"
#include "record/accounts/account_options.hpp"
#include "record/accounts/author_inquiries.hpp"

namespace varve::serve::test {
namespace {

// Of the empty map, as the DAG-CBOR fixtures of IPLD have it.
constexpr const char* k_empty_map_cid =
    "bafyreigbtj4x7ip5legnfznufuopl4sg4knzc2cof6duas4b3q2fy6swua";

std::string page_with(const std::string& value, const std::string& uri = "at://did:plc:a/a.b.c/k",
                      const std::string& cid = k_empty_map_cid) {
  return R"({"records":[{"value":)" + value + R"(,"uri":")" + uri + R"(","cid":")" + cid +
         R"("}],"cursor":"k"})";
}

Result<RecordPage> read_page(const std::string& body) {
  return parse_record_page(body, "did:plc:a", "a.b.c");
}

TEST(AccountAnswers, ACutPageIsNeverTheLastOne) {
  const std::string body = page_with("{}");
  const RecordPage page = read_page(body).value();
  EXPECT_EQ(page.cursor, "k");
  EXPECT_EQ(base::as_text(page.records.at(0).payload), "\xA0");
  for (std::size_t size = 0; size < body.size(); ++size) {
    EXPECT_FALSE(read_page(body.substr(0, size))) << size;
  }
}

TEST(AccountAnswers, AChangedByteNeverChangesARecord) {
  const std::string body = page_with("{ }");
  for (std::size_t at = 0; at < body.size(); ++at) {
    for (const char other : std::string_view("{}[]\",:\\ 1n\xFF")) {
      std::string changed = body;
      changed[at] = other;
      const RecordPage page = read_page(changed).value_or(RecordPage());
      for (const ListedRecord& record : page.records) {
        EXPECT_THAT(base::as_text(record.payload), testing::AnyOf("", "\xA0")) << changed;
      }
    }
  }
}

TEST(AccountAnswers, OnlyAListIsAnEmptyList) {
  EXPECT_TRUE(read_page(R"({"cursor":null,"records":[]} )"));
  for (const char* body : {"{}", "[]", "null", "<html>", R"({"error":"x"})", R"({"records":null})",
                           R"({"records":{}})", R"({"records":[1]})", R"({"records":[{}]})",
                           R"({"records":[],"cursor":1})", R"({"records":[],"records":[]})",
                           R"({"records":[]}{})", R"({"records":[],"cursor":"k","cursor":""})"}) {
    EXPECT_FALSE(read_page(body)) << body;
  }
  EXPECT_TRUE(parse_account_page(R"({"repos":[],"cursor":null})"));
  for (const char* body : {"{}", R"({"repos":[],"cursor":1})", R"({"repos":[{"did":"../x"}]})"}) {
    EXPECT_FALSE(parse_account_page(body)) << body;
  }
  EXPECT_FALSE(parse_repo_description("{}"));
  for (const char* body : {"{}", R"({"rev":"a\nb"})", R"({"rev":"2222222222222222"})"}) {
    EXPECT_FALSE(parse_latest_commit(body)) << body;
  }
}

TEST(AccountAnswers, ADescriptionIsBounded) {
  std::string body = R"({"collections":["")";
  for (int count = 1; count < 10'000; ++count) {
    body += R"(,"")";
  }
  EXPECT_TRUE(parse_repo_description(body + "]}"));
  EXPECT_FALSE(parse_repo_description(body + R"(,""]})"));
}

TEST(AccountAnswers, AServerSuppliesOnlyTheRequestedRecords) {
  for (const char* uri : {"at://did:plc:ab/a.b.c/k", "at://did:plc:a/a.b.cd/k", "k",
                          "at://did:plc:a/a.b.c/", "at://did:plc:a/a.b.c/../k"}) {
    EXPECT_FALSE(read_page(page_with("{}", uri))) << uri;
  }
  for (const char* cid : {"", R"(\",\"x\":\")"}) {
    EXPECT_FALSE(read_page(page_with("{}", "at://did:plc:a/a.b.c/k", cid))) << cid;
  }
}

TEST(AccountAnswers, AnOddValueLeavesOnlyItsRecordToBeFetched) {
  const std::string deep = R"({"a":)" + std::string(5000, '[') + std::string(5000, ']') + '}';
  for (const char* value : {R"({"a":1})", R"({"a":1e999})", R"({"a":"\ud800"})", "null", "[]", "7",
                            R"({"a":99999999999999999999999})", deep.c_str()}) {
    const auto page = read_page(page_with(value));
    ASSERT_TRUE(page) << value;
    EXPECT_TRUE(page->records.at(0).payload.empty()) << value;
  }
}

TEST(AccountAnswers, ABlockMustHaveItsHash) {
  const std::string head = '\x25' + std::string(base::as_text(*jss::parse_cid(k_empty_map_cid)));
  const std::string file = "\x01\xA0" + head + '\x80' + head + '\xA0';
  EXPECT_EQ(base::as_text(find_record_block(file, k_empty_map_cid).value()), "\xA0");
  for (std::size_t size = 0; size < file.size(); ++size) {
    EXPECT_FALSE(find_record_block(file.substr(0, size), k_empty_map_cid)) << size;
  }
  EXPECT_FALSE(find_record_block(std::string(9, '\xFF') + '\x01', k_empty_map_cid));
}

TEST(AccountAnswers, ADocumentNamesOnlyAHostAndOnlyForItsAccount) {
  const auto document = [](const std::string& url) {
    return R"({"id":"did:plc:a","service":[1,{"id":"#other","serviceEndpoint":"https://x"},)"
           R"({"id":"did:plc:a#atproto_pds","type":"AtprotoPersonalDataServer",)"
           R"("serviceEndpoint":")" +
           url + "\"}]}";
  };
  EXPECT_EQ(parse_did_document(document("https://a.example/"), "did:plc:a").value().host,
            "a.example");
  EXPECT_FALSE(parse_did_document(document("https://a.example"), "did:plc:b"));
  for (const char* url : {"", "file:///x", "s3://bucket", "https://a.example/admin",
                          "https://a.example?", "https://u@a.example", R"(https://a\r\nX: y)"}) {
    EXPECT_FALSE(parse_did_document(document(url), "did:plc:a")) << url;
  }
}

TEST(AccountAnswers, OnlyAStatedInactivityHides) {
  const auto hiding = [](const std::string& members) {
    const auto status = parse_repo_status(R"({"did":"did:plc:a",)" + members + '}', "did:plc:a");
    return status ? status->hiding : "no status";
  };
  EXPECT_EQ(hiding(R"("active":true,"status":"takendown")"), "");
  EXPECT_EQ(hiding(R"("active":false,"status":"throttled")"), "");
  EXPECT_EQ(hiding(R"("active":false,"status":"suspended")"), "suspended");
  EXPECT_EQ(hiding(R"("active":false,"status":"\u001b[2J")"), "inactive");
  EXPECT_EQ(hiding(R"("active":"false")"), "no status");
  EXPECT_FALSE(parse_repo_status(R"({"did":"did:plc:b","active":false})", "did:plc:a"));
}

TEST(AccountAnswers, OnlyACompleteFileWithoutARecordShowsAnAbsence) {
  const auto section = [](const std::string& block) {
    return static_cast<char>(36 + block.size()) + std::string(36, 'c') + block;
  };
  const std::string proof =
      "\x01\xA0" + section("\241\141e\200") + section("\242\143did\140\147version\003");
  EXPECT_TRUE(shows_no_record(proof));
  EXPECT_FALSE(shows_no_record(proof + section("\xA0")));
  EXPECT_FALSE(shows_no_record(proof + section("\242\141e\200\145$type\140")));
  for (std::size_t size = 0; size < proof.size(); ++size) {
    EXPECT_FALSE(shows_no_record(proof.substr(0, size))) << size;
  }
}

TEST(AccountAnswers, TheFirstValidHandleIsTheClaim) {
  const std::string long_label = "at://" + std::string(64, 'a') + ".org";
  for (const char* other :
       {"https://x.org", "at://handle.invalid", "at://x", "at://x..org", "at://-x.org",
        "at://x.org.", "at://x.4a", "at://x.org/a", "at://é.org", "at://", long_label.c_str()}) {
    EXPECT_EQ(parse_claimed_handle(R"({"alsoKnownAs":[1,")" + std::string(other) +
                                   R"(","at://Ada-1.Example.org","at://b.org"]})"),
              "ada-1.example.org")
        << other;
  }
  EXPECT_FALSE(
      parse_profile(R"({"uri":"at://did:plc:b/app.bsky.actor.profile/self"})", "did:plc:a"));
}

// It opens no connection.
TEST(AccountOptions, OnlyAPublicStreamHasADefaultResolver) {
  RecordOptions options;
  options.accounts.emplace();
  const auto resolver = [&](const char* url) {
    const auto settled = settled_account_options({url}, options);
    return settled ? settled->value().handle_resolver : "refused";
  };
  EXPECT_EQ(resolver("https://jetstream.example.org"), "https://public.api.bsky.app");
  EXPECT_EQ(resolver("http://127.0.0.1:8480"), "");
  options.accounts->handle_resolver = "https://resolver.example.org";
  EXPECT_EQ(resolver("http://127.0.0.1:8480"), "refused");
}

}  // namespace
}  // namespace varve::serve::test
