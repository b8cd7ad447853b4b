// SPDX-License-Identifier: MIT OR Apache-2.0
// The side index: what it lists, when it is refused, and what happens to it when segments change.
#include "jss/index/side_index.hpp"

#include <map>
#include <set>

#include "jss/index/index_upkeep.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/read/key_mapper.hpp"
#include "jss/state/fold_scan.hpp"
#include "model/index_hints.hpp"
#include "tests/jss/crash_support.hpp"
#include "tests/jss/generated_rows.hpp"

namespace varve::jss::test {
namespace {

const std::string k_indexed = "/a";
const std::string k_first_segment = "/a/seg_0000000000.jss";
const std::string k_first_index = "/a/varve-index/seg_0000000000.idx";
// The TID that the AT Protocol's specification gives as an example, and its time.
constexpr std::string_view k_tid = "3jzfcijpj2z2a";
constexpr std::int64_t k_tid_us = 1'688'137'381'887'007;

using Blocks = std::vector<std::uint32_t>;

Row indexed_row(std::uint8_t kind, std::string did, std::string rkey, std::int64_t late_us = 0,
                const std::string& record = "{}") {
  Row row;
  row.kind = kind;
  row.did = std::move(did);
  row.witnessed_at = k_tid_us + late_us;
  row.collection = is_commit(kind) ? k_indexed_posts : "";
  row.rkey = std::move(rkey);
  base::Bytes payload;
  EXPECT_EQ(encode_dag_cbor(record, payload), nullptr);
  row.payload = kind == 3 ? "" : base::as_text(payload);
  return row;
}

std::string uri_of_row(const Row& row) {
  return "at://" + row.did + '/' + row.collection + '/' + row.rkey;
}

// An archive of one sealed segment, with its index.
class Indexed {
 public:
  explicit Indexed(const std::vector<Row>& rows, std::uint32_t block_rows = 1) {
    EXPECT_TRUE(Writer::create(files, k_indexed));
    auto writer = Writer::open(files, k_indexed, {.threads = 1, .block_rows = block_rows});
    for (const Row& row : rows) {
      EXPECT_TRUE((*writer)->append(row.event()));
    }
    EXPECT_TRUE((*writer)->seal());
    writer->reset();
    EXPECT_EQ(update().built, 1U);
  }

  IndexReport update(IndexOptions options = {}) {
    options.threads = 1;
    return update_index(files, k_indexed, options).value();
  }
  Result<SideIndex> open() {
    const auto archive = Archive::open(files, k_indexed).value();
    return SideIndex::open(*open_index_folder(*archive), *archive, 0);
  }
  Blocks blocks(IndexKey key) { return open().value().blocks({&key, 1}).value(); }
  base::Bytes bytes() { return files.get(k_first_index).value(); }
  Verified verify() {
    VerifyRequest request;
    request.threads = 1;
    return verify_view(*format().open(files, k_indexed, {}).value(), request);
  }

