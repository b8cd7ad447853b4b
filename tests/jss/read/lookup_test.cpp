// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows that a lookup must not skip. tests/python/test_lookups.py has its costs.

#include <format>
#include <fstream>

#include "jss/commands/table_view.hpp"
#include "jss/index/index_upkeep.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/descriptor.hpp"
#include "model/uri_option.hpp"
#include "tests/jss/view_support.hpp"

namespace varve::jss::test {
namespace {

// Each event is a block. Its seq is one more than the number of earlier ones.
class JssLookup : public ::testing::Test {
 protected:
  using Seqs = std::vector<std::uint64_t>;
  static constexpr std::int64_t k_start_us = 1'783'123'200'000'000;

  static std::string key(std::int64_t second) {
    const auto value = static_cast<std::uint64_t>(k_start_us + second * 1'000'000) << 10;
    std::string tid;
    for (int shift = 60; shift >= 0; shift -= 5) {
      tid += std::string_view("234567abcdefghijklmnopqrstuvwxyz").at(value >> shift & 31);
    }
    return tid;
  }
  static std::string uri(char account, std::int64_t second) {
    return std::format("at://did:plc:{}/app.bsky.feed.post/{}", account, key(second));
  }
  void add(std::string_view kind, char account, std::int64_t second, std::string_view rest) {
    lines_.push_back(std::format(R"({{"kind":"{}","did":"did:plc:{}","witnessed_at":{},{}}})", kind,
                                 account, k_start_us + second * 1'000'000, rest));
  }
  void post(std::string_view kind, char account, std::int64_t second, std::int64_t key_second,
            std::string_view root = "") {
    const auto record = std::format(R"(,"record":{{"reply":{{"root":{{"uri":"{}"}}}}}})", root);
    add(kind, account, second,
        std::format(R"("collection":"app.bsky.feed.post","rkey":"{}"{})", key(key_second),
                    kind == "delete" ? "" : record));
  }
  void write(const std::string& path, bool index, const char* block_rows = "1") {
    fs::create_directory(path);
    ASSERT_TRUE(format().init(files_, path, {}));
    WriteRequest request;
    request.options = {{"block-rows", block_rows}, {"rotation-bytes", index ? "600" : "1000000"}};
    const auto appender = format().open_appender(files_, path, request).value();
    for (const std::string& line : std::exchange(lines_, {})) {
      ASSERT_TRUE(appender->append_line(line)) << line;
    }
    ASSERT_TRUE(appender->close());
    if (index) {
      ASSERT_TRUE(format().seal(files_, path, {}));
      ASSERT_GT(update_index(files_, path, {}).value().built, 0U);
    }
  }
  Seqs posts(ScanRequest request, const Format& opener = format()) {
    OpenOptions options;
    options.options[model::k_table_option] = "posts";
    const auto table = open_table(opener.open(files_, path_, {}).value(), options).value();
    request.face = Face::state;
    Seqs seqs;
    FindingList findings;
    const auto read = scan_batches(*table, request, findings, [&](const Batch& batch) {
      const Column& column = batch.columns.at(static_cast<std::size_t>(batch.schema->find("seq")));
      for (std::size_t row = 0; row < batch.rows; ++row) {
        seqs.push_back(column.value<std::uint64_t>(row));
      }
      return true;
    });
    EXPECT_TRUE(read) << read.error().text();
    return seqs;
  }
  static ScanRequest of_author(char account) {
    ScanRequest request;
    request.predicate.terms = {{"did", std::format("did:plc:{}", account)}};
    return request;
  }
  static ScanRequest of_record(char account, std::int64_t second) {
    ScanRequest request = of_author(account);
    model::want_uri(request, uri(account, second));
    return request;
  }
  static ScanRequest of_thread(const std::string& root) {
    ScanRequest request;
    model::want_uri(request, root, model::k_threads_option);
    return request;
  }

