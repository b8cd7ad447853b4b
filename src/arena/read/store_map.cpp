// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/store_map.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "arena/codec/generation_name.hpp"

namespace varve::arena {

bool is_missing(const Error& error) {
  return error.code == ErrorCode::io &&
         (error.system_errno == ENOENT || error.system_errno == ENOTDIR);
}

Result<std::optional<std::string>> read_small_file(const io::Directory& directory,
                                                   std::string_view name) {
  auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    if (is_missing(file.error())) {
      return std::optional<std::string>();
    }
    return std::unexpected(std::move(file).error());
  }
  // Nearly all are tiny: the most that one may have is not allocated for each.
  constexpr std::size_t k_first_look_bytes = 4096;
  std::string text;
  for (std::size_t size = k_first_look_bytes;; size *= 16) {
    text.resize(std::min(size, k_max_small_file_bytes + 1));
    VARVE_ASSIGN(const std::size_t n, (*file)->read_at(std::as_writable_bytes(std::span(text)), 0));
    if (n < text.size()) {
      text.resize(n);
      return text;
    }
    if (n > k_max_small_file_bytes) {
      return fail(ErrorCode::limit, "limit", "the file is larger than any valid one of this name",
                  (*file)->path());
    }
  }
}

bool StoreMap::lacks_manifest() const { return manifest_lost && !(store_is_arena && manifest); }

std::uint64_t StoreMap::first_number() const {
  return first_record_number(live_name) + start.ordinal;
}

SegmentRun StoreMap::run() const {
  return {*live, geometry, segments.empty() ? 0 : segments.back().number,
          first_record_number(live_name)};
}

void StoreMap::add(Finding finding) {
  if (finding.severity == Severity::error && !refusal) {
    refusal = to_error(finding);
  }
  findings.push_back(std::move(finding));
}

Result<std::unique_ptr<SegmentImage>> StoreMap::open_segment(std::size_t position) const {
  const SegmentFile& segment = segments[position];
  VARVE_ASSIGN(auto file, live->open_file(segment.name, io::OpenMode::read));
  std::uint64_t logical = geometry.logical_bytes(segment.file_bytes, is_final(position));
  if (segment.file_bytes > logical) {
    // The format refuses such a store, most likely for a manifest that is not its own. The frames
    // are read wherever they stand.
    const std::uint64_t steps = (segment.file_bytes - 1) / geometry.step_bytes + 1;
    logical = steps * geometry.step_bytes;
  }
  auto image =
      std::make_unique<SegmentImage>(std::move(file), segment.number, segment.file_bytes, logical);
  if (start.place.segment == segment.number) {
    image->set_live_start(std::min(start.place.offset, logical));
  }
  return image;
}

}  // namespace varve::arena
