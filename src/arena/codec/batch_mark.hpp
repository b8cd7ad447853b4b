// SPDX-License-Identifier: MIT OR Apache-2.0
// How a standalone log marks a batch (section 17.1). A frame's seq is normally its count. That of a
// batch's first frame is a mark instead:
//
//   bits 31 to 8   the low 24 bits of the count, XOR k_mark_pattern
//   bits 7 to 0    how many frames follow in the batch, from 1 to 255
//
// If more follow, the 255th has another mark. A seq alone does not show whether it is a mark, but
// the count of either neighbour does. Two marks are never adjacent, so a reader that knows none
// sees single odd seqs, which it outvotes.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace varve::arena {

inline constexpr std::uint32_t k_max_marked_frames = 255;
// Keeps the marks of low counts far from those counts, and from the end marker's seq.
inline constexpr std::uint32_t k_mark_pattern = 0xB47C40;
inline constexpr unsigned k_mark_shift = 8;
inline constexpr std::uint32_t k_marked_count_mask = UINT32_MAX >> k_mark_shift;

// The seq of a frame that `following` more must follow. With 0, it is the count.
inline std::uint32_t seq_of(std::uint32_t count, std::uint32_t following) {
  return following == 0 ? count : (count ^ k_mark_pattern) << k_mark_shift | following;
}

// The argument of seq_of() for a batch's frame.
inline std::uint32_t following_in_batch(std::uint64_t index, std::uint64_t frames) {
  const auto most = std::min<std::uint64_t>(frames - index - 1, k_max_marked_frames);
  return index % k_max_marked_frames == 0 ? static_cast<std::uint32_t>(most) : 0;
}

// The inverse of seq_of(): 0 unless `seq` is a mark for this count.
inline std::uint32_t following_of(std::uint32_t seq, std::uint32_t count) {
  const std::uint32_t following = seq & k_max_marked_frames;
  return seq != count && seq == seq_of(count, following) ? following : 0;
}

// The low bits of the count, if `seq` is a mark.
inline std::uint32_t count_in_mark(std::uint32_t seq) {
  return seq >> k_mark_shift ^ k_mark_pattern;
}

inline bool is_mark_of(std::uint32_t seq, std::uint32_t count) {
  return following_of(seq, count) != 0;
}

// Whether `seq` is this count or a mark for it.
inline bool stands_for(std::uint32_t seq, std::uint32_t count) {
  return seq == count || is_mark_of(seq, count);
}

// Whether these can be the seqs of adjacent frames.
inline bool seq_follows(std::uint32_t earlier, std::uint32_t later) {
  return stands_for(later, earlier + 1) || is_mark_of(earlier, later - 1);
}

// Whether one flipped bit can have made `seq` of this count, or of the count in a mark for it.
inline bool is_one_bit_off(std::uint32_t seq, std::uint32_t count) {
  return std::has_single_bit(seq ^ count) ||
         std::has_single_bit((seq ^ seq_of(count, 1)) >> k_mark_shift);
}

// The count of a frame without a neighbour, which is expected in [least, least + range]. Returns
// `seq` unless only its reading as a mark lies there.
inline std::uint32_t count_within(std::uint32_t seq, std::uint32_t least, std::uint32_t range) {
  const std::uint32_t ahead = (count_in_mark(seq) - least) & k_marked_count_mask;
  const bool is_mark = seq - least > range && ahead <= range && is_mark_of(seq, least + ahead);
  return is_mark ? least + ahead : seq;
}

// The largest seq of adjacent frames (section 5), without the marks.
class LargestSeq {
 public:
  void add(std::uint32_t seq) {
    if (is_empty_) {
      first_ = seq;
    } else if (!is_mark_of(last_, seq - 1)) {
      largest_ = std::max(largest_, last_);
    }
    last_ = seq;
    is_empty_ = false;
  }
  // Adds the frames that come next.
  void add(const LargestSeq& later) {
    if (!later.is_empty_) {
      add(later.first_);
      largest_ = std::max(largest_, later.largest_);
      last_ = later.last_;
    }
  }
  // 0 without frames.
  std::uint32_t value() const { return std::max(largest_, last_); }

 private:
  std::uint32_t first_ = 0;
  std::uint32_t last_ = 0;
  std::uint32_t largest_ = 0;  // before the last
  bool is_empty_ = true;
};

}  // namespace varve::arena
