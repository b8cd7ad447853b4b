// SPDX-License-Identifier: MIT OR Apache-2.0
// Files of other writers: what the format allows and Varve never writes, and what a writer's bug
// leaves behind.
#include "tests/kladde/foreign.hpp"

#include "kladde/commands/view.hpp"
#include "tests/exhaustive/sight.hpp"
#include "varve/kladde_store.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde::test {
namespace {

using varve::test::look_at;
using varve::test::Sight;

// Allocation 1 holds "hi".
constexpr const char* k_inline_table = "00 01 06 00 68 69";

Transaction write_at_start(Id id, std::string_view bytes) {
  Transaction out;
  out.write(id, 0, base::as_bytes(bytes));
  return out;
}

std::vector<std::string> partial_state(io::FileSystem& files) {
  std::vector<std::string> out;
  const auto view = must(format().open(files, k_path, {}));
  ScanRequest request;
  request.face = Face::state;
  request.partial = true;
  FindingList findings;
  varve::test::LineSink sink(*view, Face::state, out);
  must(view->scan(request, sink, findings));
  return out;
}

// Page 1 may be absent (section 3). What was acknowledged is there after the writer died, and after
// a flush; also where a part of a header is left of page 1 that must not come to life again.
TEST(KladdeForeign, AStoreOfOnePageIsWrittenTo) {
  for (const PageNumber pointer : {0, 2, 3, 500}) {
    for (const std::size_t rest : {0, 2000}) {
      for (const std::size_t size : {20, 300, 5000}) {
        SCOPED_TRACE(std::to_string(pointer) + " " + std::to_string(rest) + " " +
                     std::to_string(size));
        Header header;
        header.journal_pointer = pointer;
        base::Bytes file = slot_page(header, hex(k_inline_table));
        header.epoch = 1;
        const base::Bytes newer = slot_page(header, hex("00"));
        file.insert(file.end(), newer.begin(), newer.begin() + static_cast<std::ptrdiff_t>(rest));
        const auto files = memory(file);
        const std::string text(size, 'x');
        const Contents expected = {{1, "hi"}, {7, text}};
        auto store = must(Store::open(*files, k_path));
        must(store->commit(write_at_start(7, text)));
        store.reset();  // as if the process died
        EXPECT_EQ(must(open_strictly(*files, k_path)).recovered, expected);
        store = must(Store::open(*files, k_path));
        must(store->commit(write_at_start(8, text)));
        must(store->close());
        EXPECT_EQ(look_at(format(), *files, k_path).verdict, Verdict::clean);
        EXPECT_EQ(must(open_strictly(*files, k_path)).flushed.size(), 3U);
      }
    }
  }
}

// Two references to the same bytes: a writer's duty forbids them, a reader takes them.
TEST(KladdeForeign, StatsCountBytesOnceThatHaveTwoReferences) {
  Header header;
  header.journal_pointer = 3;
  base::Bytes file = slot_page(header, hex("00  01 00 00 f1 1f 8b 40  01 00 00 f1 1f 8b 40"));
  file.resize(2 * k_page_bytes);
  const base::Bytes data = framed_page(k_kind_data, 0, base::Bytes(4081, std::byte{'d'}));
  file.insert(file.end(), data.begin(), data.end());
  const auto files = memory(file);
  EXPECT_EQ(look_at(format(), *files, k_path).state.size(), 2U);
  FindingList findings;
  for (const Distribution& found :
       must(must(format().open(*files, k_path, {}))->stats(findings)).distributions) {
    if (found.name == "data page coverage") {
      EXPECT_EQ(found.maximum, 100U);
    }
  }
}

class KladdeMalformed : public ::testing::Test {
 protected:
  KladdeMalformed() {
    Header header;
    header.journal_pointer = 2;
    base::Bytes file = slot_page(header, hex(k_inline_table));
    file.resize(2 * k_page_bytes);
    files = memory(file);
  }
  std::unique_ptr<io::SimulatedFileSystem> files;
};

// The log shows what is intact, the state ends where the format cannot go on, and every byte is
// explained for what it is.
TEST_F(KladdeMalformed, WhatFollowsIsShownAndNotApplied) {
  Journaled journal(*files, k_path);
  journal.append(write_record(2, 3));
  journal.append(hex("07 01 01"));
  journal.append(write_record(1, 4));
  const Sight sight = look_at(format(), *files, k_path);
  EXPECT_EQ(sight.verdict, Verdict::damaged);
  ASSERT_EQ(sight.log.size(), 2U);
  EXPECT_TRUE(sight.log[1].ends_with(R"("at":{"page":2,"offset":21}})")) << sight.log[1];
  EXPECT_TRUE(sight.state_failed);
  EXPECT_EQ(partial_state(*files),
            (std::vector<std::string>{R"({"id":1,"size":2,"bytes":{"$bytes":"aGk"}})",
                                      R"({"id":2,"size":3,"bytes":{"$bytes":"ampq"}})"}));

  class Rows final : public ExplainSink {
   public:
    bool add(ExplainRow row) override {
      if (row.field == "record" || row.field == "records") {
        at[row.offset % k_page_bytes] = row.value.empty() ? row.meaning : row.value;
      }
      return true;
    }
    std::map<std::uint64_t, std::string> at;
  } rows;
  FindingList findings;
  ExplainRequest request;
  request.offset = 2 * k_page_bytes;
  must(must(format().open(*files, k_path, {}))->explain(request, rows, findings));
  EXPECT_EQ(rows.at, (std::map<std::uint64_t, std::string>{{1, "write(2, 0, 3 bytes)"},
                                                           {13, "transaction 1: malformed"},
                                                           {21, "write(1, 0, 4 bytes)"}}));
}

TEST_F(KladdeMalformed, IsFoundWhereItBeginsOnAFreshPage) {
  Journaled journal(*files, k_path);
  // 2 bytes of length, 5 of the record's fields, 4 of checksum: the page is full.
  journal.append(write_record(2, k_stream_bytes - 11));
  journal.append(hex("07"), {3});
  const Sight sight = look_at(format(), *files, k_path);
  EXPECT_EQ(sight.code, word::transaction);
  EXPECT_EQ(sight.offset, 3 * k_page_bytes);
}

// That a splice breaks the size bound only the sizes before it tell. All verbs say the same.
TEST_F(KladdeMalformed, ASpliceBeyondTheSizeBound) {
  Journaled journal(*files, k_path);
  journal.append(hex("02 02 ff ff ff ff 0f"));  // resize(2, 2^32-1)
  journal.append(hex("04 02 00 01 01 78"));     // one byte for another
  journal.append(hex("04 02 00 00 01 78"));     // one byte more
  journal.append(write_record(3, 3));
  const Sight sight = look_at(format(), *files, k_path);
  EXPECT_EQ(sight.verdict, Verdict::damaged);
  EXPECT_EQ(sight.code, word::transaction);
  EXPECT_EQ(sight.log.size(), 3U);
  std::vector<std::string> log;
  const auto view = must(format().open(*files, k_path, {}));
  varve::test::LineSink sink(*view, Face::log, log);
  FindingList findings;
  EXPECT_EQ(must(view->scan({}, sink, findings)).verdict, Verdict::damaged);
  ASSERT_EQ(findings.errors(), 1U);
  EXPECT_EQ(findings.findings().front().index, 2U);
  EXPECT_EQ(Store::open(*files, k_path).error().reason, word::transaction);
}

// What the journal copied out of a hurt page is not proven; what it wrote anew needs no page.
TEST(KladdeForeign, APartialStateIsOfProvenBytes) {
  auto files = memory({});
  must(files->erase(k_path));
  must(Store::create(*files, k_path));
  auto store = must(Store::open(*files, k_path));
  must(store->commit(write_at_start(1, std::string(3000, 'a'))));
  must(store->commit(write_at_start(2, "whole")));
  must(store->commit(write_at_start(3, std::string(500, 'c'))));
  must(store->flush());
  Transaction changes;
  changes.copy(1, 0, 100, 2, 0);
  changes.free(3);
  changes.write(3, 0, base::as_bytes("new"));
  changes.write(4, 0, base::as_bytes("four"));
  must(store->commit(changes));
  store.reset();
  auto bytes = *files->get(k_path);
  for (const DataUse& use : must(open_strictly(*files, k_path)).world.data_uses) {
    bytes[use.page * k_page_bytes + 50] ^= std::byte{1};
  }
  must(files->put(k_path, bytes));
  EXPECT_EQ(partial_state(*files),
            (std::vector<std::string>{R"({"id":3,"size":3,"bytes":{"$bytes":"bmV3"}})",
                                      R"({"id":4,"size":4,"bytes":{"$bytes":"Zm91cg"}})"}));
}

// The next append would write over live data.
TEST(KladdeForeign, AHeaderWhoseJournalBeginsInAPageInUse) {
  Header header;
  base::Bytes file = slot_page(header, hex("00 01 00 00 02 8b 40"));  // "hi", at byte 11 of page 2
  file.resize(k_slot_count * k_page_bytes);
  const base::Bytes data = framed_page(k_kind_data, 0, hex("68 69"));
  file.insert(file.end(), data.begin(), data.end());
  const auto files = memory(file);
  const Sight seen = look_at(format(), *files, k_path);
  EXPECT_EQ(seen.verdict, Verdict::damaged);
  EXPECT_EQ(seen.code, word::journal_in_use);
  EXPECT_FALSE(Store::open(*files, k_path));
  EXPECT_EQ(partial_state(*files).size(), 1U);
}

// A page of the table takes up to twenty times its bytes in memory, be it full of statements or of
// children, most of them named before. What is behind the limit is not read any more.
TEST(KladdeForeign, ALargeTableMeetsTheLimit) {
  constexpr PageNumber k_leaves = 40;
  base::Bytes tombstones = hex("00");
  while (tombstones.size() + 2 <= k_max_page_content) {
    tombstones.insert(tombstones.end(), {std::byte{1}, std::byte{4}});
  }
  base::Bytes children(k_max_page_content - 1, std::byte{1});
  children.front() = std::byte{2};
  children.push_back(std::byte{0});
  for (const base::Bytes& content : {tombstones, children}) {
    Header header;
    header.journal_pointer = k_first_free_page + k_leaves;
    base::Bytes root(k_leaves, std::byte{1});
    root.front() = std::byte{2};
    root.push_back(std::byte{0});
    base::Bytes file = slot_page(header, root);
    file.resize(k_slot_count * k_page_bytes);
    const base::Bytes leaf = framed_page(k_kind_table, 0, content);
    for (PageNumber i = 0; i < k_leaves; ++i) {
      file.insert(file.end(), leaf.begin(), leaf.end());
    }
    const auto files = memory(file);
    OpenOptions options;
    options.max_memory_bytes = 256 << 10;
    FindingList findings;
    must(must(format().open(*files, k_path, options))->verify({}, findings));
    EXPECT_EQ(findings.findings().back().code, word::limit);
    EXPECT_LT(findings.findings().size(), 100U);
    SalvageRequest request;
    request.max_memory_bytes = options.max_memory_bytes;
    EXPECT_EQ(format().salvage(*files, k_path, request, findings).error().code, ErrorCode::limit);
    EXPECT_TRUE(format().salvage(*files, k_path, {}, findings));
  }
}

}  // namespace
}  // namespace varve::kladde::test