  io::FileSystem& files_ = io::posix_file_system();
  varve::test::ScratchDirectory scratch_;
  std::string path_ = (scratch_ / "archive").string();
  std::vector<std::string> lines_;
};

TEST_F(JssLookup, FindsACreateAtAnyDistanceFromTheTimeOfItsKey) {
  const std::vector<std::int64_t> delays{-3, -2, 0, 10, 11};
  for (std::size_t i = 0; i < delays.size(); ++i) {
    const auto second = static_cast<std::int64_t>(i) * 100;
    post("create", 'a', second + delays[i], second);
  }
  write(path_, true);
  for (std::size_t i = 0; i < delays.size(); ++i) {
    EXPECT_EQ(posts(of_record('a', static_cast<std::int64_t>(i) * 100)), Seqs{i + 1});
  }
}

TEST_F(JssLookup, SeesEverythingThatEndsAPost) {
  const std::string root = uri('r', 0);
  for (const bool index : {false, true}) {
    path_ += index ? "-indexed" : "";
    post("create", 'r', 0, 0);
    for (const char account : std::string_view("abcde")) {
      post("create", account, account * 20, account * 20, root);
    }
    post("delete", 'a', 9000, 'a' * 20);
    add("sync", 'b', 9001, R"("record":{})");
    post("create", 'c', 'c' * 20, 'c' * 20, "another thread");
    post("update", 'd', 9002, 'd' * 20, root);
    write(path_, index);
    EXPECT_EQ(posts(of_thread(root)), (Seqs{1, 6, 10}));
    for (const char account : {'a', 'b'}) {
      EXPECT_EQ(posts(of_record(account, account * 20)), Seqs{});
      EXPECT_EQ(posts(of_author(account)), Seqs{});
    }
  }
}

TEST_F(JssLookup, TheRoundsOfALongThreadMeetExactly) {
  Seqs all;
  for (std::int64_t second = 0; second < 80; ++second) {
    post("create", 'a', second, second, "root");
    all.push_back(lines_.size());
  }
  write(path_, true);
  ScanRequest request = of_thread("root");
  request.options["expected-rows"] = "1";
  EXPECT_EQ(posts(request), all);
  request.reverse = true;
  EXPECT_EQ(posts(request), Seqs(all.rbegin(), all.rend()));
}

TEST_F(JssLookup, AReplyIsEndedInABlockOfEitherPass) {
  // Blocks of three events. The replies have the seqs 1, 2, 4, 5 and 7.
  post("create", 'a', 0, 0, "root");
  post("create", 'b', 1, 1, "root");
  post("delete", 'a', 2, 0);
  post("create", 'c', 3, 3, "root");
  post("create", 'd', 4, 4, "root");
  post("delete", 'b', 5, 1);
  post("create", 'e', 6, 6, "root");
  add("sync", 'c', 7, R"("record":{})");
  post("create", 'f', 8, 8);
  post("delete", 'd', 100, 4);
  write(path_, true, "3");
  for (const bool reverse : {false, true}) {
    ScanRequest request = of_thread("root");
    request.reverse = reverse;
    request.options["expected-rows"] = "100";
    EXPECT_EQ(posts(request), Seqs{7});
    request.predicate.seq_last = 2;  // the first delete lies past the range, in the same block
    EXPECT_EQ(posts(request), Seqs{});
  }
}

TEST_F(JssLookup, AServerTrustsOnlyWhatItLearnedOfTheSameBytesAndKeys) {
  const auto server = format().descriptor().make_remembering();
  post("create", 'a', 500, 0);
  write(path_, false);
  ScanRequest markers = of_author('a');
  markers.predicate.terms.push_back({"kind", "account"});
  add("account", 'a', 0, R"("record":{})");
  post("create", 'b', 500, 0);
  write(path_ + "-other", false);
  EXPECT_EQ(posts(of_thread(uri('a', 0)), *server), Seqs{1});

  // The same file now has other blocks, as after a recovery that cut it.
  const std::string name = "/seg_0000000000.jss";
  std::ofstream(path_ + name) << std::ifstream(path_ + "-other" + name).rdbuf();
  EXPECT_EQ(scan_lines(*server->open(files_, path_, {}).value(), markers).lines.size(), 1U);
  EXPECT_EQ(posts(of_thread(uri('b', 0)), *server), Seqs{2});
}

TEST_F(JssLookup, LearnedKeysHideNoPunctualCreate) {
  const auto server = format().descriptor().make_remembering();
  post("create", 'a', 0, 0);
  post("create", 'b', 1, 1);
  write(path_, false, "2");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(posts(of_record('a', 0), *server), Seqs{1});
    EXPECT_EQ(posts(of_record('b', 1), *server), Seqs{2});
  }
}

TEST_F(JssLookup, ALookupOfMarkersSaysNothingAboutTheCommitsInItsBlocks) {
  const auto server = format().descriptor().make_remembering();
  add("account", 'a', 0, R"("record":{})");
  post("create", 'b', 500, 0);
  write(path_, false, "2");
  ScanRequest markers = of_author('a');
  markers.predicate.terms.push_back({"kind", "account"});
  EXPECT_EQ(scan_lines(*server->open(files_, path_, {}).value(), markers).lines.size(), 1U);
  EXPECT_EQ(posts(of_author('b'), *server), Seqs{2});
}

}  // namespace
}  // namespace varve::jss::test
