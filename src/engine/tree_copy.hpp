// SPDX-License-Identifier: MIT OR Apache-2.0
// Copies files into a new directory tree, for `backup` and `salvage`. Holes stay holes. Files get
// mode 0600 and directories 0700, so the copy of a key is never readable by more users than before.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "engine/files/tree_walk.hpp"
#include "varve/json.hpp"

namespace varve::model {

// Takes the bytes of a file in order, with zeros for its holes.
using SeeBytes = std::function<void(base::ByteSpan bytes)>;

// One regular file to copy.
struct CopyMember {
  // Relative to the source directory, components separated by '/'.
  std::string path;
  // Bytes to copy from the start: what follows is beyond the horizon.
  std::uint64_t length = 0;
  // If set: these bytes are written instead of the file's own.
  std::optional<std::string> content;
  // If set: the file must still be this object, else ErrorCode::locked, reason "changed".
  std::optional<io::FileIdentity> identity;
  // If set: these bytes take the place of the file's first ones, which its owner may be changing.
  // Not longer than `length`.
  std::optional<std::string> head = {};
  // No lock of the store protects this file. It is copied whole as it is by then, and a change
  // since `identity` is reported instead of failing the copy.
  bool foreign = false;
  // If above `length`: the copy is extended to this length with a hole.
  std::uint64_t padded_length = 0;
  // If set: a backup opens the file by this instead of by its name. It may update `length` and
  // `identity` to those of the version that it opens.
  std::function<Result<std::shared_ptr<const io::File>>(CopyMember&)> open = {};
  // No writer changes this file in place, and the format allows it a second link.
  bool is_final = false;
  // These bytes, which lie after `head` and within `length`, are copied as zeros.
  std::uint64_t blank_begin = 0;
  std::uint64_t blank_end = 0;
  // The file ends in a hole of this size after `length`. A backup omits it, and a restore adds it.
  std::uint64_t hole_bytes = 0;
  // If set: sees the whole copy while it is made.
  SeeBytes watch = {};
  // If set: an earlier version, with which the copy shares its equal blocks where the file system
  // can clone (patched_clone.hpp).
  std::shared_ptr<const io::File> earlier = {};

  // Sets `open` to return this file, unless it is null.
  void read_from(std::shared_ptr<const io::File> pinned);
};

// The member for a regular file of a survey.
CopyMember member_of(const TreeSurvey::Item& item);

// What a copy could not carry over faithfully.
struct Omissions {
  std::vector<LeftBehind> left_behind;
  std::vector<std::string> changed;  // copied, but modified meanwhile

  // Sets "left_behind" and "changed_while_copied", each unless it would be empty.
  void add_to(Json& detail) const;
};

struct CopiedFile {
  std::string path;  // relative to the new tree
  std::uint64_t bytes = 0;
  std::string sha256;     // hex
  bool is_clone = false;  // of CopyMember::earlier, with nothing written
};

class TreeCopy {
 public:
  // `root` and `omissions` must outlive the object.
  TreeCopy(io::Directory& root, Omissions& omissions) : root_(root), omissions_(omissions) {}

  // Creates the missing directories of `path`.
  Result<void> make_directories(const std::string& path);
  // Creates the file `to` with `text` in it, and syncs it.
  Result<void> write(const std::string& to, std::string_view text);
  // Copies `member` to `to` and syncs it. `source` is the outcome of opening it, and is not used if
  // the member has its own content. nullopt if a foreign file was removed or truncated meanwhile.
  Result<std::optional<CopiedFile>> copy(const Result<std::shared_ptr<const io::File>>& source,
                                         const CopyMember& member, const std::string& to);
  // Syncs every directory below the root that was created or added to.
  Result<void> sync();

 private:
  Result<std::unique_ptr<io::File>> create(const std::string& path);
  // `source` is null if the member has its own content.
  Result<CopiedFile> copy_file(const io::File* source, const CopyMember& member,
                               const std::string& to);
  Result<std::optional<CopiedFile>> copy_foreign(const io::File& source, CopyMember member,
                                                 const std::string& to);

  io::Directory& root_;
  Omissions& omissions_;
  std::set<std::string> directories_;
  std::vector<std::byte> buffer_;
};

// Shows `see` the bytes [begin, end) without reading holes. Fails as sha256_of_prefix() does.
Result<void> read_in_order(const io::File& file, std::uint64_t begin, std::uint64_t end,
                           const SeeBytes& see);

// The offset after which the file is one hole.
Result<std::uint64_t> end_of_data(const io::File& file);

// The SHA-256 of the first `length` bytes, in hex. ErrorCode::locked, reason "changed", if the file
// is shorter.
Result<std::string> sha256_of_prefix(const io::File& file, std::uint64_t length);

}  // namespace varve::model
