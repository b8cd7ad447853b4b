// SPDX-License-Identifier: MIT OR Apache-2.0
// The segments of an archive that another process writes: looked at again and again, cheaply.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/segment_directory.hpp"
#include "model/log_extent.hpp"
#include "serve/stream_cursor.hpp"

namespace varve::serve {

// Whether a file was neither replaced nor written to between two looks.
bool unchanged(const io::FileIdentity& a, const io::FileIdentity& b);

// Never pinned, because a slow client must not hold the disk space of removed segments.
using StreamSegments = std::shared_ptr<const jss::Archive>;

// The members, without a last file whose header is still being written.
std::span<const jss::Member> born_members(const jss::Archive& archive);
// The start, the sealed segments and the recorded gaps of an archive.
Result<model::LogExtent> stream_extent(jss::Archive& archive);
// A recorded gap as clients get it. The address of its source is not public.
Json public_gap_json(model::Gap gap);

// A store as the streams see it. Thread-safe; all methods only read.
class StreamArchive {
 public:
  static Result<StreamArchive> open(io::FileSystem& files, const std::string& path);

  // The segments now. What has not changed since `before` (may be null) is taken from there.
  Result<StreamSegments> look(const StreamSegments& before) const;
  // Whether look() would find the same files, as jss::Archive::has_same_members() determines it.
  // Call directory_now() first.
  bool has_same_members(const jss::Archive& listed) const;
  // The directory of the segments: another object or time whenever a segment was created, renamed
  // or removed, so that another look is worth it. Follows the store's path to a directory that was
  // put in the place of the one before; an error where the path leads nowhere.
  Result<io::FileIdentity> directory_now() const;
  // Opens a segment as it is now, which may be later than the look: a sealed one with its footer.
  // ErrorCode::damaged if its header or footer breaks a rule.
  Result<std::shared_ptr<jss::OpenSegment>> open(const jss::Member& segment) const;
  // What the name of a segment leads to now; nothing if it is gone.
  Result<std::optional<io::FileIdentity>> identity_of(const std::string& name) const;
  // Sees to it that what was written to a segment outlives a power cut. A medium that cannot be
  // asked for that (a read-only one) is taken as it is.
  Result<void> make_durable(const std::string& name) const;
  // ErrorCode::damaged where a segment with that first seq overlaps those before it.
  Result<void> check_ascent(std::span<const jss::Member> before, const std::string& segment,
                            std::uint64_t first_seq) const;
  // The number of the last row in these segments, as a writer that opens the archive finds it.
  Result<std::uint64_t> last_seq(std::span<const jss::Member> segments) const;

 private:
  struct Shared {
    io::FileSystem& files;
    std::string path;
    base::Mutex mutex;
    std::shared_ptr<const jss::StorePlace> place VARVE_GUARDED_BY(mutex);
  };
  explicit StreamArchive(std::unique_ptr<Shared> shared) : shared_(std::move(shared)) {}
  std::shared_ptr<const jss::StorePlace> place() const;

  std::unique_ptr<Shared> shared_;
};

// The look-back floor (section 19.2): the first sealed segment with a row that was witnessed at or
// after `oldest_us`, else the last sealed one; nothing without sealed segments.
std::optional<StreamFloor> floor_of(const std::vector<jss::Member>& segments,
                                    std::int64_t oldest_us);

}  // namespace varve::serve
