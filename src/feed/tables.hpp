// SPDX-License-Identifier: MIT OR Apache-2.0
// The recorder's filter, as the tables need it.
#pragma once

#include <vector>

#include "feed/feed.hpp"
#include "record/record_world.hpp"

namespace varve::feed {

// Adds the collections of the tables. If none is chosen, it first chooses all that the lexicons
// define. It needs no archive. Errors: ErrorCode::invalid_argument for an unknown table, for a
// malformed lexicon, and if no table has records.
Result<void> choose_tables(exports::DatabaseOptions& database, serve::NameSet& collections);

std::vector<FilterTerm> filter_terms(const serve::NameSet& collections);

// Fails if the recorder would refuse the collections, the file of accounts or the history. Gives
// `options.record.accounts` its defaults.
Result<void> check_filter(serve::RecordWorld& world, FeedOptions& options);

}  // namespace varve::feed
