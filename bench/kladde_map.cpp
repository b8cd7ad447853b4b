// SPDX-License-Identifier: MIT OR Apache-2.0
// A durable map compared with LMDB and SQLite, which keep their keys sorted and do not load them on
// opening. One million keys of 32 bits with 8-byte values, unless stated; 1,000 operations per
// transaction; a final sync is part of the time.
//
// Each run is a process of its own, so that its peak memory is its own; mapped pages count. SQLite
// and the slower mode of LMDB run once. With --quick, sizes are a twentieth.
//
// An aged map has had three overwrites per key; its small values have 20 to 100 bytes.
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <chrono>
#include <format>
#include <numeric>
#include <print>

#include "base/checksum.hpp"
#include "bench/kladde_map_stores.hpp"

namespace {

using namespace varve;

constexpr std::uint32_t k_per_transaction = 1000;
constexpr std::uint32_t k_key_chars = 16;
constexpr std::uint32_t k_value_chars = 20;

enum class Work : std::uint8_t {
  random_inserts,
  ascending_inserts,
  strings,
  overwrites,
  mixed,
  erases,
  rollbacks,
  lookups,
  reopen,
  queue,
  struct_overwrites,
  string_overwrites,
  varied_overwrites,
  large_overwrites,
};

struct Workload {
  const char* name;
  Work work;
  std::uint32_t keys;
  std::uint32_t operations;
  std::uint32_t per_transaction = k_per_transaction;
  bool aged = false;
  bool synced = false;  // each commit
  bool clocked = aged;  // the processor time of each commit is read, which takes a system call
  bool starts_full() const { return work > Work::strings; }
};

struct Figures {
  double seconds = 0;
  double processor_seconds = 0;
  double longest_seconds = 0;            // of one transaction with its commit
  double longest_processor_seconds = 0;  // the same; only if clocked
  double first_tenth_seconds = 0;        // of processor time, as is the last
  double last_tenth_seconds = 0;
  double peak_mib = 0;
};

double wall_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}
double processor_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

// A permutation of the 32-bit numbers.
std::uint32_t scrambled(std::uint32_t x) {
  x = (x ^ (x >> 16)) * 0x7FEB352DU;
  x = (x ^ (x >> 15)) * 0x846CA68BU;
  return x ^ (x >> 16);
}

