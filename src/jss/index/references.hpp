// SPDX-License-Identifier: MIT OR Apache-2.0
// The references of records to posts and accounts, as keys of a side index and as a condition.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jss/index/index_keys.hpp"
#include "jss/payload/cbor_item.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

// A column of model::k_reference_columns in the built-in table of one collection.
struct ReferenceColumn {
  std::string_view collection;
  std::string_view name;
  std::uint64_t key_number;
  // The column's value, as payload/table_spec.cpp defines it.
  std::optional<std::string_view> (*target)(CborItem record);
};

// Appends the keys of what one row refers to.
void append_reference_keys(const BlockColumns& block, std::size_t row, std::vector<IndexKey>& keys);

// The references that a scan of one collection asks for (model/index_hints.hpp). Thread-safe.
class WantedReferences {
 public:
  explicit WantedReferences(const ScanRequest& request);

  // True if the scan needs every record.
  bool empty() const { return conditions_.empty(); }
  bool contains(std::string_view record) const;
  // Each wanted version is listed under one of these. Later versions and deletes need not be.
  std::vector<IndexKey> keys() const;

 private:
  struct Condition {
    const ReferenceColumn* column;
    std::set<std::string, std::less<>> targets;
  };
  std::vector<Condition> conditions_;  // all must hold
};

}  // namespace varve::jss
