// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/early_stop.hpp"

#include <algorithm>
#include <utility>

#include "jss/index/side_index.hpp"
#include "model/index_hints.hpp"

namespace varve::jss {

std::optional<EarlyStop> EarlyStop::of(const LogScan& scan) {
  const ScanRequest& request = *scan.scan_request;
  const Projection& columns = scan.columns;
  if (!request.options.contains(model::k_stops_early_option) || columns[k_log_record] ||
      columns[k_log_cid]) {
    return std::nullopt;
  }
  EarlyStop stop;
  if (columns[k_log_payload]) {
    stop.mapper_ = dynamic_cast<const KeyMapper*>(request.mapper);
    if (stop.mapper_ == nullptr) {
      return std::nullopt;
    }
  }
  if (!columns[k_log_rkey] && !columns[k_log_rev]) {
    const RowQuery& query = scan.row_query;
    const bool uses_dids =
        columns[k_log_did] || query.filter.has_dids() || query.partition.count != 1;
    stop.last_ = uses_dids ? LastColumn::did : LastColumn::collection;
  }
  return stop;
}

void EarlyStop::apply(Archive& archive, std::size_t member, SegmentBlocks& blocks) const {
  const MemberPlan& plan = blocks.plan;
  // Another way to fetch may use every column, as one that learns the keys of blocks does.
  if (blocks.fetch || !plan.segment || !plan.segment->trusted()) {
    return;
  }
  const bool has_large_block = std::ranges::any_of(plan.frames, [&](std::uint32_t at) {
    return plan.segment->entry(at).uncompressed_size > k_zstd_max_block_bytes;
  });
  const auto folder = has_large_block ? open_index_folder(archive) : nullptr;
  if (!folder) {
    return;
  }
  const auto index = SideIndex::open(*folder, archive, member);
  if (!index) {
    return;
  }
  auto checksums = index->block_checksums(*plan.segment);
  if (!checksums) {
    return;
  }
  blocks.fetch = [last = last_, mapper = mapper_, checksums = *std::move(checksums),
                  segment = plan.segment,
                  frames = plan.walk.frames](BlockReader& reader, std::uint32_t at,
                                             Block& block) -> Result<std::optional<Finding>> {
    const BlockChecksums& known = checksums[at];
    const bool needs_payloads =
        mapper != nullptr && (known.deletes_account || mapper->needs_records());
    if (!needs_payloads &&
        reader.read_prefix(*segment->file, segment->entry(at),
                           known.prefixes[std::to_underlying(last)], last, block)) {
      return std::nullopt;
    }
    return reader.read(*segment, frames[at], at, block);
  };
}

}  // namespace varve::jss
