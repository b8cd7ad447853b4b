// SPDX-License-Identifier: MIT OR Apache-2.0
// The search behind a bad frame (section 7 step 6): is there a valid frame or an end marker at any
// byte offset? Linear in the length of the tail, also for hostile ones: uncompressed candidates are
// answered from prefix CRCs, compressed ones are decoded only if their token structure fits, and
// what remains is held down by a budget (section 7.3).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "arena/codec/codec.hpp"
#include "arena/read/segment_image.hpp"
#include "base/compression.hpp"
#include "base/crc32_shift.hpp"

namespace varve::arena {

// What proves that the bytes before it had been committed.
struct Proof {
  UnitKind kind = UnitKind::frame;  // frame or marker
  std::uint64_t offset = 0;
  FrameHeader header;
};

class TailScanner {
 public:
  // Looks at the image's bytes; both must outlive the scanner's use.
  explicit TailScanner(const SegmentImage& image) : image_(image) {}

  // The first offset >= `from` where a valid frame starts, or (with `markers`) an end marker.
  // `from` must not decrease from call to call. nullopt if there is none up to the last non-zero
  // byte. ErrorCode::limit with reason "scan-limit" if hostile bytes used up the budget: then
  // nothing is known.
  Result<std::optional<Proof>> next(std::uint64_t from, bool markers);

  // What is wrong with the data of a frame whose lengths are possible, as check_data() says it, but
  // in time that hostile headers cannot stretch: the reason is "scan-limit" where their budget is
  // used up. `offset` as for next().
  Result<std::optional<Fault>> fault_at(std::uint64_t offset, const FrameHeader& header);

  // Takes the work for a look at another place from the budget of fault_at(), if there is enough.
  bool afford(std::uint64_t work_bytes);
  // What these looks have cost. It need not be counted where the walk goes on behind all that was
  // looked at: only work that can be asked for again and again is hostile.
  std::uint64_t checks_spent() const { return checks_spent_; }
  void forget_checks_since(std::uint64_t spent) { checks_spent_ = spent; }

  // The last non-zero byte of the image, as far as next() had to find it.
  std::optional<std::uint64_t> last_nonzero() const { return last_nonzero_; }

 private:
  Result<void> start(std::uint64_t from);
  Result<void> load_to(std::uint64_t end, std::uint64_t keep_from);
  const std::byte* at(std::uint64_t offset) const { return window_.data() + (offset - origin_); }
  std::uint32_t prefix_crc(std::uint64_t offset);
  Result<bool> frame_at(std::uint64_t offset, const FrameHeader& header);
  Result<std::uint32_t> data_crc(std::uint64_t offset, std::uint32_t length);
  Result<std::optional<Fault>> block_fault(std::uint64_t offset, const FrameHeader& header,
                                           std::uint64_t& spent);
  Result<void> spend(std::uint64_t work_bytes, std::uint64_t& spent) const;

  const SegmentImage& image_;
  bool started_ = false;
  std::optional<std::uint64_t> last_nonzero_;
  std::uint64_t data_end_ = 0;  // one behind the last non-zero byte
  // The window [origin_, loaded_) of the image, and (made when first needed) the CRCs of prefixes
  // up to each whole stride behind origin_. All of them begin at one place; where does not matter.
  base::Buffer window_;
  std::uint64_t origin_ = 0;
  std::uint64_t loaded_ = 0;
  std::vector<std::uint32_t> checkpoints_;
  base::Crc32Shift shift_;
  base::Buffer block_;
  base::Buffer payload_;
  std::uint64_t budget_ = 0;  // of next(), and as much again of fault_at()
  std::uint64_t search_spent_ = 0;
  std::uint64_t checks_spent_ = 0;
};

}  // namespace varve::arena
