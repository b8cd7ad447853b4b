// SPDX-License-Identifier: MIT OR Apache-2.0
// Resumes a scan of the journal after the last transaction of an earlier one
// (model/resumable_sink.hpp). Once a scan has found the file undamaged, later ones also leave out
// the address table, which the journal's records do not depend on.
#pragma once

#include <memory>
#include <optional>

#include "kladde/read/reader.hpp"
#include "model/resumable_sink.hpp"

namespace varve::kladde {

class JournalFollower {
 public:
  // Does nothing if `sink` is null. The arguments outlive the object.
  JournalFollower(io::FileSystem& files, const io::File& file, model::ResumableSink* sink);

  // A world with only its header, or nullopt if the whole world must be loaded.
  Result<std::optional<World>> load_header(Generation generation) const;
  // Gives the sink the extent. `with_predecessor` reads the journal that the last flush folded, if
  // its writer did not count the records.
  void report_extent(const World& world, const LoadRequest& request, bool with_predecessor) const;
  // Returns where the walk of the journal may start.
  std::optional<JournalPosition> resume(const World& world);
  Result<void> set_bookmark(const World& world, const Journal& journal) const;

 private:
  struct Bookmark {
    std::uint64_t epoch = 0;
    JournalPosition position;
    model::FileMark mark;
    std::uint64_t records = 0;         // before it
    std::shared_ptr<io::File> signal;  // holds follower_signal() between scans
  };

  io::FileSystem& files_;
  const io::File& file_;
  model::ResumableSink* sink_;
  std::optional<Bookmark> bookmark_;
  std::uint64_t skipped_records_ = 0;
  bool can_signal_ = false;
};

}  // namespace varve::kladde
