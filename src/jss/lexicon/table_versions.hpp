// SPDX-License-Identifier: MIT OR Apache-2.0
// The versions of a record type's lexicon, and the text in which a database or an archive stores
// them: a JSON array with one array of lexicons for each version, the one of the columns first.
#pragma once

#include <string>
#include <string_view>

#include "jss/lexicon/rules.hpp"
#include "jss/payload/table_spec.hpp"
#include "model/changes.hpp"

namespace varve::jss {

// Each version has only the lexicons that the type depends on. Empty for a table without rules.
std::string versions_text(const TableSpec& table);
// Empty if the text is malformed, or if one of its versions does not define that record type.
RuleVersions parse_versions(std::string_view type, std::string_view text);

model::TableDefinition table_definition(const TableSpec& table);
// It differs whenever a stored row may get another verdict or another default.
std::string table_digest(const TableSpec& table);
// The same from rules_effects(). Release 0.8 knows only the other, so a database stores both.
std::string table_effects(const TableSpec& table);

// Appends the column for a value of model::k_retired_fields_option.
void add_retired_column(TableSpec& table, std::string name, std::string_view value);

}  // namespace varve::jss
