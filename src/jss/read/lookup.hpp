// SPDX-License-Identifier: MIT OR Apache-2.0
// A scan of the log that needs only the rows under some index keys. It reads, of each segment:
//
// 1. with a usable side index, the blocks that it nominates, and those where a punctual create of
//    a wanted record can be. With model::k_stops_early_option, it reads of the footer only what it
//    uses, if the index can verify that;
// 2. otherwise what any scan would read, without the blocks that earlier lookups have shown to lack
//    the keys (learned_keys.hpp).
//
// A lookup leaves out only whole blocks. The caller still decides about every row.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "jss/codec/bloom.hpp"
#include "jss/index/index_keys.hpp"
#include "jss/index/side_index.hpp"
#include "jss/read/block_scan.hpp"
#include "jss/read/learned_keys.hpp"

namespace varve::jss {

// The warning that a scan of the whole archive is slow and that an index of references would avoid
// it; nullopt if the archive is small or cannot have one.
std::optional<Finding> missing_references_warning(const Archive& archive);

// What the side index of a sealed member says about a lookup.
struct Nomination {
  SideIndex index;
  std::vector<std::uint32_t> blocks;  // ascending
};

// Serves one scan. Only the thread that plans the segments calls it.
class Lookup {
 public:
  // Null if the keys do not cover the request. They cover the hints of model/uri_option.hpp and
  // model/index_hints.hpp, and filters for some accounts' posts, profiles and markers. The archive
  // and the query outlive the result.
  static std::unique_ptr<Lookup> of(Archive& archive, const ScanRequest& request,
                                    const RowQuery& query);

  // Nullopt if the sealed member has no usable index.
  std::optional<Nomination> nominate(std::size_t member) const;
  // Whether a sealed member need not be opened.
  bool excludes(const Member& member, const std::optional<Nomination>& nominated) const;
  // A plan that relies on the index's checksums instead of that of the whole footer, which is as
  // large as ten blocks. Nullopt if the request does not allow that, or if it fails for any reason.
  // The caller then opens the member, which reports the fault.
  std::optional<MemberPlan> plan_by_checksums(std::size_t member, const Nomination& nominated,
                                              const WalkOptions& options) const;
  // The blocks to read of the trusted generation that the nomination is for. If there are
  // `checksums`, a bloom filter that does not match them is an error.
  Result<std::vector<std::uint32_t>> blocks(const OpenSegment& segment,
                                            const std::vector<std::uint32_t>& nominated,
                                            std::span<const BlockChecksums> checksums = {}) const;

  // What selects the blocks of a segment without an index: the scan's query, or a broader one.
  const RowQuery& block_query() const { return all_accounts_ ? *all_accounts_ : query_; }
  // Drops the blocks that are known to lack the keys, lets the scan learn the keys of the others,
  // and warns once if the missing indexes have made the scan slow.
  void make_do_without_index(std::size_t member, SegmentBlocks& blocks);

 private:
  // Where a record's punctual create can be. All ranges have the same length.
  struct PunctualCreate {
    WitnessedRange range;
    BloomKey account;
  };

  Lookup(Archive& archive, const RowQuery& query) : archive_(archive), query_(query) {}
  void add_record(std::string_view uri, bool with_account);
  void add_filtered_accounts(const Predicate& predicate);
  std::span<const PunctualCreate> creates_within(const auto& bounds) const;
  bool lacks_keys(const BlockKeys& block) const;
  LearnedKeys* learned_keys(const Member& member) const;

  Archive& archive_;
  const RowQuery& query_;
  std::optional<RowQuery> all_accounts_;
  std::unique_ptr<io::Directory> indexes_;  // may be null
  std::vector<IndexKey> keys_;
  std::vector<std::uint32_t> hashes_;  // as in BlockKeys
  bool needs_commits_ = false;
  bool needs_profiles_ = false;
  bool needs_references_ = false;
  bool ignores_accounts_ = false;  // the keys do not imply the query's filter for accounts
  bool needs_whole_footers_ = true;
  std::vector<PunctualCreate> creates_;  // by time
  std::uint64_t unindexed_bytes_ = 0;    // of the segments so far
  bool warned_ = false;
};

}  // namespace varve::jss
