// SPDX-License-Identifier: MIT OR Apache-2.0
// The writer's part in a compaction (queue/engine/compactor.hpp): continuing in the new epoch.
#include <utility>

#include "base/ensure.hpp"
#include "base/reasons.hpp"
#include "engine/files/tree_walk.hpp"
#include "tay/write/log_writer.hpp"

namespace varve::tay {

std::unexpected<Error> needs_store_v2(const std::string& path) {
  return fail(ErrorCode::unsupported, reasons::k_not_offered,
              "a Store v1 cannot be compacted; `varve convert` copies it into a Store v2", path);
}

Result<LogWriter::OpenedEpoch> LogWriter::open_epoch(const PhysicalFacts& facts) const {
  VARVE_ENSURE(facts.manifest.has_value());
  VARVE_ASSIGN(auto segments,
               model::open_directory_below(owner_.root(),
                                           epoch_path(facts.manifest->epoch_id) + "/segments"));
  VARVE_ASSIGN(auto tail,
               segments->open_file(facts.segments.back().name, io::OpenMode::read_write));
  return OpenedEpoch{std::move(segments), std::move(tail)};
}

Result<void> LogWriter::enter_epoch(io::StagedFile& current, const PhysicalFacts& facts,
                                    OpenedEpoch opened) {
  VARVE_ENSURE(facts.manifest && waiting_.empty());
  VARVE_ASSIGN(const io::FileIdentity identity, current.file().identity());
  VARVE_TRY(owner_.check());
  VARVE_TRY(current.publish(k_current_name, io::Replace::yes));
  owner_.hold_epoch(std::move(opened.segments), facts.segments_prefix, identity);
  VARVE_TRY(adopt(std::move(opened.tail), facts.segments.back()));
  manifest_ = facts.manifest;
  verified_ = facts.segments;
  unsynced_ = false;
  earlier_bytes_ = facts.segment_bytes() - size_;
  written_sequence_ = facts.totals.next_sequence;
  plan_from_here();
  VARVE_TRY(check_place(size_));
  note_durable_end();
  return {};
}

std::uint64_t LogWriter::base_bytes() const {
  std::uint64_t total = 0;
  if (manifest_) {
    for (const BaseSegment& segment : manifest_->base_segments) {
      total += segment.bytes;
    }
  }
  return total;
}

}  // namespace varve::tay
