// SPDX-License-Identifier: MIT OR Apache-2.0
// Kladde: transactions beside SQLite and LMDB, recovery of a large journal and the check of pages
// beside the bare scan, opening and reading against the number of allocations; on the file system
// that holds TMPDIR (or /tmp).
#include "varve/kladde.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <filesystem>
#include <random>

#include "bench/harness.hpp"
#include "bench/kladde_limits.hpp"
#include "bench/kladde_peers.hpp"
#include "kladde/read/reader.hpp"
#include "varve/kladde_store.hpp"

namespace {

using namespace varve;
using bench::must;
using bench::Put;

constexpr std::uint32_t k_values = 10'000;
constexpr std::size_t k_value_bytes = 100;

std::unique_ptr<kladde::Store> open_store(const std::string& path,
                                          const kladde::StoreOptions& options = {}) {
  auto store = kladde::Store::open(io::posix_file_system(), path, options);
  must(store.has_value(), "open");
  return *std::move(store);
}

class Kladde {
 public:
  explicit Kladde(const std::string& path) {
    must(kladde::Store::create(io::posix_file_system(), path).has_value(), "create");
    store_ = open_store(path);
  }
  void commit(std::span<const Put> puts) {
    transaction_.clear();
    for (const Put& put : puts) {
      transaction_.write(put.id, 0, put.bytes);
    }
    must(store_->commit(transaction_).has_value(), "commit");
  }
  void flush() { must(store_->flush().has_value(), "flush"); }
  void sync() { must(store_->sync().has_value(), "sync"); }

 private:
  std::unique_ptr<kladde::Store> store_;
  kladde::Transaction transaction_;
};

// The bare limit: what a transaction's records take, appended.
class Bare {
 public:
  explicit Bare(const std::string& path)
      : file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {}
  ~Bare() { ::close(file_); }
  Bare(const Bare&) = delete;
  Bare& operator=(const Bare&) = delete;
  void commit(std::span<const Put> puts) {
    bytes_.resize(puts.size() * (k_value_bytes + 8));
    must(::pwrite(file_, bytes_.data(), bytes_.size(), end_) > 0, "pwrite");
    end_ = (end_ + static_cast<off_t>(bytes_.size())) % (64 << 20);
  }
  void sync() { must(::fdatasync(file_) == 0, "fdatasync"); }

 private:
  int file_;
  off_t end_ = 0;
  std::vector<std::byte> bytes_;
};

// Random values to be overwritten; the same for every contender.
class Work {
 public:
  Work() : bytes_(k_values * k_value_bytes) {
    std::mt19937_64 random(7);
    for (std::byte& b : bytes_) {
      b = static_cast<std::byte>(random());
    }
  }
  template <class Target>
  void fill(Target& target) const {
    std::vector<Put> puts;
    for (std::uint32_t i = 0; i < k_values; ++i) {
      puts.push_back({i + 1, value(i)});
    }
    target.commit(puts);
  }
  std::span<const Put> next(std::size_t count) {
    puts_.clear();
    for (std::size_t i = 0; i < count; ++i) {
      puts_.push_back({static_cast<std::uint32_t>(random_() % k_values) + 1,
                       value(static_cast<std::uint32_t>(random_() % k_values))});
    }
    return puts_;
  }

