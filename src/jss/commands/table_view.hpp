// SPDX-License-Identifier: MIT OR Apache-2.0
// The format's model::TypedTables: posts, likes and the others, and those of the option `lexicon`.
#pragma once

#include "model/typed_tables.hpp"

namespace varve::jss {

// An option of a scan of a table's log: it also has the deletes, syncs and account deletions.
inline constexpr const char* k_with_deletes_option = "with-deletes";
// With that one: it also has each other status, as a row of the kind `hidden` or `shown`.
inline constexpr const char* k_with_statuses_option = "with-statuses";
// Another one: it delivers the rows of the archive's log that it would have converted.
inline constexpr const char* k_source_rows_option = "source-rows";

Result<std::vector<model::TypedTable>> list_tables(const model::TypedTables::Options& options);
Result<std::unique_ptr<StoreView>> open_table(std::unique_ptr<StoreView> store,
                                              const OpenOptions& options);

}  // namespace varve::jss
