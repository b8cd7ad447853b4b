// SPDX-License-Identifier: MIT OR Apache-2.0
// A corrupt transaction that committed ones follow is damage; torn and stale tails are not.
#include "tests/kladde/salvaging.hpp"

namespace varve::kladde::test {
namespace {

constexpr std::uint64_t k_first_journal_byte = 2 * k_page_bytes;

// A new store whose journal has one write of each size, to ids 1, 2 and so on.
base::Bytes store_with_writes(const std::vector<std::size_t>& sizes) {
  io::SimulatedFileSystem files({nullptr, false});
  must(Store::create(files, k_path));
  Journaled journal(files, k_path);
  Id id = 0;
  for (const std::size_t size : sizes) {
    journal.append(write_record(++id, size));
  }
  return files.get(k_path).value();
}

std::vector<Place> transaction_ends(const base::Bytes& bytes) {
  const auto files = memory(bytes);
  const auto file = must(files->open_file(k_path, io::OpenMode::read));
  PageReader pages(*file, bytes.size() / k_page_bytes);
  JournalWalker walker(pages, 1, 2, UINT64_MAX);
  std::vector<Place> ends;
  while (const auto transaction = must(walker.next())) {
    ends.push_back(transaction->end);
  }
  return ends;
}

// The journal as salvage reads it.
Journal read_with_repairs(const base::Bytes& bytes) {
  const auto files = memory(bytes);
  const auto file = must(files->open_file(k_path, io::OpenMode::read));
  LoadRequest request;
  request.mend_slots = true;
  FindingList findings;
  const Policy policy = Policy::report(findings);
  return must(
      read_journal(*file, must(load_world(*file, request, policy)).value(), request, policy, {}));
}

TEST(JournalRepair, LocatesAnyByteWhereverThePageBoundaryFalls) {
  // The boundary moves through the second transaction's checksum, records and length prefix.
  for (std::size_t first = 4060; first <= 4080; ++first) {
    const base::Bytes intact = store_with_writes({first, first < 4074 ? 3U : 130U, 5});
    const std::vector<Place> ends = transaction_ends(intact);
    for (std::uint64_t at = ends[0].file_offset() - 6; at < ends[1].file_offset(); ++at) {
      if (at > 3 * k_page_bytes + 12 && at + 6 < ends[1].file_offset()) {
        continue;
      }
      for (const std::byte change : {std::byte{0x10}, std::byte{0x80}}) {
        base::Bytes bytes = intact;
        bytes[at] ^= change;
        if (bytes[at] == std::byte{0}) {
          continue;  // alone in its sector, it cannot be distinguished from a lost write
        }
        const Journal journal = read_with_repairs(bytes);
        ASSERT_EQ(journal.repairs.size(), 1U) << first << " at " << at;
        EXPECT_EQ(journal.repairs[0].offset, at);
        EXPECT_EQ(journal.repairs[0].value, intact[at]);
        EXPECT_EQ(journal.transactions, 3U);
      }
    }
  }
}

TEST(JournalRepair, LooksPastCorruptSuccessors) {
  base::Bytes bytes = store_with_writes({20, 20, 20, 9000, 20});
  const std::vector<Place> ends = transaction_ends(bytes);
  for (const std::uint64_t at :
       {ends[0].file_offset() + 9, ends[1].file_offset(), std::uint64_t{3 * k_page_bytes + 77}}) {
    bytes[at] ^= std::byte{4};
  }
  const Journal journal = read_with_repairs(bytes);
  EXPECT_EQ(journal.repairs.size(), 3U);
  EXPECT_EQ(journal.transactions, 5U);
}

TEST(JournalRepair, IgnoresStaleJournals) {
  const base::Bytes stale = store_with_writes({20, 20, 20, 20});
  const std::uint64_t second = transaction_ends(stale)[0].file_offset();
  for (std::uint64_t epoch = 2; epoch < 200; epoch += 2) {
    Header header;
    header.epoch = epoch;
    base::Bytes bytes = stale;
    std::ranges::copy(slot_page(header, hex("00")), bytes.begin());
    const auto files = memory(bytes);
    EXPECT_EQ(must(open_strictly(*files, k_path)).journal.transactions, 0U);
    // Another writer may append without clearing the page, and end on an old boundary.
    Journaled(*files, k_path).append(write_record(1, 20));
    std::copy_n(files->get(k_path).value().begin(), second, bytes.begin());
    EXPECT_EQ(must(open_strictly(*memory(bytes), k_path)).journal.transactions, 1U);
  }
}

TEST(JournalRepair, IgnoresASectorLostInAPowerCut) {
  // The second transaction begins with the last byte of a sector.
  base::Bytes bytes = store_with_writes({500, 20, 20});
  const std::uint64_t second = transaction_ends(bytes)[0].file_offset();
  ASSERT_EQ(second % 512, 511U);
  bytes[second] = std::byte{0};
  EXPECT_EQ(must(open_strictly(*memory(bytes), k_path)).journal.transactions, 1U);
}

TEST(JournalRepair, IgnoresAByteThatALiveWriterHasCompleted) {
  const base::Bytes intact = store_with_writes({20, 20, 20});
  base::Bytes half_written = intact;
  half_written[k_first_journal_byte + 40] = std::byte{0};
  const auto files = memory(half_written);
  const auto file = must(files->open_file(k_path, io::OpenMode::read_write));
  const Policy policy = Policy::strict(k_path);
  const World world = must(load_world(*file, {}, policy)).value();
  const auto complete = [&](const JournalTransaction&, std::span<const Record>) -> Result<bool> {
    VARVE_TRY(file->write_at(intact, 0));
    return true;
  };
  EXPECT_FALSE(must(read_journal(*file, world, {}, policy, complete)).corrupt);
}

TEST_F(KladdeSalvage, WritersRefuseACorruptTransactionAndSalvageKeepsItsSuccessors) {
  must(files.put("/store", store_with_writes({20, 20, 6000, 20})));
  const Contents expected = must(open_strictly(files, "/store")).recovered;
  flip(k_first_journal_byte + 40);
  const std::uint64_t before = files.hash();
  EXPECT_EQ(Store::open(files, "/store").error().reason, word::corrupt_transaction);
  EXPECT_EQ(kladde().recover(files, "/store", {}).error().code, ErrorCode::damaged);
  EXPECT_EQ(kladde().compact(files, "/store", {}).error().code, ErrorCode::damaged);
  EXPECT_EQ(files.hash(), before);
  const Salvaged salvaged = salvage();
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
  EXPECT_EQ(salvaged.report.kept.records, 4U);
  EXPECT_EQ(must(open_strictly(files, "/new")).recovered, expected);
}

}  // namespace
}  // namespace varve::kladde::test
