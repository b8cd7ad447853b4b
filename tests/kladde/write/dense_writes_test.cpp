// SPDX-License-Identifier: MIT OR Apache-2.0
// Many small writes to one allocation are merged in memory: the result, its cost, and damage.
#include <map>
#include <numeric>

#include "kladde/write/store_core.hpp"
#include "tests/kladde/counting.hpp"
#include "tests/kladde/load.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test {
namespace {

// Writes to allocation 1, and the bytes that it must then have.
class DenseWriter {
 public:
  void write(Transaction& transaction, std::uint32_t offset, std::uint32_t length) {
    const std::string text = random.bytes(length);
    transaction.write(1, offset, base::as_bytes(text));
    model.resize(std::max<std::size_t>(model.size(), offset + length));
    model.replace(offset, length, text);
  }
  Transaction filled(std::uint32_t bytes) {
    Transaction transaction;
    write(transaction, 0, bytes);
    return transaction;
  }
  // Writes of 8 bytes each to [from, from + bytes).
  Transaction scattered(std::uint32_t count, std::uint32_t from, std::uint32_t bytes) {
    Transaction transaction;
    for (std::uint32_t i = 0; i < count; ++i) {
      write(transaction, from + random.below(bytes - 8), 8);
    }
    return transaction;
  }

  RandomRecords random{5, {}};
  std::string model;
};

std::size_t pieces_after_merging(Store& store) {
  StoreCore::of(store).merge_dense_writes();
  return StoreCore::of(store).state.pool().nodes();
}

TEST(DenseWrites, BecomeOnePieceHoweverManyTheyAre) {
  for (const std::uint32_t pages : {10U, 160U}) {
    const auto files = memory_store();
    const auto store = must(Store::open(*files, k_path));
    DenseWriter writer;
    must(store->commit(writer.filled(pages * k_page_bytes)));
    must(store->flush());
    must(store->commit(writer.scattered(60 * pages, 0, pages * k_page_bytes)));
    EXPECT_LE(pieces_after_merging(*store), 3U) << pages;  // and the untouched ends
  }
}

TEST(DenseWrites, StillCountAgainstTheMemoryOfAReplay) {
  constexpr std::uint32_t k_bytes = 100 * k_page_bytes;
  const StoreOptions options{.max_memory_bytes = 1 << 20};
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path, options));
  DenseWriter writer;
  must(store->commit(writer.filled(k_bytes)));
  must(store->flush());
  for (int commit = 0; commit < 12; ++commit) {
    must(store->commit(writer.scattered(3000, 0, k_bytes)));
    StoreCore::of(*store).merge_dense_writes();  // as a flush that fails for lack of space
    const auto crashed = memory(files->get(k_path).value());
    ASSERT_TRUE(Store::open(*crashed, k_path, options)) << commit;
  }
}

TEST(DenseWrites, AFewHotPlacesCopyNothing) {
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path));
  DenseWriter writer;
  must(store->commit(writer.filled(40 * k_page_bytes)));
  must(store->flush());
  Transaction counters;
  for (std::uint32_t i = 0; i < 4000; ++i) {
    writer.write(counters, i % 40 * k_page_bytes, 8);
  }
  must(store->commit(counters));
  must(store->flush());
  EXPECT_EQ(store->status().bytes_moved, 0U);
}

