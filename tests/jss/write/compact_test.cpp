// SPDX-License-Identifier: MIT OR Apache-2.0
#include "varve/jss_compact.hpp"

#include <random>

#include "jss/codec/names.hpp"
#include "jss/commands/set_aside.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/rewrite.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/jss/generated_rows.hpp"
#include "tests/jss/sealed_file.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace varve::jss {
namespace {

using test::Row;
using test::SealedFile;

std::string path_of(std::uint64_t number) { return "/a/" + *segment_name(number); }

void put(io::SimulatedFileSystem& files, const std::string& path, std::string_view bytes) {
  ASSERT_TRUE(files.put(path, base::as_bytes(bytes)));
}

// All rows of the sealed segments, in order.
std::vector<Row> rows_of(io::SimulatedFileSystem& files) {
  std::vector<Row> out;
  for (const std::string& path : files.paths("/a")) {
    if (segment_number(path)) {
      const auto rows = SealedFile(test::get(files, "/a/" + path)).rows();
      out.insert(out.end(), rows.begin(), rows.end());
    }
  }
  return out;
}

// Section 14.3, row by row. Nothing above `end` counts.
std::vector<Row> remaining(const std::vector<Row>& rows, std::uint64_t end = UINT64_MAX) {
  std::vector<Row> out;
  for (const Row& row : rows) {
    const bool superseded =
        is_materialization(row.kind) && std::ranges::any_of(rows, [&](const Row& later) {
          return later.seq > row.seq && later.seq <= end && later.did == row.did &&
                 (ends_account(later.kind, base::as_bytes(later.payload)) ||
                  ((later.kind == 2 || later.kind == 3) && later.collection == row.collection &&
                   later.rkey == row.rkey));
        });
    if (!superseded) {
      out.push_back(row);
    }
  }
  return out;
}

void expect_like(const SealedFile& made, const SealedFile& published) {
  EXPECT_EQ(made.rows(), published.rows());
  EXPECT_EQ(base::to_hex(made.did_bloom()), base::to_hex(published.did_bloom()));
  EXPECT_EQ(base::to_hex(made.block_blooms()), base::to_hex(published.block_blooms()));
  EXPECT_EQ(base::to_hex(made.collection_head()), base::to_hex(published.collection_head()));
  EXPECT_EQ(made.collection_body(), published.collection_body());
  EXPECT_EQ(made.header.event_count, published.header.event_count);
  EXPECT_EQ(made.header.block_count, published.header.block_count);
  EXPECT_EQ(made.header.unique_did_count, published.header.unique_did_count);
  EXPECT_EQ(made.header.min_seq, published.header.min_seq);
  EXPECT_EQ(made.header.max_seq, published.header.max_seq);
  EXPECT_EQ(made.header.min_witnessed_at, published.header.min_witnessed_at);
  EXPECT_EQ(made.header.max_witnessed_at, published.header.max_witnessed_at);
  ASSERT_EQ(made.index.size(), published.index.size());
  for (std::size_t i = 0; i < made.index.size(); ++i) {
    // Where a frame is depends on the compressor; all else must agree.
    IndexEntry entry = made.index[i];
    entry.offset = published.index[i].offset;
    entry.compressed_size = published.index[i].compressed_size;
    EXPECT_EQ(entry, published.index[i]) << "block " << i;
  }
}

TEST(JssCompact, RewritesTheFixtureAsTheReferenceDid) {
  VARVE_REQUIRE_SHARED();
  const std::string before = varve::test::read_file(test::fixture("before_rewrite.jss"));
  const SealedFile old(before);
  io::SimulatedFileSystem files;
  put(files, path_of(0), before);
  const auto report = compact(files, "/a", {.threads = 2});
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->watermark, 16U);
  ASSERT_EQ(report->rewritten.size(), 1U);
  EXPECT_EQ(report->rewritten[0].rows_dropped, 7U);
  const SealedFile made(test::get(files, path_of(0)));
  expect_like(made,
              SealedFile(varve::test::read_file(test::fixture("after_rewrite_by_upstream.jss"))));

