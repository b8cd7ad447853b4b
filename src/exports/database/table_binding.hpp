// SPDX-License-Identifier: MIT OR Apache-2.0
// Which record type each table of a database gets. A lexicon that is added or removed can give a
// short name to another type, so the database's own knowledge comes first.
//
//   the command names   the database has        the result
//   a short name        a table of that name    it keeps its type, if that still has a lexicon
//   an NSID             a table of that type    it keeps its name
//   an NSID             no such table           the short name, or the whole NSID if that is taken
#pragma once

#include "exports/database/export_database.hpp"

namespace varve::exports {

// Only reads. A name that it cannot resolve stays, for ChangeFeed::open() to report.
Result<store::TableChoice> bind_tables(const Format& format, const DatabaseOptions& options,
                                       Database& database);

}  // namespace varve::exports
