// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/commands/bookmark.hpp"

#include <algorithm>
#include <utility>

namespace varve::kladde {

JournalFollower::JournalFollower(const io::File& file, model::ResumableSink* sink)
    : file_(file), sink_(sink) {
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

std::optional<JournalPosition> JournalFollower::resume(const World& world) const {
  if (sink_ == nullptr) {
    return std::nullopt;
  }
  sink_->set_epoch(world.header.epoch);
  if (!bookmark_ || bookmark_->epoch != world.header.epoch ||
      bookmark_->position.transactions == 0 || !bookmark_->mark.matches(file_)) {
    return std::nullopt;
  }
  sink_->resume();
  return bookmark_->position;
}

Result<void> JournalFollower::set_bookmark(const World& world, const Journal& journal) const {
  if (sink_ != nullptr) {
    const Place end = journal.stop_place;
    VARVE_ASSIGN(const model::FileMark mark,
                 model::FileMark::at(file_, end.file_offset(), end.file_offset() - end.offset));
    sink_->set_bookmark(
        Bookmark{world.header.epoch, {{end, journal.stop_chain}, journal.transactions}, mark});
  }
  return {};
}

}  // namespace varve::kladde
