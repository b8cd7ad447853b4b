// SPDX-License-Identifier: MIT OR Apache-2.0
// The serial half of a log pass, continued: where whole records go on behind a fault.
//
// A payload may hold whole records of another log. So a record in a gap counts only if its
// checksums hold, its sequence is one that the gap leaves room for or that is missing so far (a
// disk may have put records over those before it), and it has a neighbour: the unit that belongs
// behind it, or the hurt record before it, whose length leads there. Where bytes are missing, the
// gap leaves no room for the records that went with them: then a run counts.
#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/segment_pass.hpp"

namespace varve::tay {

namespace {

// How much of a segment may be walked a second time because a hurt record's length leads nowhere,
// in multiples of its size: lengths that lie must not cost quadratic time.
constexpr std::uint64_t k_second_looks = 4;

// How many whole records must follow one whose sequence the gap leaves no room for.
constexpr int k_run_behind = 2;

}  // namespace

Result<bool> SegmentPass::search_on() {
  VARVE_ASSIGN(const std::uint64_t claimed, claimed_end());
  if (claimed != 0 && next_sequence_) {
    // The very record that must come behind the hurt one: nothing before it can count.
    VARVE_ASSIGN(const std::optional<RecordHeader> behind, record_at(claimed));
    if (behind && behind->sequence == *next_sequence_ + 1) {
      go_on_at(claimed, behind->sequence);
      return true;
    }
  }
  VARVE_ASSIGN(const bool found, find_record(at_ + 1, segment().bytes(), true));
  if (!found) {
    VARVE_TRY(give_up());
  }
  return true;
}

// A hurt segment header may lack bytes: then the first record begins before its end.
Result<void> SegmentPass::look_before_header_end() {
  VARVE_ASSIGN(const ByteSpan behind, window_.view(k_header_bytes, k_magic_bytes));
  if (behind.size() < k_magic_bytes ||
      base::as_text(behind.first(k_magic_bytes)) == k_record_magic) {
    return {};
  }
  at_ = 0;
  VARVE_ASSIGN(const bool found, find_record(k_magic_bytes, k_header_bytes, true));
  at_ = found ? at_ : k_header_bytes;
  return {};
}

// The bytes up to the end of the file may all belong to the record that was cut short. So a last
// record by itself proves nothing here: it may be a part of the payload.
Result<bool> SegmentPass::go_on_behind_cut() {
  const std::uint64_t size = segment().bytes();
  if (!pending_ || pending_->offset != at_ || size - at_ <= k_record_header_bytes) {
    return true;  // a writer is about to finish it, or nothing can follow
  }
  const std::uint64_t cut = at_;
  VARVE_ASSIGN(const bool found, find_record(at_ + k_record_header_bytes, size, false));
  VARVE_ASSIGN(const bool sealed, found ? Result<bool>(false) : take_last_footer());
  if (!found && !sealed) {
    return true;
  }
  ended_ = sealed;
  if (!is_highest(index_)) {
    return true;  // it is called damage already
  }
  --result_.totals.unknown;  // it is not the log's last unit
  Refusal refusal =
      make_refusal(RefusalKind::physical_corruption, "segments", "records-behind-end",
                   "intact units follow the incomplete one, so this is not the end of the log");
  refusal.physical_kind = "record_or_sequence_error";
  refusal.unit = "record";
  refusal.offset = cut;
  refusal.length = (sealed ? size : at_) - cut;
  return refuse(std::move(refusal));
}

// A footer that is not the end. A record that begins right behind it needs no other proof.
Result<bool> SegmentPass::go_on_behind_footer() {
  const std::uint64_t behind = at_ + k_footer_bytes;
  VARVE_ASSIGN(const std::optional<std::uint64_t> found,
               find_record_header(window_, behind, behind + 1, options_.payload_budget));
  if (!found) {
    return find_record(at_ + k_magic_bytes, segment().bytes(), true);
  }
  pending_->length = k_footer_bytes;
  at_ = behind;
  return true;
}

// A hurt record with a sound header, where no unit stands at its end: bytes are missing or too
// many, and the next record may begin before that end. True if one does.
Result<bool> SegmentPass::look_inside(const RecordHeader& hurt) {
  const std::uint64_t end = at_ + hurt.frame_bytes();
  VARVE_ASSIGN(const bool followed, is_followed(end, hurt.sequence + 1, true));
  if (followed || looked_inside_bytes_ / k_second_looks > segment().bytes()) {
    return false;
  }
  VARVE_ASSIGN(const bool found, find_record(at_ + k_record_header_bytes, end, true));
  looked_inside_bytes_ += found ? end - at_ : 0;
  return found;
}

// Goes to the first place in [from, to) where a record certainly begins; false if there is none.
Result<bool> SegmentPass::find_record(std::uint64_t from, std::uint64_t to, bool may_be_last) {
  VARVE_ASSIGN(const std::uint64_t claimed, claimed_end());
  // Without its header, a segment after a missing one may begin with any later sequence.
  const std::uint64_t previous_id = index_ == 0 ? 0 : segments_[index_ - 1].id;
  const bool follows_missing_segment =
      !segment().header && at_ <= k_header_bytes && segment().id > previous_id + 1;
  while (from < to) {
    VARVE_ASSIGN(const std::optional<std::uint64_t> found,
                 find_record_header(window_, from, to, options_.payload_budget));
    if (!found) {
      return false;
    }
    VARVE_ASSIGN(const std::optional<RecordHeader> header, record_at(*found));
    if (header) {
      const bool has_room = follows_missing_segment || has_room_for(header->sequence, *found);
      bool certain = has_room && *found == claimed;
      if (!certain) {
        VARVE_ASSIGN(certain, has_room ? is_followed(*found + header->frame_bytes(),
                                                     header->sequence + 1, may_be_last)
                                       : begins_run(*found, *header));
      }
      if (certain) {
        go_on_at(*found, header->sequence);
        return true;
      }
    }
    from = *found + 1;
  }
  return false;
}

// Whether a record of that sequence may stand at `at`: one that is missing so far, or one that the
// gap before it leaves room for.
bool SegmentPass::has_room_for(std::uint64_t sequence, std::uint64_t at) const {
  // A lower sequence wraps around to more than any gap has room for.
  const auto leaves_room = [&](const Boundary& end) {
    return sequence - end.sequence <= (at - end.at) / k_record_frame_bytes;
  };
  const Boundary here = {at_, next_sequence_.value_or(sequence)};
  return is_missing_here(sequence) || leaves_room(here) ||
         (furthest_.sequence > here.sequence && leaves_room(furthest_));
}

// Whether a record of that sequence may come in this segment, if bytes are missing before it.
bool SegmentPass::may_come(std::uint64_t sequence) const {
  const std::uint64_t expected = next_sequence_.value_or(sequence);
  return is_missing_here(sequence) ||
         (expected != 0 && sequence >= expected && sequence - expected <= k_max_segment_records);
}

bool SegmentPass::is_missing_here(std::uint64_t sequence) const {
  const auto& header = segments_[index_].header;
  return (!header || sequence >= header->first_sequence) && gaps_->is_missing(sequence);
}

// Whether whole records with the next sequences follow the one at `at`.
Result<bool> SegmentPass::begins_run(std::uint64_t at, RecordHeader header) {
  for (int i = 0; i < k_run_behind; ++i) {
    at += header.frame_bytes();
    VARVE_ASSIGN(const std::optional<RecordHeader> behind, record_at(at));
    if (!behind || behind->sequence != header.sequence + 1) {
      return false;
    }
    header = *behind;
  }
  return true;
}

// The whole record at `at`, if its sequence is one that may come.
Result<std::optional<RecordHeader>> SegmentPass::record_at(std::uint64_t at) {
  constexpr std::optional<RecordHeader> k_none;
  const std::uint64_t size = segment().bytes();
  if (size - at < k_record_frame_bytes) {
    return k_none;
  }
  std::byte bytes[k_record_header_bytes];
  VARVE_TRY(read_exactly(*file_, at, bytes));
  if (!is_plain_record_header(bytes, options_.payload_budget)) {
    return k_none;
  }
  const RecordHeader header = load_record_header(bytes);
  if (header.frame_bytes() > size - at || !may_come(header.sequence)) {
    return k_none;
  }
  VARVE_ASSIGN(const bool matches, ranges_.record_matches(at, header));
  return matches ? std::optional(header) : k_none;
}

// Whether the unit that belongs behind a record stands at `end`: the record with the next
// sequence, whole or hurt, a footer, or, if `may_be_last`, the end of the file.
Result<bool> SegmentPass::is_followed(std::uint64_t end, std::uint64_t next_sequence,
                                      bool may_be_last) {
  std::byte bytes[k_record_header_bytes];
  const std::uint64_t left = segment().bytes() - end;
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(left, sizeof bytes));
  VARVE_TRY(read_exactly(*file_, end, std::span(bytes).first(count)));
  const std::string_view magic =
      base::as_text(ByteSpan(bytes).first(std::min(count, k_magic_bytes)));
  if (count < sizeof bytes) {
    return may_be_last && (k_record_magic.starts_with(magic) || magic == k_footer_magic);
  }
  if (is_plain_record_header(bytes, k_max_payload_bytes)) {
    return base::u64be(bytes + k_record_sequence_at) == next_sequence;
  }
  return magic == k_footer_magic || magic == k_record_magic ||
         (next_sequence != 0 && base::u64be(bytes + k_record_sequence_at) == next_sequence);
}

