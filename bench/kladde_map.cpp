// SPDX-License-Identifier: MIT OR Apache-2.0
// A durable map of 32-bit keys to 8-byte values, compared with LMDB and SQLite at two sizes. Keys
// come in random order, 1,000 inserts per transaction. No contender syncs: in each of them a
// committed transaction survives the death of the process.
#include <algorithm>
#include <numeric>
#include <optional>
#include <random>

#include "bench/kladde_peers.hpp"
#include "varve/kladde_document.hpp"

namespace {

using namespace varve;
using Keys = std::span<const std::uint32_t>;
using MapFile = kladde::Document<std::unordered_map<std::uint32_t, std::uint64_t>>;

constexpr std::size_t k_inserts_per_transaction = 1000;
constexpr std::uint64_t k_value = 42;

// The interface of the peers.
class KladdeMap {
 public:
  explicit KladdeMap(const std::string& path)
      : document_(MapFile::create(io::posix_file_system(), path)) {
    bench::must(document_.has_value(), "create");
  }
  void commit(std::span<const bench::Put> puts) {
    const auto done = document_->transact([&]() -> Result<void> {
      const auto map = document_->root();
      for (const bench::Put& put : puts) {
        VARVE_TRY(map.put(put.id, k_value));
      }
      return {};
    });
    bench::must(done.has_value(), "transact");
  }
  void find(Keys keys) {
    const auto map = document_->root();
    for (const std::uint32_t key : keys) {
      bench::must(map.find(key).value_or(std::nullopt) == k_value, "find");
    }
  }

 private:
  Result<MapFile> document_;
};

// One contender's store, in a directory of its own.
template <class Map, class... Settings>
class Subject {
 public:
  explicit Subject(std::string directory, Settings... settings)
      : directory_(std::move(directory)), settings_(settings...) {}

  void clear() {
    map_.reset();
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directory(directory_);
    std::apply([&](const auto&... all) { map_.emplace(directory_ + "/map", all...); }, settings_);
  }
  void insert(Keys keys) {
    std::vector<bench::Put> puts;
    for (const std::uint32_t key : keys) {
      puts.push_back({key, std::as_bytes(std::span(&k_value, 1))});
      if (puts.size() == k_inserts_per_transaction) {
        map_->commit(puts);
        puts.clear();
      }
    }
  }
  bench::Contender inserting(const char* name, bench::Role role, Keys keys) {
    return {name, role, [this, keys] { insert(keys); }, 1, [this] { clear(); }};
  }
  bench::Contender finding(const char* name, bench::Role role, Keys keys, Keys wanted) {
    clear();
    insert(keys);
    return {name, role, [this, wanted] { map_->find(wanted); }};
  }

 private:
  std::string directory_;
  std::tuple<Settings...> settings_;
  std::optional<Map> map_;
};

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("kladde_map", argc, argv);
  const std::string directory = bench::scratch_directory();
  for (const std::uint32_t count : {100'000U, 1'000'000U}) {
    std::mt19937 random(count);
    std::vector<std::uint32_t> keys(count);
    std::iota(keys.begin(), keys.end(), 1U);
    std::ranges::shuffle(keys, random);
    std::vector<std::uint32_t> wanted = keys;
    std::ranges::shuffle(wanted, random);
    Subject<KladdeMap> ours(directory + "/varve");
    Subject<bench::Lmdb, bool> lmdb(directory + "/lmdb", false);
    Subject<bench::Sqlite, const char*> sqlite(directory + "/sqlite", "OFF");
    const std::string size = std::to_string(count) + " keys";
    runner.compare(
        {"map inserts, " + size, "inserts", count},
        {ours.inserting("varve", bench::k_ours, keys), lmdb.inserting("LMDB", bench::k_peer, keys),
         sqlite.inserting("SQLite", bench::k_peer, keys)});
    if (const std::string name = "map lookups, " + size; runner.wants(name)) {
      runner.compare({name, "lookups", count},
                     {ours.finding("varve", bench::k_ours, keys, wanted),
                      lmdb.finding("LMDB", bench::k_peer, keys, wanted),
                      sqlite.finding("SQLite", bench::k_peer, keys, wanted)});
    }
  }
  std::filesystem::remove_all(directory);
  return runner.finish();
}
