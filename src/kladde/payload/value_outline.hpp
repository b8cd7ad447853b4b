// SPDX-License-Identifier: MIT OR Apache-2.0
// The outline of a value: what a tree shows before anyone opens a branch. Its size does not depend
// on the value's. Each node is one of:
//
//   {"json": TEXT}                               a scalar; with "bytes" if a long text was cut
//   {"list": BOOL, "size": N}                    a closed container
//   {"list": BOOL, "size": N, "entries": [...]}  an open one; each entry is [STEP, NODE]
//
// The top container lists one page of its entries. Those below it are open only if they are small.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/json.hpp"
#include "varve/store.hpp"

namespace varve::kladde {

// Where a container lies in an outline.
struct OutlinePlace {
  std::uint64_t first = 0;  // the first entry of the top container's page
  unsigned level = 0;       // the containers above it
};

// Set if the options ask `get` for an outline instead of the value (model::k_outline_option).
std::optional<OutlinePlace> requested_outline(const OpenOptions& options);

Json scalar_outline(const Json& scalar);

// Collects the entries of one container: as plain JSON, or with a `place` as a node of an outline.
class ContainerBuilder {
 public:
  enum class Shape : std::uint8_t { list, object };

  // `size` matters only with a `place`.
  ContainerBuilder(Shape shape, std::optional<OutlinePlace> place, std::uint64_t size);

  // The caller skips the other entries.
  bool wants(std::uint64_t index) const { return index >= first_ && index < end_; }
  bool wants_any_from(std::uint64_t index) const { return index < end_; }
  void add_item(std::uint64_t index, Json value);
  void add_member(const std::string& name, Json value);
  Json finish() &&;

 private:
  Shape shape_;
  bool is_outline_;
  std::uint64_t size_;
  std::uint64_t first_ = 0;
  std::uint64_t end_ = UINT64_MAX;
  Json entries_;
};

// For a value that has been read whole.
Json outline_of(const Json& value, OutlinePlace place);

}  // namespace varve::kladde
