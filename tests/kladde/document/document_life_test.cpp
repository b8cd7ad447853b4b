// SPDX-License-Identifier: MIT OR Apache-2.0
// A document over its life: iteration, rollbacks, limits, migration, purging, and readers beside a
// writer.
#include <atomic>
#include <limits>
#include <random>
#include <thread>

#include "base/text_coding.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/write/store_core.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test {
namespace {

using Words = std::map<std::string, std::string>;
using Counts = std::map<std::uint32_t, std::uint64_t>;

std::unexpected<Error> rejected() { return fail(ErrorCode::invalid_argument, "rule", "rejected"); }

template <class T>
Result<T> snapshot_of(io::FileSystem& files, const std::string& path = k_path) {
  VARVE_ASSIGN(auto document, Document<T>::open(files, path, {.read_only = true}));
  return document.root().get();
}

Words numbered_words(int count) {
  Words words;
  for (int i = 0; i < count; ++i) {
    words["key" + std::to_string(i)] = std::string(i % 7 == 0 ? 300 : 5, 'v') + std::to_string(i);
  }
  return words;
}

class DocumentLife : public ::testing::Test {
 protected:
  bool file_contains(std::string_view text) {
    const base::Bytes bytes = files_.get(k_path).value();
    return base::as_text(bytes).contains(text);
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentLife, AMapIsVisitedOnceWhileItsEntriesAreErased) {
  const Words words = numbered_words(50);
  auto document = must(Document<Words>::create(files_, k_path, words));
  const auto map = document.root();
  must(map.erase("key3"));
  Words seen;
  must(map.for_each([&](std::string_view key, std::string_view value) -> Result<void> {
    VARVE_TRY(map.erase(std::string(key)));
    VARVE_TRY(map.erase("key9"));          // the last one
    VARVE_TRY(map.put("1234", "12345x"));  // would reuse the memory of the views
    VARVE_TRY(map.erase("1234"));
    EXPECT_TRUE(seen.emplace(key, value).second);
    return {};
  }));
  Words expected = words;
  expected.erase("key3");
  expected.erase("key9");
  EXPECT_EQ(seen, expected);
  EXPECT_EQ(must(map.size()), 0U);
}

template <class V>
void erase_while_visiting(io::FileSystem& files, const std::string& path) {
  auto document = must(Document<V>::create(files, path, V{0, 1, 2, 300, 4, 5, 6, 7}));
  const auto vector = document.root();
  std::vector<int> seen;
  must(vector.for_each([&](std::size_t index, int value) -> Result<void> {
    seen.push_back(value);
    EXPECT_EQ(must(vector.at(index).get()), value);
    EXPECT_FALSE(document.transact([&]() -> Result<void> {
      VARVE_TRY(vector.erase(0));
      return rejected();
    }));
    return value == 1   ? vector.erase(index)
           : value == 2 ? vector.insert(0, 99)
           : value == 4 ? vector.erase(index - 1, 3)
                        : Result<void>();
  }));
  EXPECT_EQ(seen, (std::vector{0, 1, 2, 300, 4, 6, 7}));
  EXPECT_TRUE(must(vector.get()) == (V{99, 0, 2, 6, 7}));
}

TEST_F(DocumentLife, AVectorIsVisitedOnceAcrossErasesInsertsAndRollbacks) {
  erase_while_visiting<std::vector<int>>(files_, "/slotted");
  erase_while_visiting<PackedVector<int>>(files_, "/packed");
  erase_while_visiting<SmallVector<int>>(files_, "/small");
}

TEST_F(DocumentLife, AVisitorStopsFailsOrGetsReferences) {
  using Lists = std::map<std::uint8_t, std::vector<double>>;
  auto document = must(Document<Lists>::create(files_, k_path, {{1, {}}, {2, {0.5}}}));
  int visits = 0;
  must(document.root().for_each([&](std::uint8_t, const auto&) { return ++visits < 1; }));
  EXPECT_EQ(visits, 1);
  must(document.root().for_each([](auto key, const auto& list) { return list.push_back(key); }));
  EXPECT_EQ(must(document.root().get()), (Lists{{1, {1}}, {2, {0.5, 2}}}));
  EXPECT_EQ(document.root().for_each([&](auto, auto) { return document.purge(); }).error().reason,
            "transaction");
}

TEST_F(DocumentLife, ByteStringsAreKeysAndValues) {
  using Blobs = std::map<Bytes, std::vector<std::uint8_t>>;
  const Blobs expected{{{}, {1}}, {hex("ff 00 fe"), {0xC0, 0}}};
  auto document = must(Document<Blobs>::create(files_, k_path));
  for (const auto& [key, value] : expected) {
    must(document.root().put(key, value));
  }
  EXPECT_EQ(must(document.root().find(hex("ff 00 fe"))), expected.at(hex("ff 00 fe")));
  EXPECT_FALSE(must(document.root().contains(hex("ff 00"))));
  Blobs seen;
  must(document.root().for_each([&](std::span<const std::byte> key, auto value) {
    seen[{key.begin(), key.end()}].assign(value.begin(), value.end());
  }));
  EXPECT_EQ(seen, expected);
  EXPECT_EQ(must(snapshot_of<Blobs>(files_)), expected);
}

TEST_F(DocumentLife, ARollbackKeepsTheIndexAndLeavesItRight) {
  auto heap = [&] {
    must(must(Document<Words>::create(files_, k_path, numbered_words(40))).close());
    return must(detail::open_heap(files_, k_path, Document<Words>::types(), {}));
  }();
  const Ref<Words> map(detail::root_of(*heap));
  const auto index = [&] {
    return heap->find(base::u32le(heap->bytes(heap->root()).data()))->index.get();
  };
  must(map.erase("key5"));
  const void* const built = index();
  ASSERT_NE(built, nullptr);
  for (int round = 0; round < 3; ++round) {
    {
      const detail::Scope rolled_back(*heap);
      must(map.put("reuses", "a slot"));
      must(map.put("appends", "one"));
      must(map.put("key1", "overwrites"));
      must(map.erase("key2"));
      must(map.set({}));
    }
    ASSERT_EQ(index(), built);
  }
  for (const auto& [key, value] : numbered_words(40)) {
    EXPECT_EQ(must(map.find(key)), key == "key5" ? std::nullopt : std::optional(value));
  }
  EXPECT_FALSE(must(map.contains("reuses")) || must(map.contains("appends")));
  EXPECT_EQ(must(map.size()), 39U);
}

TEST_F(DocumentLife, OverwritesDoNotFragmentAMap) {
  Counts model;
  for (std::uint32_t key = 0; key < 4000; ++key) {
    model[key] = 0;
  }
  auto document =
      must(Document<Counts>::create(files_, k_path, model, {.journal_budget_pages = 8}));
  std::mt19937 random(3);
  for (int round = 0; round < 20; ++round) {
    must(document.transact([&]() -> Result<void> {
      for (int i = 0; i < 1000; ++i) {
        const auto key = static_cast<std::uint32_t>(random() % model.size());
        VARVE_TRY(document.root().put(key, model[key] = random()));
      }
      return {};
    }));
  }
  must(document.close());
  EXPECT_EQ(must(snapshot_of<Counts>(files_)), model);
  EXPECT_LT(must(open_strictly(files_, k_path)).world.tree.statements.size(), 200U);
}

// Enough writes to one allocation that they are sorted into its rope at once.
TEST_F(DocumentLife, ManyOverlappingWritesApplyInOrder) {
  must(Store::create(files_, k_path));
  const auto store = must(Store::open(files_, k_path));
  std::mt19937 random(5);
  std::string model;
  for (std::size_t round = 1; round <= 6; ++round) {
    Transaction transaction;
    for (int i = 0; i < 600; ++i) {
      const bool aligned = random() % 4 != 0;
      const std::size_t offset = random() % (round * 4000) / (aligned ? 8 : 1) * (aligned ? 8 : 1);
      const std::string bytes(aligned ? 8 : random() % 20, static_cast<char>('a' + random() % 26));
      transaction.write(1, static_cast<std::uint32_t>(offset), base::as_bytes(bytes));
      model.resize(std::max(model.size(), offset + bytes.size()));
      model.replace(offset, bytes.size(), bytes);
    }
    must(store->commit(transaction));
    must(round % 2 == 0 ? store->flush() : Result<void>());
    base::Bytes found(store->size(1));
    must(store->read(1, 0, found));
    ASSERT_EQ(base::as_text(found), model) << round;
  }
}

TEST_F(DocumentLife, AWriteThatOpeningWouldRefuseIsRefused) {
  const StoreOptions options{.max_memory_bytes = 128 << 10};
  EXPECT_EQ(Document<Words>::create(files_, k_path, numbered_words(600), options).error().code,
            ErrorCode::limit);
  EXPECT_TRUE(files_.paths().empty());
  std::size_t puts = 0;
  {
    auto document = must(Document<Words>::create(files_, k_path, {}, options));
    Result<void> put;
    while ((put = document.root().put(std::to_string(puts), "value"))) {
      ++puts;
    }
    EXPECT_EQ(put.error().code, ErrorCode::limit);
    must(document.root().erase("0"));
    must(document.root().put("0", "again"));
    for (int i = 0; i < 1500; ++i) {  // more pieces than one replay may make
      must(document.root().put(std::to_string(i % 400), "other"));
    }
  }
  EXPECT_GT(puts, 400U);
  EXPECT_EQ(must(must(Document<Words>::open(files_, k_path, options)).root().size()), puts);
}

TEST_F(DocumentLife, AStoreRefusesATableOrATransactionThatItCouldNotOpen) {
  const StoreOptions options{.max_memory_bytes = 64 << 10};
  must(Store::create(files_, k_path));
  auto store = must(Store::open(files_, k_path, options));
  Transaction transaction;
  transaction.write(1, 0, base::Bytes(65 << 10));
  EXPECT_EQ(store->commit(transaction).error().code, ErrorCode::limit);
  Id id = 1;
  for (; id < 4000; id += 100) {
    transaction.clear();
    for (Id i = id; i < id + 100; ++i) {
      transaction.write(i, 0, base::as_bytes("x"));
    }
    if (!store->commit(transaction)) {
      break;
    }
  }
  ASSERT_GT(id, 1000U);
  store.reset();
  must(must(Store::open(files_, k_path, options))->close());
  EXPECT_EQ(must(Store::open(files_, k_path, options))->ids().size(), id - 1);
}

TEST_F(DocumentLife, AClosedFileSaysSo) {
  auto document = must(Document<Words>::create(files_, k_path));
  must(document.close());
  must(document.close());
  for (const auto& call : {document.root().put("a", "b"), document.sync(), document.purge()}) {
    EXPECT_EQ(call.error().reason, "closed");
  }
}

TEST_F(DocumentLife, JsonKeepsInfinitiesAndNaN) {
  using Limits = std::numeric_limits<float>;
  must(Document<std::vector<float>>::create(
      files_, k_path, {Limits::infinity(), -Limits::infinity(), Limits::quiet_NaN(), 1.5}));
  FindingList findings;
  const auto got = must(must(format().open(files_, k_path, {}))->get("/", {}, findings));
  EXPECT_EQ(got.document.find("resolved")->text(),
            R"([{"$float":"inf"},{"$float":"-inf"},{"$float":"nan"},1.5])");
}

TEST_F(DocumentLife, APurgeLeavesNoErasedByteAndTheDocumentContinues) {
  using Nested = std::map<std::string, Counts>;
  constexpr std::uint32_t k_key = 0x59454B21;               // "!KEY"
  constexpr std::uint64_t k_value = 0x2121'4555'4C41'5621;  // "!VALUE!!"
  auto document = must(Document<Nested>::create(
      files_, k_path, {{"secret", {}}, {"a", {{1, 2}, {k_key, k_value}}}}));
  const auto root = document.root();
  must(root.erase("secret"));
  must(root.at("a").erase(k_key));
  must(document.compact());
  ASSERT_TRUE(file_contains("!KEY!VALUE!!"));
  files_.set_fault(
      io::Fault{0, io::FaultKind::no_space, true, io::mask_of(io::CallKind::allocate)});
  EXPECT_EQ(document.purge().error().system_errno, ENOSPC);
  files_.set_fault(std::nullopt);
  must(root.at("a").put(3, 4));
  must(root.at("a").put(k_key, k_value));
  must(root.at("a").erase(k_key));
  must(document.purge());
  EXPECT_FALSE(file_contains("secret") || file_contains("!KEY") || file_contains("VALUE"));
  must(root.at("a").put(5, 6));
  must(root.put("b", {{7, 8}}));
  EXPECT_EQ(must(snapshot_of<Nested>(files_)),
            (Nested{{"a", {{1, 2}, {3, 4}, {5, 6}}}, {"b", {{7, 8}}}}));
  EXPECT_EQ(files_.paths().size(), 1U);
}

struct Account {
  std::string name;
  Words tags;
  VARVE_KLADDE_STRUCT(Account, name, tags)
  bool operator==(const Account&) const = default;
};

struct RatedAccount {
  std::string name;
  Words tags;
  std::uint32_t rating = 0;
  VARVE_KLADDE_STRUCT(RatedAccount, name, tags, rating)
  bool operator==(const RatedAccount&) const = default;
};

RatedAccount rated(Account old) { return {std::move(old.name), std::move(old.tags), 5}; }

template <class Step = decltype(&rated)>
Result<Document<RatedAccount>> open_rated(io::FileSystem& files, Step step = rated,
                                          const std::string& path = k_path) {
  return Document<RatedAccount>::open_evolving(files, path,
                                               Migrations<Account>().then<RatedAccount>(step));
}

Result<RatedAccount> snapshot_of_rated(io::FileSystem& files) {
  VARVE_ASSIGN(auto document, Document<RatedAccount>::open(files, k_path, {.read_only = true}, 2));
  return document.root().get();
}

TEST_F(DocumentLife, AMigrationRunsOnceAndKeepsWhatIsNotPartOfTheValue) {
  Account account{"ada", numbered_words(20)};
  auto created = must(Document<Account>::create(files_, k_path, account));
  must(created.root().field(&Account::name).set(""));  // frees allocation 1
  must(created.root().field(&Account::name).set(account.name = "in another allocation"));
  must(created.close());
  Transaction foreign;
  foreign.write(1, 0, base::as_bytes("foreign"));
  foreign.write(4'000'000'000, 0, base::as_bytes("far"));
  must(must(Store::open(files_, k_path))->commit(foreign));
  const auto refuse = [](const Account&) -> Result<RatedAccount> { return rejected(); };
  EXPECT_EQ(open_rated(files_, refuse).error().reason, "rule");
  EXPECT_EQ(must(snapshot_of<Account>(files_)), account);
  EXPECT_EQ(must(must(open_rated(files_)).root().get()), rated(account));
  must(open_rated(files_, refuse));
  EXPECT_EQ(must(open_strictly(files_, k_path)).recovered.at(1), "foreign");
  EXPECT_EQ(must(open_strictly(files_, k_path)).recovered.at(4'000'000'000), "far");
  const auto to_words = Migrations<Account>().then<Words>([](Account old) { return old.tags; });
  EXPECT_EQ(Document<Words>::open_evolving(files_, k_path, to_words).error().reason,
            "schema-mismatch");
}

// Written by the second release, which was stopped with an erase in its journal. The rest is zeros.
TEST_F(DocumentLife, AFileOfAnEarlierReleaseIsVisitedMigratedAndPurged) {
  const std::pair<std::size_t, const char*> runs[] = {
      {0,
       "i0tMQURERQ0KGgoMAAAAAAUAAAAGAAAAAAAAAMrRbLQciTdxUNzKsPjFIRAEAAAAAQIAAAAAAAAArgAAAQcAYWRh"
       "AQoAc2VjcmV0AQoAZXJhc2VkASgAAQIAAAADAAAAAQcAAAAIAAAAAQkAAAAKAAAAAQsAAAAMAAAAAQwAAQAAAAQA"
       "AAABQAAJgAdBY2NvdW50AgRuYW1lAQR0YWdzBYQEC4UChgOECAqABFNsb3QDBGxpdmUGA2tleQEFdmFsdWUBhQcB"
       "CABrZXkwAQYAdjABCABrZXkxAQYAdjEBCABrZXkyAQYAdjIBRbPT"},
      {4096,
       "i0tMQURERQ0KGgoMAAAAAAUAAAAGAAAAAAAAAMrRbLQciTdxUNzKsPjFIRADAAAAAQEAAAAAAAAAbwAAAQcAYWRh"
       "AQoAc2VjcmV0AQoAZXJhc2VkAQ0AAQIAAAADAAAAAQwAAQAAAAQAAAABQAAJgAdBY2NvdW50AgRuYW1lAQR0YWdz"
       "BYQEC4UChgOECAqABFNsb3QDBGxpdmUGA2tleQEFdmFsdWUBhQeYoCN9"},
      {8192,
       "dAMBAANhZGEDAgAGc2VjcmV0AwMABmVyYXNlZAMEAAkBAgAAAAMAAAADBQAIAQAAAAQAAAADBgA8CYAHQWNjb3Vu"
       "dAIEbmFtZQEEdGFncwWEBAuFAoYDhAgKgARTbG90AwRsaXZlBgNrZXkBBXZhbHVlAYUHUp0wJQ=="},
      {12288,
       "GwMHAARrZXkwAwgAAnYwAwQJCQEHAAAACAAAAPlCKBQbAwkABGtleTEDCgACdjEDBBIJAQkAAAAKAAAA6d7H+BsD"
       "CwAEa2V5MgMMAAJ2MgMEGwkBCwAAAAwAAAA6c0aW"},
      {16384, "CQEDAQIDBAABAKifVOk="},
  };
  base::Bytes bytes(20480);
  for (const auto& [offset, text] : runs) {
    std::ranges::copy(base::from_base64(text).value(), bytes.data() + offset);
  }
  must(files_.put(k_path, bytes));
  ASSERT_TRUE(file_contains("secret"));
  auto document = must(open_rated(files_));
  Words seen;
  must(document.root()
           .field(&RatedAccount::tags)
           .for_each(
               [&](std::string_view key, std::string_view value) { seen.emplace(key, value); }));
  EXPECT_EQ(seen, (Words{{"key0", "v0"}, {"key1", "v1"}, {"key2", "v2"}}));
  must(document.purge());
  EXPECT_FALSE(file_contains("secret"));
  EXPECT_EQ(must(snapshot_of_rated(files_)), (RatedAccount{"ada", seen, 5}));
}

TEST(DocumentMigration, ItsFunctionMayChangeTheWorkingDirectory) {
  const varve::test::ScratchDirectory directory;
  const auto before = std::filesystem::current_path();
  std::filesystem::current_path(directory.path());
  io::FileSystem& files = io::posix_file_system();
  EXPECT_TRUE(Document<Account>::create(files, "account", {"ada", {}}));
  const auto leaving = [&](Account old) {
    std::filesystem::current_path(before);
    return rated(std::move(old));
  };
  EXPECT_TRUE(open_rated(files, leaving, "account"));
  std::filesystem::current_path(before);
}

TEST_F(DocumentLife, AMigrationAndAPurgeSurviveEveryCrashAndFailingCall) {
  const Account account{"ada", numbered_words(3)};
  io::SimulatedFileSystem before;
  must(must(Document<Account>::create(before, k_path, account)).close());
  before.settle();
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    if (auto document = open_rated(files)) {
      promises.acknowledge(1);
      const auto rating = document->root().field(&RatedAccount::rating);
      if (rating.set(6) && document->purge()) {
        promises.acknowledge(2);
      }
    }
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    if (claim.owed() > 0 && !snapshot_of_rated(files)) {
      return "the acknowledged migration is gone";
    }
    auto document = open_rated(files);
    if (!document) {
      return document.error().text();
    }
    const RatedAccount found = must(document->root().get());
    const bool rating_fits = found.rating == 6 || (found.rating == 5 && claim.owed() < 2);
    must(document->purge());
    return found.tags == account.tags && rating_fits && files.paths().size() == 1
               ? ""
               : "another value, or a leftover file";
  };
  io::CrashOptions options;
  options.max_candidates = small_run() ? 3 : 30;
  const auto crashes = varve::test::every_crash(before.image(), run, check, options);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 20U);
  varve::test::CallOptions call_options;
  call_options.crash_candidates = small_run() ? 0 : 1;
  const auto calls = varve::test::every_call(before.image(), run, check, call_options);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "a step and a purge", crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "a step and a purge", calls));
}

TEST(DocumentReaders, APinnedSnapshotKeepsItsPagesAndReleasesThem) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "store").string();
  io::FileSystem& files = io::posix_file_system();
  must(Store::create(files, path));
  const auto writer = must(Store::open(files, path));
  const auto overwrite = [&](char fill, int times) {
    for (int i = 0; i < times; ++i) {
      Transaction transaction;
      transaction.write(1, 0, base::as_bytes(std::string(40'000, fill)));
      must(writer->commit(transaction));
      must(writer->flush());
      must(writer->sync());
    }
  };
  overwrite('a', 1);
  const auto reader = must(StoreCore::open(files, path, {.read_only = true}, {16, true}));
  overwrite('b', 6);
  base::Bytes bytes(40'000);
  must(reader->read(1, 0, bytes));
  EXPECT_EQ(base::as_text(bytes), std::string(40'000, 'a'));
  const std::uint64_t pinned_pages = writer->status().pages;
  StoreCore::of(*reader).unpin();
  overwrite('c', 4);
  EXPECT_LT(writer->status().pages, pinned_pages / 2);
}

TEST(DocumentReaders, OpenWhileAWriterFlushesAllTheTime) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "map").string();
  io::FileSystem& files = io::posix_file_system();
  auto document = must(Document<Words>::create(files, path, numbered_words(3000)));
  std::atomic<int> committed = 0;
  must(document.root().put("count", "0"));
  const std::jthread writer([&](const std::stop_token& stop) {
    for (int count = 1; !stop.stop_requested(); ++count) {
      must(document.root().put("key" + std::to_string(count * 7 % 3000), std::string(200, 'w')));
      must(document.root().put("count", std::to_string(count)));
      committed = count;
      must(document.flush());
      must(document.sync());
    }
  });
  for (int i = 0; i < 10; ++i) {
    const int at_least = committed;
    const Words seen = must(snapshot_of<Words>(files, path));
    EXPECT_EQ(seen.size(), 3001U);
    EXPECT_GE(std::stoi(seen.at("count")), at_least);
  }
}

}  // namespace
}  // namespace varve::kladde::test
