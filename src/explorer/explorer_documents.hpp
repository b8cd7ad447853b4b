// SPDX-License-Identifier: MIT OR Apache-2.0
// The documents of the explorer's interface about one store.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "explorer/explored_store.hpp"
#include "http/http.hpp"
#include "varve/json.hpp"

namespace varve::serve {

// How the check of the store stands: verdict and totals of the last one, progress of a running one.
Json check_json(const ExploredStore::CheckState& state);

// The store's format, schema and filters, and what `info` says, or why it does not open.
Json info_document(const ExploredStore& store, io::FileSystem& files);

// Parameters file, from, to, units, files_from. Errors: ErrorCode::invalid_argument.
Result<Json> map_document(const CheckResult& result, const HttpRequest& request);
// Parameters start, limit, severity, file, from, to. Errors: ErrorCode::invalid_argument.
Result<Json> findings_document(const CheckResult& result, const HttpRequest& request);

// The documents that are read from the store itself, through `files`. They may take long.
// docs/internals/explorer.md lists their parameters. Errors: invalid_argument, and those of
// reading.
using StoreDocument = Result<Json>(const ExploredStore& store, io::FileSystem& files,
                                   const HttpRequest& request);
StoreDocument record_document, explain_document, stats_document;
StoreDocument jobs_document;     // of a queue
StoreDocument outline_document;  // of a document
StoreDocument tables_document, table_document, accounts_document, fate_document,
    activity_document;  // of an archive

// ErrorCode::unsupported for a store of another format.
Result<void> require_archive(const ExploredStore& store);

/// Bytes of a name in a request.
inline constexpr std::size_t k_longest_name = 4096;

}  // namespace varve::serve
