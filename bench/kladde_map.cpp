// SPDX-License-Identifier: MIT OR Apache-2.0
// A durable map of 32-bit keys to 8-byte values, compared with LMDB and SQLite at one million keys
// and with itself at 100,000. Keys come in random order, 1,000 inserts per transaction. In every
// contender a commit survives the death of the process, the timed inserts end with a sync, and all
// data fits in its cache.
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

constexpr std::uint32_t k_keys = 1'000'000;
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
  void sync() { bench::must(document_->flush().has_value(), "flush"); }
  void find(Keys keys) {
    const auto map = document_->root();
    for (const std::uint32_t key : keys) {
      bench::must(map.find(key).value_or(std::nullopt) == k_value, "find");
    }
  }

 protected:
  Result<MapFile> document_;
};

struct BatchedKladdeMap : KladdeMap {
  using KladdeMap::KladdeMap;
  void find(Keys keys) {
    for (std::size_t at = 0; at < keys.size(); at += k_inserts_per_transaction) {
      const auto found = document_->root().find_all(keys.subspan(at, k_inserts_per_transaction));
      bench::must(found && std::ranges::count(*found, k_value) == std::ssize(*found), "find_all");
    }
  }
};

struct LmdbMap : bench::Lmdb {
  explicit LmdbMap(const std::string& path) : Lmdb(path, false) {}
};

struct SqliteMap : bench::Sqlite {
  explicit SqliteMap(const std::string& path) : Sqlite(path, "OFF") { cache_everything(); }
};

// One contender's store, in a directory of its own.
template <class Map>
class Subject {
 public:
  Subject(const char* name, bench::Role role, const std::string& directory, std::uint32_t count)
      : name_(name), role_(role), directory_(directory + "/" + name), keys_(count) {
    std::mt19937 random(count);
    std::iota(keys_.begin(), keys_.end(), 1U);
    std::ranges::shuffle(keys_, random);
    wanted_ = keys_;
    std::ranges::shuffle(wanted_, random);
  }

  bench::Contender inserting() {
    return {name_, role_, [this] { insert(); }, share(), [this] { clear(); }};
  }
  bench::Contender finding() {
    const auto fill = [this] {
      if (!map_) {
        clear();
        insert();
      }
    };
    return {name_, role_, [this] { map_->find(wanted_); }, share(), fill};
  }

 private:
  double share() const { return static_cast<double>(keys_.size()) / k_keys; }
  void clear() {
    map_.reset();
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directory(directory_);
    map_.emplace(directory_ + "/map");
  }
  void insert() {
    std::vector<bench::Put> puts;
    for (const std::uint32_t key : keys_) {
      puts.push_back({key, std::as_bytes(std::span(&k_value, 1))});
      if (puts.size() == k_inserts_per_transaction) {
        map_->commit(puts);
        puts.clear();
      }
    }
    map_->sync();
  }

  const char* name_;
  bench::Role role_;
  std::string directory_;
  std::vector<std::uint32_t> keys_;
  std::vector<std::uint32_t> wanted_;
  std::optional<Map> map_;
};

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("kladde_map", argc, argv);
  const std::string directory = bench::scratch_directory();
  Subject<KladdeMap> ours("varve", bench::k_ours, directory, k_keys);
  Subject<KladdeMap> small("varve, 100,000 keys", bench::k_limit, directory, k_keys / 10);
  Subject<LmdbMap> lmdb("LMDB", bench::k_peer, directory, k_keys);
  Subject<SqliteMap> sqlite("SQLite", bench::k_peer, directory, k_keys);
  runner.compare({"map inserts, growth", "inserts", k_keys}, {small.inserting(), ours.inserting()});
  runner.compare({"map lookups, growth", "lookups", k_keys, bench::Timing::cpu},
                 {small.finding(), ours.finding()});
  Subject<BatchedKladdeMap> batched("varve, find_all", bench::k_ours, directory, k_keys);
  Subject<BatchedKladdeMap> small_batched("varve, find_all, 100,000 keys", bench::k_limit,
                                          directory, k_keys / 10);
  runner.compare({"map lookups in batches, growth", "lookups", k_keys, bench::Timing::cpu},
                 {small_batched.finding(), batched.finding()});
  runner.compare({"map inserts, peers", "inserts", k_keys},
                 {ours.inserting(), lmdb.inserting(), sqlite.inserting()});
  runner.compare({"map lookups, peers", "lookups", k_keys, bench::Timing::cpu},
                 {ours.finding(), lmdb.finding(), sqlite.finding()});
  std::filesystem::remove_all(directory);
  return runner.finish();
}
