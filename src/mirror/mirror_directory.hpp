// SPDX-License-Identifier: MIT OR Apache-2.0
// The directory of a mirror: segments as the server has them, and in `.varve-mirror/` what tells
// the mirror's own files from others, the lock, and downloads under way. A file that this mirror
// did not put there, or that was changed since, is never replaced nor removed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jss/codec/layout.hpp"
#include "model/log_extent.hpp"
#include "varve/file_system.hpp"
#include "varve/result.hpp"

namespace varve::serve {

inline constexpr const char* k_mirror_work_directory = ".varve-mirror";

// What tells generations of a segment apart.
struct SegmentMark {
  std::uint64_t checksum = 0;  // of the header
  std::uint64_t size_bytes = 0;
  friend bool operator==(const SegmentMark&, const SegmentMark&) = default;
};

class MirrorDirectory {
 public:
  // Makes the directory if it is missing, and takes its lock. Errors: locked if another mirror has
  // it; invalid_argument if it has segments of another address; EEXIST if there is something else.
  static Result<std::unique_ptr<MirrorDirectory>> open(io::FileSystem& files,
                                                       io::Environment& environment,
                                                       const std::string& path,
                                                       const std::string& url);

  const io::Directory& place() const { return *directory_; }
  io::Directory& work() { return *work_; }
  std::string work_path(const std::string& name) const;

  struct Local {
    SegmentMark mark;  // zero for what is no segment file
    bool own = false;
    std::int64_t modified_ns = 0;
    bool touched = false;  // an own one, written to since it was last found whole
  };
  // What lies under a segment's name; nullopt if nothing does.
  Result<std::optional<Local>> look(const std::string& name) const;
  // The names of the mirror's own segments.
  std::vector<std::string> own_names() const;

  // Moves the downloaded and checked file of that name in the working directory to its place. The
  // mark is noted durably before, so that a crash leaves no file that nobody owns. False, and
  // nothing done, if a file that is not the mirror's own has come to lie there.
  Result<bool> publish(const std::string& name, const std::string& downloaded, SegmentMark mark);
  // An own segment was found whole as it was at that time; keep_notes() makes such notes durable.
  void note_whole(const std::string& name, std::int64_t modified_ns);
  Result<void> keep_notes() { return save(); }
  // Adds a gap to the archive's list, durably.
  Result<void> record_gap(model::Gap gap);
  // The same for a gap that the server records, which keeps its source.
  Result<void> copy_gap(const model::Gap& gap);
  // Removes an own segment.
  Result<void> remove(const std::string& name);
  // Removes what is left of downloads of other segments than these.
  Result<void> tidy(const std::vector<std::string>& wanted);
  // The files of unfinished downloads, relative to the directory; none if it cannot be listed.
  std::vector<std::string> partial_downloads() const;
  // The header of a file of the working directory; all zero if the file is too short.
  Result<jss::Header> header_of_download(const std::string& downloaded) const;

 private:
  MirrorDirectory(io::Environment& environment, std::string path, std::string url)
      : environment_(environment), path_(std::move(path)), url_(std::move(url)) {}
  Result<void> lock(io::FileSystem& files);
  Result<void> load();
  Result<void> take_address(const std::string& before);
  Result<void> save();

  io::Environment& environment_;
  std::string path_;
  std::string url_;
  std::unique_ptr<io::Directory> directory_;
  std::unique_ptr<io::Directory> work_;
  std::unique_ptr<io::File> lock_;
  std::unique_ptr<io::File> server_lock_;  // null unless this is a folder of a Jetstream server
  struct Own {
    SegmentMark mark;
    std::int64_t modified_ns = 0;  // of the file when it was last found whole
  };
  static std::optional<std::pair<std::string, Own>> parse_line(const std::string& line);
  // Two while a segment is being replaced.
  std::multimap<std::string, Own> own_;
};

}  // namespace varve::serve
