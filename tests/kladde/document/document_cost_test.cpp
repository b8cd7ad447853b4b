// SPDX-License-Identifier: MIT OR Apache-2.0
// What commits, opening and refresh() read and write, and that a reader keeps up correctly.
#include <random>

#include "tests/kladde/counting.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test {
namespace {

using Users = std::map<std::string, std::string>;
using UserFile = Document<Users>;

Users users_of(unsigned count) {
  Users users;
  for (unsigned i = 0; i < count; ++i) {
    users["user" + std::to_string(i)] = std::string(20 + i % 81, 'a');
  }
  return users;
}

class DocumentCost : public ::testing::Test {
 protected:
  UserFile reader(const std::string& path = k_path) {
    auto opened = must(UserFile::open(counted_, path, {.read_only = true}));
    counted_.take();
    return opened;
  }
  // The most bytes that one commit of 50 overwrites reads and writes.
  std::uint64_t worst_commit(unsigned count) {
    const std::string path = "/" + std::to_string(count);
    Users model = users_of(count);
    auto document = must(UserFile::create(counted_, path, model, {.journal_budget_pages = 8}));
    std::uint64_t worst = 0;
    for (unsigned done = 0; done < 3 * count;) {
      counted_.take();
      must(document.transact([&] {
        for (int i = 0; i < 50; ++i, ++done) {
          const std::string key = "user" + std::to_string(random_() % count);
          must(document.root().put(
              key, model[key] = std::to_string(done).append(15 + random_() % 81, 'b')));
        }
        return Result<void>();
      }));
      const auto counts = counted_.take();
      worst = std::max(worst, counts.read_bytes + counts.written_bytes);
    }
    must(document.close());
    const std::uint64_t file_bytes = must(files_.identity_of(path)).size_bytes;
    EXPECT_LT(file_bytes, 4 * 68 * count);
    EXPECT_TRUE(must(must(UserFile::open(counted_, path)).root().get()) == model);
    return worst;
  }
  std::mt19937 random_{7};
  io::SimulatedFileSystem files_{{nullptr, false}};
  CountingFiles counted_{files_};
};

TEST_F(DocumentCost, TheJournalBoundsTheWorstCommitAtAnySize) {
  constexpr std::uint64_t k_journal_bytes = 8 * k_page_bytes;
  for (const unsigned count : {8000U, 64'000U}) {
    EXPECT_LT(worst_commit(count), 24 * k_journal_bytes) << count;
  }
}

TEST_F(DocumentCost, ScatteredWritesFlushAfterTheSameNumberOfPagesAtAnySize) {
  for (const std::size_t pages : {4200U, 8400U}) {
    io::SimulatedFileSystem files({nullptr, false});
    auto document = must(Document<std::string>::create(
        files, k_path, std::string(pages * k_page_bytes, '.'), {.journal_budget_pages = 512}));
    const std::uint64_t epoch = must(document.status()).epoch;
    std::size_t commits = 0;
    for (; commits < pages && must(document.status()).epoch == epoch; ++commits) {
      must(document.root().replace(commits * 11 % pages * k_page_bytes, 1, "x"));
    }
    EXPECT_EQ(commits, 4097U) << pages;
  }
}

TEST_F(DocumentCost, OneCommitReadsThePagesOfDenseWritesAndTheNextWritesThem) {
  for (const std::size_t count : {5000U, 20'000U}) {
    const std::string path = "/" + std::to_string(count);
    std::vector<std::uint64_t> model(count);
    auto document = must(Document<std::vector<std::uint64_t>>::create(
        counted_, path, model, {.journal_budget_pages = 32}));
    const std::uint64_t bytes = count * sizeof(std::uint64_t);
    must(document.root().at(0).set(model[0] = 1));
    must(document.flush());  // empties the cache of pages
    unsigned flushes = 0;
    CountingFiles::FileTraffic before;
    for (std::uint64_t commit = 0; commit < 200; ++commit) {
      counted_.take();
      must(document.transact([&] {
        for (int i = 0; i < 50; ++i) {
          const std::size_t index = random_() % count;
          must(document.root().at(index).set(model[index] = commit));
        }
        return Result<void>();
      }));
      const auto now = counted_.take();
      if (now.written_bytes >= bytes) {
        ++flushes;
        EXPECT_GE(before.read_bytes, bytes);
        EXPECT_LT(now.read_bytes, bytes / 4);
        EXPECT_LT(now.written_bytes, bytes + 5 * k_page_bytes);
      }
      before = now;
    }
    EXPECT_EQ(flushes, 2U);
    must(document.close());
    EXPECT_TRUE(must(must(decltype(document)::open(files_, path)).root().get()) == model);
  }
}

TEST_F(DocumentCost, TheCommitBeforeAFlushOfManyOverwritesReadsForIt) {
  constexpr unsigned k_users = 9000;
  Users model = users_of(k_users);
  auto document = must(UserFile::create(counted_, k_path, model, {.journal_budget_pages = 512}));
  std::uint64_t read_ahead_bytes = 0;
  std::uint64_t read_later_bytes = 0;
  for (unsigned round = 0; round < 9; ++round) {
    counted_.take();
    must(document.transact([&] {
      for (unsigned i = 0; i < k_users; ++i) {
        const std::string key = "user" + std::to_string(random_() % k_users);
        must(document.root().put(key, model[key] = std::to_string(i).append(random_() % 99, 'b')));
      }
      return Result<void>();
    }));
    read_ahead_bytes += counted_.take().read_bytes;
    // What was chosen for the flush must outlast a sync, and must not outlast a compaction.
    must(round % 4 == 3 ? document.compact() : document.sync());
    counted_.take();
    must(document.root().put("user0", model["user0"] = std::to_string(round)));
    read_later_bytes += counted_.take().read_bytes;
    ASSERT_TRUE(must(reader().root().get()) == model) << round;
  }
  EXPECT_GT(read_ahead_bytes, 4 * read_later_bytes);
}

TEST_F(DocumentCost, ADrainedFileShrinksOverSeveralCommits) {
  Users model;
  for (int i = 0; i < 10'000; ++i) {
    model[std::to_string(i)] = std::string(800, 'x');
  }
  auto document = must(UserFile::create(counted_, k_path, model, {.journal_budget_pages = 8}));
  std::uint64_t worst = 0;
  for (int i = 0; i < 8500; ++i) {
    counted_.take();
    must(document.root().erase(std::to_string(i * 7 % 10'000)));
    worst = std::max(worst, counted_.take().written_bytes);
  }
  EXPECT_LT(worst, 700'000U);
  EXPECT_LT(must(files_.identity_of(k_path)).size_bytes, 3'000'000U);
}

TEST_F(DocumentCost, ALargeValueIsJournaledAsItWasWhenItWasPut) {
  auto document = must(UserFile::create(files_, k_path));
  const auto map = document.root();
  must(document.transact([&] {
    for (const char* key : {"edited", "erased", "replaced", "undone"}) {
      must(map.put(key, std::string(key).append(9000, '.')));
    }
    must(map.at("edited").replace(2, 3, "-"));
    must(map.erase("erased"));
    must(map.put("replaced", std::string(2000, 'r')));
    EXPECT_FALSE(document.transact([&] {
      must(map.at("undone").replace(1, 5, ""));
      must(map.put("undone", std::string(3000, 'u')));
      return map.at("missing").set("");
    }));
    return map.put("last", std::string(5000, 'l'));
  }));
  EXPECT_TRUE(must(reader().root().get()) == must(map.get()));
}

TEST_F(DocumentCost, ARefreshReadsOnlyWhatIsNew) {
  auto writer = must(UserFile::create(files_, k_path, users_of(5000)));
  auto follower = reader();
  for (const bool flush : {false, true, false}) {
    EXPECT_FALSE(must(follower.refresh()));
    const auto idle = counted_.take();
    EXPECT_LE(idle.reads, 3U);
    EXPECT_LE(idle.read_bytes, 4 * k_page_bytes);
    const std::string news = std::to_string(random_());
    must(writer.root().put("user7", news));
    must(flush ? writer.flush() : writer.sync());
    EXPECT_TRUE(must(follower.refresh()));
    EXPECT_LE(counted_.take().read_bytes, 5 * k_page_bytes);
    EXPECT_EQ(must(follower.root().find("user7")), news);
  }
  EXPECT_FALSE(must(writer.refresh()));
  EXPECT_FALSE(follower.root().for_each([&](auto, auto) { return follower.refresh(); }));
}

TEST_F(DocumentCost, ARefreshKeepsTheIndexRightAcrossTwoFlushesOfASyncingWriter) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "users").string();
  CountingFiles counted(io::posix_file_system());
  auto writer = must(UserFile::create(path, users_of(300), {.defer_sync = true}));
  auto follower = must(UserFile::open(counted, path, {.read_only = true}));
  must(follower.refresh());
  counted.take();
  const auto key = [&] { return "user" + std::to_string(random_() % 400); };
  for (int round = 0; round < 20; ++round) {
    for (int i = 1; i < 60; ++i) {
      must(writer.root().put(key(), std::string(random_() % 300, 'v')));
      must(writer.root().erase(key()));
      (void)writer.root().rename(key(), key());
      if (i % 20 == 0 && round % 4 == 0) {
        must(writer.flush());
        must(writer.sync());
      }
    }
    ASSERT_TRUE(must(follower.refresh()));
    ASSERT_EQ(counted.take().opens, 0U) << round;
    ASSERT_EQ(must(follower.root().size()), must(writer.root().size()));
    for (const auto& [name, unused] : users_of(400)) {
      ASSERT_EQ(must(follower.root().find(name)), must(writer.root().find(name)));
    }
  }
}

TEST_F(DocumentCost, ARefreshLoadsAgainAfterManyFlushesAPurgeOrARestore) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "users").string();
  io::FileSystem& files = io::posix_file_system();
  auto writer = must(UserFile::create(files, path));
  auto follower = must(UserFile::open(files, path, {.read_only = true}));
  const auto map = follower.root();
  for (const char* value : {"1", "2", "3", "4"}) {
    must(writer.root().put("a", value));
    must(writer.flush());
  }
  EXPECT_TRUE(must(follower.refresh()));
  const auto entry = map.at("a");
  EXPECT_EQ(must(entry.get()), "4");
  must(writer.purge());
  must(writer.root().put("a", "5"));
  std::filesystem::copy_file(path, path + ".copy");
  must(writer.root().put("a", "6"));
  EXPECT_TRUE(must(follower.refresh()));
  EXPECT_EQ(must(map.find("a")), "6");
  EXPECT_FALSE(entry.get());
  std::filesystem::copy_file(path + ".copy", path,
                             std::filesystem::copy_options::overwrite_existing);
  EXPECT_TRUE(must(follower.refresh()));
  EXPECT_EQ(must(map.find("a")), "5");
}

TEST_F(DocumentCost, ARefreshRefusesALaterVersionOfTheSameLayout) {
  const varve::test::ScratchDirectory directory;
  const std::string path = (directory.path() / "price").string();
  io::FileSystem& files = io::posix_file_system();
  const Migrations<int> euros;
  must(Document<int>::open_evolving(files, path, euros, 5));
  std::array followers{
      must(Document<int>::open_evolving(files, path, euros, 0, {.read_only = true})),
      must(Document<int>::open(files, path, {.read_only = true}))};
  auto writer = must(Document<int>::open_evolving(
      files, path, euros.then<int>([](int old) { return old * 100; })));
  for (Document<int>& follower : followers) {
    for (int i = 0; i < 2; ++i) {
      EXPECT_EQ(follower.refresh().error().reason, "unknown-version");
    }
    EXPECT_EQ(must(follower.root().get()), 5);
  }
  auto of_cents = must(Document<int>::open(path, {.read_only = true}, 2));
  must(writer.root().set(501));
  must(writer.purge());
  EXPECT_TRUE(must(of_cents.refresh()));
  EXPECT_EQ(must(of_cents.root().get()), 501);
}

TEST_F(DocumentCost, ARefreshAgreesWithOpeningWhateverTheRecords) {
  using Lists = std::map<std::string, std::vector<std::string>>;
  const Lists first{{"a", {"x", "", "y"}}, {"b", {"z"}}, {"c", {}}};
  unsigned accepted = 0;
  for (int round = 0; round < 1500; ++round) {
    io::SimulatedFileSystem files({nullptr, false});
    must(Document<Lists>::create(files, k_path, first));
    auto follower = must(Document<Lists>::open(files, k_path, {.read_only = true}));
    must(follower.root().size());
    const auto below = [&](unsigned bound) {
      return static_cast<std::uint32_t>(random_() % bound);
    };
    Transaction change;
    for (unsigned i = below(3); i < 3; ++i) {
      base::Bytes bytes(std::array{1U, 4U, 9U}[below(3)]);
      bytes[0] = static_cast<std::byte>(below(3) == 0 ? 0 : below(13));
      const Id id = 1 + below(12);
      const std::uint32_t at = below(4) * static_cast<std::uint32_t>(bytes.size());
      switch (below(5)) {
        case 0:
          change.free(id);
          break;
        case 1:
          change.resize(id, at);
          break;
        case 2:
          change.splice(id, at, below(2) * 4, bytes);
          break;
        default:
          change.write(id, at, bytes);
      }
    }
    must(must(Store::open(files, k_path))->commit(change));
    auto opened = Document<Lists>::open(files, k_path, {.read_only = true});
    ASSERT_EQ(follower.refresh().has_value(), opened.has_value()) << round;
    const Lists expected = opened ? must(opened->root().get()) : first;
    ASSERT_EQ(must(follower.root().get()), expected) << round;
    for (const auto& entry : expected) {
      ASSERT_TRUE(must(follower.root().contains(entry.first))) << round;
    }
    accepted += opened ? 1 : 0;
  }
  EXPECT_GT(accepted, 200U);
  EXPECT_LT(accepted, 1300U);
}

}  // namespace
}  // namespace varve::kladde::test