  // The other account goes, too: blocks without a row, and frames that nothing touched stay.
  {
    auto writer = Writer::open(files, "/a");
    ASSERT_TRUE(writer);
    Row gone = test::fixture_rows("before_rewrite").back();
    gone.seq = 0;
    gone.did = "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa";
    ASSERT_TRUE((*writer)->append(gone.event()));
    ASSERT_TRUE((*writer)->seal());
  }
  const auto second = compact(files, "/a", {.threads = 1});
  ASSERT_TRUE(second) << second.error().text();
  EXPECT_EQ(second->watermark_before, 16U);
  EXPECT_EQ(second->watermark, 17U);
  ASSERT_EQ(second->rewritten.size(), 1U);
  EXPECT_EQ(second->rewritten[0].blocks_emptied, 3U);
  const SealedFile emptied(test::get(files, path_of(0)));
  expect_like(
      emptied,
      SealedFile(varve::test::read_file(test::fixture("after_rewrite_emptied_by_upstream.jss"))));
  // An empty block is as the fixtures of compaction have it.
  const SealedFile published(varve::test::read_file(test::fixture("compacted_empty_blocks.jss")));
  const auto empty = std::ranges::find(published.index, 0U, &IndexEntry::event_count);
  ASSERT_NE(empty, published.index.end());
  EXPECT_EQ(
      base::to_hex(emptied.frame(1)),
      base::to_hex(published.frame(static_cast<std::size_t>(empty - published.index.begin()))));
  EXPECT_EQ(emptied.index[1].uncompressed_size, empty->uncompressed_size);
  EXPECT_EQ(test::verify_view(**format().open(files, "/a", {})).report.verdict, Verdict::clean);
}

TEST(JssCompact, ASegmentThatLosesNothingKeepsItsFile) {
  io::SimulatedFileSystem files;
  put(files, path_of(0), varve::test::read_file(test::fixture("after_rewrite_by_upstream.jss")));
  const std::string before = test::get(files, path_of(0));
  const auto report = compact(files, "/a");
  ASSERT_TRUE(report);
  EXPECT_TRUE(report->rewritten.empty());
  EXPECT_TRUE(test::get(files, path_of(0)) == before);
}

struct Made {
  io::SimulatedFileSystem files;
  std::vector<Row> rows;

