// SPDX-License-Identifier: MIT OR Apache-2.0
// Sealing and rotation, step by step as in section 11.
#include <utility>

#include "io/disk_reserve.hpp"
#include "io/lacks_descriptors.hpp"
#include "tay/read/refusal.hpp"
#include "tay/write/log_writer.hpp"
#include "tay/write/segment_files.hpp"

namespace varve::tay {

namespace {

std::unexpected<Error> unlike_memory(const io::Directory& directory, const char* message) {
  return fail(ErrorCode::damaged, "changed_view", message, directory.path());
}

}  // namespace

// Behind a commit, which a poisoned writer refuses.
Result<void> LogWriter::check_rotation() const {
  if (!active_ || written_sequence_ == 0 || header_.segment_id == k_u64_max) {
    return fail(ErrorCode::limit,
                active_ && written_sequence_ != 0 ? "segment_ids_exhausted" : "sequence_exhausted",
                "no segment can follow the active one");
  }
  if (count_ == 0) {
    return fail(ErrorCode::invalid_argument, "empty_segment",
                "the active segment is empty, and an empty segment cannot be sealed");
  }
  return {};
}

Result<std::uint64_t> LogWriter::rotate() {
  VARVE_TRY(seal());
  const std::uint64_t sealed = header_.segment_id;
  VARVE_TRY(complete_rotation());
  return sealed;
}

Result<void> LogWriter::seal() {
  VARVE_TRY(commit());
  VARVE_TRY(check_rotation());
  // Only the pass before the footer opens files, and it needs as many as any later step does.
  auto sealed = seal_active();
  if (!sealed && io::lacks_descriptors(sealed.error())) {
    sealed.error().message += "; the next segment was not begun";
  } else if (!sealed) {
    poison(sealed.error());
  }
  return sealed;
}

Result<void> LogWriter::complete_rotation() {
  VARVE_TRY(guarded([&] { return begin_next(); }));
  plan_from_here();
  return {};
}

// The whole store once more; what is known of it must not have changed.
Result<PhysicalFacts> LogWriter::look_again() {
  VARVE_TRY(owner_.check());
  auto facts = physical_pass(owner_, options_.budgets, options_.threads, nullptr, verified_);
  if (!facts) {
    return std::unexpected(to_error(facts.error()));
  }
  VARVE_TRY(owner_.check());
  if (facts->store_id != header_.store_id || facts->totals.next_sequence != written_sequence_) {
    return unlike_memory(owner_.root(), "the store differs from what this process wrote");
  }
  verified_ = facts->segments;
  return *std::move(facts);
}

// R0 to R2. That the last record is the one that was written last, the look has compared.
Result<void> LogWriter::seal_active() {
  VARVE_ASSIGN(const PhysicalFacts facts, look_again());
  const Segment& found = facts.segments.back();
  if (found.id != header_.segment_id || found.sealed || found.records != count_ ||
      found.bytes() != size_ || found.crc != crc_ || !found.identity.same_object(identity_)) {
    return unlike_memory(*owner_.segments(),
                         "the active segment differs from what this process wrote");
  }
  SegmentFooter footer;
  footer.segment_id = header_.segment_id;
  footer.first_sequence = header_.first_sequence;
  footer.last_sequence = found.last_sequence;
  footer.record_count = count_;
  footer.store_id = header_.store_id;
  footer.segment_crc = crc_;
  Bytes bytes;
  encode_footer(footer, bytes);
  VARVE_TRY(write_verified(bytes, true));
  note_durable_end();
  VARVE_ASSIGN(verified_.back().identity, active_->identity());
  verified_.back().sealed = true;
  active_.reset();
  size_ += bytes.size();
  return {};
}

// R3 to R7.
Result<void> LogWriter::begin_next() {
  VARVE_TRY(sync_file(*owner_.segments(), segment_name(header_.segment_id)));
  const SegmentHeader next{header_.segment_id + 1, written_sequence_, header_.store_id};
  VARVE_TRY(io::with_reserve(owner_.root(), k_header_bytes, [&] {
    return make_segment(*owner_.segments(), next, *options_.environment);
  }));
  VARVE_ASSIGN(const PhysicalFacts facts, look_again());
  const Segment& found = facts.segments.back();
  // Where it begins, the look has compared: an empty segment has the sequence that comes next.
  if (found.id != next.segment_id || found.records != 0) {
    return unlike_memory(*owner_.segments(), "the new segment differs from what was written");
  }
  VARVE_ASSIGN(auto file, owner_.segments()->open_file(found.name, io::OpenMode::read_write));
  earlier_bytes_ += size_;
  return adopt(std::move(file), found);
}

// Goes on in another segment: what of it was proven, and the file opened for writing.
Result<void> LogWriter::adopt(std::unique_ptr<io::File> file, const Segment& segment) {
  VARVE_ASSIGN(const io::FileIdentity now, file->identity());
  if (!now.same_object(segment.identity) || now.links != 1 || now.size_bytes != segment.bytes()) {
    return unlike_memory(*owner_.segments(), "the new segment was replaced");
  }
  active_ = std::move(file);
  identity_ = now;
  header_ = *segment.header;
  name_ = segment.name;
  size_ = segment.bytes();
  reserved_end_ = 0;
  count_ = segment.records;
  crc_ = segment.crc;
  return {};
}

}  // namespace varve::tay
