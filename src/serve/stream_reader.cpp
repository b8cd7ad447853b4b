// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_reader.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "jss/read/segment_gap.hpp"
#include "model/cursor.hpp"

namespace varve::serve {

void StreamReader::begin(StreamTail::View view, jss::RowQuery query) {
  view_ = std::move(view);
  query_ = std::move(query);
  begun_ = true;
  position_ = 0;
  segment_.reset();
}

Result<void> StreamReader::check_continues() {
  begun_ = false;
  VARVE_ASSIGN(model::LogExtent now, archive_.extent(*view_.segments));
  const std::uint64_t from = query_.seq_first.value_or(0);
  model::Continuity answer = model::check_cursor(model::cursor_before(from, extent_), now);
  const auto lost =
      std::ranges::find_if(now.holes, [&](const model::Gap& gap) { return gap.last >= from; });
  if (answer.kind == model::Continuity::Kind::continues && lost != now.holes.end()) {
    if (lost->first <= from) {
      answer = {model::Continuity::Kind::missing, *lost};
      answer.gap.first = from;
    } else {
      view_.next_seq = std::min(view_.next_seq, lost->first.value_or(0));
      query_.seq_last = view_.next_seq - 1;
    }
  }
  if (answer.kind != model::Continuity::Kind::continues) {
    return std::unexpected(answer.error({}));
  }
  extent_ = std::move(now);
  begun_ = true;
  return {};
}

Result<const jss::BlockColumns*> StreamReader::next() {
  for (;;) {
    if (!segment_ || at_ == blocks_.size()) {
      auto opened = open_next();
      if (!opened || !*opened) {
        begun_ = false;
        if (!opened) {
          return std::unexpected(std::move(opened).error());
        }
        return nullptr;
      }
      continue;
    }
    const std::uint32_t ordinal = blocks_[at_++];
    const jss::FrameRef& frame = frames_[ordinal];
    auto fault = reader_.read(*segment_, frame, ordinal, block_);
    if (!fault || *fault) {
      begun_ = false;
      return std::unexpected(fault ? to_error(**fault) : std::move(fault).error());
    }
    const jss::BlockColumns& columns = block_.columns;
    if (columns.rows == 0) {
      continue;
    }
    const std::uint64_t last = *std::max_element(columns.seq, columns.seq + columns.rows);
    if (!segment_->footer && last < view_.next_seq) {
      mark_ = Mark{segment_->file->name(), segment_->file->identity(), frame.end(), last};
    }
    if (last >= query_.seq_first.value_or(0)) {
      return &columns;
    }
  }
}

Result<bool> StreamReader::open_next() {
  segment_.reset();
  while (position_ < view_.segments->size()) {
    VARVE_TRY(check_no_gap_before(position_));
    const StreamSegment& segment = (*view_.segments)[position_++];
    if (segment.believed && jss::skip_by_header(segment.header, query_) != jss::SkipReason::none) {
      continue;
    }
    VARVE_TRY(select(segment));
    return true;
  }
  return false;
}

Result<void> StreamReader::check_no_gap_before(std::size_t position) const {
  const std::vector<StreamSegment>& segments = *view_.segments;
  const StreamSegment& after = segments[position];
  const auto starts_past = [&](std::uint64_t seq, std::int64_t time) {
    return query_.seq_first.value_or(0) >= seq || (query_.since_us && *query_.since_us > time);
  };
  if (position == 0 ||
      (after.number == segments[position - 1].number + 1 &&
       segments[position - 1].state != jss::SegmentState::active) ||
      (after.believed && after.header.min_seq != 0 &&
       starts_past(after.header.min_seq, after.header.min_witnessed_at))) {
    return {};
  }
  VARVE_ASSIGN(const auto gap, jss::find_row_gap(position, segments.size(), [&](std::size_t at) {
                 return archive_.open(segments[at]);
               }));
  // While no row follows the gap, a client waits before it.
  if (!gap || gap->first_seq_after == 0 || gap->last_seq_before + 1 >= view_.next_seq ||
      starts_past(gap->first_seq_after, gap->first_time_after)) {
    return {};
  }
  return fail(ErrorCode::damaged, model::k_hole_reason,
              gap->gap("a segment is missing or unsealed").text(), after.name);
}

Result<void> StreamReader::select(const StreamSegment& segment) {
  VARVE_ASSIGN(auto opened, archive_.open(segment));
  jss::WalkOptions options;
  options.policy = jss::WalkPolicy::strict;
  options.live = true;
  if (mark_ && mark_->name == opened->file->name() &&
      mark_->file.same_object(opened->file->identity()) && mark_->offset <= opened->file->size() &&
      mark_->seq < query_.seq_first.value_or(0)) {
    options.from = mark_->offset;
  }
  VARVE_ASSIGN(jss::SegmentWalk walk,
               jss::walk_segment(*opened->file, opened->head, opened->footer.get(), options));
  if (opened->trusted()) {
    VARVE_ASSIGN(jss::BlockSelection selection, jss::select_blocks(*opened, query_));
    blocks_ = std::move(selection.blocks);
  } else {
    blocks_.resize(walk.frames.size());
    std::iota(blocks_.begin(), blocks_.end(), 0U);
  }
  frames_ = std::move(walk.frames);
  at_ = 0;
  segment_ = std::move(opened);
  return {};
}

Result<std::optional<std::uint64_t>> find_time(const StreamArchive& archive,
                                               const StreamTail::View& view, std::uint64_t seq,
                                               std::int64_t time) {
  jss::RowQuery query;
  query.seq_first = seq;
  query.since_us = time;
  StreamReader reader(archive);
  reader.begin(view, std::move(query));
  for (;;) {
    VARVE_ASSIGN(const jss::BlockColumns* const columns, reader.next());
    if (columns == nullptr) {
      return std::nullopt;
    }
    for (std::uint32_t row = 0; row < columns->rows; ++row) {
      if (columns->seq[row] >= seq && columns->witnessed_at[row] >= time) {
        return columns->seq[row];
      }
    }
  }
}

}  // namespace varve::serve
