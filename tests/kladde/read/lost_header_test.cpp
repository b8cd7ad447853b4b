// SPDX-License-Identifier: MIT OR Apache-2.0
// A newer header that is hurt: readers and writers go on from the older one, and nothing that only
// the newer one had may be gone for good.
#include "tests/kladde/salvaging.hpp"

namespace varve::kladde::test {
namespace {

// Two allocations in the older world, a third that the newer one's flush folded, a fourth in the
// journal behind it.
// The newer header is in slot 1.
class LostHeader : public ::testing::Test {
 protected:
  LostHeader() {
    must(Store::create(files, "/store"));
    for (Id id = 1; id <= 3; ++id) {
      const auto store = must(Store::open(files, "/store"));
      write(*store, id, std::string(9000, static_cast<char>('a' + id)));
      must(store->close());
    }
    write(*must(Store::open(files, "/store")), 4, "in the journal");
    whole = must(files.get("/store"));
    const auto opened = must(open_strictly(files, "/store"));
    state = opened.recovered;
    EXPECT_EQ(state.size(), 4U);
    EXPECT_EQ(opened.world.slot, 1U);
    header_bytes =
        k_slot_content_offset + opened.world.slots.slot[1].content_bytes + k_page_crc_bytes;
  }

  // Bytes of the newer slot.
  void hurt(const std::vector<std::size_t>& offsets) {
    base::Bytes bytes = whole;
    for (const std::size_t offset : offsets) {
      bytes[k_page_bytes + offset] ^= std::byte{0x42};
    }
    must(files.put("/store", bytes));
  }
  Salvaged salvage() {
    std::string why;
    auto out = salvage_and_check(kladde(), files, why, SalvageRequest());
    EXPECT_TRUE(out) << why;
    return out ? *std::move(out) : Salvaged();
  }
  void forget_salvage() {
    must(files.erase("/new"));
    must(files.erase("/new.lost+found"));
  }

  io::SimulatedFileSystem files{{nullptr, false}};
  base::Bytes whole;
  Contents state;
  std::size_t header_bytes = 0;
};

TEST_F(LostHeader, OneHurtByteOfItLosesNothingInASalvage) {
  for (std::size_t offset = 0; offset < header_bytes; ++offset) {
    hurt({offset});
    const Salvaged salvaged = salvage();
    EXPECT_EQ(must(open_strictly(files, "/new")).recovered, state) << "byte " << offset;
    EXPECT_EQ(salvaged.report.lost.records, 0U) << "byte " << offset;
    forget_salvage();
  }
}

// Its root fields never stood in a journal.
TEST_F(LostHeader, ItsRootsComeBack) {
  const auto store = must(Store::open(files, "/store"));
  store->set_roots({3, 0, 0, {}});
  write(*store, 5, "a journal that its flush folds");
  must(store->flush());
  whole = must(files.get("/store"));
  const unsigned slot = must(open_strictly(files, "/store")).world.slot;
  whole[slot * k_page_bytes + k_slot_content_offset] ^= std::byte{2};
  must(files.put("/store", whole));
  salvage();
  EXPECT_EQ(must(open_strictly(files, "/new")).world.header.root_allocation, 3U);
}

// Closing the store cut off the journal's last pages: its beginning alone still replays.
TEST_F(LostHeader, AFoldedJournalThatLostItsEndMakesUpForNothing) {
  {
    const auto store = must(Store::open(files, "/store"));
    for (int round = 0; round < 20; ++round) {
      write(*store, 9, std::string(4000, static_cast<char>('a' + round)));
    }
    Transaction transaction;
    transaction.free(9);
    must(store->commit(transaction));
    for (Id id = 20; id < 30; ++id) {
      write(*store, id, "a short text");
    }
    must(store->close());
  }
  const auto before = must(open_strictly(files, "/store"));
  ASSERT_EQ(before.recovered.size(), 14U);
  whole = must(files.get("/store"));
  whole[before.world.slot * k_page_bytes + k_slot_content_offset] ^= std::byte{2};
  must(files.put("/store", whole));
  salvage();
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered, before.recovered);
  EXPECT_NE(must(Store::open(files, "/store"))->status().lost_header, "");
}

// A short content stands in the header, so that the hurt byte may be one of it.
TEST_F(LostHeader, AHurtByteOfAShortContentIsPutRight) {
  const auto store = must(Store::open(files, "/store"));
  write(*store, 5, "a short text");
  must(store->close());
  write(*must(Store::open(files, "/store")), 6, "behind it");
  whole = must(files.get("/store"));
  const std::size_t at = base::as_text(whole).find("a short text");
  ASSERT_LT(at, 2 * k_page_bytes);
  for (std::size_t i = 0; i < 12; ++i) {
    base::Bytes bytes = whole;
    bytes[at + i] ^= std::byte{1};
    must(files.put("/store", bytes));
    salvage();
    const Contents found = must(open_strictly(files, "/new")).recovered;
    EXPECT_EQ(found.at(5), "a short text") << "byte " << i;
    EXPECT_TRUE(found.contains(6));
    forget_salvage();
  }
}

// The state before and its journal would make up for it, had not a page rotted that only they need.
TEST_F(LostHeader, ItComesBackWhereTheStateBeforeHasRotted) {
  {
    const auto store = must(Store::open(files, "/store"));
    Transaction transaction;
    for (Id id = 1; id <= 3; ++id) {
      transaction.resize(id, 100);
    }
    must(store->commit(transaction));
    must(store->flush());
    write(*store, 5, "more");
    must(store->flush());  // brings together what is left of the others
  }
  const Opened newer = must(open_strictly(files, "/store"));
  LoadRequest load;
  load.generation = Generation::older;
  const World older = must(load_world(*must(files.open_file("/store", io::OpenMode::read)), load,
                                      Policy::strict("/store")))
                          .value();
  std::uint64_t rotted = 0;
  State(older.allocations).for_runs(1, 0, 100, [&](const ByteRun& run) { rotted = run.address; });
  ASSERT_FALSE(newer.world.data_pages.contains(rotted / k_page_bytes));
  whole = must(files.get("/store"));
  whole[rotted] ^= std::byte{1};
  whole[newer.world.slot * k_page_bytes + k_slot_content_offset] ^= std::byte{2};
  must(files.put("/store", whole));
  salvage();
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered, newer.recovered);
}

