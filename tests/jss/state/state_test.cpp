// SPDX-License-Identifier: MIT OR Apache-2.0
// The live records against the rules of section 14.3 applied row by row, in memory and spilled.
#include "jss/state/state.hpp"

#include <map>
#include <random>
#include <set>

#include "io/read_meter.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/names.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "tests/jss/frames.hpp"
#include "tests/jss/generated_rows.hpp"
#include "tests/jss/sealed_file.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace varve::jss {
namespace {

using test::Row;
using Path = std::tuple<std::string, std::string, std::string>;

// The definition: a create or update lives if nothing of a greater seq ends or replaces it.
std::map<Path, Row> live_rows(const std::vector<Row>& rows) {
  std::map<Path, Row> out;
  for (const Row& row : rows) {
    if (!is_materialization(row.kind)) {
      continue;
    }
    const bool ended = std::ranges::any_of(rows, [&](const Row& later) {
      const bool same_path = later.collection == row.collection && later.rkey == row.rkey;
      return later.seq > row.seq && later.did == row.did &&
             (later.kind == 6 ||
              (later.kind == 5 && is_account_deletion(base::as_bytes(later.payload))) ||
              (is_commit(later.kind) && same_path));
    });
    if (!ended) {
      out[{row.did, row.collection, row.rkey}] = row;
    }
  }
  return out;
}

std::vector<std::string> state_lines(StoreView& view, const ScanRequest& base = {},
                                     RenderOptions options = {}) {
  class Sink final : public BatchSink {
   public:
    Sink(const StoreView& view, const RenderOptions& options) : view_(view), options_(options) {}
    Result<bool> consume(Batch batch) override {
      std::string text;
      view_.render(Face::state, batch, options_, text);
      std::istringstream in(text);
      for (std::string line; std::getline(in, line);) {
        lines.push_back(line);
      }
      return true;
    }
    std::vector<std::string> lines;

   private:
    const StoreView& view_;
    const RenderOptions& options_;
  } sink(view, options);
  ScanRequest request = base;
  request.face = Face::state;
  FindingList findings;
  const auto summary = view.scan(request, sink, findings);
  EXPECT_TRUE(summary) << summary.error().text();
  EXPECT_EQ(summary ? summary->rows : 0, sink.lines.size());
  return sink.lines;
}

std::string expected_state_line(const Row& row) {
  return "{\"did\":\"" + row.did + "\",\"collection\":\"" + row.collection + "\",\"rkey\":\"" +
         row.rkey + "\",\"rev\":\"" + row.rev + "\"";
}

struct MadeHistory {
  io::SimulatedFileSystem files;
  std::vector<Row> rows;
  std::unique_ptr<StoreView> view;

