// SPDX-License-Identifier: MIT OR Apache-2.0
// The validator's central rules. tests/clients/lexicons compares it with Bluesky's library.
#include "jss/lexicon/validator.hpp"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "jss/lexicon/graphemes.hpp"
#include "jss/payload/dag_cbor_encode.hpp"

namespace varve::jss {

namespace {

Rules rules_with(const std::string& of_text) {
  LexiconDocuments documents;
  EXPECT_TRUE(parse_lexicons(R"({"id": "a.b.c", "defs": {"text": )" + of_text + R"(,
      "node": {"type": "object", "properties": {"next": {"type": "ref", "ref": "#node"}}},
      "main": {"type": "record", "key": "literal:self", "record": {
        "type": "object", "required": ["text"], "nullable": ["next"], "properties": {
          "text": {"type": "ref", "ref": "#text"}, "next": {"type": "ref", "ref": "#node"},
          "open": {"type": "union", "refs": ["#node", "#absent"]},
          "closed": {"type": "union", "refs": ["#node"], "closed": true}}}}}})",
                             "", documents));
  return Rules(documents);
}

std::string violation_of(const std::string& members, std::string_view key = "self") {
  base::Bytes record;
  EXPECT_EQ(encode_dag_cbor(R"({"$type": "a.b.c")" + members + "}", record), nullptr);
  return find_violation(rules_with(R"({"type": "string"})"), "a.b.c", key, record);
}

TEST(Validator, NamesThePlaceOfAViolation) {
  EXPECT_EQ(violation_of(R"(, "text": "", "next": null, "other": 1)"), "");
  EXPECT_EQ(violation_of(R"(, "text": "")", "other"), "the record key is not self");
  EXPECT_EQ(violation_of(""), "text: missing");
  EXPECT_EQ(violation_of(R"(, "text": null)"), "text: not a string");
  EXPECT_EQ(violation_of(R"(, "text": "", "next": {"next": 1})"), "next.next: not an object");
}

TEST(Validator, OnlyAClosedUnionRejectsAnUnknownType) {
  EXPECT_EQ(violation_of(R"(, "text": "", "open": {"$type": "x.y.z"})"), "");
  EXPECT_EQ(violation_of(R"(, "text": "", "open": {"$type": "a.b.c#absent"})"), "");
  EXPECT_EQ(violation_of(R"(, "text": "", "closed": {"$type": "x.y.z"})"),
            "closed: not an allowed $type");
}

TEST(Validator, TheDigestCoversTheDefinitionsThatARecordRefersTo) {
  const std::string digest = rules_digest(rules_with(R"({"type": "string"})"), "a.b.c");
  EXPECT_EQ(rules_digest(rules_with(R"({ "type":"string" })"), "a.b.c"), digest);
  EXPECT_NE(rules_digest(rules_with(R"({"type": "string", "maxLength": 1})"), "a.b.c"), digest);
}

TEST(Validator, AnAtUriMayNameASpaceOrOneOfItsRecords) {
  const auto accepts = find_string_format("at-uri")->accepts;
  const std::string space = "at:space/did:plc:a/org.example.club/main";
  for (const char* const end : {"", "#/a%C3%A9", "/did:plc:b/org.example.note/1"}) {
    EXPECT_TRUE(accepts(space + end)) << end;
  }
  for (const char* const end : {"/", "?a", "#a", "#/%C3", "#/%4", "/did:plc:b",
                                "/a.example/a.b.c/1", "/did:plc:b/a.b.c/1/did:plc:c/a.b.c/1"}) {
    EXPECT_FALSE(accepts(space + end)) << end;
  }
  EXPECT_FALSE(accepts("at:space/ada.example.org/org.example.club/main"));
}

TEST(Validator, CountsGraphemesAsReadersSeeThem) {
  for (const char* const cluster :
       {"\r\n", "e\u0301", "\u0915\u094d\u0937\u093f", "\U0001F1E9\U0001F1EA", "\uAC00\u11A8",
        "\U0001F469\u200D\U0001F466", "\xFF"}) {
    EXPECT_EQ(count_graphemes(std::string(cluster) + cluster), 2U) << cluster;
  }
}

}  // namespace

}  // namespace varve::jss
