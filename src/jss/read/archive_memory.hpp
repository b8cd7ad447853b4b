// SPDX-License-Identifier: MIT OR Apache-2.0
// What looks at an archive learn, kept for the next ones: the footers of sealed segments, and what
// is in each frame of a segment that is being written, which has no footer yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "io/per_process.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/learned_keys.hpp"
#include "jss/read/select.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

// One frame of an active segment. Immutable once made.
struct FrameFacts {
  FrameRef frame;
  std::uint64_t stamp = 0;  // see frame_stamp()
  bool decodes = false;     // else nothing below is known
  std::uint64_t body_bytes = 0;
  IndexEntry entry;  // bounds and count
  KindMask kinds = 0;
  bool nameless_commits = false;  // commits without a collection
  bool names_known = false;       // false if there are too many
  std::vector<std::string> names;
  base::Bytes did_bloom;  // empty: any DID may be there
};
using FrameList = std::vector<std::shared_ptr<const FrameFacts>>;  // in the order of a walk

// The frames that may hold rows of the query: no false negatives. A frame that does not decode is
// among them, so that it is told.
std::vector<std::uint32_t> select_frames(const FrameList& frames, const RowQuery& query);

// Thread-safe. What is remembered is believed only of a file whose identity, size and times are
// still the same; of an active segment the frames that are still there are, whatever came behind.
class ArchiveMemory {
 public:
  // `max_bytes`: of footers, and again of frames.
  explicit ArchiveMemory(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  // Null if it is not known.
  std::shared_ptr<const Footer> footer(const Member& member) const;
  void keep_footer(const Member& member, std::shared_ptr<const Footer> footer);
  // Frees the footers of the segments that retention has removed.
  void forget_footers_before(const Member& oldest);
  // What is in the frames of an active segment. Those that are new are decoded, which may take its
  // time; others who ask wait for it. Errors: of reading; what was learned until then is kept.
  Result<FrameList> frames(const OpenSegment& segment, const SegmentWalk& walk,
                           std::uint64_t max_memory_bytes);

  LearnedKeys keys;

 private:
  struct KeptFooter {
    io::FileIdentity identity;
    std::shared_ptr<const Footer> footer;
  };

  struct Footers {
    base::Mutex mutex;
    std::map<std::string, KeptFooter> by_name VARVE_GUARDED_BY(mutex);
    std::uint64_t bytes VARVE_GUARDED_BY(mutex) = 0;
  };
  struct Frames {
    void forget(std::size_t from) VARVE_REQUIRES(mutex);
    void keep(std::shared_ptr<FrameFacts> facts, std::uint64_t max_bytes) VARVE_REQUIRES(mutex);

    base::Mutex mutex;
    std::string name VARVE_GUARDED_BY(mutex);  // of the one segment whose frames are known
    io::FileIdentity identity VARVE_GUARDED_BY(mutex);
    FrameList list VARVE_GUARDED_BY(mutex);
    std::uint64_t bytes VARVE_GUARDED_BY(mutex) = 0;
  };

  const std::uint64_t max_bytes_;
  io::PerProcess<Footers> footers_;
  io::PerProcess<Frames> frames_;
};

}  // namespace varve::jss