  explicit MadeHistory(int count) {
    EXPECT_TRUE(Writer::create(files, "/a"));
    auto writer = Writer::open(files, "/a", {.block_rows = 64, .rotation_bytes = 20'000});
    EXPECT_TRUE(writer);
    test::RowMaker maker(5, 40);
    for (int i = 0; i < count; ++i) {
      rows.push_back(maker.next());
      rows.back().seq = (*writer)->append(rows.back().event()).value();
    }
    EXPECT_TRUE((*writer)->close());
    view = std::move(*format().open(files, "/a", {}));
  }
};

TEST(JssState, IsWhatTheRulesLeave) {
  MadeHistory made(3000);
  const auto live = live_rows(made.rows);
  ASSERT_GT(live.size(), 500U);
  ASSERT_LT(live.size(), 2500U);
  const std::vector<std::string> lines = state_lines(*made.view);
  ASSERT_EQ(lines.size(), live.size());
  std::size_t i = 0;
  for (const auto& [path, row] : live) {
    EXPECT_TRUE(lines[i].starts_with(expected_state_line(row))) << lines[i];
    EXPECT_TRUE(lines[i].ends_with(",\"seq\":" + std::to_string(row.seq) + "}")) << lines[i];
    ++i;
  }
}

TEST(JssState, SpillsWithTheSameResult) {
  MadeHistory made(3000);
  const std::vector<std::string> lines = state_lines(*made.view);
  ScanRequest small;
  small.max_memory_bytes = 100'000;
  EXPECT_EQ(state_lines(*made.view, small), lines);
}

// A compaction between the two scans drops rows that the first one has numbered.
TEST(JssState, UnorderedFinishesWhenSegmentsAreRewrittenMeanwhile) {
  MadeHistory made(3000);
  class Compacting final : public BatchSink {
   public:
    explicit Compacting(io::FileSystem& files) : files_(files) {}
    Result<bool> consume(Batch) override {
      if (!std::exchange(done_, true)) {
        VARVE_TRY(format().compact(files_, "/a", {}));
      }
      return true;
    }

   private:
    io::FileSystem& files_;
    bool done_ = false;
  } sink(made.files);
  ScanRequest request;
  request.face = Face::state;
  request.threads = 1;
  request.options["unordered"] = "1";
  FindingList findings;
  const auto summary = made.view->scan(request, sink, findings);
  ASSERT_TRUE(summary) << summary.error().text();
  EXPECT_EQ(summary->rows, live_rows(made.rows).size());
}

TEST(JssState, FiltersWhatIsLeftNotWhatIsFolded) {
  MadeHistory made(2000);
  const auto live = live_rows(made.rows);
  const auto expect = [&](const ScanRequest& request, auto wanted) {
    std::vector<std::string> lines = state_lines(*made.view, request);
    std::size_t i = 0;
    for (const auto& [path, row] : live) {
      if (wanted(row)) {
        ASSERT_LT(i, lines.size());
        EXPECT_TRUE(lines[i].starts_with(expected_state_line(row)));
        ++i;
      }
    }
    EXPECT_EQ(i, lines.size());
    EXPECT_GT(i, 0U);
  };
  ScanRequest request;
  const std::string did = live.begin()->second.did;
  request.predicate.terms = {{"did", did}};
  expect(request, [&](const Row& row) { return row.did == did; });
  request.predicate.terms = {{"collection", "app.bsky.feed.*"}, {"kind", "update"}};
  expect(request, [](const Row& row) {
    return row.kind == 2 && row.collection.starts_with("app.bsky.feed.");
  });
  request.predicate.terms.clear();
  request.predicate.seq_last = 700;
  expect(request, [](const Row& row) { return row.seq <= 700; });
  request.predicate.seq_last.reset();
  request.limit = 3;
  EXPECT_EQ(state_lines(*made.view, request).size(), 3U);
}

TEST(JssState, ComputedColumnsAndPayloadForms) {
  const auto view = test::open_view(test::fixture("all_kinds.jss"));
  const auto live = live_rows(test::fixture_rows("all_kinds"));
  const std::vector<std::string> lines = state_lines(*view);
  ASSERT_EQ(lines.size(), live.size());
  // The record and its CID are those that the log shows for the same row.
  const std::vector<std::string> log = test::scan_lines(*view).lines;
  std::size_t i = 0;
  for (const auto& [path, row] : live) {
    const auto from = std::ranges::find_if(log, [&](const std::string& line) {
      return line.starts_with("{\"seq\":" + std::to_string(row.seq) + ",");
    });
    ASSERT_NE(from, log.end());
    const std::size_t at = from->find(",\"cid\":");
    const std::string record = from->substr(at, from->rfind(",\"at\":") - at);
    EXPECT_NE(lines[i].find(record), std::string::npos) << lines[i] << "\n" << record;
    ++i;
  }
  RenderOptions none;
  none.payload = PayloadForm::none;
  EXPECT_EQ(state_lines(*view, {}, none).at(0).find("record"), std::string::npos);
}

// Records of `text_bytes` that do not compress. Each tenth payload does not decode or is empty.
std::unique_ptr<StoreView> archive_of_random_texts(io::FileSystem& files, std::size_t count,
                                                   std::size_t text_bytes) {
  EXPECT_TRUE(Writer::create(files, "/a"));
  auto writer = Writer::open(files, "/a", {.block_rows = 16});
  std::mt19937_64 random(7);
  for (std::size_t i = 0; i < count; ++i) {
    std::string text(text_bytes, ' ');
    std::ranges::generate(text, [&] { return static_cast<char>('a' + random() % 26); });
    base::Bytes record;
    EXPECT_EQ(encode_dag_cbor(R"({"text":")" + text + "\"}", record), nullptr);
    Row row;
    row.kind = 1;
    row.witnessed_at = static_cast<std::int64_t>(i);
    row.did = "did:plc:" + std::to_string(i % 50);
    row.collection = "a.b.c";
    row.rkey = std::to_string(i % (count - 100));
    row.payload = i % 20 == 0 ? "" : base::as_text(record).substr(i % 10 == 0 ? 1 : 0);
    EXPECT_TRUE((*writer)->append(row.event()));
  }
  EXPECT_TRUE((*writer)->close());
  return std::move(*format().open(files, "/a", {}));
}

TEST(JssState, SortsOnlyDigestsForCidsWithoutPayloads) {
  constexpr std::size_t k_records = 3000;
  RenderOptions none;
  none.payload = PayloadForm::none;
  for (const std::size_t text_bytes : {100U, 1000U}) {
    io::SimulatedFileSystem files;
    const auto view = archive_of_random_texts(files, k_records, text_bytes);
    ScanRequest whole;
    whole.max_memory_bytes = 128 << 10;
    ScanRequest hashed = whole;
    hashed.columns = {"did", "collection", "rkey", "rev", "cid", "seq"};
    const std::uint64_t before = io::read_meter().bytes_expected();
    const std::vector<std::string> lines = state_lines(*view, hashed, none);
    const std::uint64_t scratch_bytes = io::read_meter().bytes_expected() - before;
    EXPECT_GT(scratch_bytes, 16 * k_records);
    EXPECT_LT(scratch_bytes, 64 * k_records);
    ASSERT_EQ(lines.size(), k_records - 100);
    EXPECT_EQ(lines, state_lines(*view, whole, none));
    const auto has_no_cid = [](const std::string& line) { return line.contains("\"cid\":null"); };
    EXPECT_EQ(std::ranges::count_if(lines, has_no_cid), (k_records - 100) / 10);

    hashed.predicate.until_us = whole.predicate.until_us = 2000;
    EXPECT_EQ(state_lines(*view, hashed, none), state_lines(*view, whole, none));
    hashed.options["unordered"] = whole.options["unordered"] = "1";
    EXPECT_EQ(state_lines(*view, hashed, none), state_lines(*view, whole, none));
    hashed.limit = whole.limit = 70;
    EXPECT_EQ(state_lines(*view, hashed, none), state_lines(*view, whole, none));
  }
}

TEST(JssState, RefusesALogWithAHole) {
  MadeHistory made(500);
  const std::string path = "/a/" + made.files.paths("/a").front();
  base::Bytes hurt = made.files.get(path).value();
  hurt[300] ^= std::byte{1};
  ASSERT_TRUE(made.files.put(path, hurt));
  const auto view = std::move(*format().open(made.files, "/a", {}));
  class Count final : public BatchSink {
   public:
    Result<bool> consume(Batch batch) override {
      rows += batch.rows;
      return true;
    }
    std::size_t rows = 0;
  } sink;
  ScanRequest request;
  request.face = Face::state;
  FindingList findings;
  const auto refused = view->scan(request, sink, findings);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::damaged);
  EXPECT_EQ(sink.rows, 0U);
  EXPECT_FALSE(findings.findings().empty());
  request.partial = true;
  const auto partial = view->scan(request, sink, findings);
  ASSERT_TRUE(partial);
  EXPECT_EQ(partial->verdict, Verdict::damaged);
  EXPECT_GT(sink.rows, 0U);
}

// A copy of the first segment, from before it was sealed, under the next name: its rows come last
// and are the oldest.
TEST(JssState, OldRowsThatComeAgainBringNothingBack) {
  MadeHistory made(3000);
  const std::vector<std::string> lines = state_lines(*made.view);
  const std::vector<std::string> names = made.files.paths("/a");
  ASSERT_GT(names.size(), 2U);
  const test::SealedFile first(
      std::string(base::as_text(made.files.get("/a/" + names.front()).value())));
  const std::string copy =
      "jss0" + std::string(k_header_bytes - 4, '\0') +
      first.bytes.substr(k_header_bytes, first.header.footer_offset - k_header_bytes);
  const std::string next = segment_name(names.size()).value();
  ASSERT_TRUE(made.files.put("/a/" + next, base::as_bytes(copy)));
  const auto view = std::move(*format().open(made.files, "/a", {}));

  test::LineCollector sink(*view);
  FindingList findings;
  ScanRequest request;
  request.face = Face::state;
  const auto refused = view->scan(request, sink, findings);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::damaged);
  EXPECT_EQ(refused.error().reason, "segment-overlap");
  EXPECT_EQ(refused.error().path, next);
  const Row& row = *std::ranges::find(made.rows, 1, &Row::kind);
  const auto got =
      view->get("at://" + row.did + "/" + row.collection + "/" + row.rkey, {}, findings);
  ASSERT_FALSE(got);
  EXPECT_EQ(got.error().code, ErrorCode::damaged);

