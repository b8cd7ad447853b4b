// SPDX-License-Identifier: MIT OR Apache-2.0
// Which record type each table of a database gets. A lexicon that is added or removed can give a
// short name to another type, so the database's own knowledge comes first.
//
//   the command names   the database has        the result
//   a short name        a table of that name    it keeps its type, if that still has a lexicon
//   a short name        no such table           its earlier type, if that still has a lexicon
//   NAME=NSID           anything                that name for that type
//   an NSID             a table of that type    it keeps its name
//   an NSID             no such table           its earlier name, or else the short name, or the
//                                               whole NSID if that is taken
//
// With --app, the application's own tables take names too, once Varve has tables. And NAME=NSID
// counts as the NSID alone if its table has another name, or if a former type has that one.
#pragma once

#include "database/interface/options.hpp"
#include "database/schema/layout.hpp"
#include "model/typed_tables.hpp"

namespace varve::database {

struct BoundTables {
  store::TableChoice choice;
  // For those of its tables that were bound by their type, the name in a new database.
  std::map<std::string, std::string> new_names = {};
};

// Only reads. `definitions` replaces the options of the source. A name that it cannot resolve
// stays, for ChangeFeed::open() to report.
Result<BoundTables> bind_tables(const Format& format, const DatabaseOptions& options,
                                const store::TableChoice& asked,
                                const model::TypedTables::Options& definitions, Database& database);

// "org_example_post" for "org.example.post".
std::string whole_table_name(std::string nsid);

}  // namespace varve::database
