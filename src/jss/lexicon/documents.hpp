// SPDX-License-Identifier: MIT OR Apache-2.0
// Lexicons as they are read from files: the JSON documents that define the AT Protocol's types.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::jss {

inline constexpr std::size_t k_max_lexicon_bytes = std::size_t{16} << 20;

struct LexiconDocument {
  std::string id;    // an NSID
  std::string json;  // valid, and without white space
  std::string path;
  bool defines_record = false;
};
using LexiconDocuments = std::vector<LexiconDocument>;

// Adds a lexicon, or a JSON array of them. `path` is for messages.
// Errors: invalid_argument with the reason "lexicon" if the text is neither.
Result<void> parse_lexicons(std::string_view json, const std::string& path,
                            LexiconDocuments& documents);

struct LexiconFile {
  std::string path;
  std::string text;
  friend bool operator==(const LexiconFile&, const LexiconFile&) = default;
};

// A file or a directory that an option names.
struct LexiconPath {
  std::string path;
  std::vector<LexiconFile> files = {};
  std::vector<std::string> skipped = {};  // the paths below it that are plainly not lexicons
  friend bool operator==(const LexiconPath&, const LexiconPath&) = default;
};

// Reads a file, or all `.json` files below a directory, in the order of their names. Below a
// directory, it leaves out whatever one of the paths `excluded` names. It also skips each JSON
// object that has no key of a lexicon, and the node_modules next to such a package.json.
Result<LexiconPath> read_lexicon_files(io::FileSystem& files, const std::string& path,
                                       std::span<const std::string> excluded);

std::unexpected<Error> bad_lexicon(std::string why, const std::string& path);

}  // namespace varve::jss