  request.partial = true;
  EXPECT_EQ(state_lines(*view, request), lines);
  request.max_memory_bytes = 100'000;
  EXPECT_EQ(state_lines(*view, request), lines);
  request.limit = 0;
  EXPECT_EQ(view->scan(request, sink, findings)->verdict, Verdict::damaged);
}

// Of accounts that were deleted or synced, whose records end without a row of their own.
TEST(JssGet, ShowsAsCurrentWhatTheStateHas) {
  MadeHistory made(3000);
  const auto live = live_rows(made.rows);
  std::set<std::string> ended;
  for (const Row& row : made.rows) {
    if (row.kind == 6 || (row.kind == 5 && is_account_deletion(base::as_bytes(row.payload)))) {
      ended.insert(row.did);
    }
  }
  std::set<Path> paths;
  for (const Row& row : made.rows) {
    if (is_commit(row.kind) && ended.contains(row.did)) {
      paths.emplace(row.did, row.collection, row.rkey);
    }
  }
  const std::size_t stride = varve::test::small_run() ? 8 : 1;
  std::size_t living = 0;
  std::size_t visited = 0;
  for (const Path& path : paths) {
    const auto at = live.find(path);
    living += at == live.end() ? 0 : 1;
    if (visited++ % stride != 0) {
      continue;
    }
    const auto& [did, collection, rkey] = path;
    const std::string uri = "at://" + did + "/" + collection + "/" + rkey;
    FindingList findings;
    const auto got = made.view->get(uri, {}, findings);
    ASSERT_TRUE(got) << uri;
    const std::string current =
        at == live.end() ? "null," : "{\"seq\":" + std::to_string(at->second.seq) + ",";
    EXPECT_NE(got->document.text().find("\"current\":" + current), std::string::npos)
        << got->document.text();
    EXPECT_EQ(got->raw, at == live.end() ? "" : at->second.payload);
  }
  EXPECT_GT(living, 10U);
  EXPECT_GT(paths.size(), living + 10);
}

