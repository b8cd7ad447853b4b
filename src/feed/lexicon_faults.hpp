// SPDX-License-Identifier: MIT OR Apache-2.0
// Lexicons that parse, but would give wrong verdicts: two files define one id with different rules,
// or a definition of the application's own namespace is missing. A new database refuses them. An
// existing one must still get its deletions, so it continues with the lexicons that it has stored.
#pragma once

#include <optional>

#include "database/interface/options.hpp"
#include "jss/lexicon/catalog.hpp"
#include "jss/lexicon/lexicon_input.hpp"
#include "record/history/history_scope.hpp"

namespace varve::feed {

// The first fault that concerns one of these record types of the catalog.
std::optional<Error> find_lexicon_fault(const jss::TableCatalog& catalog,
                                        const serve::NameSet& types);

// The stored lexicons of the record types that the catalog has not retired. Empty if there are
// none.
jss::LexiconPath stored_lexicons(const jss::TableCatalog& catalog,
                                 const database::TypeDefinitions& stored);

}  // namespace varve::feed
