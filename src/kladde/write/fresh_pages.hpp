// SPDX-License-Identifier: MIT OR Apache-2.0
// The data pages and leaves of many new allocations, for the next flush. The table has never named
// their ids, so there is nothing to plan: each statement is encoded straight into its page.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "kladde/state/large_vector.hpp"
#include "kladde/write/page_run.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

struct FreshAllocation {
  const std::byte* data = nullptr;
  std::uint32_t size = 0;
  Id id = 0;
  base::ByteSpan bytes() const { return {data, size}; }
};

class FreshPages {
 public:
  // `allocations` ascend, are not empty, and must outlive this object with their bytes.
  FreshPages(StoreCore& store, std::span<const FreshAllocation> allocations)
      : store_(store), allocations_(allocations) {}

  // Takes the pages from the store's space. Writes nothing.
  Result<void> prepare();
  // Undoes prepare(), also one that has failed.
  void give_back();
  // Ascending.
  std::span<const PageNumber> leaves() const { return leaf_pages_; }
  Result<void> write(std::uint64_t epoch, std::uint64_t& bytes_written);
  // Adds the allocations to the committed state and to the ledger.
  void commit(std::uint64_t epoch) const;

 private:
  // A part of an allocation, in a data page.
  struct DataPiece {
    base::ByteSpan bytes;
    std::uint32_t page = 0;  // in data_pages_
    std::uint32_t in_page = 0;
  };
  struct Leaf {
    std::uint32_t statements = 0;
    std::uint32_t content_bytes = 0;
  };
  bool is_inline(const FreshAllocation& allocation) const {
    return allocation.size <= store_.options.inline_bytes;
  }
  std::uint64_t address_of(const DataPiece& piece) const {
    return content_address(data_pages_[piece.page]) + piece.in_page;
  }
  std::size_t place_data();
  void encode_leaves();

  StoreCore& store_;
  std::span<const FreshAllocation> allocations_;
  std::vector<DataPiece> pieces_;
  std::vector<PageNumber> data_pages_;
  std::vector<Leaf> leaves_;
  std::vector<PageNumber> leaf_pages_;
  LargeVector<std::byte> leaf_contents_;    // one after the other
  std::vector<std::uint16_t> in_contents_;  // of each inline allocation: where it is in its leaf
};

}  // namespace varve::kladde
