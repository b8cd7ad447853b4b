// SPDX-License-Identifier: MIT OR Apache-2.0
// Applies another process's journal records to a read-only heap, and validates only what they
// touch.
//
// Every allocation of the heap has a known type and one owner. A batch keeps that true:
// 1. The slots that it overwrites leave their map's index, while their keys still exist.
// 2. A record that replaces complete elements of a vector or map is validated and applied in place.
//    Any other record makes its allocation loose: bytes without a type, outside the heap.
// 3. Each pointer that disappears or appears on the way is counted in a balance.
// 4. Each pointer that is left over adopts a loose allocation, which is validated as its type.
// 5. Nothing may remain loose or out of balance. Otherwise the caller rolls back and loads the
// file,
//    which either copes with an unusual writer or reports the damage.
#pragma once

#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "kladde/codec/record.hpp"
#include "kladde/payload/value.hpp"
#include "kladde/state/id_map.hpp"

namespace varve::kladde::detail {

class Heap;

class Replica {
 public:
  // Walks the heap once, which must be as it was loaded.
  explicit Replica(Heap& heap);
  // Needs an open scope. The records' payloads are in `bytes`. After false, or an exception, the
  // replica must not be used again, and drop_indexes() is due.
  bool apply(std::span<const Record> records, base::ByteSpan bytes);
  void drop_indexes() noexcept;

 private:
  // A record as a splice of an allocation of known size, which first grows by `padding` zeros.
  struct Splice {
    std::size_t offset = 0;
    std::size_t removed = 0;
    std::size_t padding = 0;
    base::ByteSpan inserted;
  };
  struct Batch {
    std::unordered_map<Id, base::Bytes> loose;
    std::unordered_map<std::uint64_t, int> balance;  // by type and target; without zeros
    std::unordered_map<Id, std::unordered_set<std::uint32_t>> unindexed;  // slots by map
    std::unordered_set<Id> released_keys;
    std::vector<Id> changed_keys;
    std::uint64_t padding_bytes = 0;
  };
  static Splice splice_of(const Record& record, base::ByteSpan bytes, std::size_t size);
  static void splice_into(base::Bytes& bytes, const Splice& splice);

  bool scan(std::uint32_t type, base::ByteSpan bytes);
  void count(const PointerUse& pointer, int change);
  void count_found(int change);
  void unindex(const Record& record);
  bool apply_one(const Record& record, base::ByteSpan bytes);
  bool edit_elements(Id id, std::uint32_t type, Splice splice);
  void loosen(Id id);
  bool adopt_all();
  void reindex();

  Heap& heap_;
  IdMap<std::uint32_t> types_;
  std::vector<Id> foreign_;        // in the store but not part of the value; ascending
  std::vector<PointerUse> found_;  // by scan()
  Batch batch_;
};

}  // namespace varve::kladde::detail