  io::SimulatedFileSystem files{{.record = false}};
};

std::vector<Row> rows_to_index(std::size_t count) {
  RowMaker maker(7, 200);
  std::vector<Row> rows(count);
  std::ranges::generate(rows, [&] { return maker.next(); });
  return rows;
}

TEST(JssSideIndex, ListsEachKindOfRowUnderItsKeys) {
  const std::string tid(k_tid);
  const std::string reply = R"({"reply":{"parent":{"uri":"at://p"},"root":{"uri":"at://r"}}})";
  std::vector rows{indexed_row(1, "did:plc:a", tid, -2'000'000),  // block 0
                   indexed_row(1, "did:plc:a", tid, 10'000'000),
                   indexed_row(1, "did:plc:a", tid, -2'000'001),
                   indexed_row(1, "did:plc:a", tid, 10'000'001, reply),
                   indexed_row(2, "did:plc:a", tid, 0, reply),
                   indexed_row(3, "did:plc:a", tid),  // block 5
                   indexed_row(7, "did:plc:a", tid, 0, reply),
                   indexed_row(4, "did:plc:a", ""),
                   indexed_row(5, "did:plc:a", ""),
                   indexed_row(6, "did:plc:a", ""),
                   indexed_row(1, "did:plc:b", "self"),  // block 10
                   indexed_row(1, "did:plc:b", tid, 0, reply),
                   indexed_row(1, "did:plc:c/d", tid)};
  rows[11].collection = "app.bsky.feed.like";
  Indexed archive(rows);
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(rows[0]))), (Blocks{2, 3, 4, 5, 6}));
  EXPECT_EQ(archive.blocks(IndexKey::author("did:plc:a")), (Blocks{0, 1, 2, 3, 4, 5, 6}));
  EXPECT_EQ(archive.blocks(IndexKey::account("did:plc:a")), (Blocks{7, 8, 9}));
  EXPECT_EQ(archive.blocks(IndexKey::root("at://r")), (Blocks{3, 4, 6}));
  EXPECT_EQ(archive.blocks(IndexKey::root("at://p")), Blocks());
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(rows[10]))), Blocks{10});
  EXPECT_EQ(archive.blocks(IndexKey::author("did:plc:b")), Blocks{10});
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(rows[11]))), Blocks());
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(rows[12]))), Blocks{12});
  EXPECT_FALSE(punctual_range("3jzfcijpj2z21"));
}

TEST(JssSideIndex, ListsAPunctualCreateThatWrongBoundsWouldHide) {
  const Row row = indexed_row(1, "did:plc:a", std::string(k_tid));
  Indexed archive({row});
  const auto listed = Archive::open(archive.files, k_indexed).value();
  const auto segment = listed->open_segment(0, {}).value();
  auto footer = std::make_shared<Footer>();
  footer->trusted = true;
  footer->index = segment->footer->index;
  footer->index->front().max_witnessed_at -= 1;
  segment->footer = footer;
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(row))), Blocks());
  ASSERT_TRUE(IndexWriter(segment->head.header)
                  .publish(*segment, *listed->directory(), "seg_0000000000.jss",
                           *open_index_folder(*listed), 1));
  EXPECT_EQ(archive.blocks(IndexKey::path(uri_of_row(row))), Blocks{0});
}

TEST(JssSideIndex, FindsEveryRowAndFewOthersInAnyAmountOfMemory) {
  const std::vector<Row> rows = rows_to_index(3000);
  Indexed archive(rows, 4);
  std::map<IndexKey, std::set<std::uint32_t>> expected;
  for (std::uint32_t at = 0; at < rows.size(); ++at) {
    const Row& row = rows[at];
    expected[is_commit(row.kind) ? IndexKey::path(uri_of_row(row)) : IndexKey::account(row.did)]
        .insert(at / 4);
    if (row.collection == k_indexed_posts) {
      expected[IndexKey::author(row.did)].insert(at / 4);
    }
  }
  const SideIndex index = archive.open().value();
  EXPECT_GT(index.header().page_count, 8U);
  std::size_t keys_with_extra_blocks = 0;
  for (const auto& [key, blocks] : expected) {
    const Blocks found = index.blocks({&key, 1}).value();
    ASSERT_TRUE(std::ranges::includes(found, blocks));
    keys_with_extra_blocks += found.size() != blocks.size() ? 1 : 0;
  }
  EXPECT_LT(keys_with_extra_blocks, expected.size() / 200);

  const base::Bytes in_one_pass = archive.bytes();
  const auto listed = Archive::open(archive.files, k_indexed).value();
  const auto segment = listed->open_segment(0, {}).value();
  ASSERT_TRUE(archive.files.erase(k_first_index));
  ASSERT_TRUE(IndexWriter(segment->head.header, 700)
                  .publish(*segment, *listed->directory(), "seg_0000000000.jss",
                           *open_index_folder(*listed), 1));
  EXPECT_EQ(archive.bytes(), in_one_pass);
}

