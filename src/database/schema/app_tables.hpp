// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables of --app, which continue whatever becomes of the lexicons. Each connection
//
// 1. follows the tables that the user has renamed (renaming.hpp);
// 2. defines the record types that the lexicons have lost, from what varve_lexicons has stored;
// 3. binds the record types to tables (table_binding.hpp), and their fields to columns
//    (schema_plan.hpp);
// 4. gives each retired column the stored definition of its field.
//
// A database of release 0.7 has stored no definitions, so those of the archive stand in.
#pragma once

#include <string>
#include <vector>

#include "database/interface/options.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

struct AppTables {
  store::ChangeFeed feed;
  DatabaseLayout layout;
  std::vector<std::string> notes = {};  // for the user
  std::string renaming = {};            // a warning, if any name differs from a new database's
};

// Errors: invalid_argument if the command omits a stored table, and those of ChangeFeed::open().
Result<AppTables> bind_app_tables(const Format& format, io::FileSystem& files,
                                  const DatabaseOptions& options, Database& database);

// The definition with which each table of the database was last kept. Only reads.
Result<TypeDefinitions> read_type_definitions(Database& database, const DatabaseOptions& options);
// Makes `options` define those of the types that no lexicon defines, and returns them.
Result<std::vector<std::string>> add_retired_types(const Format& format,
                                                   const TypeDefinitions& stored,
                                                   std::map<std::string, std::string>& options);

}  // namespace varve::database