TEST(DenseWrites, AgreeWithAModelAmongOtherRecords) {
  for (const Dialect dialect : {Dialect::a, Dialect::b}) {
    const auto files = memory_store();
    const auto store = must(Store::open(*files, k_path, {.dialect = dialect}));
    DenseWriter writer;
    RandomRecords& random = writer.random;
    unsigned merges = 0;
    for (int round = 0; round < 150; ++round) {
      // The range may begin or end past the allocation, and longer writes cross its ends.
      const std::uint32_t from = random.below(100'000);
      const std::uint32_t bytes = 10'000 + random.below(50'000);
      for (int part = 0; part < 3; ++part) {
        Transaction transaction = writer.scattered(200, from, bytes);
        const std::uint32_t offset = random.below(170'000);
        writer.write(transaction, offset, random.below(4) == 0 ? 0 : random.below(20'000));
        must(store->commit(transaction));
      }
      const std::size_t merged_before = StoreCore::of(*store).merged_bytes.size();
      pieces_after_merging(*store);
      merges += StoreCore::of(*store).merged_bytes.size() > merged_before ? 1 : 0;
      // Merged pieces are shifted, cut off, and merged again.
      Transaction other;
      const std::uint32_t at = random.below(static_cast<std::uint32_t>(writer.model.size()));
      if (round % 3 == 0) {
        other.splice(1, at, 1, base::as_bytes("longer"));
        writer.model.replace(at, 1, "longer");
      } else if (round % 7 == 0) {
        other.resize(1, at);
        writer.model.resize(at);
      }
      must(store->commit(other));
      ASSERT_TRUE(contents_of(*store).at(1) == writer.model) << round;
      if (random.below(2) == 0) {
        must(store->flush());
        const auto opened = must(open_strictly(*files, k_path, dialect));
        ASSERT_TRUE(opened.recovered.at(1) == writer.model) << round;
        ASSERT_EQ(store->status().data_pages, opened.world.data_pages.count());
      }
    }
    EXPECT_GT(merges, 100U);
  }
}

// Neither a flipped bit nor a valid page of another kind may get a fresh checksum.
TEST(DenseWrites, ACorruptPageIsNotCopied) {
  for (const bool other_kind : {false, true}) {
    const auto files = memory_store();
    const auto store = must(Store::open(*files, k_path));
    DenseWriter writer;
    must(store->commit(writer.filled(10 * k_page_bytes)));
    must(store->flush());
    const auto before = must(open_strictly(*files, k_path));
    const std::uint64_t corrupt =
        before.world.allocations.at(1).fragments.at(20'000)->address / k_page_bytes * k_page_bytes;
    const auto file = must(files->open_file(k_path, io::OpenMode::read_write));
    std::array<std::byte, k_page_bytes> page{};
    must(file->read_at(page, corrupt));
    page[100] ^= std::byte{1};
    if (other_kind) {
      seal_page(page, k_kind_table, store->status().epoch, k_max_page_content);
    }
    must(file->write_at(page, corrupt));
    must(store->commit(writer.scattered(600, 0, 10 * k_page_bytes)));
    must(store->flush());
    EXPECT_EQ(store->status().damaged_pages, 1U);
    const auto refused = open_strictly(*files, k_path);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().offset / k_page_bytes, corrupt / k_page_bytes);
  }
}

// About two writes per page and flush are too few to be merged.
TEST(ScatteredWrites, AreSweptAtACostThatFollowsThem) {
  constexpr std::uint32_t k_writes = 800;
  for (const auto& [pages, dialect] : {std::pair{300U, Dialect::b}, {900U, Dialect::a}}) {
    const auto files = memory_store();
    CountingFiles counted(*files);
    const auto store = must(Store::open(counted, k_path, {.dialect = dialect}));
    DenseWriter writer;
    must(store->commit(writer.filled(pages * k_page_bytes)));
    must(store->compact());
    const std::uint32_t flushes = 60 * pages / k_writes;
    counted.take();
    for (std::uint32_t flush = 0; flush < flushes; ++flush) {
      must(store->commit(writer.scattered(k_writes, 0, pages * k_page_bytes)));
      must(store->flush());
    }
    const auto traffic = counted.take();
    EXPECT_LT(traffic.read_bytes / flushes / k_writes, 400U) << pages;
    EXPECT_LT(traffic.written_bytes / flushes / k_writes, 400U) << pages;
    const auto opened = must(open_strictly(*files, k_path, dialect));
    EXPECT_TRUE(opened.recovered.at(1) == writer.model);
    EXPECT_LT(opened.world.allocations.at(1).fragments.count(), 28 * pages);
    EXPECT_EQ(store->status().data_pages, opened.world.data_pages.count());
  }
}

TEST(ScatteredWrites, ASweepLeavesACorruptPageWhereItIs) {
  constexpr std::uint32_t k_bytes = 300 * k_page_bytes;
  const auto files = memory_store();
  const auto store = must(Store::open(*files, k_path));
  DenseWriter writer;
  must(store->commit(writer.filled(k_bytes)));
  must(store->compact());
  const std::uint64_t corrupt =
      StoreCore::of(*store).committed.at(1).fragments.at(k_bytes / 2)->address;
  must(must(files->open_file(k_path, io::OpenMode::read_write))
           ->write_at(base::as_bytes("damage"), corrupt));
  for (int flush = 0; flush < 40; ++flush) {
    must(store->commit(writer.scattered(800, 0, k_bytes)));
    must(store->flush());
  }
  EXPECT_EQ(store->status().damaged_pages, 1U);
  const auto refused = open_strictly(*files, k_path);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().offset / k_page_bytes, corrupt / k_page_bytes);
}

TEST(ScatteredWrites, OverlayTheFragmentsAsTheyDoAModelOfEachByte) {
  constexpr std::uint32_t k_bytes = 20'000;
  using Positions = std::vector<std::uint64_t>;  // 0 in a gap
  const auto paint = [](Positions& bytes, const Fragment& fragment) {
    std::iota(&bytes[fragment.start], &bytes[fragment.start] + fragment.size, fragment.address);
  };
  RandomRecords random{7, {}};
  FragmentList list;
  FragmentChanges changes;
  Positions model(k_bytes);
  std::map<std::uint32_t, std::uint32_t> reported;  // sizes by start
  for (std::uint64_t round = 1; round <= 300; ++round) {
    if (round % 5 == 0) {
      const std::uint32_t from = random.below(k_bytes / 2);
      const std::uint32_t size = random.below(k_bytes / 2);
      list.erase(from, from + size, changes);
      std::fill_n(&model[from], size, 0);
    } else {
      std::vector<Fragment> fresh;
      const std::uint32_t max_gap = 1U << random.below(13);
      for (std::uint32_t at = random.below(max_gap); at < k_bytes; at += random.below(max_gap)) {
        const std::uint32_t size =
            std::min(k_bytes - at, 1 + random.below(random.below(300) == 0 ? 5000 : 8));
        fresh.push_back({at, size, 0, FragmentKind::ref, round * k_bytes + at});
        paint(model, fresh.back());
        at += size;
      }
      list.overlay(fresh, changes);
    }
    for (const Fragment& gone : changes.removed) {
      ASSERT_EQ(reported.erase(gone.start), 1U);
    }
    for (const Fragment& added : changes.added) {
      ASSERT_TRUE(reported.emplace(added.start, added.size).second);
    }
    Positions found(k_bytes);
    list.for_each([&](const Fragment& fragment) {
      paint(found, fragment);
      EXPECT_EQ(reported.at(fragment.start), fragment.size);
    });
    ASSERT_TRUE(found == model) << round;
    ASSERT_EQ(list.count(), reported.size());
    ASSERT_EQ(list.count_ending_in(0, k_bytes), reported.size());
    ASSERT_EQ(list.covered(), k_bytes - static_cast<std::uint64_t>(std::ranges::count(model, 0U)));
  }
}

TEST(DenseWrites, SurviveEveryCrashAndEveryFailingCall) {
  constexpr std::uint32_t k_bytes = 5 * k_page_bytes;
  Script script("cfcfcf", 1, {4, 300, 200});
  DenseWriter writer;
  for (std::size_t i = 0; i < script.transactions.size(); ++i) {
    script.transactions[i] = i == 0 ? writer.filled(k_bytes) : writer.scattered(300, 0, k_bytes);
    script.states[i + 1] = {{1, writer.model}};
  }
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) {
    return script.check(files, claim);
  };
  io::CrashOptions crashes;
  crashes.max_candidates = small_run() ? 300 : 1500;
  const auto crashed = varve::test::every_crash(empty_image(), std::cref(script), check, crashes);
  EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
  varve::test::CallOptions calls;
  calls.crash_candidates = 3;
  const auto failed = varve::test::every_call(empty_image(), std::cref(script), check, calls);
  EXPECT_EQ(failed.problems, 0U) << failed.first_problem;
}

}  // namespace
}  // namespace varve::kladde::test
