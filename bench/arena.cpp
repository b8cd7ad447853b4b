// SPDX-License-Identifier: MIT OR Apache-2.0
// The arena journal beside bare system calls, the bare LZ4 + CRC loop and the stores that a user
// would pick instead: appending, verifying, opening, getting one frame; on the file system that
// holds TMPDIR (or /tmp).
#include <filesystem>
#include <thread>

#include "bench/arena_aged.hpp"
#include "bench/arena_appends.hpp"
#include "bench/arena_consensus.hpp"
#include "bench/arena_consumer.hpp"
#include "bench/arena_logs.hpp"
#include "bench/arena_outbox.hpp"
#include "bench/arena_peers.hpp"
#include "bench/arena_positions.hpp"
#include "bench/arena_reads.hpp"
#include "bench/harness.hpp"
#include "bench/kladde_peers.hpp"

namespace {

using namespace varve;
using bench::BareLog;
using bench::must;

constexpr int k_callers = 100;

// One payload at a time, or a hundred, as rows of their own.
class SqliteLog {
 public:
  explicit SqliteLog(const std::string& path) : store_(path, "FULL") {}
  void append(std::span<const std::string> payloads) {
    puts_.clear();
    for (const std::string& payload : payloads) {
      puts_.push_back({next_++, base::as_bytes(payload)});
    }
    store_.commit(puts_);
  }

 private:
  bench::Sqlite store_;
  std::vector<bench::Put> puts_;
  std::uint32_t next_ = 0;
};

template <class Append>
void by_callers(int each, const std::vector<std::string>& payloads, Append append) {
  std::vector<std::jthread> threads;
  for (int t = 0; t < k_callers; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < each; ++i) {
        append(payloads[static_cast<std::size_t>(t * each + i) % payloads.size()]);
      }
    });
  }
}

auto into(arena::Journal& journal) {
  return [&journal](const std::string& payload) {
    must(journal.append(base::as_bytes(payload)).has_value(), "append");
  };
}

// Appends of one size, a hundred payloads over and over.
class Appends {
 public:
  Appends(const std::string& directory, std::size_t bytes, std::string size)
      : size_(std::move(size)), bytes_(bytes), at_(directory + "/" + std::to_string(bytes)) {
    for (std::uint64_t i = 0; i < 100; ++i) {
      payloads_.push_back(bench::payload_of(bytes, i));
    }
    std::filesystem::create_directory(at_);
  }

  void unsynced(bench::Runner& runner) {
    BareLog plain(at_ + "/plain");
    BareLog bare(at_ + "/bare");
    bench::RocksLog rocks(at_ + "/rocks");
    bench::LevelLog level(at_ + "/level");
    const auto journal = bench::new_journal(at_ + "/lazy", false);
    const auto buffered = bench::new_journal(at_ + "/buffered", false, 256 << 10);
    std::vector<base::ByteSpan> batch;
    for (const std::string& payload : payloads_) {
      batch.push_back(base::as_bytes(payload));
    }
    const int count = bytes_ > 10'000 ? 100 : 1000;
    runner.compare(
        {"append " + size_ + ", not synced", "appends", static_cast<std::uint64_t>(count)},
        {{"pwrite of each payload", bench::k_limit,
          [&] { all(count, [&](const auto& payload) { plain.write(payload, false); }); }},
         {"LZ4 + CRC + pwrite", bench::k_peer,
          [&] { all(count, [&](const auto& payload) { bare.append(payload); }); }},
         {"arena, with a buffer of 256 KiB", bench::k_ours, [&] { all(count, into(*buffered)); }},
         {"arena, each in the file when append returns", bench::k_ours,
          [&] { all(count, into(*journal)); }},
         {"arena, 100 in a call", bench::k_ours,
          [&] {
            for (int i = 0; i < count; i += 100) {
              must(journal->append_all(batch, false).has_value(), "append_all");
            }
          }},
         {"RocksDB", bench::k_peer,
          [&] { all(count, [&](const auto& payload) { rocks.append(payload, false); }); }},
         {"LevelDB", bench::k_peer,
          [&] { all(count, [&](const auto& payload) { level.append(payload, false); }); }}});
  }

