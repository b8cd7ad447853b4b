// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the optional side index of a sealed segment (docs/spec/jss-index.md).
//
// An index only nominates blocks, and may nominate too many. Whatever is wrong with it, the caller
// reads the segment as if it had none.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "jss/index/index_keys.hpp"
#include "jss/index/index_layout.hpp"
#include "jss/index/status_list.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

// The folder of an archive's indexes. Null if there is none or it cannot be opened, and for a
// remote archive or a single segment file.
std::unique_ptr<io::Directory> open_index_folder(const Archive& archive);

// Keeps one descriptor, and about 1 % of the file in memory. Thread-safe.
class SideIndex {
 public:
  // The index of a member in the generation that `archive` knows. An error means that there is no
  // usable one; its reason is one of the k_index_* words, and it is never the store's damage.
  // Success also verifies the member's header, so its bounds may be used to skip the segment.
  // Reads nothing of the segment, unless that was copied or touched since it was indexed.
  static Result<SideIndex> open(const io::Directory& folder, Archive& archive, std::size_t member);
  // A planner's estimate of open() and has_annex(). It verifies nothing, so that it need not read
  // the directory, which is a large part of a lookup's cost in a large archive.
  static bool probably_has_annex(const io::Directory& folder, const Member& member);

  // Whether this is the index of that generation. A member that is not pinned can be replaced
  // between open() and Archive::open_segment(), and block numbers belong to one generation.
  bool describes(const SegmentHead& head) const;

  // The blocks that may have a row under any of the keys, ascending. Reads each page at most once,
  // and about one page of 1 KiB per key. After an error, every block may have such a row.
  Result<std::vector<std::uint32_t>> blocks(std::span<const IndexKey> keys) const;

  // Whether blocks() knows IndexKey::profile(), which an index of release 0.5 lacks. Reads the last
  // page, and is false if that is damaged.
  bool lists_profiles() const;

  // Whether it has block_checksums() and lists the keys of references.hpp, which an index of
  // release 0.7 does not. Reads the first page, and is false if that is damaged.
  bool has_annex() const;
  // One for each block of a segment that has a block index. Success verifies that block index, so
  // the footer's own checksum need not have been compared.
  Result<std::vector<BlockChecksums>> block_checksums(const OpenSegment& segment) const;

  // Reads a page or two, and is `absent` if those are damaged.
  StatusListForm status_list_form() const;
  // Visits the last status of each account in the segment. It fails unless the form is `listed`,
  // and may have visited some of them by then.
  Result<void> read_statuses(const StatusVisitor& visit) const;

  // Checks every byte of the index, and that it was built from these very frames.
  Result<void> verify(const OpenSegment& segment) const;

  const IndexHeader& header() const { return header_; }
  std::uint64_t size_bytes() const {
    return directory_offset_ + pages_.size() * k_index_directory_entry_bytes;
  }

 private:
  using PageBuffer = std::array<std::byte, k_index_page_bytes>;

  SideIndex() = default;
  // Leaves the header unverified until read_directory().
  static Result<SideIndex> open_header(const io::Directory& folder, const Member& member);
  Result<void> read_directory();
  bool is_for(const Member& member) const;
  // The page's bytes, in `buffer`, once they match their checksum.
  Result<base::ByteSpan> read_checked(std::size_t page, PageBuffer& buffer) const;
  // Fewer bytes if the annex ends before them.
  Result<base::Bytes> read_annex(std::size_t offset, std::size_t bytes) const;
  // Replaces `values` by those of a page.
  Result<void> read_page(std::size_t page, std::vector<std::uint64_t>& values) const;
  Result<void> compare_frames(const OpenSegment& segment) const;
  Result<void> read(std::span<std::byte> buffer, std::uint64_t offset) const;
  std::unexpected<Error> damaged(std::uint64_t offset, std::string message) const;
  std::unexpected<Error> stale() const;

  std::unique_ptr<io::File> file_;
  std::array<std::byte, k_index_header_bytes> raw_header_{};
  IndexHeader header_;
  IndexCoding coding_;
  std::uint64_t directory_offset_ = 0;
  std::uint32_t block_count_ = 0;
  std::vector<IndexPage> pages_;
};

// Whether nearly all sealed bytes have an index that lists references, so that several lookups cost
// less than a scan. It is an estimate from the first bytes of each index.
bool mostly_lists_references(const Archive& archive);

// What `verify` reports about the index of an intact member: a warning if it is damaged, a note if
// it is stale. With `quick`, its pages are not read.
std::optional<Finding> check_index(Archive& archive, std::size_t member, const OpenSegment& segment,
                                   bool quick);

}  // namespace varve::jss
