// SPDX-License-Identifier: MIT OR Apache-2.0
// Appends to a varve::Log, compared with LMDB and RocksDB: larger records with a sync each, and
// those of an event loop that leaves the syncs to another thread.
#pragma once

#include <format>
#include <thread>

#include "bench/arena_outbox.hpp"
#include "bench/arena_peers.hpp"

namespace varve::bench {

// Records that do not compress, by elapsed and by processor time.
inline void synced_records(Runner& runner, const std::string& directory, std::size_t bytes,
                           const std::string& size) {
  constexpr std::uint64_t k_count = 24;  // several segments of the largest records
  for (const Timing timing : {Timing::wall, Timing::cpu}) {
    const std::string name = std::format("synced records of {}, {} time", size,
                                         timing == Timing::cpu ? "processor" : "elapsed");
    if (!runner.wants(name)) {
      continue;
    }
    const std::string at = directory + "/records";
    std::filesystem::create_directory(at);
    {
      LmdbOutbox lmdb(at + "/lmdb", bytes);
      PlainLogOutbox log(at + "/log", bytes);
      RocksLog rocks(at + "/rocks");
      const auto repeat = [](auto append) {
        return [append, end = std::uint64_t{0}]() mutable {
          for (const std::uint64_t last = end + k_count; end < last; ++end) {
            append(end);
          }
        };
      };
      const std::string record = outbox_record(bytes);
      runner.compare(
          {name, "appends", k_count, timing},
          {{"LMDB", k_limit, repeat([&](std::uint64_t end) { lmdb.append(end, end + 1); })},
           {"varve::Log", k_ours, repeat([&](std::uint64_t end) { log.append(end, end + 1); })},
           {"RocksDB", k_peer, repeat([&](std::uint64_t) { rocks.append(record, true); })}});
    }
    std::filesystem::remove_all(at);
  }
}

// Each record is in the file when its append returns, and the other thread syncs without a pause.
inline void appends_during_syncs(Runner& runner, const std::string& directory) {
  constexpr std::uint64_t k_count = 50'000;  // more than a segment, whose end costs syncs
  const Measurement measurement{"unsynced appends of 100 B while another thread syncs", "appends",
                                k_count};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const std::string record = outbox_record();
  RocksLog rocks(directory + "/loop-rocks");
  Log log = Log::open(directory + "/loop-log").value();
  const auto event_loop = [](auto append, auto sync) {
    return [append, sync] {
      const std::jthread syncer([&](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
          sync();
        }
      });
      for (std::uint64_t i = 0; i < k_count; ++i) {
        append();
      }
    };
  };
  runner.compare(
      measurement,
      {{"RocksDB", k_limit,
        event_loop([&] { rocks.append(record, false); }, [&] { rocks.sync(); })},
       {"varve::Log", k_ours,
        event_loop([&] { must(log.append_unsynced(record).has_value(), "append_unsynced"); },
                   [&] { must(log.sync().has_value(), "sync"); })}});
}

}  // namespace varve::bench
