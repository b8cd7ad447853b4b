// SPDX-License-Identifier: MIT OR Apache-2.0
// What a consensus protocol asks of its log, compared with SQLite and LMDB: reads while another
// thread appends durably, reads from several threads, and replacing the last record.
#pragma once

#include <format>
#include <thread>

#include "bench/arena_outbox.hpp"

namespace varve::bench {

// Each of these three gives a thread a function that copies the records [first, end).
inline auto entry_reader(PlainLogOutbox& store) {
  return [&store, copy = std::string()](std::uint64_t first, std::uint64_t end) mutable {
    if (end - first == 1) {
      keep(store.log.read(first).value().data());
      return;
    }
    const auto visit = [&](std::uint64_t number, std::string_view record) {
      keep((copy = record).data());
      return number + 1 < end;
    };
    must(store.log.for_each(first, visit) == end - first, "for_each");
  };
}

inline auto entry_reader(LmdbOutbox& store) {
  return [&store](std::uint64_t first, std::uint64_t end) { store.read(first, end); };
}

// A connection of its own, since only that reads during another's transaction.
inline auto entry_reader(SqliteOutbox& store) {
  return [own = std::make_shared<SqliteOutbox>(store.path())](
             std::uint64_t first, std::uint64_t end) { own->read_range(first, end); };
}

class ConsensusRows {
 public:
  static constexpr std::uint64_t k_entries = 500'000;

  ConsensusRows(Runner& runner, std::string directory)
      : runner_(runner), directory_(std::move(directory)) {}

  // One thread reads at random among the `count` records that end `newer` before the log's end.
  void single_reads(std::string_view kind, std::uint64_t count, std::uint64_t newer) {
    constexpr std::uint64_t k_reads = 20'000;
    compare({std::format("consensus log: random reads of {} records", kind), "reads", k_reads,
             Timing::cpu},
            [=](auto& side) -> std::function<void()> {
              return [=, &side, read = entry_reader(side.store),
                      random = std::mt19937_64(1)]() mutable {
                for (std::uint64_t i = 0; i < k_reads; ++i) {
                  const std::uint64_t number = side.end - newer - 1 - random() % count;
                  read(number, number + 1);
                }
              };
            });
  }

  void reads(std::uint64_t page, unsigned threads, bool with_writer) {
    constexpr std::uint64_t k_reads = 20'000;  // of each thread
    const Measurement measurement{
        std::format("consensus log: random reads of {}, {}", page,
                    with_writer ? "during synced appends" : std::format("{} threads", threads)),
        "reads", k_reads * threads};
    const auto run_on = [&](auto& side) -> std::function<void()> {
      std::vector<decltype(entry_reader(side.store))> readers;
      for (unsigned i = 0; i < threads; ++i) {
        readers.push_back(entry_reader(side.store));
      }
      return [&side, readers, page, with_writer, seed = 0U]() mutable {
        const std::jthread writer([&](const std::stop_token& stop) {
          for (; with_writer && !stop.stop_requested(); ++side.end) {
            side.store.append(side.end, side.end + 1);
          }
        });
        std::vector<std::jthread> running;
        for (auto& read : readers) {
          running.emplace_back([&read, page, random = std::mt19937_64(++seed)]() mutable {
            for (std::uint64_t i = 0; i < k_reads; ++i) {
              const std::uint64_t first = random() % (k_entries - page);
              read(first, first + page);
            }
          });
        }
      };
    };
    compare(measurement, run_on);
  }

  // Durably, as a follower does after an election.
  void replace_last() {
    constexpr std::uint64_t k_rounds = 20;
    compare({"consensus log: replace the last record", "replacements", k_rounds},
            [](auto& side) -> std::function<void()> {
              return [&side] {
                for (std::uint64_t round = 0; round < k_rounds; ++round) {
                  side.store.truncate(side.end - 1, side.end);
                  side.store.append(side.end - 1, side.end);
                }
              };
            });
  }

 private:
  template <class Store>
  struct Side {
    explicit Side(const std::string& path) : store(path) { fill_outbox(store, end); }
    Store store;
    std::uint64_t end = k_entries;
  };

  void compare(const Measurement& measurement, const auto& run_on) {
    if (!runner_.wants(measurement.name)) {
      return;
    }
    if (!log_) {
      sqlite_.emplace(directory_ + "/consensus-sqlite");
      lmdb_.emplace(directory_ + "/consensus-lmdb");
      log_.emplace(directory_ + "/consensus-log");
    }
    runner_.compare(measurement, {{"SQLite, WAL", k_limit, run_on(*sqlite_)},
                                  {"LMDB", k_peer, run_on(*lmdb_)},
                                  {"varve::Log", k_ours, run_on(*log_)}});
  }

  Runner& runner_;
  std::string directory_;
  std::optional<Side<SqliteOutbox>> sqlite_;
  std::optional<Side<LmdbOutbox>> lmdb_;
  std::optional<Side<PlainLogOutbox>> log_;
};

inline void consensus_log(Runner& runner, const std::string& directory) {
  ConsensusRows rows(runner, directory);
  rows.single_reads("recent", 10'000, 0);
  rows.single_reads("old", 400'000, 100'000);
  for (const std::uint64_t page : {1U, 20U}) {
    rows.reads(page, 1, true);
    rows.reads(page, 4, false);
  }
  rows.replace_last();
}

}  // namespace varve::bench
