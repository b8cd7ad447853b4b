// SPDX-License-Identifier: MIT OR Apache-2.0
// Long journals are read ahead by a second thread: it must see what one thread sees, in whole and
// in damaged files.
#include "tests/kladde/helpers.hpp"
#include "tests/no_threads.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde::test {
namespace {

// What a read of the journal shows.
struct Seen {
  std::vector<std::uint64_t> ends;  // of the transactions, in the file
  std::vector<std::uint32_t> crcs;
  std::vector<PageNumber> pages;
  std::vector<PageNumber> reached;
  StopReason stop = StopReason::none;
  std::uint64_t stop_offset = 0;
  bool went_on = false;
  std::uint64_t errors = 0;
  Contents contents;
  friend bool operator==(const Seen&, const Seen&) = default;
};

Seen look(const io::File& file, unsigned threads) {
  LoadRequest request;
  request.threads = threads;
  FindingList findings;
  const Policy policy = Policy::report(findings);
  const auto world = must(load_world(file, request, policy));
  Seen out;
  const Journal journal = must(read_journal(
      file, *world, request, policy,
      [&](const JournalTransaction& transaction, std::span<const Record>) -> Result<bool> {
        out.ends.push_back(transaction.end.file_offset());
        out.crcs.push_back(transaction.crc);
        return true;
      }));
  out.errors = findings.errors();
  out.pages = journal.pages;
  out.reached = journal.reached;
  out.stop = journal.stop;
  out.stop_offset = journal.stop_place.file_offset();
  out.went_on = journal.went_on;
  State state(world->allocations);
  must(replay_journal(file, *world, request, policy, state));
  out.contents = contents_of(file, state);
  return out;
}

// Large and small transactions by turns, over pages that were free in between and new ones.
base::Bytes long_journal() {
  io::SimulatedFileSystem::Options unrecorded;
  unrecorded.record = false;
  io::SimulatedFileSystem files(unrecorded);
  must(Store::create(files, k_path));
  StoreOptions options;
  options.journal_budget_pages = UINT32_MAX;
  options.consolidate = false;
  const auto store = must(Store::open(files, k_path, options));
  Transaction transaction;
  const auto write = [&](Id id, std::size_t size, char byte) {
    transaction.write(id, 0, base::as_bytes(std::string(size, byte)));
  };
  const auto commit = [&] {
    must(store->commit(transaction));
    transaction.clear();
  };
  for (Id id = 1; id <= 400; ++id) {
    write(id, 4081, 'a');
  }
  commit();
  must(store->flush());
  for (Id id = 3; id <= 400; id += id % 7 == 0 ? 40 : 1) {
    transaction.free(id);
  }
  commit();
  must(store->flush());
  must(store->sync());
  for (int round = 0; round < 60; ++round) {
    for (Id id = 1; id <= 10; ++id) {
      write(500 + id, 100, static_cast<char>('a' + round % 26));
      if (round % 3 == 0) {
        commit();
      }
    }
    for (Id id = 1; id <= 16; ++id) {
      write(600 + id, 4096 + id, static_cast<char>('A' + round % 26));
    }
    commit();
  }
  return *files.get(k_path);
}

TEST(JournalReadAhead, SeesWhatOneThreadSees) {
  const base::Bytes whole = long_journal();
  const auto files = memory(whole);
  const auto file = must(files->open_file(k_path, io::OpenMode::read));
  const Seen expected = look(*file, 1);
  ASSERT_GT(expected.pages.size(), 900U);  // far more than is read before the second thread starts
  EXPECT_EQ(expected.errors, 0U);
  EXPECT_EQ(look(*file, 2), expected);

  const std::size_t step = expected.pages.size() / varve::test::scaled(48);
  for (std::size_t i = 0; i + 1 < expected.pages.size(); i += step) {
    base::Bytes bytes = whole;
    bytes[std::size_t{expected.pages[i]} * k_page_bytes + i * 37 % k_page_bytes] ^= std::byte{4};
    const auto hurt = memory(bytes);
    const auto hurt_file = must(hurt->open_file(k_path, io::OpenMode::read));
    const Seen one = look(*hurt_file, 1);
    EXPECT_LT(one.ends.size(), expected.ends.size()) << i;
    EXPECT_EQ(look(*hurt_file, 2), one) << i;
  }
}

TEST(JournalReadAhead, DoesWithoutTheThreadThatTheSystemRefuses) {
  const auto files = memory(long_journal());
  const auto file = must(files->open_file(k_path, io::OpenMode::read));
  const Seen expected = look(*file, 1);
  const varve::test::NoThreads nothing;
  EXPECT_EQ(look(*file, 2), expected);
}

TEST(JournalReadAhead, MayBeLeftEarly) {
  const auto files = memory(long_journal());
  const auto file = must(files->open_file(k_path, io::OpenMode::read));
  LoadRequest request;
  request.threads = 2;
  const Policy policy = Policy::strict(k_path);
  const auto world = must(load_world(*file, request, policy));
  std::size_t taken = 0;
  const Journal journal =
      must(read_journal(*file, *world, request, policy,
                        [&](const JournalTransaction&, std::span<const Record>) -> Result<bool> {
                          return ++taken < 200;
                        }));
  EXPECT_EQ(taken, 200U);
  EXPECT_EQ(journal.transactions, 200U);
}

}  // namespace
}  // namespace varve::kladde::test
