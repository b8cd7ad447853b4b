// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of kladde stores: every fixture, hurt tables and data pages, and sources that change
// meanwhile.
#include <set>

#include "tests/kladde/salvaging.hpp"

namespace varve::kladde::test {
namespace {

using varve::test::is_subsequence;
using varve::test::log_of;

TEST_F(KladdeSalvage, OfEveryFixtureWhatTheLogShowsIsKept) {
  VARVE_REQUIRE_SHARED();
  std::set<std::string> refused;
  for (const char* folder : {".", "edge"}) {
    for (const std::string& name : fixture_names(folder)) {
      SCOPED_TRACE(name);
      io::SimulatedFileSystem one(unrecorded());
      must(one.put("/store", base::as_bytes(fixture_bytes(name))));
      std::string why;
      const auto salvaged = salvage_and_check(kladde(), one, why);
      if (!salvaged) {
        refused.insert(name + ": " + why.substr(0, why.find(':')));
        continue;
      }
      std::map<std::string, std::string> options;
      if (says(*salvaged, R"("world":"older")")) options["world"] = "older";
      EXPECT_TRUE(is_subsequence(salvaged->log, log_of(kladde(), one, "/store", options)));
    }
  }
  EXPECT_EQ(refused,
            (std::set<std::string>{
                "edge/b02-short: no-valid-header", "edge/b03-min-reader-version: newer-data",
                "edge/b04-page-size: unsupported", "edge/b06-header-parity: no-valid-header",
                "edge/b28-content-size: no-valid-header"}));
}

TEST_F(KladdeSalvage, AStoreThatWasNeverFlushed) {
  write(*store(files), 1, 0, "only in the journal");
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.missing_bytes(), 0U);
  EXPECT_EQ(look_at(kladde(), files, "/new").state, look_at(kladde(), files, "/store").state);
}

// What both headers tell, by choice; and a chosen one is kept to although its table is hurt.
TEST_F(KladdeSalvage, TheWorldThatWasChosen) {
  VARVE_REQUIRE_SHARED();
  must(files.put("/store", base::as_bytes(fixture_bytes("06-many-epochs"))));
  const Salvaged older = salvage({{"world", "older"}});
  EXPECT_TRUE(says(older, R"("world":"older")"));
  EXPECT_EQ(look_at(kladde(), files, "/new").state,
            look_at(kladde(), files, "/store", {{{"world", "older"}}}).state);

  // A data page past the end is lost like a corrupt one, and leaves the table intact.
  for (const auto& [hurt, is_table_whole] :
       {std::pair("edge/b16-leaf-bit", false), std::pair("edge/b23-ref-past-end", true)}) {
    must(files.erase("/new"));
    must(files.erase("/new.lost+found"));
    must(files.put("/store", base::as_bytes(fixture_bytes(hurt))));
    const Salvaged newer = salvage({{"world", "newer"}});
    EXPECT_TRUE(says(newer, R"("world":"newer")")) << hurt;
    EXPECT_EQ(says(newer, R"("table_whole":true)"), is_table_whole) << hurt;
    EXPECT_FALSE(newer.report.consequences.empty()) << hurt;
  }
}

// More than is held back before a flush; then more holes than are listed one by one.
TEST_F(KladdeSalvage, ManyAllocations) {
  constexpr Id k_count = 10'050;
  Transaction transaction;
  for (Id id = 1; id <= k_count; ++id) {
    transaction.write(id, 0, base::as_bytes(std::string(1700, static_cast<char>('a' + id % 26))));
  }
  {
    const auto open = store(files);
    must(open->commit(transaction));
    must(open->close());
  }
  const Contents whole = must(open_strictly(files, "/store")).recovered;
  ASSERT_EQ(whole.size(), k_count);
  EXPECT_EQ(salvage().report.missing_bytes(), 0U);
  EXPECT_TRUE(must(open_strictly(files, "/new")).recovered == whole);

  auto bytes = files.get("/store").value();
  for (std::size_t page = k_first_free_page * k_page_bytes; page < bytes.size();
       page += k_page_bytes) {
    if (base::u8(bytes[page]) == k_kind_data) {
      bytes[page + 100] ^= std::byte{1};
    }
  }
  must(files.put("/store", bytes));
  FindingList findings;
  const auto report = kladde().salvage(files, "/store", {}, findings);
  ASSERT_TRUE(report) << report.error().text();
  const std::string detail = report->detail.text();
  EXPECT_TRUE(detail.find(R"("hurt_allocations":10050)") != std::string::npos);
  std::size_t listed = 0;
  for (std::size_t at = detail.find("{\"id\":"); at != std::string::npos;
       at = detail.find("{\"id\":", at + 1)) {
    ++listed;
  }
  EXPECT_EQ(listed, 10'000U);
}

// A leaf that only the newer header names is hurt. The newer world still has more allocations, the
// last ones that were acknowledged among them.
TEST_F(KladdeSalvage, TheWorldThatHoldsMore) {
  for (const Id first : {1, 400}) {
    Transaction transaction;
    for (Id id = first; id < first + 300; ++id) {
      transaction.write(id, 0, base::as_bytes(std::string(60, 'x')));
    }
    const auto open = store(files);
    must(open->commit(transaction));
    must(open->close());
  }
  write(*store(files), 900, 0, "acknowledged last");
  const auto world_of = [&](Generation generation) {
    LoadRequest load;
    load.generation = generation;
    load.check_data = false;
    const auto file = must(files.open_file("/store", io::OpenMode::read));
    return must(load_world(*file, load, Policy::strict("/store"))).value();
  };
  const World older = world_of(Generation::older);
  const World newer = world_of(Generation::newer);
  std::uint64_t leaf = 0;
  for (const auto& [first, end] : newer.tree.page_set.runs()) {
    for (std::uint64_t page = first; page < end; ++page) {
      leaf = older.tree.page_set.contains(page) ? leaf : page;
    }
  }
  ASSERT_NE(leaf, 0U);
  flip(leaf * k_page_bytes + 100);
  // The journal that the last flush folded: its pages may be written to again.
  flip(older.header.journal_pointer * k_page_bytes + 100);
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(says(salvaged, R"("world":"newer")"));
  EXPECT_TRUE(says(salvaged, R"("table_whole":false)"));
  EXPECT_EQ(salvaged.report.kept.records, 1U);
  EXPECT_EQ(salvaged.report.lost.bytes, k_page_bytes);
  EXPECT_GT(salvaged.report.set_aside.bytes, 0U) << "the older header and what only it names";
  const Contents found = must(open_strictly(files, "/new")).recovered;
  EXPECT_GT(found.size(), 300U);
  EXPECT_EQ(found.at(900), "acknowledged last");
}

// The older world holds more. What only the newer one has, its journal above all, is set aside.
TEST_F(KladdeSalvage, WhatTheOtherWorldHasIsSetAside) {
  Header header;
  header.epoch = 1;
  header.journal_pointer = 2;
  const auto put = [&](base::Bytes& file, std::size_t page, const base::Bytes& bytes) {
    file.resize(std::max(file.size(), (page + 1) * k_page_bytes));
    std::ranges::copy(bytes, file.begin() + static_cast<std::ptrdiff_t>(page * k_page_bytes));
  };
  base::Bytes file;
  put(file, 1, slot_page(header, hex("00 01 06 00 68 69")));  // allocation 1: "hi"
  put(file, 4, {});
  must(files.put("/store", file));
  Journaled(files).append(write_record(2, 10));
  file = *files.get("/store");
  header.epoch = 2;
  header.journal_pointer = 4;
  put(file, 0, slot_page(header, hex("03 00")));  // a child, page 3
  put(file, 3, framed_page(k_kind_table, 2, hex("00 01 06 00 68 69 01 06 00 68 69")));
  must(files.put("/store", file));
  Journaled(files).append(write_record(3, 10));
  flip(3 * k_page_bytes + 12);
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(says(salvaged, R"("world":"older")"));
  EXPECT_EQ(look_at(kladde(), files, "/new").state.size(), 2U);
  EXPECT_EQ(salvaged.report.set_aside.records, 1U);
  EXPECT_EQ(salvaged.report.set_aside.bytes, 2 * k_page_bytes);  // the header and its journal
  EXPECT_EQ(salvaged.report.lost.bytes, k_page_bytes);           // the leaf
}

// The journal that the last flush folded still has the bytes of a page that rotted since.
TEST_F(KladdeSalvage, WhatTheOlderWorldHasOfAHurtPageIsSetAside) {
  {
    const auto open = store(files);
    write(*open, 1, 0, std::string(3000, 'a'));
    must(open->close());
  }
  flip(must(open_strictly(files, "/store")).world.data_uses.front().page * k_page_bytes + 40);
  const Salvaged salvaged = salvage();
  EXPECT_TRUE(says(salvaged, R"("world":"newer")"));
  EXPECT_EQ(salvaged.report.lost.bytes, k_page_bytes);
  EXPECT_EQ(salvaged.report.set_aside.records, 1U);
  bool saved = false;
  for (const SalvageRange& range : salvaged.report.ranges) {
    saved = saved ||
            (range.reason == "of-older-world" && range.records == 1 && !range.saved_as.empty());
  }
  EXPECT_TRUE(saved);
}

TEST_F(KladdeSalvage, AReplayThatNeedsMoreMemoryThanAllowed) {
  {
    const auto open = store(files);
    write(*open, 1, 0, std::string(3000, 'a'));
    must(open->flush());
    for (std::uint32_t i = 0; i < 2000; ++i) {
      write(*open, 2, 10 * i, "small");
    }
  }
  flip(must(open_strictly(files, "/store")).world.data_uses.front().page * k_page_bytes + 40);
  SalvageRequest request;
  request.max_memory_bytes = 65536;
  FindingList findings;
  const auto report = kladde().salvage(files, "/store", request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::limit);
}

// Nothing is wrong with the store: the reason is the limit, not that nobody understands it.
TEST_F(KladdeSalvage, AnIntactStoreThatNeedsMoreMemoryThanAllowed) {
  {
    const auto open = store(files);
    for (std::uint32_t i = 0; i < 2000; ++i) {
      write(*open, 2, 10 * i, "small");
    }
  }
  SalvageRequest request;
  request.max_memory_bytes = 65536;
  FindingList findings;
  const auto report = kladde().salvage(files, "/store", request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::limit);
}

// Also where only a header that is mended first leads to what needs it.
TEST_F(KladdeSalvage, AWorldBehindAHurtHeaderThatNeedsMoreMemoryThanAllowed) {
  {
    const auto open = store(files);
    Transaction transaction;
    for (Id id = 1; id <= 5000; ++id) {
      transaction.write(id, 0, base::as_bytes("small"));
    }
    must(open->commit(transaction));
    must(open->flush());
    write(*open, 1, "newer");
    must(open->flush());
  }
  flip(must(open_strictly(files, "/store")).world.slot * k_page_bytes + k_slot_content_offset);
  SalvageRequest request;
  request.options = {{"world", "older"}};
  request.max_memory_bytes = 65536;
  FindingList findings;
  const auto report = kladde().salvage(files, "/store", request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::limit);
}

TEST_F(KladdeSalvage, AJournalBehindAHurtHeaderThatNeedsMoreMemoryThanAllowed) {
  {
    const auto open = store(files);
    write(*open, 1, 0, std::string(3000, 'a'));
    must(open->flush());
    for (std::uint32_t i = 0; i < 2000; ++i) {
      write(*open, 2, 10 * i, "small");
    }
  }
  flip(must(open_strictly(files, "/store")).world.slot * k_page_bytes + k_slot_content_offset);
  SalvageRequest request;
  request.max_memory_bytes = 65536;
  FindingList findings;
  const auto report = kladde().salvage(files, "/store", request, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::limit);
}

// The journal that the hurt header's flush folded is still whole, and nothing came after it.
TEST_F(KladdeSalvage, AHurtHeaderThatTheOlderWorldMakesUpFor) {
  {
    const auto open = store(files);
    write(*open, 1, "older");
    must(open->flush());
    write(*open, 2, "newer");
    must(open->flush());
  }
  const auto whole = must(open_strictly(files, "/store"));
  flip(whole.world.slot * k_page_bytes + k_slot_content_offset);
  EXPECT_EQ(salvage().report.lost.records, 0U);
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered, whole.recovered);
}

// Another process flushes, or destroys the headers, between any two of our calls. The pages that
// were copied from may hold something else by then.
TEST_F(KladdeSalvage, ASourceThatChangesMeanwhileIsRefusedOrWhole) {
  std::uint64_t refused = 0;
  std::uint64_t whole = 0;
  const auto change_before = [&](std::uint64_t call, bool destroy, const char* world) {
    io::SimulatedFileSystem live(unrecorded());
    const auto writer = store(live);
    for (const char c : {'a', 'b'}) {
      write(*writer, 1, 0, std::string(20'000, c));
      must(writer->flush());
    }
    std::uint64_t calls = 0;
    live.set_hook([&](const io::Call&) {
      if (calls++ != call) {
        return;
      }
      if (destroy) {
        must((*live.open_file("/store", io::OpenMode::read_write))
                 ->write_at(base::Bytes(k_slot_count * k_page_bytes), 0));
        return;
      }
      for (const char c : {'c', 'd', 'e'}) {
        write(*writer, 1, 0, std::string(20'000, c));
        must(writer->flush());
      }
    });
    SalvageRequest request;
    request.threads = 1;
    request.target = "/new";
    request.options["world"] = world;
    FindingList findings;
    const auto report = kladde().salvage(live, "/store", request, findings);
    live.set_hook({});
    EXPECT_EQ(report.has_value(), live.identity_of("/new").has_value());
    if (report) {
      const std::string text = must(open_strictly(live, "/new")).recovered[1];
      EXPECT_EQ(text, std::string(20'000, text.empty() ? ' ' : text[0])) << "of two states";
    }
    ++(report ? whole : refused);
    return calls > call;
  };
  for (const bool destroy : {false, true}) {
    for (const char* world : {"newer", "older"}) {
      std::uint64_t call = 0;
      while (change_before(call, destroy, world) && !HasFailure()) {
        ++call;
      }
      EXPECT_GT(call, 10U);
    }
  }
  EXPECT_GT(refused, 10U);
  EXPECT_GT(whole, 10U);
}

}  // namespace
}  // namespace varve::kladde::test