  explicit Made(int count, std::uint64_t seed = 7) {
    EXPECT_TRUE(Writer::create(files, "/a"));
    append(count, seed);
  }
  void append(int count, std::uint64_t seed) {
    auto writer = Writer::open(files, "/a", {.block_rows = 32, .rotation_bytes = 8'000});
    ASSERT_TRUE(writer);
    test::RowMaker maker(seed, 40);
    for (int i = 0; i < count; ++i) {
      rows.push_back(maker.next());
      rows.back().seq = (*writer)->append(rows.back().event()).value();
    }
    ASSERT_TRUE((*writer)->seal());
  }
};

TEST(JssCompact, DropsWhatTheRulesSayWhateverTheThreadsAndChunks) {
  std::uint64_t first = 0;
  for (const unsigned threads : {1U, 3U}) {
    for (const std::uint64_t most : {std::uint64_t{1} << 20, std::uint64_t{20}}) {
      Made made(2000);
      const std::vector<Row> expected = remaining(made.rows);
      ASSERT_LT(expected.size() + 100, made.rows.size());
      const auto report = compact(made.files, "/a", {.threads = threads, .max_tombstones = most});
      ASSERT_TRUE(report) << report.error().text();
      EXPECT_EQ(report->watermark, 2000U);
      EXPECT_EQ(rows_of(made.files), expected);
      const auto view = format().open(made.files, "/a", {});
      const test::Verified verified = test::verify_view(**view);
      EXPECT_EQ(verified.report.verdict, Verdict::clean) << verified.text();
      EXPECT_TRUE(first == 0 || made.files.hash() == first) << threads << " threads";
      first = made.files.hash();
      EXPECT_EQ(std::ranges::adjacent_find(report->rewritten, std::greater_equal(),
                                           &RewrittenSegment::name),
                report->rewritten.end())
          << "a segment was written twice";
      const auto again = compact(made.files, "/a", {.watermark = 0});
      ASSERT_TRUE(again);
      EXPECT_TRUE(again->rewritten.empty());
      EXPECT_EQ(rows_of(made.files), expected);
    }
  }
}

TEST(JssCompact, FramesThatLostNothingAreCopied) {
  Made made(1200);
  std::vector<SealedFile> before;
  const std::size_t segments = made.files.paths("/a").size();
  for (std::uint64_t i = 0; i < segments; ++i) {
    before.emplace_back(test::get(made.files, path_of(i)));
  }
  ASSERT_TRUE(compact(made.files, "/a"));
  std::size_t copied = 0;
  std::size_t made_anew = 0;
  for (std::uint64_t i = 0; i < segments; ++i) {
    const SealedFile after(test::get(made.files, path_of(i)));
    ASSERT_EQ(after.index.size(), before[i].index.size());
    EXPECT_EQ(after.header.min_seq, before[i].header.min_seq);
    EXPECT_EQ(after.header.max_seq, before[i].header.max_seq);
    for (std::size_t block = 0; block < after.index.size(); ++block) {
      const IndexEntry& now = after.index[block];
      const IndexEntry& then = before[i].index[block];
      EXPECT_EQ(now.min_seq, then.min_seq);
      EXPECT_EQ(now.max_seq, then.max_seq);
      EXPECT_EQ(now.min_witnessed_at, then.min_witnessed_at);
      EXPECT_EQ(now.max_witnessed_at, then.max_witnessed_at);
      if (now.event_count == then.event_count) {
        EXPECT_EQ(base::to_hex(after.frame(block)), base::to_hex(before[i].frame(block)));
        ++copied;
      } else {
        ++made_anew;
      }
    }
  }
  EXPECT_GT(copied, 0U);
  EXPECT_GT(made_anew, 0U);
}

TEST(JssCompact, PassesGoOnFromTheWatermark) {
  Made made(800);
  ASSERT_TRUE(compact(made.files, "/a"));
  EXPECT_EQ(read_compaction_note(**made.files.open_directory("/a"))->watermark, 800U);
  made.append(800, 8);
  const std::vector<Row> expected = remaining(made.rows);
  CompactionOptions rehearsal;
  rehearsal.dry_run = true;
  const std::uint64_t hash = made.files.hash();
  const auto rehearsed = compact(made.files, "/a", rehearsal);
  ASSERT_TRUE(rehearsed);
  EXPECT_EQ(made.files.hash(), hash);
  const auto report = compact(made.files, "/a");
  ASSERT_TRUE(report);
  EXPECT_EQ(report->watermark_before, 800U);
  EXPECT_EQ(report->watermark, 1600U);
  EXPECT_EQ(rows_of(made.files), expected);
  ASSERT_EQ(report->rewritten.size(), rehearsed->rewritten.size());
  for (std::size_t i = 0; i < report->rewritten.size(); ++i) {
    EXPECT_EQ(report->rewritten[i].rows_dropped, rehearsed->rewritten[i].rows_dropped);
    EXPECT_EQ(report->rewritten[i].blocks_changed, rehearsed->rewritten[i].blocks_changed);
  }
  // A note that is not understood is no note.
  put(made.files, "/a/" + std::string(k_compaction_note_name), "{\"schema\":\"?\"");
  EXPECT_EQ(read_compaction_note(**made.files.open_directory("/a"))->watermark, 0U);
  const auto again = compact(made.files, "/a");
  ASSERT_TRUE(again);
  EXPECT_EQ(again->watermark_before, 0U);
}

// An archive emptied and filled anew, or put back from an older copy: the note of the rows that
// were there says nothing of those that are.
TEST(JssCompact, TheNoteOfOtherRowsIsNotBelieved) {
  Made old(900);
  ASSERT_TRUE(compact(old.files, "/a"));
  const std::string note = test::get(old.files, "/a/" + std::string(k_compaction_note_name));
  for (const int count : {600, 1200}) {  // fewer rows than were there, and more
    Made made(count, 8);
    put(made.files, "/a/" + std::string(k_compaction_note_name), note);
    const auto report = compact(made.files, "/a");
    ASSERT_TRUE(report);
    EXPECT_EQ(report->watermark_before, 0U);
    EXPECT_EQ(rows_of(made.files), remaining(made.rows));
  }
}

// A segment that was away during a pass, or is put back as it was before: the deletes behind it are
// folded again.
TEST(JssCompact, ASegmentThatCameBackIsNotForgotten) {
  for (const bool away : {true, false}) {
    Made made(800);
    const std::string first = test::get(made.files, path_of(0));
    if (away) {
      ASSERT_TRUE(made.files.erase(path_of(0)));
    }
    ASSERT_TRUE(compact(made.files, "/a"));
    put(made.files, path_of(0), first);
    ASSERT_NE(rows_of(made.files), remaining(made.rows));
    ASSERT_TRUE(compact(made.files, "/a"));
    EXPECT_EQ(rows_of(made.files), remaining(made.rows));
    const auto again = compact(made.files, "/a");
    ASSERT_TRUE(again);
    EXPECT_EQ(again->watermark_before, 800U);
  }
}

TEST(JssCompact, TheNoteSurvivesRetentionAndAnInterruptedPass) {
  Made made(800);
  ASSERT_TRUE(compact(made.files, "/a"));
  ASSERT_TRUE(made.files.erase(path_of(0)));
  made.append(800, 8);
  const std::vector<Row> expected = remaining(rows_of(made.files));
  const std::string before = test::get(made.files, path_of(1));
  {
    const auto other = made.files.open_file(path_of(3), io::OpenMode::read);
    ASSERT_TRUE((*other)->lock(io::LockKind::exclusive));
    ASSERT_FALSE(compact(made.files, "/a", {.threads = 1}));
  }
  ASSERT_TRUE(test::get(made.files, path_of(1)) != before);
  EXPECT_EQ(compact(made.files, "/a").value().watermark_before, 800U);
  EXPECT_EQ(rows_of(made.files), expected);
}

TEST(JssCompact, ANoteWithoutItsListAppliesWhileNoSegmentChanges) {
  Made made(800);
  ASSERT_TRUE(compact(made.files, "/a"));
  const std::string path = "/a/" + std::string(k_compaction_note_name);
  const std::string note = test::get(made.files, path);
  put(made.files, path, note.substr(0, note.find(",\"segments\"")) + "}");
  EXPECT_EQ(compact(made.files, "/a", {.dry_run = true}).value().watermark_before, 800U);
  ASSERT_TRUE(made.files.erase(path_of(0)));
  EXPECT_EQ(compact(made.files, "/a").value().watermark_before, 0U);
}

TEST(JssCompact, APassReadsOldBlocksOnceAndOnlyForADeletion) {
  constexpr int k_segment_rows = 128;
  for (const int segments : {4, 16}) {
    io::SimulatedFileSystem files;
    varve::test::CountingFileSystem counted(files);
    ASSERT_TRUE(Writer::create(files, "/a"));
    const auto writer = Writer::open(files, "/a", {.block_rows = 16}).value();
    std::mt19937 random(1);
    const auto append = [&](Kind kind, int key) {
      base::Bytes noise(kind == Kind::create ? 300 : 0);
      std::ranges::generate(noise, [&] { return static_cast<std::byte>(random()); });
      EXPECT_TRUE(writer->append(
          {0, 1, 0, std::uint8_t(kind), "did:plc:a", "a.b.c", std::to_string(key), "r", noise}));
    };
    std::uint64_t size = 0;
    for (int segment = 0; segment < segments; ++segment) {
      for (int row = 0; row < k_segment_rows; ++row) {
        append(Kind::create, segment * k_segment_rows + row);
      }
      size += test::get(files, "/a/" + writer->seal().value().value()).size();
    }
    ASSERT_TRUE(compact(files, "/a"));

    append(Kind::create, -1);
    ASSERT_TRUE(writer->seal());
    ASSERT_TRUE(compact(counted, "/a"));
    EXPECT_LT(counted.take_count(), 4000 + 600 * static_cast<std::uint64_t>(segments));  // headers

    // No bloom filter helps, and only the last block shows that a segment must be rewritten.
    for (int segment = 1; segment <= segments; ++segment) {
      append(Kind::remove, segment * k_segment_rows - 1);
    }
    ASSERT_TRUE(writer->seal());
    const CompactionReport report = compact(counted, "/a").value();
    EXPECT_EQ(std::ssize(report.rewritten), segments);
    std::uint64_t read_back = 0;
    for (const RewrittenSegment& segment : report.rewritten) {
      read_back += segment.bytes_after;
    }
    EXPECT_LT(counted.take_count() - read_back, size * 13 / 10);
  }
}

TEST(JssCompact, ARejectedEventIsComparedWithEachRowOnce) {
  io::SimulatedFileSystem files;
  varve::test::CountingFileSystem counted(files);
  ASSERT_TRUE(Writer::create(files, "/a"));
  const auto directory = files.open_directory("/a").value();
  std::mt19937 random(1);
  const auto seal = [&](Kind kind, const char* key, std::size_t bytes = 0) {
    base::Bytes noise(bytes);
    std::ranges::generate(noise, [&] { return static_cast<std::byte>(random()); });
    const auto writer = Writer::open(files, "/a").value();
    EXPECT_TRUE(
        writer->append({0, 1, 0, std::uint8_t(kind), "did:plc:a", "a.b.c", key, "2", noise}));
    EXPECT_TRUE(writer->seal());
  };
  const auto reject = [&](const std::string& key) {
    const std::string line = R"({"did":"did:plc:a","collection":"a.b.c","rev":"1","rkey":")";
    EXPECT_TRUE(append_set_aside(*directory, line + key + "\"}\n", *segment_name(0)));
  };
  const auto pass = [&] {
    EXPECT_TRUE(compact(files, "/a"));
    counted.take_count();
    return compact_set_aside(counted, "/a", false).value();
  };
  seal(Kind::create, "large", 100'000);
  seal(Kind::remove, "early");
  seal(Kind::remove, "hidden");
  seal(Kind::create, "other");
  const std::string missing = test::get(files, path_of(2));
  reject("late");
  reject("kept");
  EXPECT_EQ(pass(), 0U);
  EXPECT_GT(counted.take_count(), 100'000U);
  seal(Kind::remove, "late");
  EXPECT_EQ(pass(), 1U);
  EXPECT_LT(counted.take_count(), 20'000U);
  reject("early");
  reject("late");
  EXPECT_EQ(pass(), 2U) << "new lines meet the old rows";

  ASSERT_TRUE(directory->remove_file(*segment_name(2)));
  reject("hidden");
  seal(Kind::create, "another");
  EXPECT_EQ(pass(), 0U);
  put(files, path_of(2), missing);
  EXPECT_EQ(pass(), 1U) << "a segment that was put back is searched";
}

TEST(JssCompact, ACopiedBlockThatReadsBackWrongKeepsTheOldFile) {
  Made made(100);
  const std::string before = test::get(made.files, path_of(0));
  const SealedFile old(before);
  const base::ByteSpan bytes = base::as_bytes(before);
  const std::vector<std::uint32_t> none;
  for (const bool flips : {false, true}) {
    const auto build = [&](StagedSegment& staged) -> Result<void> {
      for (const IndexEntry& entry : old.index) {
        VARVE_TRY(
            staged.add(bytes.subspan(entry.offset, k_length_prefix_bytes + entry.compressed_size)));
      }
      VARVE_TRY(staged.seal(bytes.subspan(old.header.footer_offset), encode_header(old.header)));
      VARVE_ASSIGN(const auto file,
                   made.files.open_file(path_of(0) + ".tmp", io::OpenMode::read_write));
      return file->write_at(std::array{flips ? ~bytes[400] : bytes[400]}, 400);
    };
    const auto replaced =
        replace_segment(**made.files.open_directory("/a"), *segment_name(0),
                        {build, [&] { return old.header.event_count; }, 1, &none});
    EXPECT_EQ(replaced.has_value(), !flips);
    EXPECT_TRUE(test::get(made.files, path_of(0)) == before);
  }
}

TEST(JssCompact, LeavesDamageAndTheActiveSegmentAlone) {
  Made made(600);
  {
    auto writer = Writer::open(made.files, "/a");
    ASSERT_TRUE(writer);
    Row row = made.rows.front();
    row.seq = 0;
    ASSERT_TRUE((*writer)->append(row.event()));
    ASSERT_TRUE((*writer)->sync());
    const std::string active = "/a/" + made.files.paths("/a").back();
    const std::string bytes = test::get(made.files, active);
    // The writer goes on meanwhile.
    ASSERT_TRUE(compact(made.files, "/a"));
    EXPECT_TRUE(test::get(made.files, active) == bytes);
    const auto verb = format().compact(made.files, "/a", {});
    ASSERT_TRUE(verb) << verb.error().text();
    EXPECT_EQ(*verb->detail.find("active_segment")->as_text(), "left to its writer");
  }
  Made hurt(600);
  std::string bytes = test::get(hurt.files, path_of(0));
  bytes[400] = static_cast<char>(bytes[400] ^ 1);
  put(hurt.files, path_of(0), bytes);
  const std::uint64_t hash = hurt.files.hash();
  const auto refused = compact(hurt.files, "/a");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::damaged);
  EXPECT_EQ(hurt.files.hash(), hash);
}

TEST(JssCompact, RefusesBeforeTheActiveSegmentIsSealed) {
  Made made(600);
  {
    auto writer = Writer::open(made.files, "/a");
    Row row = made.rows.front();
    row.seq = 0;
    ASSERT_TRUE((*writer)->append(row.event()) && (*writer)->close());
  }
  const std::string whole = test::get(made.files, path_of(0));
  for (const std::size_t at : {std::size_t{60}, std::size_t{400}, whole.size() - 1}) {
    std::string hurt = whole;
    hurt[at] = static_cast<char>(hurt[at] ^ 1);
    put(made.files, path_of(0), hurt);
    const std::uint64_t hash = made.files.hash();
    EXPECT_FALSE(format().compact(made.files, "/a", {}));
    EXPECT_EQ(made.files.hash(), hash) << at;
  }
  put(made.files, path_of(0), whole);
  const auto done = format().compact(made.files, "/a", {});
  ASSERT_TRUE(done) << done.error().text();
  // The row of the active segment took part.
  EXPECT_EQ(read_compaction_note(**made.files.open_directory("/a"))->watermark, 601U);
}

TEST(JssCompact, AnEmptyLastSegmentIsDamage) {
  Made made(600);
  put(made.files, path_of(made.files.paths("/a").size()), "");
  WriteRequest request;
  for (const bool is_dry_run : {true, false}) {
    request.dry_run = is_dry_run;
    const auto refused = format().compact(made.files, "/a", request);
    EXPECT_TRUE(!refused && refused.error().code == ErrorCode::damaged);
  }
  EXPECT_EQ(rows_of(made.files).size(), made.rows.size());
}

TEST(JssCompact, OneRewriterAtATime) {
  Made made(600);
  const auto other = made.files.open_file(path_of(0), io::OpenMode::read);
  ASSERT_TRUE((*other)->lock(io::LockKind::exclusive));
  const auto refused = compact(made.files, "/a", {.threads = 1});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::locked);
}

TEST(JssPatch, SetsTheColumnAndNothingElse) {
  Made made(900);
  std::vector<IndexedAtPatch> patches;
  std::vector<Row> expected = made.rows;
  for (const std::uint64_t seq : {5, 6, 500}) {
    patches.push_back({seq, 1'600'000'000'000'000 + static_cast<std::int64_t>(seq)});
    expected[seq - 1].indexed_at = patches.back().indexed_at;
  }
  patches.push_back({501, 0});  // has it already
  patches.push_back({5000, 1});
  std::vector<SealedFile> before;
  const std::size_t segments = made.files.paths("/a").size();
  for (std::uint64_t i = 0; i < segments; ++i) {
    before.emplace_back(test::get(made.files, path_of(i)));
  }
  const auto report = patch_indexed_at(made.files, "/a", patches, 2);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->rows_changed, 3U);
  EXPECT_EQ(report->rows_equal, 1U);
  EXPECT_EQ(report->rows_missing, 1U);
  EXPECT_EQ(report->rewritten.size(), 2U);
  EXPECT_EQ(rows_of(made.files), expected);
  std::size_t changed = 0;
  for (std::uint64_t i = 0; i < segments; ++i) {
    const SealedFile after(test::get(made.files, path_of(i)));
    EXPECT_EQ(base::to_hex(after.did_bloom()), base::to_hex(before[i].did_bloom()));
    EXPECT_EQ(base::to_hex(after.block_blooms()), base::to_hex(before[i].block_blooms()));
    EXPECT_EQ(after.bytes.substr(after.header.collection_index_offset),
              before[i].bytes.substr(before[i].header.collection_index_offset));
    for (std::size_t block = 0; block < after.index.size(); ++block) {
      changed += base::as_text(after.frame(block)) != base::as_text(before[i].frame(block));
      EXPECT_EQ(after.index[block].uncompressed_size, before[i].index[block].uncompressed_size);
    }
    EXPECT_EQ(after.bytes == before[i].bytes, after.header.checksum == before[i].header.checksum);
  }
  EXPECT_EQ(changed, 2U);
  const test::Verified verified = test::verify_view(**format().open(made.files, "/a", {}));
  EXPECT_EQ(verified.report.verdict, Verdict::clean) << verified.text();
  const std::uint64_t hash = made.files.hash();
  const auto again = patch_indexed_at(made.files, "/a", patches);
  ASSERT_TRUE(again);
  EXPECT_TRUE(again->rewritten.empty());
  EXPECT_EQ(again->rows_equal, 4U);
  EXPECT_EQ(made.files.hash(), hash);
  std::swap(patches[0], patches[1]);
  EXPECT_EQ(patch_indexed_at(made.files, "/a", patches).error().code, ErrorCode::invalid_argument);
}

}  // namespace
}  // namespace varve::jss
