// SPDX-License-Identifier: MIT OR Apache-2.0
// What a writer and the reads of its own process share about one generation: the places of its
// records, and its open segments.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/log/open_segments.hpp"
#include "arena/log/position.hpp"
#include "arena/log/record_index.hpp"
#include "base/mutex.hpp"

namespace varve::arena {

// Thread-safe. No lock is held during a read, a write or a sync.
class SharedGeneration {
 public:
  SharedGeneration(std::string generation_name, std::shared_ptr<const io::Directory> home,
                   RecordIndex index)
      : name(std::move(generation_name)),
        id(generation_id(name)),
        base_number(first_record_number(name)),
        directory(std::move(home)),
        index_(std::move(index)) {}

  // Calls use(RecordIndex&), which must be quick.
  template <class Use>
  auto with_index(Use use) {
    const base::MutexLock held(index_mutex_);
    return use(index_);
  }

  // As RecordIndex::seek(). It remembers the places that it passes, at this distance.
  Result<RecordMark> seek(const SegmentRun& run, const RecordMark& target, const RecordMark& known,
                          std::uint64_t distance_bytes = RecordIndex::k_mark_distance_bytes) {
    RecordIndex excerpt =
        with_index([&](const RecordIndex& index) { return index.excerpt(target, distance_bytes); });
    auto found = excerpt.seek(run, target, known);
    with_index([&](RecordIndex& index) { index.merge(excerpt); });
    return found;
  }

  // Null if the file cannot be opened.
  std::shared_ptr<const io::File> segment(std::uint32_t number) {
    const base::MutexLock held(segments_mutex_);
    return segments_.get(*directory, number);
  }

  const std::string name;
  const std::uint64_t id;
  const std::uint64_t base_number;  // of its first frame
  const std::shared_ptr<const io::Directory> directory;

 private:
  base::Mutex index_mutex_;
  RecordIndex index_ VARVE_GUARDED_BY(index_mutex_);
  base::Mutex segments_mutex_;
  OpenSegments segments_ VARVE_GUARDED_BY(segments_mutex_);
};

}  // namespace varve::arena
