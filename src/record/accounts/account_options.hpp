// SPDX-License-Identifier: MIT OR Apache-2.0
// What a history from the accounts' servers needs of the command line, and its defaults.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "record/stream/stream_address.hpp"

namespace varve::serve {

// Gives `options.accounts`, if it is set, the defaults that apply to these streams. A usage error
// if the requested history could not be listed.
Result<void> settle_account_options(std::span<const StreamAddress> streams, RecordOptions& options);
// The same, for a caller who has yet to create the archive.
Result<std::optional<AccountOptions>> settled_account_options(const std::vector<std::string>& urls,
                                                              RecordOptions options);

// A usage error unless the relay can list the accounts of this collection or prefix.
Result<void> check_relay_lists(const AccountOptions& options, std::string_view collection);

// Whether no stream is on loopback, and the directory is Bluesky's.
bool uses_bluesky_network(const AccountOptions& settled);

}  // namespace varve::serve
