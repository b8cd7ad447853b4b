// SPDX-License-Identifier: MIT OR Apache-2.0
// A snapshot of a store: one segment file, or a directory of them (section 16).
//
// 1. Opening lists the segments, reads their headers and fixes the end of the active one. It keeps
//    no segment open, so an idle snapshot holds neither descriptors nor the space of removed files.
// 2. pin() opens the segments for the length of a read. Compaction and retention only rename and
//    unlink, so they do not disturb the reader and never wait for it.
// 3. A segment that is not pinned is opened by name, in the generation that it has by then.
//    replaced() reports whether that can have cost a live record.
// 4. grow() moves the end of the active segment, as long as nothing else has changed.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "io/unpinnable_files.hpp"
#include "jss/codec/footer.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/read/walker.hpp"
#include "model/growing_view.hpp"
#include "model/log_extent.hpp"
#include "model/snapshot.hpp"
#include "varve/batch.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

struct Member {
  std::string name;                     // relative to the store; empty if the store is the file
  std::string label;                    // the file's own name: what `at.segment` shows
  std::optional<std::uint64_t> number;  // of a valid segment name
  io::FileIdentity identity;            // at the time of opening
  SegmentHead head;
  // The metadata checksum of this generation was compared and holds.
  bool hash_holds = false;
  // The block index of this generation confirms the header's bounds.
  bool index_confirms = false;
  // The label as a dictionary of one value, shared by all batches of the member.
  std::shared_ptr<const Dictionary> label_dictionary;

  bool bounds_verified() const { return hash_holds || index_confirms; }
};

// The warning that numbers are missing between the names of two members that follow each other;
// nullopt if none is.
std::optional<Finding> missing_between(const Member& before, const Member& after);

// A member opened in full: its file, footer (of a sealed one) and what opening found.
struct OpenSegment {
  std::unique_ptr<SegmentFile> file;  // null where only what is remembered was asked for
  SegmentHead head;
  std::shared_ptr<const Footer> footer;  // null unless the head is sealed
  std::vector<Finding> findings;         // of opening, in the order of section 10

  bool trusted() const { return footer != nullptr && footer->trusted; }
  // The entry of a block of a trusted segment.
  const IndexEntry& entry(std::size_t block) const { return (*footer->index)[block]; }
};

// What the names and headers of the members say about the log.
struct ArchiveOutline {
  std::vector<model::SegmentBounds> sealed;  // of those that have had rows
  // The members that follow a missing name or an unsealed segment. Only they can follow a hole.
  std::vector<std::size_t> after_breaks;
};

class ArchiveMemory;
struct StorePlace;

using io::UnpinnableFiles;

// Not thread-safe, except that different members can be opened concurrently.
class Archive {
 public:
  // `memory`: what earlier looks at the archive learned; may be null.
  static Result<std::unique_ptr<Archive>> open(io::FileSystem& files, const std::string& path,
                                               std::shared_ptr<ArchiveMemory> memory = nullptr);

  // For a caller that polls. The directory may be empty. It tries to verify all bounds; sealed
  // segments that are unchanged since `earlier` (may be null) are not read again. With
  // `skips_links`, a symbolic link under a segment's name is a note instead of an error.
  static Result<std::unique_ptr<Archive>> list(io::FileSystem& files,
                                               const std::shared_ptr<const StorePlace>& place,
                                               const Archive* earlier, bool skips_links = false);
  // The same snapshot with the same pins, for another thread.
  std::unique_ptr<Archive> copy() const { return copy_over(files_); }

  // Keeps the segments open while the result lives: the oldest ones, as far as descriptors can be
  // spared. Returns the existing pins if there are any. Remote files are never kept open.
  Result<model::Snapshot> pin();
  // Likewise, but first replaces `archive` by a new snapshot if its rows are no longer all there.
  static Result<model::Snapshot> pin_current(std::unique_ptr<Archive>& archive);
  // A copy of the archive that `snapshot` pins, over this one's file system; null if that is
  // another format's.
  std::unique_ptr<Archive> pinned_by(const model::Snapshot& snapshot) const;
  model::Snapshot pins() const;  // null if there are none

  using LogReader =
      std::function<Result<ScanSummary>(const ScanRequest&, BatchSink&, FindingSink&)>;
  // An archive without members whose rows come from `reader`, for `get` and the state of a remote
  // archive. The caller has made sure that no segment is missing.
  static std::unique_ptr<Archive> of_log(io::FileSystem& files, std::string path, LogReader reader);
  const LogReader& log_reader() const { return log_reader_; }

