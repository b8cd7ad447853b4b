// SPDX-License-Identifier: MIT OR Apache-2.0
// A recorded archive in memory, with a few events that are written as a short text.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <sstream>
#include <string>
#include <vector>

#include "jss/payload/dag_cbor_encode.hpp"
#include "record/archive/recorded_archive.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::serve::test {

inline constexpr std::int64_t k_diff_hour_us = 3'600'000'000;

// Events, each a letter, a key and an hour: "ca1" creates record a at hour 1. The
// letters are create, update, delete, resent, sync, end of the account, takedown, "a" for a return,
// and "o" for any other status. A capital key is of a second account.
inline std::vector<jss::test::Row> parse_story(const std::string& story) {
  using enum jss::Kind;
  constexpr std::array k_kinds{create,  update,  remove,  create_resync, sync,
                               account, account, account, account};
  std::vector<jss::test::Row> rows;
  std::istringstream words(story);
  for (std::string word; words >> word;) {
    jss::test::Row& row = rows.emplace_back();
    row.seq = rows.size();
    row.kind = static_cast<std::uint8_t>(k_kinds.at(std::string_view("cudrsetoa").find(word[0])));
    row.witnessed_at = std::stoi(word.substr(2)) * k_diff_hour_us;
    row.did = word[1] >= 'A' && word[1] <= 'Z' ? "did:plc:bob" : "did:plc:ada";
    row.rev = std::string_view("etoa").contains(word[0]) ? "" : word.substr(2);
    if (jss::is_commit(row.kind)) {
      row.collection = "org.example.post";
      row.rkey = word.substr(1, 1);
    }
    const std::string status = word[0] == 'e' ? "deleted" : word[0] == 't' ? "takendown" : word;
    base::Bytes body;
    const std::string json =
        word[0] == 'a' ? R"({"active":true})" : R"({"active":false,"status":")" + status + "\"}";
    EXPECT_EQ(jss::encode_dag_cbor(json, body), nullptr);
    row.payload = word[0] == 'd' ? "" : base::as_text(body);
  }
  return rows;
}

struct RecordedStory {
  explicit RecordedStory(const std::string& story) {
    options.threads = 1;
    options.notify = [](const std::string&) {};
    archive = RecordedArchive::open(world, "/recorded", options, counters).value();
    EXPECT_TRUE(archive->resume());
    for (const jss::test::Row& row : parse_story(story)) {
      EXPECT_TRUE(archive->append(std::array{row.event()}));
    }
  }

  io::SimulatedFileSystem files;
  RecordOptions options;
  RecordCounters counters;
  RecordWorld world{files, io::system_environment()};
  std::unique_ptr<RecordedArchive> archive;
};

}  // namespace varve::serve::test
