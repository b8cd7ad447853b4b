// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/later_generations.hpp"

#include <algorithm>
#include <array>

#include "arena/codec/codec.hpp"
#include "arena/read/store_map.hpp"
#include "base/whole_number.hpp"

namespace varve::arena {

namespace {

// Only a first segment that is known to start with the end of the log has none.
bool may_have_records(const io::Directory& generation) {
  const auto entries = generation.list();
  if (!entries || std::ranges::any_of(*entries, [](const io::DirectoryEntry& entry) {
        return entry.name == k_document_checkpoint_name || segment_number(entry.name) > 0U;
      })) {
    return true;
  }
  const auto first = generation.open_file(segment_name(0), io::OpenMode::read);
  if (!first) {
    return !is_missing(first.error());
  }
  std::array<std::byte, k_header_bytes> header{};
  if (!(*first)->read_at(header, 0)) {
    return true;
  }
  const UnitKind kind = check_header(decode_header(header.data()), k_large_segment_bytes).kind;
  return kind != UnitKind::marker && kind != UnitKind::zero_header;
}

}  // namespace

std::uint64_t generation_time_ns(std::string_view generation) {
  return base::whole_number<std::uint64_t>(generation.substr(generation.rfind('-') + 1))
      .value_or(0);
}

std::string staged_pointer_name(std::string_view generation) {
  return "." + std::string(k_pointer_name) + "." + std::string(generation) + ".tmp";
}

Result<std::vector<std::string>> later_generations(const io::Directory& arena,
                                                   std::string_view live) {
  VARVE_ASSIGN(const auto entries, arena.list());
  std::vector<std::string> out;
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type != io::FileType::directory || !valid_generation_name(entry.name) ||
        entry.name == live || arena.identity_of(staged_pointer_name(entry.name))) {
      continue;
    }
    const auto generation = arena.open_directory(entry.name);
    if (generation && ((*generation)->identity_of(k_keep_marker_name) ||
                       (generation_time_ns(entry.name) > generation_time_ns(live) &&
                        may_have_records(**generation)))) {
      out.push_back(entry.name);
    }
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace varve::arena