// Visits each of the keys once, in an order without locality: the step is a prime.
std::uint32_t scattered(std::uint32_t i, std::uint32_t keys) {
  return static_cast<std::uint32_t>(std::uint64_t{i} * 2'654'435'761U % keys);
}

const std::string& text_of(std::uint32_t number, std::size_t length, std::string& out) {
  // A document writes only the differences, so a long value must differ from the last throughout.
  constexpr std::size_t k_long_chars = 256;
  out.assign(length, length > k_long_chars ? static_cast<char>('A' + number % 53) : '.');
  std::to_chars(out.data(), out.data() + length, number);
  return out;
}

template <class Step>
Figures in_child(Step step) {
  std::array<int, 2> ends{};
  bench::must(::pipe(ends.data()) == 0, "pipe");
  std::fflush(stdout);
  Figures figures;
  const pid_t child = ::fork();
  if (child == 0) {
    figures = step();
    ::_exit(::write(ends[1], &figures, sizeof figures) == sizeof figures ? 0 : 1);
  }
  ::close(ends[1]);
  bench::must(child > 0 && ::read(ends[0], &figures, sizeof figures) == sizeof figures, "a run");
  ::close(ends[0]);
  ::waitpid(child, nullptr, 0);
  return figures;
}

// Runs operation(i) for each i in transactions, then syncs.
template <class Map, class Operation>
Figures time_transactions(Map& map, const Workload& load, Operation operation) {
  const bool keep = load.work != Work::rollbacks;
  const std::uint32_t step = keep ? load.per_transaction : 1;
  Figures out;
  const double began = wall_seconds();
  const double processor_began = processor_seconds();
  for (std::uint32_t first = 0; first < load.operations; first += step) {
    if (first == load.operations / 10) {
      out.first_tenth_seconds = processor_seconds() - processor_began;
    } else if (first == load.operations / 10 * 9) {
      out.last_tenth_seconds = processor_seconds();
    }
    const double before = wall_seconds();
    const double processor_before = load.clocked ? processor_seconds() : 0;
    map.transact(keep, [&] {
      for (std::uint32_t i = first; i < first + step; ++i) {
        operation(i);
      }
    });
    out.longest_seconds = std::max(out.longest_seconds, wall_seconds() - before);
    if (load.clocked) {
      out.longest_processor_seconds =
          std::max(out.longest_processor_seconds, processor_seconds() - processor_before);
    }
  }
  out.last_tenth_seconds = processor_seconds() - out.last_tenth_seconds;
  map.sync();
  out.seconds = wall_seconds() - began;
  out.processor_seconds = processor_seconds() - processor_began;
  out.peak_mib = static_cast<double>(bench::peak_resident_bytes()) / (1 << 20);
  return out;
}

template <class Step>
Figures time_once(Step step) {
  Figures out;
  const double began = wall_seconds();
  const double processor_began = processor_seconds();
  [[maybe_unused]] const auto kept_open = step();
  out.seconds = wall_seconds() - began;
  out.processor_seconds = processor_seconds() - processor_began;
  out.peak_mib = static_cast<double>(bench::peak_resident_bytes()) / (1 << 20);
  return out;
}

template <class Map>
Figures run_integers(const std::string& path, const Workload& load) {
  if (load.work == Work::reopen) {
    return time_once([&] {
      auto map = std::make_unique<Map>(path);
      map->transact(true, [&] { map->find(load.keys / 2); });
      return map;
    });
  }
  Map map(path);
  if (load.starts_full()) {
    map.transact(true, [&] { map.find(0); });
  }
  return time_transactions(map, load, [&](std::uint32_t i) {
    if (!load.starts_full()) {
      map.put(load.work == Work::random_inserts ? scrambled(i) : i, i);
    } else if (load.work == Work::queue) {
      map.find(i);
      map.erase(i);
      map.put(load.keys + i, i);
    } else if (load.work == Work::erases) {
      map.erase(scattered(i, load.keys));
    } else if (load.work == Work::lookups || (load.work == Work::mixed && i % 2 == 0)) {
      map.find(scrambled(i) % load.keys);
    } else {
      map.put(scrambled(i) % load.keys, i);
    }
  });
}

// Inserts each key if `fill`, and otherwise overwrites keys at random.
template <class Map>
Figures run_strings(const std::string& path, Workload load, bool fill, std::uint32_t first = 0) {
  Map map(path, load.synced && !fill ? bench::Commits::synced : bench::Commits::deferred);
  std::string key;
  std::string value;
  load.operations = fill ? load.keys : load.operations;
  if (load.aged && !fill) {
    // Varve builds its index at the first lookup, which belongs to the cost of opening.
    map.transact(true, [&] { map.find(text_of(0, k_key_chars, key)); });
  }
  return time_transactions(map, load, [&](std::uint32_t i) {
    i += first;
    const std::uint32_t length = load.work == Work::large_overwrites ? 1000 + scrambled(~i) % 99'000
                                 : load.work == Work::varied_overwrites ? 20 + scrambled(~i) % 81
                                                                        : k_value_chars;
    map.put(text_of(scrambled(fill ? i : scrambled(i) % load.keys), k_key_chars, key),
            text_of(i, length, value));
  });
}

// The path of a map in the directory, which is emptied.
std::string fresh_path(const std::string& directory) {
  std::filesystem::remove_all(directory);
  std::filesystem::create_directory(directory);
  return directory + "/map";
}

template <class Map>
Figures fill_and_run_strings(const std::string& directory, const Workload& load) {
  const std::string path = fresh_path(directory);
  const Figures filled = in_child([&] { return run_strings<Map>(path, load, true); });
  if (load.aged) {
    const Workload aging{"", load.work, load.keys, 3 * load.keys, load.per_transaction};
    in_child([&] { return run_strings<Map>(path, aging, false, load.operations); });
  }
  return load.starts_full() ? in_child([&] { return run_strings<Map>(path, load, false); })
                            : filled;
}

template <class Map>
Figures fill_and_run_structs(const std::string& directory, const Workload& load) {
  const std::string path = fresh_path(directory);
  const auto account = [](std::uint64_t i) { return bench::Account{i, ~i, 3 * i, i, 5 * i, i}; };
  in_child([&] {
    Map map(path);
    return time_transactions(map, {"", Work::ascending_inserts, load.keys, load.keys},
                             [&](std::uint32_t i) { map.put(i, account(i)); });
  });
  return in_child([&] {
    Map map(path);
    map.transact(true, [&] { map.find(0); });
    return time_transactions(
        map, load, [&](std::uint32_t i) { map.put(scrambled(i) % load.keys, account(i)); });
  });
}

template <template <class, class> class Map>
Figures run(const std::string& directory, const Workload& load) {
  if (load.work == Work::struct_overwrites) {
    return fill_and_run_structs<Map<std::uint32_t, bench::Account>>(directory, load);
  }
  if (load.work == Work::strings || load.work >= Work::string_overwrites) {
    return fill_and_run_strings<Map<std::string, std::string>>(directory, load);
  }
  using Integers = Map<std::uint32_t, std::uint64_t>;
  const std::string path = fresh_path(directory);
  if (load.starts_full()) {
    const Workload fill{"", Work::ascending_inserts, load.keys, load.keys};
    in_child([&] { return run_integers<Integers>(path, fill); });
  }
  return in_child([&] { return run_integers<Integers>(path, load); });
}

Figures run_varve(const std::string& directory, const Workload& load) {
  return load.work == Work::queue ? run<bench::KladdeQueue>(directory, load)
                                  : run<bench::KladdeMap>(directory, load);
}

template <class Key, class Value>
using PlainLmdb = bench::LmdbMap<Key, Value, 0>;
template <class Key, class Value>
using MappedLmdb = bench::LmdbMap<Key, Value, MDB_WRITEMAP>;

struct Entrant {
  const char* name;
  bench::Role role;
  Figures (*run)(const std::string&, const Workload&);
};
constexpr std::array<Entrant, 4> k_entrants{{
    {"varve", bench::k_ours, run_varve},
    {"LMDB WRITEMAP", bench::k_peer, run<MappedLmdb>},
    {"LMDB", bench::k_peer, run<PlainLmdb>},
    {"SQLite", bench::k_peer, run<bench::SqliteMap>},
}};

Figures median_of(std::vector<Figures> runs, double Figures::* figure = &Figures::seconds) {
  std::ranges::sort(runs, {}, figure);
  return runs[runs.size() / 2];
}

std::string cell_of(const Workload& load, const Figures& figures) {
  const double longest_ms = 1000 * figures.longest_seconds;
  const std::string commit = load.work == Work::lookups || load.work == Work::reopen
                                 ? ""
                                 : std::format("{:.{}f} ms, ", longest_ms, longest_ms < 10 ? 1 : 0);
  return std::format(" {:.{}g} s, {}{:.0f} MiB |", figures.seconds, figures.seconds < 10 ? 2 : 3,
                     commit, figures.peak_mib);
}

// Adds the workload's row to `table`.
void compare(bench::Runner& runner, const std::string& directory, const Workload& load,
             std::string& table) {
  std::vector<std::vector<Figures>> runs;
  for (const Entrant& entrant : k_entrants) {
    runs.push_back({entrant.run(directory, load)});
  }
  // Both modes of LMDB continue unless one is clearly slower.
  constexpr double k_clearly_slower = 1.5;
  const double lmdb_seconds = std::min(runs[1][0].seconds, runs[2][0].seconds);
  for (int round = 1; round < runner.rounds(); ++round) {
    for (std::size_t i = 0; i < 3; ++i) {
      if (i == 0 || runs[i][0].seconds < k_clearly_slower * lmdb_seconds) {
        runs[i].push_back(k_entrants[i].run(directory, load));
      }
    }
  }
  std::vector<bench::Contender> contenders;
  std::vector<std::vector<double>> seconds(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i) {
    contenders.push_back({k_entrants[i].name, k_entrants[i].role, nullptr});
    std::ranges::transform(runs[i], std::back_inserter(seconds[i]), &Figures::seconds);
  }
  runner.report({load.name, "operations", load.operations}, contenders, seconds);
  const Figures ours = median_of(runs[0]);
  const Figures lmdb =
      std::ranges::min(median_of(runs[1]), median_of(runs[2]), {}, &Figures::seconds);
  const std::string name = load.name;
  runner.note(name + ", time over the faster LMDB's", ours.seconds / lmdb.seconds, "times");
  runner.note(name + ", processor time over that LMDB's",
              ours.processor_seconds / lmdb.processor_seconds, "times");
  if (load.aged) {
    for (const std::size_t peer : {1, 2}) {
      const Figures theirs = median_of(runs[peer]);
      runner.note(std::format("{}, processor time over {}", name, k_entrants[peer].name),
                  ours.processor_seconds / theirs.processor_seconds, "times");
      runner.note(std::format("{}, that of the worst commit over {}", name, k_entrants[peer].name),
                  ours.longest_processor_seconds / theirs.longest_processor_seconds, "times");
    }
  }
  table += std::format("| {} |{}{}{}\n", name, cell_of(load, ours), cell_of(load, lmdb),
                       cell_of(load, runs[3][0]));
}

// Processor time alone, in all and of the longest commit, as medians of at most three rounds.
void compare_processor_time(bench::Runner& runner, const std::string& directory, Workload load) {
  constexpr int k_max_rounds = 3;
  load.clocked = true;
  std::vector<Entrant> entrants(k_entrants.begin(), k_entrants.end() - 1);
  if (load.work == Work::struct_overwrites) {
    entrants.pop_back();  // without MDB_WRITEMAP, LMDB takes more than twice as long
  } else if (load.work == Work::large_overwrites) {
    entrants.push_back(
        {"writing twice", bench::k_limit, fill_and_run_strings<bench::WrittenTwice>});
  }
  std::vector<std::vector<Figures>> runs(entrants.size());
  for (int round = 0; round < std::min(runner.rounds(), k_max_rounds); ++round) {
    for (std::size_t i = 0; i < entrants.size(); ++i) {
      runs[i].push_back(entrants[i].run(directory, load));
    }
  }
  for (const auto& [what, figure] : {std::pair{"total", &Figures::processor_seconds},
                                     {"longest commit", &Figures::longest_processor_seconds}}) {
    const double ours = median_of(runs[0], figure).*figure;
    runner.note(std::format("{}, {}", load.name, what), 1000 * ours, "ms");
    for (std::size_t i = 1; i < entrants.size(); ++i) {
      runner.note(std::format("{}, {} over {}", load.name, what, entrants[i].name),
                  ours / median_of(runs[i], figure).*figure, "times");
    }
  }
}

// Reads and checksums a file as fast as this machine can.
std::uint32_t checksum_of(const std::string& path) {
  const auto file = io::posix_file_system().open_file(path, io::OpenMode::read);
  bench::must(file.has_value(), "open");
  base::Bytes buffer(std::size_t{256} << 10);
  std::uint32_t sum = 0;
  for (std::uint64_t offset = 0;; offset += buffer.size()) {
    const std::size_t size = (*file)->read_at(buffer, offset).value_or(0);
    if (size == 0) {
      return sum;
    }
    sum = base::crc32c(base::ByteSpan(buffer).first(size), sum);
  }
}

template <class Key, class Value>
Figures note_opening(bench::Runner& runner, const std::string& what, const std::string& path) {
  std::vector<Figures> reads;
  std::vector<Figures> opens;
  for (int round = 0; round < runner.rounds(); ++round) {
    reads.push_back(in_child([&] { return time_once([&] { return checksum_of(path); }); }));
    opens.push_back(in_child([&] {
      return time_once([&] { return std::make_unique<bench::KladdeMap<Key, Value>>(path); });
    }));
  }
  const Figures read = median_of(reads);
  const Figures opened = median_of(opens);
  runner.note("opening " + what, 1000 * opened.seconds, "ms");
  runner.note("opening " + what + ", over reading and checksumming", opened.seconds / read.seconds,
              "times");
  return opened;
}

// The goals that concern Varve alone.
void note_limits(bench::Runner& runner, const std::string& directory, std::uint32_t keys) {
  const std::string path = directory + "/map";
  if (runner.wants("ten million overwrites")) {
    const Figures long_run =
        run<bench::KladdeMap>(directory, {"", Work::overwrites, keys, 10 * keys});
    runner.note("ten million overwrites, longest commit", 1000 * long_run.longest_seconds, "ms");
    runner.note("ten million overwrites, last million over first",
                long_run.last_tenth_seconds / long_run.first_tenth_seconds, "times");
  }
  for (const std::uint32_t pairs : {keys / 10 * 3, 3 * keys}) {
    if (const std::string name = std::format("{} aged pairs", pairs); runner.wants(name)) {
      constexpr std::uint32_t k_mean_value_chars = 60;
      const double data_bytes = 1.0 * pairs * (k_key_chars + k_mean_value_chars);
      const Figures aged = run<bench::KladdeMap>(
          directory, {"", Work::varied_overwrites, pairs, keys, k_per_transaction, true});
      const Figures opened = note_opening<std::string, std::string>(runner, name, path);
      runner.note(name + ", processor time of opening", 1000 * opened.processor_seconds, "ms");
      runner.note(name + ", processor time of the worst commit",
                  1000 * aged.longest_processor_seconds, "ms");
      runner.note(name + ", peak memory", aged.peak_mib * (1 << 20) / data_bytes, "times the data");
      runner.note(name + ", file size",
                  static_cast<double>(std::filesystem::file_size(path)) / data_bytes,
                  "times the data");
    }
  }
  if (runner.wants("opening integers")) {
    run<bench::KladdeMap>(directory, {"", Work::random_inserts, keys, keys});
    note_opening<std::uint32_t, std::uint64_t>(runner, "integers", path);
  }
  if (runner.wants("a million string pairs")) {
    const double data_mib = 1.0 * keys * (k_key_chars + k_value_chars) / (1 << 20);
    const Figures written = run<bench::KladdeMap>(directory, {"", Work::strings, keys, keys});
    const Figures opened = note_opening<std::string, std::string>(runner, "strings", path);
    runner.note("a million string pairs, peak memory writing", written.peak_mib / data_mib,
                "times the data");
    runner.note("a million string pairs, peak memory opening", opened.peak_mib / data_mib,
                "times the data");
  }
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("kladde_map", argc, argv);
  const std::uint32_t keys = runner.quick() ? 50'000 : 1'000'000;
  const std::string directory = bench::scratch_directory();
  std::string table =
      "| Time, longest commit, peak memory | Varve | LMDB, faster mode | SQLite |\n"
      "|---|---|---|---|\n";
  for (const Workload& load : std::initializer_list<Workload>{
           {"random inserts", Work::random_inserts, keys, keys},
           {"ascending inserts", Work::ascending_inserts, keys, keys},
           {"300,000 string pairs", Work::strings, keys / 10 * 3, keys / 10 * 3},
           {"random overwrites", Work::overwrites, keys, keys},
           {"half reads, half overwrites", Work::mixed, keys, keys},
           {"random erases", Work::erases, keys, keys},
           {"100,000 rollbacks of one put", Work::rollbacks, keys, keys / 10},
           {"random lookups", Work::lookups, keys, keys},
           {"reopen and first lookup", Work::reopen, keys, 1},
           {"overwriting strings", Work::string_overwrites, keys / 10 * 3, keys},
           {"overwriting values of 1 to 100 KB", Work::large_overwrites, keys / 500, keys / 100,
            10},
           {"one overwrite per transaction", Work::overwrites, keys, keys / 5, 1},
           {"a vector as a queue", Work::queue, keys, keys},
           {"aged strings", Work::varied_overwrites, keys / 10 * 3, keys, k_per_transaction, true},
           {"aged values of 1 to 100 KB", Work::large_overwrites, keys / 500, keys / 100, 10, true},
           {"synced commits of one string", Work::varied_overwrites, keys / 10, keys / 500, 1,
            false, true},
           {"synced commits of 100 strings", Work::varied_overwrites, keys / 10, keys / 20, 100,
            false, true},
           {"synced commits of ten large values", Work::large_overwrites, keys / 500, keys / 500,
            10, false, true},
       }) {
    if (runner.wants(load.name)) {
      compare(runner, directory, load, table);
    }
  }
  for (const Workload& load : std::initializer_list<Workload>{
           {"processor time, a million integers", Work::overwrites, keys, keys},
           {"processor time, a million structs", Work::struct_overwrites, keys, keys},
           {"processor time, ten million integers", Work::overwrites, 10 * keys, keys},
           {"processor time, strings after aging", Work::varied_overwrites, keys / 10 * 3, keys,
            k_per_transaction, true},
           {"processor time, large values", Work::large_overwrites, keys / 500, keys / 100, 10,
            true},
       }) {
    if (runner.wants(load.name)) {
      compare_processor_time(runner, directory, load);
    }
  }
  note_limits(runner, directory, keys);
  std::printf("%s\n", table.c_str());
  std::filesystem::remove_all(directory);
  return runner.finish();
}