// The format lets the rows of a block stand in any order: what is newest, their numbers say.
TEST(JssState, GoesByTheNumbersWhereABlockDoesNotAscend) {
  test::RowMaker maker(5, 10);
  std::vector<Row> rows;
  std::string bytes(base::as_text(active_header()));
  for (const std::uint64_t last : {200, 400, 600}) {
    std::vector<Row> block;
    while (rows.size() < last) {
      rows.push_back(maker.next());
      rows.back().seq = rows.size();
      block.push_back(rows.back());
    }
    std::shuffle(block.begin(), block.end(), std::mt19937_64(last));
    bytes += test::block_of(block);
  }
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/a.jss", base::as_bytes(bytes)));
  const auto view = std::move(*format().open(files, "/a.jss", {}));
  const std::vector<std::string> lines = state_lines(*view);
  const auto live = live_rows(rows);
  ASSERT_EQ(lines.size(), live.size());
  std::size_t i = 0;
  for (const auto& [path, row] : live) {
    const std::string seq = std::to_string(row.seq);
    EXPECT_TRUE(lines[i].starts_with(expected_state_line(row)) &&
                lines[i].ends_with(":" + seq + "}"))
        << lines[i] << ", not " << seq;
    ++i;
    FindingList findings;
    const auto got =
        view->get("at://" + row.did + "/" + row.collection + "/" + row.rkey, {}, findings);
    ASSERT_TRUE(got);
    EXPECT_NE(got->document.text().find("\"current\":{\"seq\":" + seq + ","), std::string::npos)
        << got->document.text();
  }
}

}  // namespace
}  // namespace varve::jss
