// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/commands/bookmark.hpp"

#include <algorithm>
#include <utility>

#include "io/range_lock.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/read/follower_signal.hpp"

namespace varve::kladde {

namespace {

RecordCount folded_before(const Slots& slots, unsigned slot) {
  return decode_record_count(slots.slot[slot], slots.bytes[slot]);
}

}  // namespace

JournalFollower::JournalFollower(io::FileSystem& files, const io::File& file,
                                 model::ResumableSink* sink)
    : files_(files), file_(file), sink_(sink) {
  if (const Bookmark* const last = sink != nullptr ? sink->bookmark<Bookmark>() : nullptr) {
    bookmark_ = *last;
  }
}

Result<std::optional<World>> JournalFollower::load_header(Generation generation) const {
  if (!bookmark_) {
    return std::nullopt;
  }
  World world;
  VARVE_ASSIGN(world.slots, read_slots(file_));
  VARVE_ASSIGN(const io::FileIdentity identity, file_.identity());
  const auto slot = choose_slot(world.slots, identity.size_bytes, generation, Policy::strict({}));
  if (!bookmark_->mark.is_in(identity) || !slot || !*slot) {
    return std::nullopt;
  }
  world.file_bytes = identity.size_bytes;
  world.page_count = std::min(identity.size_bytes / k_page_bytes, k_max_pages);
  world.slot = **slot;
  world.header = world.slots.slot[world.slot].header;
  return world;
}

void JournalFollower::report_extent(const World& world, const LoadRequest& request,
                                    bool with_predecessor) const {
  if (sink_ == nullptr) {
    return;
  }
  // Record numbers continue across flushes for as long as the writers count them.
  const RecordCount folded = folded_before(world.slots, world.slot);
  model::LogExtent extent{.epoch = folded.since_epoch, .restarted = true, .first = folded.records};
  const Slot& other = world.slots.slot[1 - world.slot];
  if (folded.since_epoch != world.header.epoch) {
    extent.predecessor = {folded.since_epoch, folded.records};
  } else if (with_predecessor && other.valid() && other.header.epoch < world.header.epoch) {
    World older;
    older.slots = world.slots;
    older.file_bytes = world.file_bytes;
    older.page_count = world.page_count;
    older.slot = 1 - world.slot;
    older.header = other.header;
    // The writer may have reused or trimmed its pages. The walk then finds nothing, or ends in a
    // broken transaction.
    const auto journal = read_journal(file_, older, request, Policy::strict({}), {});
    if (journal && journal->records != 0 && !journal->went_on && journal->tail_is_zero) {
      const RecordCount before = folded_before(world.slots, older.slot);
      extent.predecessor = {before.since_epoch, before.records + journal->records};
    }
  }
  sink_->set_extent(std::move(extent));
}

std::optional<JournalPosition> JournalFollower::resume(const World& world) {
  if (sink_ == nullptr) {
    return std::nullopt;
  }
  // Held until the view closes, which covers the time between two bookmarks.
  can_signal_ =
      io::RangeLocks(file_).hold(follower_signal(folded_before(world.slots, world.slot).records));
  if (!bookmark_ || bookmark_->epoch != world.header.epoch ||
      bookmark_->position.transactions == 0 || !bookmark_->mark.matches(file_)) {
    return std::nullopt;
  }
  sink_->resume();
  skipped_records_ = bookmark_->records;
  return bookmark_->position;
}

Result<void> JournalFollower::set_bookmark(const World& world, const Journal& journal) const {
  if (sink_ != nullptr) {
    const Place end = journal.stop_place;
    VARVE_ASSIGN(const model::FileMark mark,
                 model::FileMark::at(file_, end.file_offset(), end.file_offset() - end.offset));
    const std::uint64_t records = skipped_records_ + journal.records;
    const std::uint64_t next = folded_before(world.slots, world.slot).records + records;
    std::shared_ptr<io::File> signal;
    if (can_signal_) {
      signal = files_.open_file(file_.path(), io::OpenMode::read).value_or(nullptr);
    }
    if (signal) {
      io::RangeLocks(*signal).hold(follower_signal(next));
    }
    sink_->set_bookmark(Bookmark{world.header.epoch,
                                 {{end, journal.stop_chain}, journal.transactions},
                                 mark,
                                 records,
                                 signal},
                        next);
  }
  return {};
}

}  // namespace varve::kladde