TEST(JssSideIndex, AKeyCanFillSeveralPagesAndAnIndexCanBeEmpty) {
  const Row punctual = indexed_row(1, "did:plc:a", std::string(k_tid));
  Indexed busy(std::vector(2100, punctual));
  EXPECT_EQ(busy.open()->header().page_count, 63U);  // 60 are the annex
  EXPECT_EQ(busy.blocks(IndexKey::author("did:plc:a")).size(), 2100U);
  Row like = punctual;
  like.collection = "app.bsky.feed.like";
  Indexed empty({like});
  EXPECT_EQ(empty.bytes().size(),
            k_index_header_bytes + k_index_page_bytes + 2 * k_index_directory_entry_bytes);
  EXPECT_TRUE(empty.open()->lists_profiles());
  EXPECT_TRUE(empty.open()->has_annex());
  EXPECT_EQ(empty.blocks(IndexKey::author("did:plc:a")), Blocks());
}

TEST(JssSideIndex, ALookupReadsOnePageAndNothingOfTheSegment) {
  for (const std::size_t count : {300, 3000}) {
    const std::vector<Row> rows = rows_to_index(count);
    Indexed archive(rows, 100);
    const auto listed = Archive::open(archive.files, k_indexed).value();
    const IndexKey key = IndexKey::path(uri_of_row(rows[200]));
    archive.files.set_trace(true);
    EXPECT_TRUE(SideIndex::open(*open_index_folder(*listed), *listed, 0)->blocks({&key, 1}));
    EXPECT_EQ(std::ranges::count(archive.files.trace(), io::CallKind::read, &io::Call::kind), 3);
  }
}

TEST(JssSideIndex, EveryChangedByteAndEveryCutIsAWarningAndNeverAWrongAnswer) {
  const std::vector<Row> rows = rows_to_index(600);
  Indexed archive(rows, 50);
  const base::Bytes good = archive.bytes();
  ASSERT_EQ(archive.open()->header().page_count, 4U);
  const auto listed = Archive::open(archive.files, k_indexed).value();
  const auto segment = listed->open_segment(0, {}).value();
  const IndexKey key = IndexKey::path(uri_of_row(rows[7]));
  const Blocks expected = archive.blocks(key);
  for (std::size_t at = 0; at < 2 * good.size(); ++at) {
    base::Bytes bad = good;
    at < good.size() ? void(bad[at] ^= std::byte(1 << (at % 8))) : bad.resize(at - good.size());
    ASSERT_TRUE(archive.files.put(k_first_index, bad));
    const auto finding = check_index(*listed, 0, *segment, false);
    ASSERT_TRUE(finding && finding->code == k_index_damaged) << at;
    if (const auto index = SideIndex::open(*open_index_folder(*listed), *listed, 0)) {
      EXPECT_EQ(index->blocks({&key, 1}).value_or(expected), expected);
    }
  }
  ASSERT_TRUE(archive.files.put(k_first_index, good));
  ASSERT_TRUE(archive.files.make_unreadable(k_first_index, 600));
  const Verified verified = archive.verify();
  EXPECT_EQ(verified.report.verdict, Verdict::clean);
  ASSERT_EQ(verified.findings.size(), 1U);
  EXPECT_EQ(verified.findings[0].severity, Severity::warning);
  EXPECT_EQ(verified.findings[0].file, "varve-index/seg_0000000000.idx");
  EXPECT_EQ(archive.update().built, 1U);
  EXPECT_EQ(archive.bytes(), good);
  EXPECT_EQ(archive.verify().text(), "");
}

// Two blocks, whose payloads fill their last zstd blocks. The second one deletes an account.
std::vector<Row> rows_with_large_payloads() {
  const std::string record = R"({"text":")" + std::string(100'000, 'x') + R"("})";
  std::vector rows(8, indexed_row(1, "did:plc:a", "key", 0, record));
  rows[7] = indexed_row(5, "did:plc:a", "", 0, R"({"active":false,"status":"deleted"})");
  return rows;
}

