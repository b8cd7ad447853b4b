// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/pinned_log.hpp"

#include <algorithm>
#include <cerrno>

#include "arena/read/interrupted_write.hpp"
#include "arena/read/log_walk.hpp"
#include "engine/files/pinning_view.hpp"
#include "io/join.hpp"

namespace varve::arena {

namespace {

// Finds the segments of a replaced generation in the live one. Thread-safe.
class MovedSegments {
 public:
  explicit MovedSegments(const StoreMap& map)
      : arena_(*map.arena), old_path_(map.live->path()), segments_(map.segments) {}

  Result<std::unique_ptr<io::File>> open(const std::string& name) {
    const auto old = std::ranges::find(segments_, name, &SegmentFile::name);
    std::optional<std::string> searched;
    for (int attempt = 0; old != segments_.end() && attempt < model::k_max_version_attempts;
         ++attempt) {
      VARVE_ASSIGN(const auto pointer, read_small_file(arena_, k_pointer_name));
      if (!pointer || pointer == searched || !valid_generation_name(*pointer)) {
        break;
      }
      searched = pointer;
      if (auto file = open_in(*pointer, *old); file || !is_missing(file.error())) {
        return file;
      }
    }
    return fail_errno(ENOENT, "open", io::join(old_path_, name));
  }

 private:
  // An inode alone may have been given to a new file.
  static bool is_same(const SegmentFile& old, const Result<io::FileIdentity>& now) {
    return now && now->inode == old.inode && now->modified_ns == old.modified_ns &&
           now->size_bytes == old.file_bytes;
  }

  Result<std::unique_ptr<io::File>> open_in(const std::string& generation, const SegmentFile& old) {
    VARVE_ASSIGN(const auto live, arena_.open_directory(generation));
    std::string name = segment_name(old.number - shift_);
    if (!is_same(old, live->identity_of(name))) {
      VARVE_ASSIGN(const auto entries, live->list());
      for (const io::DirectoryEntry& entry : entries) {
        if (const auto number = segment_number(entry.name);
            number && is_same(old, entry.identity)) {
          name = entry.name;
          shift_ = old.number - *number;
        }
      }
    }
    VARVE_ASSIGN(auto file, live->open_file(name, io::OpenMode::read));
    if (!is_same(old, file->identity())) {
      return fail_errno(ENOENT, "open", file->path());
    }
    return file;
  }

  const io::Directory& arena_;
  std::string old_path_;
  std::vector<SegmentFile> segments_;
  std::atomic<std::uint32_t> shift_ =
      0;  // of the numbers, modulo 2^32; saves a listing per segment
};

Result<std::unique_ptr<SegmentImage>> open_listed_segment(const StoreMap& map,
                                                          std::size_t position) {
  auto image = map.open_segment(position);
  if (!image && is_missing(image.error())) {
    return fail(ErrorCode::locked, reasons::k_changing,
                "a drop or compaction removed the segment before it was read; raise the limit on "
                "open files (`ulimit -n`) and try again",
                map.segment_path(map.segments[position]));
  }
  return image;
}

Result<std::unique_ptr<SegmentImage>> open_last_segment(const StoreMap& map) {
  VARVE_ASSIGN(auto image, open_listed_segment(map, map.segments.size() - 1));
  SharedHorizon own;
  SharedHorizon& shared = map.horizon ? *map.horizon : own;
  shared.sought = true;
  if (std::uint64_t unset = SharedHorizon::k_unset; shared.offset == unset) {
    VARVE_TRY(fix_horizon(*image));
    fix_batch_end(map, *image);
    shared.offset.compare_exchange_strong(unset, image->horizon().value_or(unset));
  }
  if (shared.offset != SharedHorizon::k_unset) {
    image->set_horizon(shared.offset);
  }
  return image;
}

}  // namespace

io::Pins pin_log(StoreMap& map) {
  std::vector<std::string> names = map.generation_files;
  // The segment before the last may still have been growing when it was listed.
  const std::size_t count = map.segments.size();
  const std::size_t newest = std::min<std::size_t>(count, 2);
  for (std::size_t i = 0; i < count; ++i) {
    names.push_back(map.segments[i < newest ? count - 1 - i : i - newest].name);
  }
  if (map.live) {
    io::read_through(map.live, nullptr);  // only the generation's own names show that it is live
  }
  const auto open = [&map](const std::string& name) {
    return map.live->open_file(name, io::OpenMode::read);
  };
  auto pins = std::make_shared<const io::FilePins>(names, open, io::k_essential_pins);
  if (map.live) {
    io::read_through(map.live, pins, {},
                     std::bind_front(&MovedSegments::open, std::make_shared<MovedSegments>(map)));
  }
  map.horizon = std::make_unique<SharedHorizon>();
  return pins;
}

Result<StoreMap> pin_current_map(const std::function<Result<StoreMap>()>& make_map) {
  VARVE_ASSIGN(StoreMap map, make_map());
  VARVE_ASSIGN(map.pins, model::pin_current(map, make_map, pin_log));
  return map;
}

Result<std::unique_ptr<SegmentImage>> open_for_walk(const StoreMap& map, std::size_t position) {
  if (map.is_final(position)) {
    return open_last_segment(map);
  }
  if (map.horizon && !map.horizon->sought) {
    std::ignore = open_last_segment(map);  // the walk reports a fault when it gets there
  }
  return open_listed_segment(map, position);
}

}  // namespace varve::arena
