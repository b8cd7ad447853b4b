// SPDX-License-Identifier: MIT OR Apache-2.0
// Walks the directory tree of a store and decides, by the format's rule, what a copy does with each
// entry. Nothing here follows a symbolic link or keeps more than three descriptors open.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::model {

// Where Varve saves bytes, and also what fsck keeps at the root of a volume for root alone.
inline constexpr std::string_view k_lost_and_found_name = "lost+found";

// Open `path` ('/'-separated components) below `root`. A directory's path must not be empty.
Result<std::unique_ptr<io::Directory>> open_directory_below(const io::Directory& root,
                                                            const std::string& path);
Result<std::unique_ptr<io::File>> open_file_below(const io::Directory& root,
                                                  const std::string& path, io::OpenMode mode);

// Removes the directory `path` below `root` and its contents, in name order. Best effort.
void remove_tree(io::Directory& root, const std::string& path);

// One name below the root of a walk.
struct TreeEntry {
  std::string path;    // relative to the root
  std::string parent;  // empty for an entry of the root
  std::string name;
  io::FileIdentity identity;

  bool is_file() const { return identity.type == io::FileType::regular; }
  bool is_directory() const { return identity.type == io::FileType::directory; }
};

// What a copy does with an entry.
struct Treatment {
  enum Kind : std::uint8_t {
    handled,  // the format takes care of it; a directory's contents are still visited
    member,   // the store needs it: it is copied exactly, or the copy fails
    foreign,  // not understood: copied to the same place as it is at that moment
    aside,    // like `foreign`, but a salvaged store cannot contain it: it goes to lost+found
    leave,    // not copied, but reported with `reason`
  };
  Kind kind = foreign;
  std::string_view reason = {};
};
using TreeRule = std::function<Result<Treatment>(const TreeEntry&)>;

struct LeftBehind {
  std::string file;
  std::string reason;
};

struct TreeSurvey {
  struct Item {
    TreeEntry entry;                            // a regular file or a directory
    Treatment::Kind kind = Treatment::foreign;  // member, foreign or aside
  };
  std::vector<Item> items;  // in name order, a directory before its contents
  std::vector<LeftBehind> left_behind;
};

// What happens to a foreign entry that may not be read or is nested more than 32 levels deep.
// Inside the root's lost+found it is always left behind.
enum class Unreadable : std::uint8_t { fail, leave };

// Applies `rule` to every entry below `root`. Whatever the rule says, special files and links are
// left behind, except that a link which is a `member` is an error (ErrorCode::unsupported, reason
// "symbolic-link"). The contents of a directory that is set aside are set aside too.
Result<TreeSurvey> survey_tree(const io::Directory& root, const TreeRule& rule,
                               Unreadable unreadable);

}  // namespace varve::model
