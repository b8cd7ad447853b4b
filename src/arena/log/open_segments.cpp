// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/open_segments.hpp"

#include <utility>

#include "arena/codec/manifest.hpp"
#include "io/descriptor_limit.hpp"
#include "io/system_file.hpp"

namespace varve::arena {

const std::shared_ptr<const io::File>& OpenSegments::get(const io::Directory& generation,
                                                         std::uint32_t number) {
  if (const Slot& slot = open_[number % open_.size()]; slot.file) {
    if (slot.number == number) {
      return slot.file;
    }
    // Only a reader that jumps gains from more open files.
    const auto descriptor = static_cast<std::size_t>(io::descriptor_of(*slot.file).value_or(0));
    if (number != last_opened_ + 1 && io::may_keep_descriptor(descriptor + 2 * open_.size())) {
      open_ = std::vector<Slot>(2 * open_.size());
    }
  }
  if (number == last_opened_ + 1) {  // else an idle reader would keep dropped segments on disk
    open_[last_opened_ % open_.size()] = {};
  }
  last_opened_ = number;
  Slot& slot = open_[number % open_.size()];
  slot = {number, nullptr};
  // After a failure, the caller's slower read opens the file again, and reports the reason.
  if (auto file = generation.open_file(segment_name(number), io::OpenMode::read)) {
    slot.file = *std::move(file);
  }
  return slot.file;
}

}  // namespace varve::arena
