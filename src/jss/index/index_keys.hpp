// SPDX-License-Identifier: MIT OR Apache-2.0
// The keys under which a side index lists rows (docs/spec/jss-index.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "jss/codec/block.hpp"

namespace varve::jss {

inline constexpr std::string_view k_indexed_posts = "app.bsky.feed.post";
inline constexpr std::string_view k_indexed_profiles = "app.bsky.actor.profile";

struct IndexKey {
  std::uint64_t hash = 0;

  // `number`: the kind of key, as in the specification. See also references.hpp.
  static IndexKey numbered(std::uint64_t number, std::string_view text);
  // Every commit of the record "at://DID/COLLECTION/RKEY", except its punctual creates.
  static IndexKey path(std::string_view uri);
  // Every identity, account and sync event of an account.
  static IndexKey account(std::string_view did);
  // Every commit of an account that passes a filter for k_indexed_posts, including deletes.
  static IndexKey author(std::string_view did);
  // Every version of a post whose `reply.root.uri` is `uri`. Later versions and deletes of such a
  // post are found by its path.
  static IndexKey root(std::string_view uri);
  // As author(), for k_indexed_profiles. See SideIndex::lists_profiles().
  static IndexKey profile(std::string_view did);

  friend auto operator<=>(const IndexKey&, const IndexKey&) = default;
};

// A range of witnessed_at. Both ends are inclusive.
struct WitnessedRange {
  std::int64_t first_us = 0;
  std::int64_t last_us = 0;

  bool contains(std::int64_t time_us) const { return first_us <= time_us && time_us <= last_us; }
  // `bounds`: a segment's Header or a block's IndexEntry.
  bool overlaps(const auto& bounds) const {
    return bounds.min_witnessed_at <= last_us && first_us <= bounds.max_witnessed_at;
  }
};

// When a create with this record key is punctual, and so may be absent from the index. A lookup by
// path must also read the account's blocks that overlap this range. Nullopt if the key is not a
// TID: all commits of such a record are listed.
std::optional<WitnessedRange> punctual_range(std::string_view rkey);

// Appends the keys of one row. `findable`: the times that the bounds of both the block and the
// segment include. A create outside them is listed even if it is punctual.
void append_index_keys(const BlockColumns& block, std::size_t row, WitnessedRange findable,
                       std::vector<IndexKey>& keys);

}  // namespace varve::jss
