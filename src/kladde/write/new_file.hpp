// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes a complete store into an empty file, without a journal:
//
//   slot 0 | slot 1 | data pages, in the order of the ids | table pages
//
// The result is what a store would be after one transaction and two flushes. Both headers describe
// the same state, so the file can lose either.
#pragma once

#include <functional>
#include <span>

#include "base/bytes.hpp"
#include "kladde/codec/codec.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

struct NewFileContent {
  std::span<const Id> ids;  // ascending
  std::function<base::ByteSpan(Id)> bytes_of;
  Roots roots;
};

// `origin` gives the format version, and the even epoch at which the count of records begins.
// Returns the epoch of the governing header. It does not sync, so nobody may read the file before
// the caller has.
Result<std::uint64_t> write_new_store(io::File& file, const Header& origin,
                                      const NewFileContent& content, const StoreOptions& options);

}  // namespace varve::kladde
