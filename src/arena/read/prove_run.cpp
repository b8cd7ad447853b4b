// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/prove_run.hpp"

#include <algorithm>
#include <cstring>
#include <optional>
#include <vector>

#include "arena/read/short_frames.hpp"
#include "arena/read/walker.hpp"
#include "base/apart.hpp"
#include "base/compression.hpp"
#include "base/pipeline.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_run_piece_bytes = std::uint64_t{1} << 20;
constexpr std::uint64_t k_read_bytes = std::uint64_t{128} << 10;
// Read behind a piece, for the frame that reaches over its end.
constexpr std::uint64_t k_behind_piece_bytes = std::uint64_t{4} << 10;
// Bytes of a frame that is tried as the first of a piece, and how many of them are tried. So a
// piece of hostile bytes costs little more than reading it.
constexpr std::uint32_t k_max_first_bytes = std::uint32_t{256} << 10;
constexpr int k_tries = 8;

// One a thread.
class alignas(base::k_apart_bytes) Prover {
 public:
  Prover(const SegmentImage& image, std::uint64_t max_unit_bytes)
      : image_(image), max_unit_bytes_(max_unit_bytes) {}

  // Frames from `from` on, until one begins at or behind `until`.
  ProvenRun prove(std::uint64_t from, std::uint64_t until) {
    if (from < window_begin_ || from > window_begin_ + window_.size()) {
      window_begin_ = from;
      window_.set_size(0);
    }
    return go_on(from, until);
  }

  // The same from the first place at or behind `from` where a frame holds; nullopt if none is found
  // soon. Gives where that is, too.
  std::optional<ProvenRun> prove_from_somewhere(std::uint64_t from, std::uint64_t until,
                                                std::uint64_t& begin) {
    window_begin_ = from;
    window_.set_size(0);
    int tries = 0;
    if (!load(from, k_read_bytes)) {
      return std::nullopt;
    }
    for (begin = from; begin + k_header_bytes <= window_begin_ + window_.size(); ++begin) {
      const FrameHeader header = decode_header(at(begin));
      if (!is_frame_header(header, image_.logical_bytes() - begin) ||
          header.raw_len > k_max_first_bytes || !followed(begin + header.frame_bytes())) {
        continue;
      }
      const ProvenRun run = go_on(begin, until);
      if (run.frames > 0) {
        return run;
      }
      if (++tries == k_tries) {
        break;
      }
    }
    return std::nullopt;
  }

 private:
  const std::byte* at(std::uint64_t offset) const {
    return window_.data() + (offset - window_begin_);
  }

  // Whether a header stands there, as far as the window shows it.
  bool followed(std::uint64_t offset) const {
    return offset + k_header_bytes <= window_begin_ + window_.size() &&
           check_header(decode_header(at(offset)), image_.logical_bytes() - offset).kind !=
               UnitKind::invalid;
  }

  // Makes `size` bytes from `offset` on present, and drops those before it. False if the segment
  // ends before, or cannot be read.
  bool load(std::uint64_t offset, std::uint64_t size) {
    const std::uint64_t kept = window_begin_ + window_.size() - offset;
    if (size <= kept) {
      return true;
    }
    if (size > image_.logical_bytes() - offset) {
      return false;
    }
    if (kept != 0) {
      std::memmove(window_.data(), at(offset), kept);
    }
    window_.set_size(kept);
    window_.reserve(size);
    window_begin_ = offset;
    const bool read = image_.read({window_.data() + kept, size - kept}, offset + kept).has_value();
    window_.set_size(read ? size : 0);
    return read;
  }

  ProvenRun go_on(std::uint64_t from, std::uint64_t until) {
    ProvenRun run{from};
    while (run.end < until) {
      const std::uint64_t before = run.end;
      if (!prove_row(run, until) || (run.end == before && !prove_one(run, until))) {
        break;
      }
    }
    return run;
  }

