// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/intact_segments.hpp"

#include <any>

#include "base/assert.hpp"
#include "engine/salvage_context.hpp"

namespace varve::jss {

IntactSegments& IntactSegments::of(const SalvageRequest& request, IntactSegments& fresh) {
  std::any* const memory = model::context_of(request).intact.get();
  if (memory == nullptr) {
    return fresh;
  }
  auto* const known = std::any_cast<IntactSegments>(memory);
  return known != nullptr ? *known : memory->emplace<IntactSegments>();
}

void IntactSegments::add(const Member& member, std::vector<SalvageRange> ranges) {
  VARVE_ASSERT(member.head.state == SegmentState::sealed);
  by_file_[{member.identity.device, member.identity.inode}] = {member.identity, member.head,
                                                               std::move(ranges)};
}

const std::vector<SalvageRange>* IntactSegments::find(const Member& member) const {
  const auto found = by_file_.find({member.identity.device, member.identity.inode});
  if (found == by_file_.end()) {
    return nullptr;
  }
  // A new link changes the file's other time.
  const Known& known = found->second;
  const bool is_same = known.identity.size_bytes == member.identity.size_bytes &&
                       known.identity.modified_ns == member.identity.modified_ns &&
                       known.head.raw == member.head.raw;
  return is_same ? &known.ranges : nullptr;
}

}  // namespace varve::jss
