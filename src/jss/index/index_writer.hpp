// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes and removes the side index of one segment.
//
// 1. Collect the values of all rows. If there are too many, keep only the lowest.
// 2. Sort them, and append their pages to a temporary file. The first pages take the annex.
// 3. If values were left out, read the segment again for the next ones.
// 4. Write the directory and the header, sync, and rename.
//
// No lock on the segment is taken, so compaction and retention never wait for an index. They remove
// the old index before they touch a segment, and a writer that finds its segment gone afterwards
// removes what it has published.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "jss/index/index_layout.hpp"
#include "jss/index/status_list.hpp"

namespace varve::jss {

// 32 MiB, which is enough for one pass over a segment of 256 MiB of the live network.
inline constexpr std::size_t k_max_index_values = std::size_t{1} << 22;

class IndexWriter {
 public:
  // `segment`: the header of the segment, or of the generation from which it is being made.
  explicit IndexWriter(const Header& segment, std::size_t max_values = k_max_index_values);

  // Optional, for a caller that decodes every block anyway, in order. Leaves out the rows that
  // `dropped` marks; it may be empty. `stored`: the length prefix and frame of the other rows.
  void add(const BlockColumns& block, const IndexEntry& entry, const std::vector<bool>& dropped,
           base::ByteSpan stored);

  // Replaces the index of a trusted segment, which is `name` in `home`, and returns its size. The
  // caller syncs `folder`, which it can do once for many indexes. ErrorCode::locked if another
  // process writes that index, or has replaced the segment.
  Result<std::uint64_t> publish(const OpenSegment& segment, const io::Directory& home,
                                const std::string& name, io::Directory& folder,
                                unsigned threads) &&;

 private:
  void sort_values();
  Result<void> collect(const OpenSegment& segment, unsigned threads);
  Result<base::Bytes> make_annex(const OpenSegment& segment);

  IndexCoding coding_;
  WitnessedRange times_;
  std::size_t max_values_;
  std::vector<BlockChecksums> blocks_;  // those that were added
  LastStatuses statuses_;               // in those blocks
  std::uint64_t begin_ = 0;             // values_ holds the values in [begin_, end_)
  std::uint64_t end_ = UINT64_MAX;
  std::vector<std::uint64_t> values_;
};

// Durably removes the index of the segment `name` in `home`, if there is one. A caller that is
// about to purge rows does so even if this fails; update_index() reports such an index later.
Result<void> remove_index(const io::Directory& home, std::string_view name);

// Calls `unlink`, which removes the segment `name` or renames another file over it, so that no
// index of the old segment remains. The caller syncs `home`.
Result<void> unlink_with_index(const io::Directory& home, std::string_view name,
                               const std::function<Result<void>()>& unlink);

}  // namespace varve::jss
