// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of kladde stores whose journal is hurt, or is one that no writer leaves.
#include "tests/kladde/salvaging.hpp"

namespace varve::kladde::test {
namespace {

// What follows a malformed transaction rests on it: not taken, and its pages are saved.
TEST_F(KladdeSalvage, TheJournalUpToAMalformedTransaction) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 6000));
  journal.append(hex("00"));
  journal.append(write_record(2, 6000));
  journal.append(write_record(3, 10));
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.lost.records, 1U);
  EXPECT_EQ(salvaged.report.lost.bytes, 6U);
  EXPECT_EQ(salvaged.report.set_aside.records, 2U);
  EXPECT_GT(salvaged.report.set_aside.bytes, 6000U);
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
}

// All in one page: what is left out is told all the same, and counts for --max-loss.
TEST_F(KladdeSalvage, AMalformedTransactionAtTheEnd) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 10));
  journal.append(hex("00"));
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.lost.records, 1U);
  must(files.erase("/new"));
  must(files.erase("/new.lost+found"));
  SalvageRequest request;
  request.target = "/new";
  request.max_loss.bytes = 0;
  FindingList findings;
  EXPECT_FALSE(kladde().salvage(files, "/store", request, findings));
}

// What the transaction of write_record(id, 10) takes: its length, the record, its checksum.
constexpr std::uint64_t k_small_bytes = 1 + (4 + 10) + 4;

// Of the source, in lost+found.
std::uint64_t saved_bytes(const Salvaged& salvaged) {
  std::uint64_t saved = 0;
  for (const SalvageRange& range : salvaged.report.ranges) {
    saved += range.saved_as.empty() ? 0 : range.length;
  }
  return saved;
}

// Nothing proves what follows a hurt transaction, in its page and in those behind: raw bytes.
TEST_F(KladdeSalvage, WhatFollowsAHurtTransactionIsSaved) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 10));
  journal.append(write_record(2, 10));
  journal.append(write_record(3, 6000));
  journal.append(write_record(4, 10));
  const std::uint64_t first = 2 * k_page_bytes;
  const std::uint64_t hurt = first + k_small_bytes;
  flip(hurt + 10);
  flip(hurt + 12);  // one byte alone would be repaired
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.kept.bytes, hurt - first);
  EXPECT_EQ(saved_bytes(salvaged), files.get("/store")->size() - hurt);
}

// The part of an unfinished transaction that shares its page with whole ones.
TEST_F(KladdeSalvage, TheBeginningOfATornTransactionIsSaved) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 10));
  journal.append(write_record(2, 6000));
  const std::uint64_t torn = 2 * k_page_bytes + k_small_bytes;
  flip(3 * k_page_bytes + 10);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.verdict, Verdict::torn);
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.lost.bytes, files.get("/store")->size() - torn);
}

TEST_F(KladdeSalvage, UpToASpliceBeyondTheSizeBound) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(hex("02 01 ff ff ff ff 0f"));  // resize(1, 2^32-1)
  journal.append(hex("04 01 00 00 01 78"));     // splice(1, 0, 0, 1 byte)
  journal.append(write_record(2, 10));
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.set_aside.records, 1U);
}

// A journal that goes on in a page of the table's: no writer does that, and one did.
TEST_F(KladdeSalvage, AJournalThatRanOverAPageInUse) {
  {
    const auto open = store(files);
    write(*open, 1, 0, std::string(3000, 'a'));
    must(open->close());
  }
  const PageNumber used = must(open_strictly(files, "/store")).world.data_uses.front().page;
  Journaled(files).append(write_record(3, 5000), {used});
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
  EXPECT_EQ(salvaged.report.lost.bytes, k_page_bytes);
  EXPECT_TRUE(says(salvaged, R"({"id":1,"offset":0,"length":3000})"));
  EXPECT_FALSE(says(salvaged, R"({"id":3,)")) << "what the journal wrote there was kept";
}