// The bytes of the payloads in each batch of a scan that may stop early.
std::vector<std::size_t> payload_bytes(Indexed& archive, ScanRequest request, Verdict verdict) {
  request.threads = 1;
  request.options[model::k_stops_early_option] = "1";
  std::vector<std::size_t> bytes;
  FindingList findings;
  const auto view = format().open(archive.files, k_indexed, {}).value();
  const auto read = scan_batches(*view, request, findings, [&](const Batch& batch) {
    const Column& payloads = batch.columns[k_log_payload];
    bytes.push_back(payloads.offsets != nullptr ? payloads.offsets[batch.rows] : 0);
    return true;
  });
  EXPECT_EQ(read.value().verdict, verdict);
  return bytes;
}

TEST(JssSideIndex, AScanThatStopsEarlyReportsDamageInTheBytesThatItUses) {
  Indexed archive(rows_with_large_payloads(), 4);
  const auto listed = Archive::open(archive.files, k_indexed).value();
  const auto checksums = archive.open()->block_checksums(*listed->open_segment(0, {}).value());
  const std::size_t prefix_bytes = checksums->front().prefixes.back().bytes;
  ASSERT_GT(prefix_bytes, 50U);
  const base::Bytes good = archive.files.get(k_first_segment).value();
  ScanRequest request;
  request.columns = {"rkey"};
  request.threads = 1;
  const auto flip = [&](std::size_t at) {
    base::Bytes bad = good;
    bad[k_first_frame_offset + k_length_prefix_bytes + at] ^= std::byte{1};
    EXPECT_TRUE(archive.files.put(k_first_segment, bad));
  };
  // Many flips make zstd fail, so only a sweep is sure to need the prefix's checksum. A few are
  // harmless.
  std::size_t damaging = 0;
  for (std::size_t at = 0; at < prefix_bytes; ++at) {
    flip(at);
    FindingList findings;
    const auto view = format().open(archive.files, k_indexed, {}).value();
    const Verdict whole =
        scan_batches(*view, request, findings, [](const Batch&) { return true; }).value().verdict;
    const bool is_lost = whole != Verdict::clean;
    EXPECT_EQ(payload_bytes(archive, request, whole).size(), is_lost ? 1U : 2U) << at;
    damaging += is_lost ? 1 : 0;
  }
  EXPECT_GT(damaging, prefix_bytes / 2);
  flip(prefix_bytes + 4);
  EXPECT_EQ(payload_bytes(archive, request, Verdict::clean).size(), 2U);
}

