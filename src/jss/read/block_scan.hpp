// SPDX-License-Identifier: MIT OR Apache-2.0
// The one scan over the blocks of an archive, forwards or backwards, for local reads, remote reads
// and streams. A SegmentSource selects blocks and knows how to fetch them. For each block:
//
// 1. BlockScan::next() names it, with the findings that precede it.
// 2. ScanStep::read() decodes it, on any thread.
// 3. BlockScan::check_order() compares its rows with those of the earlier blocks.
//
// log_scan.hpp runs these steps on all cores.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jss/read/block_reader.hpp"
#include "jss/read/log_order.hpp"
#include "jss/read/scan_plan.hpp"

namespace varve::jss {

class BlockChooser;
class EarlyStop;

// The blocks that a scan reads of one segment.
struct SegmentBlocks {
  std::string name;  // as in Member
  std::string label;
  std::shared_ptr<const Dictionary> label_dictionary;
  std::vector<Finding> before;    // about the place before the segment, in the scan's direction
  std::optional<Error> error;     // it could not be opened
  MemberPlan plan;                // only its frames are set if the segment was not opened
  std::uint32_t first_block = 0;  // the number of the walk's first frame
  // Takes the place of BlockReader::read on plan.segment, if set. Thread-safe.
  std::function<Result<std::optional<Finding>>(BlockReader&, std::uint32_t frame, Block&)> fetch;
};

// One block, or only findings or an error at their place in the log.
struct ScanStep {
  std::shared_ptr<const SegmentBlocks> segment;
  std::optional<std::uint32_t> frame;  // an element of segment->plan.frames
  std::vector<Finding> findings;       // to report before the rows
  std::optional<Error> error;
  std::optional<BlockRows> rows;  // of a decoded block that is not empty

  std::uint32_t block() const { return segment->first_block + *frame; }
  // False if there is no block, or if it fails; a finding or the error then has the reason.
  bool read(BlockReader& reader, Block& out);
  // Takes the place of read() for a block that is decoded already.
  void take(const BlockColumns& columns);
};

class SegmentSource {
 public:
  virtual ~SegmentSource() = default;
  // In the scan's direction; nullopt at the end. An error ends the scan.
  virtual Result<std::optional<SegmentBlocks>> next() = 0;
  // Sees each step in order, after it was read. It may turn the step's error into a finding, so
  // that the scan continues. False stops the scan after this step.
  virtual bool review(ScanStep&) { return true; }
};

// The segments of a snapshot. The archive and the query outlive the object.
class ArchiveSegments final : public SegmentSource {
 public:
  enum class Holes : std::uint8_t { none, unrecorded, all };
  // A place between two frames of an active segment.
  struct Place {
    std::size_t member = 0;
    std::uint64_t offset = k_first_frame_offset;
    std::uint32_t blocks = 0;  // before it
  };
  struct Options {
    PlanOptions plan = {};
    bool reverse = false;
    Holes holes = Holes::unrecorded;        // which of them become findings
    Place start = {};                       // of a forward scan
    const EarlyStop* early_stop = nullptr;  // may be null
    const BlockChooser* chooser = nullptr;  // likewise
  };

  ArchiveSegments(Archive& archive, const RowQuery& query, const Options& options)
      : archive_(archive), query_(query), options_(options), done_(options.start.member) {}
  Result<std::optional<SegmentBlocks>> next() override;

 private:
  Result<void> select(std::size_t member, SegmentBlocks& out);

  Archive& archive_;
  const RowQuery& query_;
  Options options_;
  std::size_t done_;
};

class BlockScan {
 public:
  // The source outlives the scan. Without `order`, the caller checks the order itself.
  BlockScan(SegmentSource& source, bool reverse, std::optional<LogOrder> order)
      : source_(source), reverse_(reverse), order_(std::move(order)) {}

  // Nullopt at the end.
  Result<std::optional<ScanStep>> next();
  // Takes the steps in order, and adds a finding to the first block of each segment that overlaps.
  void check_order(ScanStep& step);
  const std::optional<LogOrder>& order() const { return order_; }
  SegmentSource& source() const { return source_; }

 private:
  SegmentSource& source_;
  bool reverse_;
  std::optional<LogOrder> order_;
  std::optional<std::string> overlapping_;  // the segment that was reported last
  std::shared_ptr<const SegmentBlocks> segment_;
  std::size_t position_ = 0;  // in its selected frames
};

}  // namespace varve::jss