// What was appended after a writer had gone on from the older state is the newest there is.
TEST_F(LostHeader, ASupersededOneDoesNotComeBack) {
  hurt({30});
  write(*must(Store::open(files, "/store")), 7, "appended later");
  const Contents now = must(open_strictly(files, "/store")).recovered;
  salvage();
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered, now);
  EXPECT_TRUE(now.contains(7));
}

TEST_F(LostHeader, WhatItHadIsSetAsideWhereItCannotBeMended) {
  hurt({30, 70});
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.set_aside.records, 1U);
  EXPECT_GT(salvaged.report.set_aside.bytes, 9000U);
  // The journal that the lost header's flush folded is still there.
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered.size(), 3U);
}

// The page that it names by now may be one of the state before, which stays kept.
TEST_F(LostHeader, AHurtJournalPointerTakesNoPageFromTheStateBefore) {
  hurt({30, 70});
  const std::uint64_t kept = salvage().report.kept.bytes;
  const PageNumber used = must(open_strictly(files, "/store")).world.data_uses.front().page;
  base::Bytes bytes = must(files.get("/store"));
  for (const PageNumber pointer : {used, PageNumber{1}, PageNumber{1'000'000}}) {
    forget_salvage();
    base::store_le(bytes.data() + k_page_bytes + k_journal_pointer_offset, pointer);
    must(files.put("/store", bytes));
    EXPECT_EQ(salvage().report.kept.bytes, kept) << pointer;
  }
}

// The journal behind it: up to a transaction whose checksum holds and that ends in no record, and
// what follows one that is hurt.
TEST_F(LostHeader, AllOfItsJournalIsSetAside) {
  must(must(Store::open(files, "/store"))->flush());
  const Slots slots = must(read_slots(*must(files.open_file("/store", io::OpenMode::read))));
  base::Bytes malformed = write_record(6, 10);
  malformed.push_back(std::byte{0});
  Journaled journal(files);
  journal.append(write_record(5, 10));
  journal.append(malformed);
  journal.append(write_record(7, 6000));
  journal.append(write_record(8, 6000));
  whole = must(files.get("/store"));
  const std::uint64_t last = whole.size() - k_page_bytes;
  whole[last - k_page_bytes + 10] ^= std::byte{1};  // of the third
  for (const std::size_t offset : {30, 70}) {
    whole[*slots.governing * k_page_bytes + offset] ^= std::byte{0x42};
  }
  must(files.put("/store", whole));
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.set_aside.records, 2U);
  EXPECT_EQ(salvaged.report.ranges.back().fate, Fate::set_aside);
  EXPECT_EQ(salvaged.report.ranges.back().offset + salvaged.report.ranges.back().length,
            last + k_page_bytes);
}

