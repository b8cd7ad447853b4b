// SPDX-License-Identifier: MIT OR Apache-2.0
// The files that a command's options name as lexicons.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "jss/lexicon/documents.hpp"
#include "model/typed_tables.hpp"

namespace varve::jss {

struct LexiconInput {
  std::vector<LexiconPath> current;  // without what the other paths name within them
  std::vector<LexiconPath> also_valid;
  friend bool operator==(const LexiconInput&, const LexiconInput&) = default;
};

// Reads the files, unless the options are pinned. Thread-safe.
Result<std::shared_ptr<const LexiconInput>> read_lexicon_input(
    const model::TypedTables::Options& options);

// Reads the files once. While the result lives, these options and their copies stand for that
// content, so a deployment can replace the files under a running service. Thread-safe.
Result<std::shared_ptr<const LexiconInput>> pin_lexicons(model::TypedTables::Options& options);

// Likewise, but they stand for this input instead of their files.
std::shared_ptr<const LexiconInput> pin_lexicons(model::TypedTables::Options& options,
                                                 LexiconInput input);

// Parses the files of one path. If that fails in what seems to be the root of a repository, the
// error also names the folders that have the lexicons.
Result<void> parse_lexicon_path(const LexiconPath& given, LexiconDocuments& documents);

}  // namespace varve::jss