  // Short frames, as far as the window has them. False if one does not hold.
  bool prove_row(ProvenRun& run, std::uint64_t until) {
    const std::uint64_t loaded = window_begin_ + window_.size();
    std::uint64_t next = run.end;
    LargestSeq largest = run.largest_seq;
    std::size_t count = 0;
    while (next < until && !row_.full() && next + k_header_bytes <= loaded) {
      const std::byte* bytes = at(next);
      const FrameHeader header = decode_header(bytes);
      if (!is_frame_header(header, image_.logical_bytes() - next) ||
          next + header.frame_bytes() + k_copy_slack_bytes > loaded ||
          !row_.add(header, {bytes + k_header_bytes, header.comp_len})) {
        break;
      }
      largest.add(header.seq);
      next += header.frame_bytes();
      ++count;
    }
    if (row_.settle() != count) {
      return false;  // some of them hold; the walk finds out which
    }
    run = {next, run.frames + count, largest};
    return true;
  }

  // A frame that prove_row() left: long, unusual, or not in the window as a whole.
  bool prove_one(ProvenRun& run, std::uint64_t until) {
    if (!load(run.end, k_header_bytes)) {
      return false;
    }
    FrameHeader header = decode_header(at(run.end));
    if (!is_frame_header(header, image_.logical_bytes() - run.end) ||
        header.claimed_bytes() > max_unit_bytes_) {
      return false;
    }
    const std::uint64_t needed = header.frame_bytes() + k_copy_slack_bytes;
    const std::uint64_t left = image_.logical_bytes() - run.end;
    if (needed > window_begin_ + window_.size() - run.end) {
      // Read on, and look at it anew.
      const std::uint64_t piece = std::min(k_read_bytes, until - run.end + k_behind_piece_bytes);
      return load(run.end, std::min(std::max(piece, needed), left)) && needed <= left;
    }
    base::ByteSpan payload;
    if (check_planned(
            header, {at(run.end) + k_header_bytes, header.comp_len},
            [&] { return room_.reserve(header.raw_len); }, payload)) {
      return false;
    }
    run.end += header.frame_bytes();
    ++run.frames;
    run.largest_seq.add(header.seq);
    return true;
  }

  const SegmentImage& image_;
  std::uint64_t max_unit_bytes_;
  std::uint64_t window_begin_ = 0;
  base::Buffer window_;
  base::Buffer room_;
  ShortFrames row_;
};

struct Piece {
  std::uint64_t until = 0;
  std::uint64_t begin = 0;
  std::optional<ProvenRun> run;
};

}  // namespace

ProvenRun prove_run(const SegmentImage& image, unsigned threads, std::uint64_t max_unit_bytes,
                    const std::function<void(std::uint64_t end)>& progress) {
  if (image.stored_bytes() < k_run_piece_bytes) {
    return {};
  }
  std::vector<Prover> provers;
  for (unsigned i = 0; i < base::thread_count(threads); ++i) {
    provers.emplace_back(image, max_unit_bytes);
  }
  ProvenRun out;
  std::uint64_t planned = 0;
  std::uint64_t redone = 0;
  const auto produce = [&]() -> std::optional<Piece> {
    if (planned >= image.stored_bytes()) {
      return std::nullopt;
    }
    planned += k_run_piece_bytes;
    return Piece{planned, planned - k_run_piece_bytes, std::nullopt};
  };
  const auto work = [&](Piece& piece, unsigned worker) {
    if (provers.size() == 1) {  // all before it is done
      piece.begin = out.end;
      piece.run = provers[0].prove(out.end, std::max(out.end, piece.until));
    } else if (piece.begin == 0) {
      piece.run = provers[worker].prove(0, piece.until);
    } else {
      piece.run = provers[worker].prove_from_somewhere(piece.begin, piece.until, piece.begin);
    }
  };
  const auto consume = [&](Piece& piece) {
    if (out.end >= piece.until) {
      return true;  // within a frame
    }
    if (!piece.run || piece.begin != out.end) {
      if (++redone > 1 + piece.until / k_run_piece_bytes / 8) {
        return false;  // frames too long for this, or bytes made to mislead it
      }
      piece.run = provers[0].prove(out.end, piece.until);
    }
    out.end = piece.run->end;
    out.frames += piece.run->frames;
    out.largest_seq.add(piece.run->largest_seq);
    if (progress) {
      progress(out.end);
    }
    return out.end >= piece.until;
  };
  base::run_ordered_pipeline<Piece>(threads, provers.size() + 2, produce, work, consume);
  return out;
}

}  // namespace varve::arena