TEST_F(LostHeader, AWriterSavesItsPagesWhereItCannotBeMended) {
  hurt({30, 70});
  const std::string saved = must(Store::open(files, "/store"))->status().lost_header;
  const base::Bytes bytes = must(files.get(saved));
  const std::string_view text = base::as_text(bytes);
  EXPECT_NE(text.find(std::string(2000, 'd')), std::string_view::npos);
  EXPECT_NE(text.find("in the journal"), std::string_view::npos);
}

// Whichever byte it is, the epoch's included.
TEST_F(LostHeader, AWriterSavesAStoreWithAllOfIt) {
  for (std::size_t offset = 0; offset < header_bytes; ++offset) {
    hurt({offset});
    const auto store = must(Store::open(files, "/store"));
    const std::string saved = store->status().lost_header;
    ASSERT_FALSE(saved.empty()) << "byte " << offset;
    EXPECT_EQ(must(open_strictly(files, saved)).recovered, state) << "byte " << offset;
    must(files.erase(saved));
  }
}

TEST_F(LostHeader, AWriterSavesAStoreThatEndsInAHole) {
  hurt({30});
  const std::uint64_t size = whole.size() + 3 * k_page_bytes;
  must(must(files.open_file("/store", io::OpenMode::read_write))->truncate(size));
  const std::string saved = must(Store::open(files, "/store"))->status().lost_header;
  EXPECT_EQ(must(open_strictly(files, saved)).recovered, state);
  EXPECT_EQ(must(files.get(saved)).size(), size);
}

// A writer that fails may have written to pages that only the lost header names: what was saved
// before must not be replaced by what is left.
TEST_F(LostHeader, AWriterThatFailsAndIsStartedAgainSavesAllOfIt) {
  std::uint64_t call = 0;
  for (bool met = true; met; ++call) {
    io::SimulatedFileSystem again({nullptr, false});
    hurt({30});
    must(again.put("/store", must(files.get("/store"))));
    again.set_fault(io::Fault{call, io::FaultKind::io_error, false, io::k_changing_calls});
    const bool opened = Store::open(again, "/store").has_value();
    met = again.faults_met() != 0;
    again.set_fault(std::nullopt);
    EXPECT_TRUE(Store::open(again, "/store"));
    std::vector<std::string> saved;
    for (const std::string& name : again.paths("/")) {
      if (name.starts_with("store.lost-header-")) {
        saved.push_back("/" + name);
      }
    }
    ASSERT_EQ(saved.size(), 1U) << "call " << call << ", opened: " << opened;
    EXPECT_EQ(must(open_strictly(again, saved.front())).recovered, state) << "call " << call;
  }
  EXPECT_GT(call, 10U);
}

TEST_F(LostHeader, AHurtOlderHeaderHidesNothing) {
  for (std::size_t offset = 0; offset < k_slot_content_offset; ++offset) {
    base::Bytes bytes = whole;
    bytes[offset] ^= std::byte{0x42};
    must(files.put("/store", bytes));
    EXPECT_EQ(must(Store::open(files, "/store"))->status().lost_header, "") << "byte " << offset;
  }
}

TEST(KladdeMemory, RecoveryKeepsToTheLimit) {
  io::SimulatedFileSystem files({nullptr, false});
  must(Store::create(files, "/store"));
  write(*must(Store::open(files, "/store")), 1, std::string(300'000, 'a'));
  WriteRequest request;
  request.max_memory_bytes = 100'000;
  const auto recovered = kladde().recover(files, "/store", request);
  ASSERT_FALSE(recovered);
  EXPECT_EQ(recovered.error().code, ErrorCode::limit);
  request.max_memory_bytes = 10'000'000;
  EXPECT_TRUE(kladde().recover(files, "/store", request));
}

// Nothing whole stands before it, so that there is no journal to fold.
TEST(KladdeRecovery, EndsATornStateOfOneTransaction) {
  io::SimulatedFileSystem files({nullptr, false});
  must(Store::create(files, "/store"));
  write(*must(Store::open(files, "/store")), 1, std::string(9000, 'a'));
  base::Bytes torn = must(files.get("/store"));
  std::fill(torn.end() - k_page_bytes, torn.end(), std::byte{0});
  must(files.put("/store", torn));
  ASSERT_EQ(look_at(kladde(), files, "/store").verdict, Verdict::torn);
  const WriteReport report = must(kladde().recover(files, "/store", {}));
  EXPECT_EQ(report.actions.size(), 2U);  // the copy of the tail, and the header
  EXPECT_TRUE(files.identity_of("/store.lost+found"));
  EXPECT_EQ(look_at(kladde(), files, "/store").verdict, Verdict::clean);
}

}  // namespace
}  // namespace varve::kladde::test