// Also where its first page proved that it went on, so that it is torn.
TEST_F(KladdeSalvage, WhatFollowsATransactionHurtInALaterPageIsSaved) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 10));
  journal.append(write_record(2, 6000));
  journal.append(write_record(3, 6000));
  journal.append(write_record(4, 10));
  flip(3 * k_page_bytes + 10);
  flip(3 * k_page_bytes + 12);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(saved_bytes(salvaged), files.get("/store")->size() - 2 * k_page_bytes - k_small_bytes);
}

// The newer journal wrote whole records where the older one had been torn, be its header hurt or
// passed over.
TEST_F(KladdeSalvage, APageThatANewerJournalUsedAgainIsSetAside) {
  {
    const auto open = store(files);
    write(*open, 1, "whole");
    write(*open, 2, std::string(6000, 'a'));
  }
  const PageNumber torn = must(open_strictly(files, "/store")).journal.pages.back();
  base::Bytes bytes = files.get("/store").value();
  std::fill_n(bytes.begin() + std::ptrdiff_t{torn} * k_page_bytes, k_page_bytes, std::byte{0});
  must(files.put("/store", bytes));
  write(*store(files), 3, "in the newer journal");
  const Opened newer = must(open_strictly(files, "/store"));
  ASSERT_EQ(newer.journal.pages, std::vector<PageNumber>{torn});
  const auto expect_set_aside = [&](const SalvageReport& report) {
    EXPECT_EQ(report.set_aside.records, 1U);
    for (const SalvageRange& range : report.ranges) {
      if (range.offset <= torn * k_page_bytes &&
          torn * k_page_bytes < range.offset + range.length) {
        EXPECT_EQ(range.fate, Fate::set_aside) << range.reason;
      }
    }
  };
  SalvageRequest older;
  older.options = {{"world", "older"}};
  FindingList findings;
  expect_set_aside(must(kladde().salvage(files, "/store", older, findings)));
  for (const std::uint64_t offset : {30, 32}) {
    flip(newer.world.slot * k_page_bytes + offset);
  }
  expect_set_aside(salvage().report);
}

// What stands in the trailer's place of a journal's last page may be anything.
TEST_F(KladdeSalvage, AHurtTransactionInAPageThatSeemsToFollowItself) {
  must(store(files)->close());
  Journaled journal(files);
  journal.append(write_record(1, 10));
  journal.append(write_record(2, 10));
  base::Bytes bytes = files.get("/store").value();
  base::store_le(bytes.data() + 2 * k_page_bytes + k_next_offset, PageNumber{2});
  must(files.put("/store", bytes));
  flip(2 * k_page_bytes + k_small_bytes + 10);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(saved_bytes(salvaged), k_page_bytes - k_small_bytes);
}

// The journal was to go on in a data page or in a header, and its writer died before it wrote
// there.
TEST_F(KladdeSalvage, ATornJournalThatNamesAPageInUseCostsNothingOfIt) {
  {
    const auto open = store(files);
    write(*open, 1, 0, std::string(3000, 'a'));
    must(open->close());
  }
  const Opened opened = must(open_strictly(files, "/store"));
  const base::Bytes before = files.get("/store").value();
  for (const PageNumber used : {opened.world.data_uses.front().page, 1 - opened.world.slot}) {
    must(files.put("/store", before));
    Journaled(files).append(write_record(3, 5000), {used});
    base::Bytes bytes = files.get("/store").value();
    const auto at = static_cast<std::ptrdiff_t>(used * k_page_bytes);
    std::copy_n(before.begin() + at, k_page_bytes, bytes.begin() + at);
    must(files.put("/store", bytes));
    const Salvaged salvaged = salvage();
    EXPECT_EQ(salvaged.report.verdict, Verdict::damaged) << "page " << used;
    EXPECT_EQ(must(open_strictly(files, "/new")).recovered, opened.recovered);
    EXPECT_EQ(salvaged.report.kept.bytes, k_page_bytes);
    EXPECT_EQ(salvaged.report.lost.bytes, k_page_bytes) << "the journal's only page";
    must(files.erase("/new"));
    must(files.erase("/new.lost+found"));
  }
}

}  // namespace
}  // namespace varve::kladde::test