  ArchiveMemory* memory() const { return memory_.get(); }
  io::FileSystem& files() const { return files_; }
  const std::string& path() const { return path_; }
  bool is_directory() const { return directory_ != nullptr; }
  const io::Directory* directory() const { return directory_.get(); }  // null for one file
  // The gaps that the archive records (gap_notes.hpp).
  const std::vector<model::Gap>& gaps() const { return gaps_; }
  const std::vector<Member>& members() const { return members_; }
  // From path() to the members: "", or a folder with a final slash.
  const std::string& prefix() const { return prefix_; }
  // The directory's other logs, such as that of a server's bootstrap. Readers ignore them; their
  // members are named relative to path() too.
  Result<std::vector<std::unique_ptr<Archive>>> other_logs() const;
  // Oddities of the directory: renamed segments, leftover temporary files, irregular entries.
  const std::vector<Finding>& notes() const { return notes_; }

  // The error of a sealed segment that does not begin above the rows of those before it (section
  // 15), by the headers; nullopt if they ascend.
  std::optional<Error> overlap() const;
  // Takes from `old`, an earlier look at the same archive, what was verified of the files that are
  // still the same.
  void take_over(const Archive& old);
  // Forgets the members that are not sealed: what a compaction does not look at.
  void forget_unsealed();

  // Whether a member was found replaced, and may have lost rows in favour of newer ones that are
  // not in this snapshot.
  bool replaced() const { return replaced_; }
  // Another look at the same archive.
  Result<std::unique_ptr<Archive>> as_it_is_now() const;

  // These take the same time for any number of segments.
  bool can_grow() const;
  // Whether a new listing would have the same members and gaps, whatever has become of the last
  // member. False if in doubt. It misses a write into a sealed segment in the archive's middle.
  bool has_same_members() const;
  model::ViewGrowth grow();
  // Computed for each call, unless grow() has kept it.
  std::shared_ptr<const ArchiveOutline> outline() const;

  // Whether the file under a sealed member's name still is the one that was seen, to its size and
  // times. If not, its header is read anew and nothing else that was known of it is believed.
  Result<bool> still_same(std::size_t member);
  // Opens a member's file with the horizon fixed at first sight. If it is not pinned and a rewrite
  // has put another file in its place, that one is taken, with its own header and size.
  Result<std::shared_ptr<OpenSegment>> open_file(std::size_t member);
  // The same with the footer read and checked; its hash once per generation, whatever the options
  // say.
  Result<std::shared_ptr<OpenSegment>> open_segment(std::size_t member, FooterOptions options);
  // Compares the metadata checksum of a sealed member once per generation. True if it holds.
  Result<bool> hash_holds(std::size_t member);
  // Whether a sealed member's header may be used to skip it, so that a flipped bit hides no rows.
  // Reads the block index, or the whole footer if that is small.
  Result<bool> bounds_verified(std::size_t member);

 private:
  struct Pins;
  // Taken before the listing.
  struct Stamp {
    io::FileIdentity directory;
    std::optional<io::FileIdentity> root;  // what path() named, unless the caller checks that
  };

  Archive(io::FileSystem& files, std::string path, std::shared_ptr<ArchiveMemory> memory)
      : files_(files), path_(std::move(path)), memory_(std::move(memory)) {}
  std::unique_ptr<Archive> copy_over(io::FileSystem& files) const;
  Result<void> add_directory(const io::FileIdentity& root, std::int64_t began_ns);
  // `began_ns`: a time before `root` was read.
  void stamp_directory(std::optional<io::FileIdentity> root, std::int64_t began_ns);
  Result<void> add_members(const std::vector<io::DirectoryEntry>& entries,
                           const Archive* earlier = nullptr, bool skips_links = false);
  Result<void> require_members() const;
  bool has_sealed_more() const;
  bool has_no_next_segment() const;  // false if in doubt
  Result<std::unique_ptr<io::File>> open_by_name(const std::string& label) const;
  Result<std::shared_ptr<const io::File>> file_of(std::size_t member) const;
  Result<void> add_member(std::string name, std::string label, std::unique_ptr<io::File> file);

  io::FileSystem& files_;
  std::string path_;
  std::shared_ptr<ArchiveMemory> memory_;
  std::shared_ptr<const io::Directory> directory_;  // of an archive
  std::string prefix_;                              // "segments/" if the data directory was named
  bool has_folders_ = false;
  std::vector<Member> members_;
  std::vector<Finding> notes_;
  std::vector<model::Gap> gaps_;
  std::atomic<bool> replaced_ = false;  // compaction opens segments on several threads
  bool removed_ = false;                // pin() missed a member
  std::string last_label_;              // of the last member when the directory was listed
  SegmentState last_state_ = SegmentState::refused;
  std::weak_ptr<const Pins> pins_;
  LogReader log_reader_;

  // For grow(). A copy has none of these.
  std::optional<Stamp> stamp_;                 // nullopt if a change might not show in it
  std::optional<io::FileIdentity> gaps_file_;  // nullopt if there is none
  std::atomic<bool> has_reread_ = false;       // a member's header, since the listing
  bool is_end_settled_ = false;                // any write to the last member will show
  std::shared_ptr<const ArchiveOutline> outline_;
};

}  // namespace varve::jss