 private:
  std::span<const std::byte> value(std::uint32_t i) const {
    return std::span(bytes_).subspan(i * k_value_bytes, k_value_bytes);
  }
  std::vector<std::byte> bytes_;
  std::vector<Put> puts_;
  std::mt19937_64 random_{8};
};

void transactions(bench::Runner& runner, const std::string& directory) {
  Work work;
  Kladde ours(directory + "/ours");
  Bare bare(directory + "/bare");
  bench::Sqlite sqlite_off(directory + "/off.sqlite", "OFF");
  bench::Sqlite sqlite_full(directory + "/full.sqlite", "FULL");
  bench::Lmdb lmdb_fast(directory + "/fast.mdb", false);
  bench::Lmdb lmdb_sync(directory + "/sync.mdb", true);
  work.fill(ours);
  ours.flush();
  work.fill(sqlite_off);
  work.fill(sqlite_full);
  work.fill(lmdb_fast);
  work.fill(lmdb_sync);
  for (const std::size_t count : {1, 10, 100}) {
    const std::string of = "transactions of " + std::to_string(count) + " records of 100 bytes";
    runner.compare(
        {of + ", no flush", "transactions", 1},
        {{"pwrite", bench::k_limit, [&] { bare.commit(work.next(count)); }},
         {"kladde", bench::k_ours, [&] { ours.commit(work.next(count)); }},
         {"SQLite, synchronous=OFF", bench::k_peer, [&] { sqlite_off.commit(work.next(count)); }},
         {"LMDB, NOSYNC", bench::k_peer, [&] { lmdb_fast.commit(work.next(count)); }}});
    ours.flush();
    runner.compare(
        {of + ", durable", "transactions", 1},
        {{"pwrite + fdatasync", bench::k_limit,
          [&] {
            bare.commit(work.next(count));
            bare.sync();
          }},
         {"kladde, flush each", bench::k_ours,
          [&] {
            ours.commit(work.next(count));
            ours.flush();
          }},
         {"kladde, journal synced each", bench::k_ours,
          [&] {
            ours.commit(work.next(count));
            ours.sync();
          }},
         {"SQLite, synchronous=FULL", bench::k_peer, [&] { sqlite_full.commit(work.next(count)); }},
         {"LMDB", bench::k_peer, [&] { lmdb_sync.commit(work.next(count)); }}});
    ours.flush();
  }
}

// Loads the world and replays the journal in memory, as a read-only open does.
std::uint64_t replay(const std::string& path, unsigned threads = 1) {
  const auto file = io::posix_file_system().open_file(path, io::OpenMode::read);
  const kladde::Policy policy = kladde::Policy::strict(path);
  kladde::LoadRequest request;
  request.threads = threads;
  const auto world = kladde::load_world(**file, request, policy);
  must(world.has_value(), "load_world");
  kladde::State state((*world)->allocations);
  const auto journal = kladde::replay_journal(**file, **world, request, policy, state);
  must(journal.has_value(), "replay");
  return journal->transactions;
}

// A scan of ours beside the bare one, by one thread and by two.
void compare_scans(bench::Runner& runner, const bench::Measurement& what, const std::string& bare,
                   bench::BareScan& limit, const std::string& ours,
                   const std::function<void(unsigned)>& scan) {
  runner.compare(what, {{bare, bench::k_limit, [&] { limit.run(1); }},
                        {ours, bench::k_ours, [&] { scan(1); }},
                        {bare + ", 2 threads", bench::k_peer, [&] { limit.run(2); }},
                        {ours + ", 2 threads", bench::k_ours, [&] { scan(2); }}});
}

constexpr std::uint32_t k_journal_ids = 4096;
constexpr std::uint32_t k_journal_id_bytes = 65'536;

// A store whose journal of `journal_bytes` was never folded: writes of `record_bytes` each, 64 a
// transaction, over 4096 allocations of 64 KiB. Gives the places of the writes, in record sizes.
std::vector<std::uint32_t> make_journal(const std::string& path, std::uint64_t journal_bytes,
                                        std::uint32_t record_bytes) {
  must(kladde::Store::create(io::posix_file_system(), path).has_value(), "create");
  kladde::StoreOptions options;
  options.journal_budget_pages = UINT32_MAX;
  const auto store = open_store(path, options);
  const std::vector<std::byte> bytes(record_bytes, std::byte{0x5A});
  const std::uint32_t slots = k_journal_id_bytes / record_bytes;
  std::mt19937_64 random(9);
  std::vector<std::uint32_t> places;
  kladde::Transaction transaction;
  while (places.size() * record_bytes < journal_bytes) {
    transaction.clear();
    for (int i = 0; i < 64; ++i) {
      places.push_back(static_cast<std::uint32_t>(random() % (k_journal_ids * slots)));
      transaction.write(1 + places.back() / slots, places.back() % slots * record_bytes, bytes);
    }
    must(store->commit(transaction).has_value(), "commit");
  }
  return places;
}

void recovery(bench::Runner& runner, const std::string& directory) {
  for (const std::uint32_t record_bytes : {1024U, 16'384U}) {
    const std::string name =
        "recover a journal of 1 GiB, writes of " + std::to_string(record_bytes) + " bytes";
    if (!runner.wants(name)) {
      continue;
    }
    const std::string path = directory + "/journal";
    auto places = make_journal(path, std::uint64_t{1} << 30, record_bytes);
    const std::uint64_t made = places.size() / 64;
    const std::uint64_t size = std::filesystem::file_size(path);
    {
      bench::BareScan bare(path, size);
      bare.copy_to(record_bytes, std::move(places),
                   std::size_t{k_journal_ids} * k_journal_id_bytes);
      compare_scans(runner, {name, "bytes", size}, "pread + CRC-32C + copy into place", bare,
                    "walk and replay in memory", [&](unsigned threads) {
                      must(replay(path, threads) == made, "a whole replay");
                    });
    }
    // Opening to write folds the journal: once, since it changes the file.
    const auto begin = std::chrono::steady_clock::now();
    const auto store = open_store(path);
    runner.note("Store::open on it, which folds it into pages",
                std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count(),
                "seconds");
    std::filesystem::remove(path);
  }
}

// A store of `count` allocations that was closed.
void make_allocations(const std::string& path, std::uint32_t count, std::size_t bytes_each) {
  must(kladde::Store::create(io::posix_file_system(), path).has_value(), "create");
  const auto store = open_store(path);
  const std::vector<std::byte> bytes(bytes_each, std::byte{0x3C});
  kladde::Transaction transaction;
  for (std::uint32_t id = 1; id <= count; ++id) {
    transaction.write(id, 0, bytes);
    if (id % 1000 == 0 || id == count) {
      must(store->commit(transaction).has_value(), "commit");
      transaction.clear();
    }
  }
  must(store->close().has_value(), "close");
}

void pages(bench::Runner& runner, const std::string& directory) {
  const std::string name = "verify the pages of 512 MiB in allocations of 64 KiB";
  if (!runner.wants(name)) {
    return;
  }
  const std::string path = directory + "/pages";
  make_allocations(path, 8192, k_journal_id_bytes);
  const std::uint64_t size = std::filesystem::file_size(path);
  bench::BareScan bare(path, size);
  compare_scans(runner, {name, "bytes", size}, "pread + CRC-32C", bare, "every page in use checked",
                [&](unsigned threads) { bench::keep(replay(path, threads)); });
  std::filesystem::remove(path);
}

// Reads of one allocation each, at random, from an open store.
void random_access(bench::Runner& runner, const std::string& path, std::uint32_t count) {
  constexpr std::uint64_t k_reads = 1000;
  const auto store = open_store(path);
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const auto size = static_cast<std::uint64_t>(std::filesystem::file_size(path));
  std::mt19937_64 random(11);
  std::array<std::byte, k_value_bytes> bytes{};
  const auto bare = [&] {
    for (std::uint64_t i = 0; i < k_reads; ++i) {
      const auto at = static_cast<off_t>(random() % (size - bytes.size()));
      must(::pread(file, bytes.data(), bytes.size(), at) > 0, "pread");
    }
  };
  const auto ours = [&] {
    for (std::uint64_t i = 0; i < k_reads; ++i) {
      const auto id = static_cast<kladde::Id>(1 + random() % count);
      must(store->read(id, 0, bytes).has_value(), "read");
    }
  };
  const auto cold = [&](const auto& reads) {
    return [&] {
      must(::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED) == 0, "posix_fadvise");
      reads();
    };
  };
  const std::string of = "get by id out of " + std::to_string(count) + " allocations";
  runner.compare({of + ", warm", "reads", k_reads},
                 {{"pread of 100 bytes", bench::k_limit, bare}, {"kladde", bench::k_ours, ours}});
  runner.compare(
      {of + ", out of the page cache", "reads", k_reads},
      {{"pread of 100 bytes", bench::k_limit, cold(bare)}, {"kladde", bench::k_ours, cold(ours)}});
  ::close(file);
}

void opening(bench::Runner& runner, const std::string& directory) {
  for (const std::uint32_t count : {1000U, 100'000U, 1'000'000U, 10'000'000U}) {
    const std::string name = "open " + std::to_string(count) + " allocations of 100 bytes";
    if (!runner.wants(name)) {
      continue;
    }
    const std::string path = directory + "/open" + std::to_string(count);
    make_allocations(path, count, k_value_bytes);
    bench::BareScan bare(path, std::filesystem::file_size(path));
    runner.compare({name, "allocations", count},
                   {{"pread + CRC-32C of the file", bench::k_limit, [&] { bare.run(1); }},
                    {"read-only open", bench::k_ours, [&] { bench::keep(replay(path)); }},
                    {"Store::open", bench::k_ours, [&] { bench::keep(open_store(path)); }}});
    if (count == 10'000'000U) {
      random_access(runner, path, count);
    }
    std::filesystem::remove(path);
  }
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("kladde", argc, argv);
  const std::string directory = bench::scratch_directory();
  transactions(runner, directory);
  recovery(runner, directory);
  pages(runner, directory);
  opening(runner, directory);
  runner.note("peak resident memory, with 10 million allocations open for reading or writing",
              static_cast<double>(bench::peak_resident_bytes()), "bytes");
  std::filesystem::remove_all(directory);
  return runner.finish();
}
