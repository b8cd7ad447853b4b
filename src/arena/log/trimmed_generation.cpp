// SPDX-License-Identifier: MIT OR Apache-2.0
// The new generation of a drop or truncation: it copies the segment in which it cuts, and takes the
// others over by hard links where it can.
#include <cerrno>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/log/losses.hpp"
#include "arena/write/generation_change.hpp"
#include "base/ensure.hpp"
#include "io/fallbacks.hpp"
#include "io/hard_link.hpp"

namespace varve::arena {

namespace {

class TrimmedGeneration final : public GenerationChange {
 public:
  TrimmedGeneration(Journal::Impl& journal, const Trim& trim)
      : GenerationChange(journal), trim_(trim) {
    notes_committed_end_ = notes_committed_end_ || journal.map.has_committed_end;
    is_urgent_ = trim.to.has_value();
  }

 private:
  Result<void> check_hidden_frames() override {
    return refuse_hidden_frames(journal_.map, journal_.opening.frames_behind_end, {},
                                journal_.consent());
  }

  Result<void> frozen() override VARVE_REQUIRES(journal_.tail_mutex) {
    linking_ = journal_.writer->ends_segments_early();
    return {};
  }

  std::string new_name(std::uint64_t process, std::uint64_t nanos) const override {
    return numbered_generation_name(report_.old_generation, trim_.first_number, trim_.end_number,
                                    process, nanos);
  }

  Result<void> fill() override {
    const LogPlace to = trim_.to.value_or(carried_);
    carried_ = trim_.from;
    const bool keeps_whole_segment = carried_.segment < to.segment || cuts_between_segments();
    VARVE_ASSIGN(linking_, linking_ && keeps_whole_segment ? can_link() : false);
    if (linking_) {
      return trim_.to ? link_and_copy_tail(to) : copy_head(to);
    }
    VARVE_TRY(look_behind_ends(carried_, SIZE_MAX));
    VARVE_TRY(begin_writer(0));
    VARVE_TRY(carry_to(to));
    return {};
  }

  Result<void> verify() override {
    if (!writer_) {
      return {};  // nothing was copied
    }
    VARVE_TRY(verify_new());
    return links_rest() ? Result<void>() : catch_up();
  }

  Result<void> finish() override VARVE_REQUIRES(journal_.tail_mutex) {
    VARVE_TRY(links_rest() ? link_rest() : GenerationChange::finish());
    // A copy passes the lost end of a segment, and would give its numbers to the later records.
    if (trim_.first_number + records_ !=
        trim_.end_number.value_or(journal_.first_number + *journal_.records)) {
      return journal_.uncountable({records_, trim_.from});
    }
    return carry_start();
  }

  Result<void> carry(const StoredFrame& frame, base::Bytes& bytes) override {
    append_stored_frame(frame.header, frame.data, bytes);
    VARVE_ASSIGN(const std::uint32_t count, count_of(frame));
    if (linking_) {
      writer_->set_next_seq(count);
    }
    // Marks are kept, so that an earlier backup can supply the same bytes. One that announces
    // removed frames would make the kept ones look unfinished.
    const std::uint64_t later =
        trim_.end_number.value_or(UINT64_MAX) - trim_.first_number - records_ - 1;
    writer_->mark_next(static_cast<std::uint32_t>(
        std::min<std::uint64_t>(following_of(frame.header.seq, count), later)));
    last_carried_ = frame.place;
    return {};
  }

  // The frame's seq, or the count that it stands for if it is a mark.
  Result<std::uint32_t> count_of(const StoredFrame& frame) {
    std::uint32_t count = next_count_.value_or(0);
    if (!next_count_ || !stands_for(frame.header.seq, count)) {
      const SegmentRun run{*old_, geometry(), frame.place.segment};
      VARVE_ASSIGN(const auto image, run.open(frame.place.segment));
      VARVE_ASSIGN(const SeqRun seqs, leading_seqs(*image, frame.place.offset));
      count = seqs.frames != 0 ? seqs.first : frame.header.seq;
    }
    next_count_ = count + 1;
    return count;
  }

  LogPlace end_to_carry() const override VARVE_REQUIRES(journal_.tail_mutex) {
    return trim_.to.value_or(journal_.writer->end());
  }

  Result<bool> can_link() {
    const auto linked = io::hard_link(*old_, segment_name(0), *new_, segment_name(0));
    if (!linked && (io::is_unsupported(linked) || linked.error().system_errno == EPERM)) {
      return false;
    }
    VARVE_TRY(linked);
    VARVE_TRY(new_->remove_file(segment_name(0)));
    return true;
  }

  // Gives the old segments [first, end) to the new generation, as its segments from `target` on.
  Result<void> link_segments(std::uint32_t first, std::uint32_t end, std::uint32_t target) {
    for (; first < end; ++first, ++target) {
      VARVE_TRY(io::hard_link(*old_, segment_name(first), *new_, segment_name(target)));
    }
    return {};
  }

  // A truncation copies only the segment with the first record that it removes.
  Result<void> link_and_copy_tail(LogPlace to) {
    VARVE_ENSURE(carried_ == LogPlace());
    const std::uint32_t cut = to.segment;
    VARVE_TRY(look_behind_ends({cut, 0}, cut));
    VARVE_TRY(link_segments(0, cut, 0));
    linked_segments_ = cut;
    carried_ = {cut, 0};
    {
      const base::MutexLock held(journal_.tail_mutex);
      VARVE_TRY(journal_.refuse_if_dead());
      VARVE_ASSIGN(const RecordMark mark,
                   journal_.live->seek({*old_, geometry(), to.segment},
                                       RecordIndex::at_place(carried_), journal_.start));
      adopt_marks({}, cut, {});
      index_.note(mark);
      records_ = mark.ordinal;
    }
    VARVE_TRY(begin_writer(cut));
    VARVE_TRY(carry_to(to));
    if (trim_.first_number + records_ != trim_.end_number) {
      return journal_.uncountable({records_, to});
    }
    return settle_next_seq();
  }

