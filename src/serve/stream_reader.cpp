// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_reader.hpp"

#include <algorithm>
#include <utility>

#include "model/continuity.hpp"

namespace varve::serve {

namespace {

std::uint64_t highest_misplaced_seq(const jss::Archive& archive) {
  std::uint64_t reached = 0;
  std::uint64_t misplaced = 0;
  for (const jss::Member& member : archive.members()) {
    const jss::Header& header = member.head.header;
    if (member.bounds_verified() && header.event_count != 0) {
      if (header.min_seq <= reached) {
        misplaced = std::max(misplaced, std::min(reached, header.max_seq));
      }
      reached = std::max(reached, header.max_seq);
    }
  }
  return misplaced;
}

// The tail may have read past the listed ends.
Result<void> observe_unsealed(jss::Archive& archive) {
  const auto members = born_members(archive);
  for (std::size_t at = 0; at < members.size(); ++at) {
    if (members[at].head.state != jss::SegmentState::sealed) {
      VARVE_TRY(archive.still_same(at));
    }
  }
  return {};
}

}  // namespace

void StreamReader::begin(const StreamTail::View& view, jss::RowQuery query) {
  end();
  archive_ = view.segments->copy();
  through_seq_ = view.next_seq;
  query_ = std::move(query);
}

void StreamReader::end() {
  blocks_.reset();
  segments_.reset();
  archive_.reset();
}

Result<void> StreamReader::check_continues() {
  auto archive = std::move(archive_);  // an error leaves the reader ended
  VARVE_TRY(observe_unsealed(*archive));
  VARVE_ASSIGN(model::LogExtent now, stream_extent(*archive));
  auto [answer, last] =
      model::next_stretch(model::cursor_before(query_.seq_first.value_or(0), extent_), now);
  if (answer.kind == model::Continuity::Kind::hole) {
    answer.kind = model::Continuity::Kind::missing;  // it is recorded, and so not damage
  }
  if (answer.kind != model::Continuity::Kind::continues) {
    return std::unexpected(answer.error({}));
  }
  through_seq_ = std::min(through_seq_ - 1, last) + 1;
  extent_ = std::move(now);
  archive_ = std::move(archive);
  return {};
}

void StreamReader::note_passed(std::uint64_t seq) {
  // The last check cannot say which segment has a later row: a restore may have reopened one.
  if (!extent_.segments.empty() && seq > extent_.segments.back().last) {
    extent_ = {};
  }
}

Result<void> StreamReader::start_scan() {
  VARVE_TRY(observe_unsealed(*archive_));
  query_.seq_last = through_seq_ - 1;
  jss::ArchiveSegments::Options options;
  options.plan = {.walk = {.policy = jss::WalkPolicy::strict, .live = true}, .strict = true};
  options.holes = jss::ArchiveSegments::Holes::all;
  const auto members = born_members(*archive_);
  for (std::size_t at = 0; at < members.size(); ++at) {
    const jss::Member& member = members[at];
    if (member.head.state == jss::SegmentState::sealed) {
      continue;
    }
    if (mark_ && mark_->name == member.name && mark_->file.same_object(member.identity) &&
        mark_->offset <= member.identity.size_bytes && mark_->seq < query_.seq_first.value_or(0)) {
      options.start = {at, mark_->offset, mark_->blocks};
    }
  }
  // Rows that are stored out of order would be passed before the scan could notice.
  if (auto overlap = archive_->overlap();
      overlap && query_.seq_first.value_or(0) <= highest_misplaced_seq(*archive_)) {
    return std::unexpected(*std::move(overlap));
  }
  blocks_.emplace(segments_.emplace(*archive_, query_, options), false, jss::LogOrder(*archive_));
  return {};
}

Result<const jss::BlockColumns*> StreamReader::next() {
  auto block = read_block();
  if (!block || *block == nullptr) {
    end();
  }
  return block;
}

Result<const jss::BlockColumns*> StreamReader::read_block() {
  if (!blocks_) {
    VARVE_TRY(start_scan());
  }
  for (;;) {
    VARVE_ASSIGN(auto step, blocks_->next());
    // A bad last header may be a write in progress. The tail reports it if it lasts.
    if (!step || (step->segment->label == archive_->members().back().label &&
                  archive_->members().back().head.fault)) {
      return nullptr;
    }
    step->read(reader_, block_);
    blocks_->check_order(*step);
    if (const auto fault = std::ranges::find(step->findings, Severity::error, &Finding::severity);
        fault != step->findings.end()) {
      return std::unexpected(to_error(*fault));
    }
    if (step->error) {
      return std::unexpected(*step->error);
    }
    if (!step->rows) {
      continue;
    }
    const jss::MemberPlan& plan = step->segment->plan;
    const std::uint64_t last = step->rows->max_seq;
    if (!plan.segment->footer && last < through_seq_) {
      mark_ = Mark{step->segment->name, plan.segment->file->identity(),
                   plan.walk.frames[*step->frame].end(), step->block() + 1, last};
    }
    if (last >= query_.seq_first.value_or(0)) {
      return &block_.columns;
    }
  }
}

Result<std::optional<std::uint64_t>> find_time(const StreamTail::View& view, std::uint64_t seq,
                                               std::int64_t time) {
  jss::RowQuery query;
  query.seq_first = seq;
  query.since_us = time;
  StreamReader reader;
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
