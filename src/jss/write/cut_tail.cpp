// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/cut_tail.hpp"

#include "engine/files/aside.hpp"

namespace varve::jss {

std::string saved_tails(const std::string& segment) { return model::folder_next_to(segment); }

bool cuts_content(const RecoveryDecision& decision) { return decision.tail != TailState::zero; }

Result<void> save_aside(io::Directory& directory, const SegmentFile& segment, std::uint64_t begin,
                        std::uint64_t end) {
  const model::EndangeredBytes bytes{
      [&segment](std::span<std::byte> out, std::uint64_t at) { return segment.read(out, at); },
      begin, end};
  return model::save_next_to(directory, io::split_path(segment.path()).name, bytes);
}

Result<std::string> try_save_aside(io::Directory& directory, const SegmentFile& segment,
                                   std::uint64_t begin, std::uint64_t end) {
  auto saved = save_aside(directory, segment, begin, end);
  if (!saved && model::is_saving_forbidden(saved.error())) {
    return saved.error().message;
  }
  VARVE_TRY(saved);
  return std::string();
}

}  // namespace varve::jss
