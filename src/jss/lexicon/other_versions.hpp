// SPDX-License-Identifier: MIT OR Apache-2.0
// The versions of an application's lexicons that --also-valid names.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>

#include "jss/lexicon/lexicon_input.hpp"
#include "jss/payload/table_spec.hpp"

namespace varve::jss {

using VersionsByType = std::map<std::string, RuleVersions, std::less<>>;

// Each path is one version. If it defines an id in two ways, each of its entries is one instead.
// A version takes the definitions that it lacks from the rest of its path, and then from `current`.
// Errors: invalid_argument for a malformed lexicon, and for a path without any.
Result<VersionsByType> read_other_versions(std::span<const LexiconPath> paths,
                                           const LexiconDocuments& current);

}  // namespace varve::jss
