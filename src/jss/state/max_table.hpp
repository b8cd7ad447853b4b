// SPDX-License-Identifier: MIT OR Apache-2.0
// A map from hashes to the greatest value that each was given, in bounded memory.
//
// Entries go into a hash table. A full table becomes a sorted run in a file without a name, and
// runs of similar size are merged. A lookup reads one page of each run.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::jss {

// Not thread-safe. A call that fails loses no earlier value.
class MaxTable {
 public:
  struct Value {
    std::uint64_t high = 0;
    std::uint64_t low = 0;
    friend auto operator<=>(const Value&, const Value&) = default;
  };

  // `directory` takes the runs, and outlives the object. A slot has 24 bytes.
  MaxTable(io::Directory& directory, std::size_t max_slots);

  Result<void> raise(std::uint64_t key, Value value);
  // Zero for a key without a value.
  Result<Value> get(std::uint64_t key);

 private:
  struct Entry {
    std::uint64_t key = 0;  // 0: a free slot
    Value value;
  };
  struct Run {
    std::unique_ptr<io::File> file;
    std::vector<std::uint64_t> first_keys;  // of each page
    std::uint64_t entries = 0;

    Result<void> read_page(std::size_t page, std::vector<Entry>& out) const;
    // Empties `page`. Only the last one may be short.
    Result<void> add_page(std::vector<Entry>& page);
  };

  Entry& slot_of(std::uint64_t key);
  void rehash(std::size_t slots);
  Result<void> spill();
  Result<Run> create_run();
  Result<Run> write_sorted();
  Result<Run> merge(const Run& one, const Run& other);

  io::Directory& directory_;
  std::size_t max_slots_;
  std::vector<Entry> slots_;
  std::size_t used_ = 0;
  std::vector<Run> runs_;  // the largest first
  std::vector<Entry> page_;
};

}  // namespace varve::jss
