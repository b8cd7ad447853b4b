// SPDX-License-Identifier: MIT OR Apache-2.0
// Which record type each table of a database gets. A lexicon that is added or removed can give a
// short name to another type, so the database's own knowledge comes first.
//
//   the command names   the database has        the result
//   a short name        a table of that name    it keeps its type, if that still has a lexicon
//   NAME=NSID           anything                that name for that type
//   an NSID             a table of that type    it keeps its name
//   an NSID             no such table           its earlier name, or else the short name, or the
//                                               whole NSID if that is taken
#pragma once

#include "exports/database/export_database.hpp"
#include "exports/database/layout.hpp"

namespace varve::exports {

// Only reads. A name that it cannot resolve stays, for ChangeFeed::open() to report.
Result<store::TableChoice> bind_tables(const Format& format, const DatabaseOptions& options,
                                       Database& database);

// An application keeps what an earlier command has put into its database. Adds the columns that
// `layout` omits to `choice`, and returns whether there were any. Only reads.
// Errors: invalid_argument if it omits a table.
Result<bool> keep_stored_columns(const store::ChangeFeed& feed, const DatabaseLayout& layout,
                                 const std::string& prefix, Database& database,
                                 store::TableChoice& choice);

}  // namespace varve::exports
