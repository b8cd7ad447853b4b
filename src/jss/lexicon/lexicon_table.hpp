// SPDX-License-Identifier: MIT OR Apache-2.0
// Derives a table from the lexicon of a record type: one column per property.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "jss/lexicon/rules.hpp"
#include "jss/payload/table_spec.hpp"

namespace varve::jss {

// "displayName" becomes "display_name", and anything but letters and digits an underscore.
std::string snake_case(std::string_view name);

// A reference to a string, an integer or a boolean has two columns: JSON, and the plain value. The
// latter is the default only for an application, and the names are the same either way.
// Errors: invalid_argument if the record has no properties, or too many.
Result<TableSpec> lexicon_table(std::string name, const LexiconDocument& document,
                                const std::shared_ptr<const Rules>& rules, bool is_app);

// The column on request for a field `createdAt` that is not a string. Null if there is none.
const FieldColumn* other_creation_time(const TableSpec& table);

// Gives the finished table of an application its lexicon's defaults, marks its references, and
// appends the columns on request for the record's key and the CIDs of strong references and blobs.
void add_app_columns(TableSpec& table);

// Appends a column for each reference inside an object of a lexicon's table, such as
// `reply.parent`. Call it last, so that no other column changes its name or its position.
// `with_cids`: a strong reference also gets the column on request for its CID.
void add_nested_references(TableSpec& table, bool as_default, bool with_cids);

// Appends the column on request that says why a record is invalid.
void add_validation(TableSpec& table, std::shared_ptr<const Rules> rules, bool hides_invalid);

}  // namespace varve::jss
