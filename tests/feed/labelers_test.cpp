// SPDX-License-Identifier: MIT OR Apache-2.0
// Which labelers a feed follows, and how it reads their answers. These functions ask nobody.
#include "database/interface/labelers.hpp"

#include <gtest/gtest.h>

#include "feed/label_keeper.hpp"

namespace varve::feed {
namespace {

using database::k_bluesky_labeler;
using Labelers = std::vector<database::ChosenLabeler>;

bool is_on_bluesky(std::vector<std::string> urls, std::string plc = "") {
  FeedOptions options;
  options.urls = std::move(urls);
  serve::AccountOptions hosts;
  hosts.plc = std::move(plc);
  hosts.trusted_hosts = {"plc.directory"};
  EXPECT_TRUE(choose_labels(options, {}, hosts));
  return options.database.is_on_bluesky;
}

TEST(FeedLabelers, OnlyBlueskysNetworkHasADefault) {
  const std::string far = "https://jetstream.example.org";
  EXPECT_FALSE(FeedOptions().database.is_on_bluesky);
  EXPECT_TRUE(is_on_bluesky({far}));
  EXPECT_TRUE(is_on_bluesky({far}, "https://PLC.directory/"));
  EXPECT_FALSE(is_on_bluesky({far}, "https://plc.example.org"));
  for (const char* const near :
       {"http://127.0.0.1:1", "ws://localhost/subscribe", "http://[::1]"}) {
    EXPECT_FALSE(is_on_bluesky({near})) << near;
    EXPECT_FALSE(is_on_bluesky({far, near}, "https://plc.directory")) << near;
  }
}

TEST(FeedLabelers, TheTablesDecideWhatBlueskysLabelsHide) {
  const std::vector<std::string> both{"app.bsky.feed.post", "org.example.note"};
  const auto built_in = std::span(both).first(1);
  const auto own = std::span(both).last(1);
  const database::ChosenLabeler by_default{.did = k_bluesky_labeler};
  const database::ChosenLabeler named{.did = "did:web:a.example.org", .is_named = true};
  EXPECT_EQ(database::choose_labelers({}, built_in, true), Labelers{by_default});
  EXPECT_EQ(database::choose_labelers({"default"}, built_in, true), Labelers{by_default});
  EXPECT_EQ(database::choose_labelers({}, own, true), Labelers());
  EXPECT_EQ(database::choose_labelers({"none"}, built_in, true), Labelers());
  EXPECT_EQ(database::choose_labelers({named.did}, built_in, true), (Labelers{named, by_default}));
  EXPECT_EQ(database::choose_labelers({named.did, "none"}, built_in, true), Labelers{named});
  EXPECT_EQ(database::choose_labelers({k_bluesky_labeler}, both, false),
            (Labelers{{.did = k_bluesky_labeler, .is_named = true}}));
  // One run on another network must not lift its bans.
  EXPECT_EQ(database::choose_labelers({}, built_in, false),
            (Labelers{{.did = k_bluesky_labeler, .is_followed = false}}));

  const database::ChosenLabeler mixed = database::choose_labelers({}, both, true).at(0);
  EXPECT_TRUE(mixed.applies_to("at://did:plc:a/app.bsky.feed.post/k"));
  for (const char* const subject : {"did:plc:a", "at://did:plc:a/org.example.note/k"}) {
    EXPECT_FALSE(mixed.applies_to(subject)) << subject;
    EXPECT_TRUE(by_default.applies_to(subject)) << subject;
  }
}

TEST(FeedLabelers, AnAnswerIsSortedByTimeAndABanWinsATie) {
  const auto answer = parse_label_answer(R"({"labels": [
      {"src": "did:plc:l", "uri": "did:plc:a", "val": "!hide", "cts": "2026-01-02T00:00:00Z"},
      {"src": "did:plc:l", "uri": "did:plc:a", "val": "!hide", "cts": "2026-01-02T00:00:00Z",
       "neg": true},
      {"src": "did:plc:l", "uri": "did:plc:b", "val": "!hide", "cts": "2026-01-01T00:00:00Z",
       "exp": "9999-01-01T00:00:00Z"},
      {"src": "did:plc:l", "uri": "did:plc:a", "val": "spam"}]})",
                                         "did:plc:l");
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->count, 4U);
  EXPECT_FALSE(answer->has_malformed || answer->has_foreign);
  ASSERT_EQ(answer->labels.size(), 3U);
  EXPECT_EQ(answer->labels[0].uri, "did:plc:b");
  EXPECT_FALSE(answer->labels[0].expires_us);
  EXPECT_TRUE(answer->labels[1].is_negation);
  EXPECT_FALSE(answer->labels[2].is_negation);
  EXPECT_FALSE(parse_label_answer(R"({"error": "InternalServerError"})", "did:plc:l"));
}

}  // namespace
}  // namespace varve::feed
