// SPDX-License-Identifier: MIT OR Apache-2.0
// Transactions that create very many allocations, which take their own way through the store.
#include <gmock/gmock.h>

#include "kladde/format.hpp"
#include "kladde/write/store_core.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::bulk {
namespace {

using Lines = std::vector<std::string>;
using Book = Document<Lines>;

// More than a transaction logs one by one. Some need data pages, and a few span several.
Lines lines_of(char fill, std::size_t count = 5000) {
  Lines lines;
  for (std::size_t i = 0; i < count; ++i) {
    lines.push_back(std::to_string(i) + std::string(i % 2400 == 0 ? 9000
                                                    : i % 50 == 0 ? 100
                                                                  : 1,
                                                    fill));
  }
  return lines;
}

StoreOptions options_for(Dialect dialect = Dialect::a) {
  return {.dialect = dialect, .journal_budget_pages = 8};
}

Result<Lines> book_in(io::FileSystem& files, const StoreOptions& options = options_for()) {
  VARVE_ASSIGN(Book book, Book::open(files, k_path, options));
  return book.root().get();
}

// The writer's own picture of the file must be what opening it gives.
void expect_as_opened(io::SimulatedFileSystem& files, const Ref<Lines>& root, Dialect dialect) {
  struct Opened : Ref<Lines> {
    using Ref<Lines>::location;
  };
  const StoreCore& live = StoreCore::of(*must(detail::idle_store(*Opened{root}.location().heap)));
  must(files.put("/copy", must(files.get(k_path))));
  const auto copy = must(Store::open(files, "/copy", options_for(dialect)));
  const StoreCore& opened = StoreCore::of(*copy);
  ASSERT_EQ(opened.header.epoch, live.header.epoch);
  const auto facts_of = [](const Allocation& of) {
    std::vector<std::uint64_t> facts{of.size,          of.exists,  of.anchor_table,
                                     of.witness_table, of.present, of.older};
    of.fragments.for_each([&](const Fragment& part) {
      facts.insert(facts.end(), {part.start, part.size, part.table, part.address});
    });
    return facts;
  };
  ASSERT_EQ(opened.committed.size(), live.committed.size());
  for (const auto& [id, allocation] : opened.committed) {
    ASSERT_EQ(facts_of(allocation), facts_of(live.committed.at(id))) << id;
  }
  ASSERT_EQ(opened.shape.leaves, live.shape.leaves);
  for (const PageNumber leaf : live.shape.leaves) {
    ASSERT_EQ(opened.ledger.table(leaf).live, live.ledger.table(leaf).live) << leaf;
  }
  EXPECT_EQ(opened.ledger.live_bytes(), live.ledger.live_bytes());
  EXPECT_EQ(opened.ledger.statements(), live.ledger.statements());
  EXPECT_EQ(opened.count.records, live.count.records);
}

TEST(DocumentBulk, AFirstSaveIsFlushedAtOnceAndLivesOn) {
  for (const Dialect dialect : {Dialect::a, Dialect::b}) {
    io::SimulatedFileSystem files({nullptr, false});
    Book book = must(Book::create(files, k_path, {}, options_for(dialect)));
    Book reader = must(Book::open(files, k_path, {.dialect = dialect, .read_only = true}));
    must(book.root().set(lines_of('a')));
    EXPECT_EQ(must(book.status()).journal_transactions, 0U);
    expect_as_opened(files, book.root(), dialect);
    // The ids of the first value come back while the table still names some of them.
    for (const Lines& lines : {lines_of('a'), Lines(), lines_of('b', 12'000), lines_of('c', 30)}) {
      must(book.root().set(lines));
      must(reader.refresh());
      EXPECT_TRUE(must(reader.root().get()) == lines);
      must(book.flush());
      expect_as_opened(files, book.root(), dialect);
    }
    must(book.close());
    EXPECT_TRUE(must(book_in(files, options_for(dialect))) == lines_of('c', 30));
  }
}

TEST(DocumentBulk, NewAllocationsMayBeEditedFreedAndRolledBackBeforeTheCommit) {
  for (const std::uint32_t budget_pages : {8U, 1024U}) {
    io::SimulatedFileSystem files({nullptr, false});
    Book book = must(Book::create(files, k_path, {}, {.journal_budget_pages = budget_pages}));
    const auto root = book.root();
    Lines lines = lines_of('a');
    const auto undone = [&](const Lines& other) {
      EXPECT_FALSE(book.transact([&]() -> Result<void> {
        VARVE_TRY(root.push_back("undone"));
        VARVE_TRY(root.set(other));
        return fail(ErrorCode::io, "test", "called off");
      }));
    };
    undone(lines);
    must(book.transact([&]() -> Result<void> {
      VARVE_TRY(root.set(lines));
      undone(lines_of('b', 5100));
      VARVE_TRY(root.at(4999).append("more"));
      VARVE_TRY(root.at(4998).replace(0, 5, ""));
      VARVE_TRY(root.at(4997).set(std::string(3000, 'x')));
      VARVE_TRY(root.at(3).set(std::string(3000, 'y')));
      return root.erase(4500, 100);
    }));
    must(root.push_back("last"));
    lines[4999] += "more";
    lines[4998].clear();
    lines[4997] = std::string(3000, 'x');
    lines[3] = std::string(3000, 'y');
    lines.erase(lines.begin() + 4500, lines.begin() + 4600);
    lines.emplace_back("last");
    EXPECT_TRUE(must(book_in(files, {.read_only = true})) == lines);
    must(book.close());
    // Beside the strings, there are the root, its vector and the types.
    EXPECT_EQ(must(Store::open(files, k_path))->ids().size(), lines.size() + 3);
  }
}

TEST(DocumentBulk, SurvivesEveryCrashAndFailingCall) {
  std::vector<Lines> states{{"first"}, lines_of('a'), lines_of('a')};
  states[2].back() = "changed";
  io::SimulatedFileSystem start({nullptr, false});
  must(must(Book::create(start, k_path, states[0])).close());
  // After a full disk, the writer continues.
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    auto book = Book::open(files, k_path, options_for());
    for (std::size_t i = 1; book && i < states.size(); ++i) {
      if (book->root().set(states[i])) {
        promises.acknowledge(i);
      }
    }
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto found = book_in(files);
    if (!found) {
      return found.error().text();
    }
    const auto owed = std::span(states).subspan(claim.owed());
    return std::ranges::contains(owed, *found) ? "" : "a change is lost";
  };
  io::CrashOptions options;
  options.max_candidates = small_run() ? 12 : 200;
  const auto crashes = varve::test::every_crash(start.image(), run, check, options);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  const auto calls = varve::test::every_call(start.image(), run, check, {.crash_candidates = 0});
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "a large first save", crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "a large first save", calls));
}

}  // namespace
}  // namespace varve::kladde::test::bulk