  void synced(bench::Runner& runner) {
    constexpr int k_count = 50;
    BareLog plain(at_ + "/plain-synced");
    bench::RocksLog rocks(at_ + "/rocks-synced");
    bench::LevelLog level(at_ + "/level-synced");
    SqliteLog sqlite(at_ + "/sqlite-synced");
    const auto journal = bench::new_journal(at_ + "/durable", true);
    runner.compare(
        {"append " + size_ + ", synced each", "appends", k_count},
        {{"pwrite + fdatasync", bench::k_limit,
          [&] { all(k_count, [&](const auto& payload) { plain.write(payload, true); }); }},
         {"arena", bench::k_ours, [&] { all(k_count, into(*journal)); }},
         {"SQLite, WAL", bench::k_peer,
          [&] { all(k_count, [&](const auto& payload) { sqlite.append({&payload, 1}); }); }},
         {"RocksDB", bench::k_peer,
          [&] { all(k_count, [&](const auto& payload) { rocks.append(payload, true); }); }},
         {"LevelDB", bench::k_peer,
          [&] { all(k_count, [&](const auto& payload) { level.append(payload, true); }); }}});
  }

  void shared(bench::Runner& runner) {
    // Enough that the start of a hundred threads does not count.
    const int each = bytes_ > 100 ? 100 : 1000;
    const int all_items = k_callers * each;
    BareLog plain(at_ + "/plain-shared");
    bench::RocksLog rocks(at_ + "/rocks-shared");
    bench::LevelLog level(at_ + "/level-shared");
    SqliteLog sqlite(at_ + "/sqlite-shared");
    const auto journal = bench::new_journal(at_ + "/shared", true);
    runner.compare(
        {"append " + size_ + ", 100 callers, synced", "appends",
         static_cast<std::uint64_t>(all_items)},
        {{"SQLite, WAL, one caller, 100 a transaction", bench::k_limit,
          [&] {
            for (int i = 0; i < each; ++i) {
              sqlite.append(payloads_);
            }
          }},
         {"arena", bench::k_ours, [&] { by_callers(each, payloads_, into(*journal)); }},
         {"arena, one caller", bench::k_ours, [&] { all(each, into(*journal)); }, 0.01},
         {"pwrite + fdatasync, one caller", bench::k_peer,
          [&] { all(each, [&](const auto& payload) { plain.write(payload, true); }); }, 0.01},
         {"RocksDB", bench::k_peer,
          [&] {
            by_callers(each / 10, payloads_,
                       [&](const auto& payload) { rocks.append(payload, true); });
          },
          0.1},
         {"LevelDB", bench::k_peer,
          [&] {
            by_callers(each / 10, payloads_,
                       [&](const auto& payload) { level.append(payload, true); });
          },
          0.1}});
  }

 private:
  template <class Append>
  void all(int count, Append append) {
    for (int i = 0; i < count; ++i) {
      append(payloads_[static_cast<std::size_t>(i) % payloads_.size()]);
    }
  }

  std::string size_;
  std::size_t bytes_;
  std::string at_;
  std::vector<std::string> payloads_;
};

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("arena", argc, argv);
  const std::string directory = bench::scratch_directory();
  for (const auto& [bytes, size] :
       {std::pair{100, "100 B"}, std::pair{1024, "1 KiB"}, std::pair{64 << 10, "64 KiB"}}) {
    Appends appends(directory, static_cast<std::size_t>(bytes), size);
    const std::string name = std::string("append ") + size;
    if (runner.wants(name + ", not synced")) {
      appends.unsynced(runner);
    }
    if (runner.wants(name + ", synced each")) {
      appends.synced(runner);
    }
    if (runner.wants(name + ", 100 callers, synced")) {
      appends.shared(runner);
    }
  }
  bench::synced_records(runner, directory, 4 << 10, "4 KB");
  bench::synced_records(runner, directory, 1 << 20, "1 MB");
  bench::appends_during_syncs(runner, directory);
  bench::verify(runner, directory);
  bench::open_ten_gib(runner, directory);
  bench::open_after_crash(runner, directory);
  bench::get_one(runner, directory);
  bench::read_at_positions(runner, directory, 100'000);
  bench::read_at_positions(runner, directory, 10'000'000);
  bench::outbox(runner, directory, 1, 0);
  bench::outbox(runner, directory, 100, 0);
  bench::outbox(runner, directory, 100, 100'000);
  bench::outbox_with_consumer(runner, directory, 1);
  bench::outbox_with_consumer(runner, directory, 100);
  bench::outbox_with_consumer(runner, directory, 100, 1000);
  bench::outbox_with_consumer(runner, directory, 100, 20'000);
  bench::outbox_with_consumer(runner, directory, 10, 200'000);
  bench::aged_log(runner, directory);
  bench::consensus_log(runner, directory);
  bench::long_log(runner, directory, "100 MB", 100'000'000);
  if (!runner.quick()) {
    bench::long_log(runner, directory, "2 GB", 2'000'000'000);
  }
  bench::state_of_both_forms(runner, directory);
  runner.note("peak resident memory", static_cast<double>(bench::peak_resident_bytes()), "bytes");
  std::filesystem::remove_all(directory);
  return runner.finish();
}