  void adopt_marks(const RecordMark& from, std::uint32_t end_segment, const RecordMark& to)
      VARVE_REQUIRES(journal_.tail_mutex) {
    journal_.live->with_index(
        [&](const RecordIndex& old) { index_.adopt(old, from, end_segment, to); });
  }

  // The last frame that is kept may have an odd seq, which the next ones must not confirm.
  Result<void> settle_next_seq() {
    VARVE_TRY(writer_->write());
    const SegmentRun run{*new_, geometry(), writer_->end().segment};
    VARVE_ASSIGN(const auto image, run.open(run.last_segment));
    VARVE_ASSIGN(const HeaderSummary kept, walk_headers(*image));
    VARVE_ASSIGN(const std::uint32_t seq, seq_to_continue(run, kept.frames, kept.seqs.settled));
    writer_->set_next_seq(seq);
    return {};
  }

  bool cuts_between_segments() const {
    return !trim_.to && trim_.from.segment != 0 && trim_.from.offset == 0;
  }

  // A drop copies only the segment in which it cuts, and links the closed ones while appends
  // continue; link_rest() follows.
  Result<void> copy_head(LogPlace end) {
    if (!cuts_between_segments()) {
      VARVE_TRY(begin_writer(0));
      last_carried_ = carried_;
      VARVE_TRY(carry_to({carried_.segment + 1, 0}));
      const LogPlace head_end = last_carried_;
      while (records_ == 0 && carried_.segment < end.segment) {
        VARVE_TRY(carry_to({carried_.segment + 1, 0}));
      }
      VARVE_TRY(look_behind_ends(head_end, carried_.segment - 1));
      linking_ = records_ != 0;
      if (!linking_) {
        return {};  // only the last segment is left, and is carried over
      }
      VARVE_TRY(writer_->finish_segment());
    }
    linked_segments_ = end.segment - carried_.segment;
    return link_segments(carried_.segment, end.segment, copied_segments());
  }

  std::uint32_t copied_segments() const { return writer_ ? writer_->end().segment + 1 : 0; }

  bool links_rest() const { return linking_ && !trim_.to; }

  // Takes over the remaining segments, and continues in the last.
  Result<void> link_rest() VARVE_REQUIRES(journal_.tail_mutex) {
    VARVE_TRY(journal_.writer_guard.run([&log = *journal_.writer] { return log.sync(); }));
    LogPlace end = journal_.writer->end();
    const std::uint64_t dropped = trim_.first_number - journal_.first_number;
    VARVE_ASSIGN(const RecordMark first,
                 journal_.live->seek({*old_, geometry(), end.segment},
                                     RecordIndex::at_place(carried_), journal_.start));
    if (first.ordinal != dropped + records_) {
      return journal_.uncountable(first);
    }
    const std::uint32_t target = copied_segments();
    VARVE_TRY(link_segments(carried_.segment + linked_segments_, end.segment + 1,
                            target + linked_segments_));
    adopt_marks(first, end.segment + 1, {records_, {target, 0}});
    records_ = *journal_.records - dropped;
    end.segment = end.segment - carried_.segment + target;
    VARVE_ASSIGN(const io::FileIdentity last, new_->identity_of(segment_name(end.segment)));
    VARVE_ASSIGN(auto directory, arena().open_directory(name_));
    VARVE_ASSIGN(writer_,
                 LogWriter::resume(std::move(directory), geometry(),
                                   {end, last.size_bytes, journal_.writer->next_seq()}, 0));
    verified_ = end;
    return writer_->limit_segments(journal_.segment_shape());
  }

  // Keeps the records that were dropped lazily out of sight in the new generation too.
  Result<void> carry_start() VARVE_REQUIRES(journal_.tail_mutex) {
    if (trim_.start.place <= trim_.from) {
      return {};
    }
    RecordMark mark{journal_.first_number + trim_.start.ordinal - trim_.first_number,
                    {trim_.start.place.segment - trim_.from.segment, trim_.start.place.offset}};
    if (!links_rest() && mark.place.segment >= linked_segments_) {  // a copy may have moved it
      VARVE_ASSIGN(mark, index_.seek({*new_, geometry(), writer_->end().segment},
                                     RecordIndex::at_ordinal(mark.ordinal)));
    }
    VARVE_ENSURE(mark.ordinal <= records_ && mark.place <= writer_->end());
    VARVE_ASSIGN(start_, journal_.note_start(name_, mark));
    return {};
  }

  Trim trim_;
  std::optional<std::uint32_t> next_count_;  // of the frame after the one that was copied last
  LogPlace last_carried_;                    // the last frame that was copied
  std::uint32_t linked_segments_ = 0;        // before appends had to wait
  bool linking_ = false;                     // whole segments are taken over by hard links
};

}  // namespace

Result<void> Journal::Impl::copy_records(const Trim& trim) {
  VARVE_TRY(TrimmedGeneration(*this, trim).run());
  return {};
}

}  // namespace varve::arena