TEST(JssSideIndex, AScanForKeysGetsOnlyThePayloadsOfBlocksThatDeleteAnAccount) {
  struct Keys final : KeyMapper {
    void map(Batch& /*batch*/) const override {}
    bool needs_records() const override { return has_room; }
    bool has_room = true;
  } keys;
  Indexed archive(rows_with_large_payloads(), 4);
  ScanRequest request;
  request.columns = {"rkey", "payload"};
  request.mapper = &keys;
  const std::vector<std::size_t> all = payload_bytes(archive, request, Verdict::clean);
  ASSERT_GT(all.at(0), 400'000U);
  keys.has_room = false;
  EXPECT_EQ(payload_bytes(archive, request, Verdict::clean), (std::vector<std::size_t>{0, all[1]}));
}

TEST(JssSideIndex, IsRefusedForAnotherHistoryEvenWithTheSameHeader) {
  Indexed archive({indexed_row(1, "did:plc:a", "one")});
  Indexed twin({indexed_row(1, "did:plc:a", "six")});
  Indexed other({indexed_row(1, "did:plc:a", "one", 1)});
  const base::Bytes own = archive.files.get(k_first_segment).value();
  const base::Bytes twins = twin.files.get(k_first_segment).value();
  ASSERT_TRUE(std::equal(own.begin(), own.begin() + k_header_bytes, twins.begin()));
  ASSERT_TRUE(archive.files.put(k_first_segment, twins));
  EXPECT_EQ(archive.open().error().reason, k_index_stale);
  const Verified verified = archive.verify();
  ASSERT_EQ(verified.findings.size(), 1U);
  EXPECT_EQ(verified.findings[0].severity, Severity::note);
  // A copy of the same segment has another time, and keeps its index.
  ASSERT_TRUE(archive.files.put(k_first_segment, own));
  EXPECT_EQ(archive.blocks(IndexKey::author("did:plc:a")), Blocks{0});
  // The simulated clocks of these two agree.
  ASSERT_TRUE(twin.files.put(k_first_index, other.bytes()));
  EXPECT_EQ(twin.open().error().reason, k_index_stale);
}

TEST(JssSideIndex, RewritesLeaveTheIndexThatANewBuildGives) {
  // The second size falls below a power of two.
  for (const std::size_t count : {900, 1030}) {
    Indexed archive(rows_to_index(count), 20);
    const auto expect_fresh = [&] {
      const base::Bytes left = archive.bytes();
      EXPECT_EQ(archive.update({.remove = true}).removed, 1U);
      EXPECT_FALSE(archive.files.identity_of("/a/varve-index"));
      EXPECT_EQ(archive.update().built, 1U);
      EXPECT_EQ(archive.bytes(), left);
    };
    EXPECT_GT(compact(archive.files, k_indexed, {.threads = 1})->rewritten.at(0).rows_dropped, 6U);
    expect_fresh();
    const std::vector<IndexedAtPatch> patches = {{count, 17}};
    EXPECT_EQ(patch_indexed_at(archive.files, k_indexed, patches, 1)->rows_changed, 1U);
    expect_fresh();
    WriteRequest request;
    request.threads = 1;
    request.options["merge-blocks"] = "all";
    EXPECT_FALSE(compact_store(archive.files, k_indexed, request)->actions.empty());
    expect_fresh();
  }
}

TEST(JssSideIndex, ACompactionRemovesWhatOtherProgramsLeftAndKeepsForeignFiles) {
  Indexed archive(rows_to_index(300), 20);
  const base::Bytes old = archive.bytes();
  ASSERT_TRUE(compact(archive.files, k_indexed, {.threads = 1}));
  for (const char* name :
       {"seg_0000000000.idx", "seg_0000000000.idx.tmp", "seg_0000000009.idx", "seg_0.idx"}) {
    ASSERT_TRUE(archive.files.put(std::string("/a/varve-index/") + name, old));
  }
  const std::uint64_t before = archive.files.hash();
  EXPECT_EQ(compact(archive.files, k_indexed, {.threads = 1, .dry_run = true})->removed.size(), 3U);
  EXPECT_EQ(archive.update({.dry_run = true}).built, 1U);
  EXPECT_EQ(archive.update({.remove = true, .dry_run = true}).removed, 3U);
  EXPECT_EQ(archive.files.hash(), before);
  EXPECT_EQ(compact(archive.files, k_indexed, {.threads = 1})->removed.size(), 3U);
  EXPECT_EQ(archive.files.paths("/a/varve-index"), std::vector<std::string>{"seg_0.idx"});
  archive.update({.remove = true});
  EXPECT_TRUE(archive.files.identity_of("/a/varve-index/seg_0.idx"));
}

TEST(JssSideIndex, ACompactionDuringABuildSucceedsAndLeavesNoOldIndex) {
  const std::vector<Row> rows = rows_to_index(300);
  for (const io::CallKind moment :
       {io::CallKind::read, io::CallKind::write, io::CallKind::rename}) {
    Indexed archive(rows, 50);
    ASSERT_TRUE(archive.files.erase(k_first_index));
    bool compacted = false;
    int skipped = moment == io::CallKind::read ? 4 : 0;
    archive.files.set_hook([&](const io::Call& call) {
      if (call.kind == moment && skipped-- == 0) {
        compacted = compact(archive.files, k_indexed, {.threads = 1})->rewritten.size() == 1;
      }
    });
    EXPECT_EQ(archive.update().skipped, 1U);
    EXPECT_TRUE(compacted);
    const auto index = archive.open();
    EXPECT_TRUE(index || index.error().reason == k_index_missing);
  }
}

TEST(JssSideIndex, OneThatIsPublishedJustBeforeItsSegmentIsUnlinkedGoesToo) {
  Indexed archive(rows_to_index(300), 50);
  const auto home = archive.files.open_directory(k_indexed).value();
  const std::string name = *segment_name(0);
  EXPECT_TRUE(unlink_with_index(*home, name, [&] {
    EXPECT_FALSE(archive.files.identity_of(k_first_index));
    EXPECT_EQ(archive.update().built, 1U);
    return home->remove_file(name);
  }));
  EXPECT_FALSE(archive.files.identity_of(k_first_segment));
  EXPECT_FALSE(archive.files.identity_of(k_first_index));
}

// Each index is absent or valid. With `is_complete`, none is absent.
std::string judge_indexes(io::SimulatedFileSystem& files, bool is_complete) {
  const auto archive = Archive::open(files, k_indexed).value();
  const auto folder = open_index_folder(*archive);
  for (std::size_t at = 0; at < archive->members().size(); ++at) {
    const auto segment = archive->open_segment(at, {}).value();
    if (const auto finding = check_index(*archive, at, *segment, false)) {
      return finding->file + ": " + finding->message;
    }
    if (is_complete && segment->trusted() && !(folder && SideIndex::open(*folder, *archive, at))) {
      return "an index is missing";
    }
  }
  return "";
}

TEST(JssCrashes, EveryOneOfIndexingAndOfCompactingAnIndexedArchive) {
  io::SimulatedFileSystem start;
  ASSERT_TRUE(Writer::create(start, k_indexed));
  {
    const auto writer = Writer::open(start, k_indexed, crash_options(2000)).value();
    ASSERT_TRUE(append_until(*writer, 14) && writer->seal());
  }
  varve::test::Table table =
      varve::test::CrashOutcome::make_table("jss: the side index against every crash");
  for (const bool compacts : {false, true}) {
    ASSERT_TRUE(!compacts || update_index(start, k_indexed, {.threads = 1}));
    start.settle();
    const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
      if (compacts) {
        (void)compact(files, k_indexed, {.threads = 1});
      } else if (const auto done = update_index(files, k_indexed, {.threads = 1});
                 done && done->skipped == 0) {
        promises.acknowledge(1);
      }
    };
    const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
      if (std::string problem = judge_indexes(files, claim.acknowledged != 0); !problem.empty()) {
        return problem;
      }
      const bool repeated = update_index(files, k_indexed, {.threads = 1}).has_value();
      const auto is_temporary = [](const std::string& name) { return name.ends_with(".tmp"); };
      return !repeated || std::ranges::any_of(files.paths("/a/varve-index"), is_temporary)
                 ? "the next run does not clean up"
                 : judge_indexes(files, true);
    };
    io::CrashOptions options;
    options.max_candidates = varve::test::scaled(2000);
    const auto crashes = varve::test::every_crash(start.image(), run, check, options);
    EXPECT_EQ(crashes.first_problem, "");
    EXPECT_GT(crashes.report.states, 10U);
    crashes.add_row(table, compacts ? "compaction" : "index");
    if (!compacts) {
      EXPECT_EQ(
          varve::test::every_call(start.image(), run, check,
                                  {.kinds = {io::FaultKind::short_write}, .crash_candidates = 8})
              .first_problem,
          "");
    }
  }
  EXPECT_TRUE(table.publish("jss-index-crash"));
}

}  // namespace
}  // namespace varve::jss::test
