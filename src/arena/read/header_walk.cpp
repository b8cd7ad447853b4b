// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/header_walk.hpp"

#include <algorithm>
#include <array>

namespace varve::arena {

std::uint32_t SeqRun::decode(std::uint32_t seq) {
  if (is_mark_of(seq, last + 1)) {
    return last + 1;
  }
  if (is_mark_of(seq, settled)) {
    return settled;
  }
  if (is_mark_of(last, seq - 1)) {
    last = seq - 1;
    first = frames == 1 ? last : first;
    second = frames == 2 ? last : second;
  }
  return seq;
}

Result<HeaderSummary> walk_headers(const SegmentImage& image, std::uint64_t from,
                                   std::uint64_t to) {
  constexpr std::uint64_t k_window_bytes = std::uint64_t{64} << 10;
  constexpr std::uint64_t k_least_window_bytes = 512;
  HeaderSummary out;
  base::Bytes window;
  std::uint64_t window_begin = 0;
  // Small frames are read through, between large ones only the headers.
  std::uint64_t ahead = k_least_window_bytes;
  std::uint64_t at = from;
  for (;;) {
    const std::uint64_t room = image.logical_bytes() - std::min(at, image.logical_bytes());
    HeaderCheck check;
    if (room >= k_header_bytes) {
      if (at < window_begin || at + k_header_bytes > window_begin + window.size()) {
        const bool near = at <= window_begin + 2 * window.size();
        ahead = near ? std::min(2 * ahead, k_window_bytes) : k_least_window_bytes;
        window_begin = at;
        window.resize(static_cast<std::size_t>(std::min(ahead, room)));
        VARVE_TRY(image.read(window, at));
      }
      check = check_header(decode_header(window.data() + (at - window_begin)), room);
    }
    if (image.unfinished() && image.unfinished()->contains(at)) {
      check = {UnitKind::invalid, check.header, {k_unfinished_batch, 0, {}, {}}};
    }
    if (check.kind != UnitKind::frame || at >= to) {
      out.end = RunEnd{check.kind, at, check.header, check.fault};
      return out;
    }
    ++out.frames;
    out.seqs.add(check.header.seq);
    out.raw_bytes += check.header.raw_len;
    out.stored_bytes += check.header.comp_len;
    at += check.header.frame_bytes();
  }
}

Result<HeaderCheck> check_header_at(const SegmentImage& image, std::uint64_t offset) {
  const std::uint64_t room = image.logical_bytes() - std::min(offset, image.logical_bytes());
  if (room < k_header_bytes) {
    return HeaderCheck();
  }
  std::array<std::byte, k_header_bytes> raw{};
  VARVE_TRY(image.read(raw, offset));
  return check_header(decode_header(raw.data()), room);
}

Result<SeqRun> leading_seqs(const SegmentImage& image, std::uint64_t offset) {
  SeqRun seqs;
  while (seqs.frames < 2) {
    VARVE_ASSIGN(const HeaderCheck check, check_header_at(image, offset));
    if (check.kind != UnitKind::frame) {
      break;
    }
    seqs.add(check.header.seq);
    offset += check.header.frame_bytes();
  }
  return seqs;
}

SeqRun closing_seqs(const SegmentRun& run, std::uint32_t segment) {
  const auto image = run.open(segment);
  const auto headers = image ? walk_headers(**image) : std::unexpected(image.error());
  return headers && headers->end.kind == UnitKind::marker ? headers->seqs : SeqRun();
}

}  // namespace varve::arena