// Where the length field of the record at the proven boundary leads; 0 if that is no place.
Result<std::uint64_t> SegmentPass::claimed_end() {
  const std::uint64_t left = segment().bytes() - at_;
  if (left < k_record_header_bytes) {
    return 0;
  }
  VARVE_ASSIGN(const ByteSpan bytes, window_.view(at_, k_record_header_bytes));
  const std::uint64_t frame = k_record_frame_bytes + base::u32be(bytes.data() + k_record_length_at);
  return frame < left ? at_ + frame : 0;
}

void SegmentPass::go_on_at(std::uint64_t at, std::uint64_t sequence) {
  go_on_with(sequence, has_room_for(sequence, at));
  pending_->length = at - at_;
  at_ = at;
}

// The log goes on with `sequence` behind the proven boundary. `hurt`: the bytes of those left out
// are there.
void SegmentPass::go_on_with(std::uint64_t sequence, bool hurt) {
  const std::uint64_t expected = next_sequence_.value_or(0);
  if (expected > furthest_.sequence) {
    furthest_ = {at_, expected};
  }
  if (sequence < expected) {
    if (gaps_->is_missing(sequence)) {
      // The log goes on here: what was written over others does not say that it reached so far.
      gaps_->forget(sequence, furthest_.sequence);
    }
  } else if (expected != 0 && sequence > expected &&
             sequence - expected <= k_max_segment_records) {  // else the number itself is wrong
    gaps_->missing(expected, sequence, hurt);
  }
  next_sequence_ = sequence;
}

// Nothing behind this point can be told apart.
Result<void> SegmentPass::give_up() {
  ended_ = true;
  pending_->length = segment().bytes() - at_;
  VARVE_ASSIGN(const bool sealed, take_last_footer());
  result_.totals.unknown += is_highest(index_) && !sealed ? 1 : 0;
  return {};
}

// A sound footer at the end of the file says how much there was, whatever has become of it.
Result<bool> SegmentPass::take_last_footer() {
  Segment& now = segment();
  if (now.bytes() - at_ < k_footer_bytes) {
    return false;
  }
  VARVE_ASSIGN(const ByteSpan bytes, window_.view(now.bytes() - k_footer_bytes, k_footer_bytes));
  SegmentFooter footer;
  if (read_footer(bytes, footer)) {
    return false;
  }
  ++result_.totals.units;
  go_on_with(footer.last_sequence + 1, true);
  now.footer = footer;
  now.sealed = true;
  return true;
}

}  // namespace varve::tay
