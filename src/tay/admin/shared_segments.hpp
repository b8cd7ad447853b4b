// SPDX-License-Identifier: MIT OR Apache-2.0
// The files that a repair in place takes over as they are. The engine refuses a file with two
// links, so only a file system with reflinks saves their space.
#pragma once

#include "engine/salvage_output.hpp"
#include "engine/tree_copy.hpp"
#include "io/clone_file.hpp"
#include "tay/read/examine.hpp"

namespace varve::tay {

// Gives the new store at `root` the source's file `path`, whose directory must exist, and syncs it.
inline Result<void> clone_or_copy(const Snapshot& source, const std::string& path,
                                  const io::FileIdentity& identity, io::Directory& root) {
  VARVE_ASSIGN(auto from, open_listed(*source.root, path));
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(const auto directory, model::open_directory_below(root, split.parent));
  VARVE_ASSIGN(auto to, directory->open_file(split.name, io::OpenMode::create));
  if (io::clone_file(*from, *to)) {
    return to->sync();
  }
  to.reset();
  VARVE_TRY(directory->remove_file(split.name));
  model::Omissions none;
  VARVE_TRY(
      model::TreeCopy(*directory, none)
          .copy(std::move(from), {path, identity.size_bytes, std::nullopt, identity}, split.name));
  return {};
}

// Takes over the intact sealed segments from the one with the header `next` on. Returns the header
// of the first segment that is left to write. The caller syncs their directory.
inline Result<SegmentHeader> share_segments(const Snapshot& source, const Examination& found,
                                            const SalvageRequest& request, SegmentHeader next,
                                            io::Directory& root) {
  for (const Segment& segment : found.segments) {
    const std::string path = source.segments_prefix + segment.name;
    if (segment.id == next.segment_id && segment.header &&
        segment.header->store_id == next.store_id &&
        segment.header->first_sequence == next.first_sequence && segment.footer &&
        model::may_share(request, path)) {
      VARVE_TRY(clone_or_copy(source, path, segment.identity, root));
      next = {segment.id + 1, next.first_sequence + segment.records, next.store_id};
    }
  }
  return next;
}

}  // namespace varve::tay
