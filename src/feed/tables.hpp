// SPDX-License-Identifier: MIT OR Apache-2.0
// The feed's tables, and the recorder's filter as they need it.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "feed/feed.hpp"
#include "record/record_world.hpp"

namespace varve::feed {

// Resolves the values of --table, or chooses the lexicons' tables if there are none, and adds their
// collections to `asked`. It warns of doubtful lexicons. The archive need not exist. Errors:
// ErrorCode::invalid_argument for an unknown table, for a malformed lexicon, and if no table has
// records. With --app, it reads the lexicons for the whole run, and also adds the collections of
// the database's tables that they no longer define. See lexicon_faults.hpp for `lexicon_fault`.
Result<void> choose_tables(FeedOptions& options);

void announce_tables(const FeedOptions& options, std::span<const database::KeptTable> tables);
// For record types with one short name, and for each --table NAME=NSID that has not taken effect.
std::vector<std::string> name_warnings(const FeedOptions& options,
                                       std::span<const database::KeptTable> tables);
// The text of jss::k_lexicon_note_name; empty if every archive has these tables.
Result<std::string> lexicon_note(const FeedOptions& options,
                                 std::span<const database::KeptTable> tables);

std::vector<FilterTerm> filter_terms(const serve::NameSet& collections);

// Fails if the recorder would refuse the collections, the file of accounts or the history. Gives
// `options.record.accounts` its defaults.
Result<void> check_filter(serve::RecordWorld& world, FeedOptions& options);

}  // namespace varve::feed
