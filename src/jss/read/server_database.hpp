// SPDX-License-Identifier: MIT OR Apache-2.0
// What a Jetstream server's database says about its archive. Only the database's write-ahead logs
// are read: the server stores its next sequence number there after each block and when it stops.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "jss/read/archive.hpp"

namespace varve::jss {

struct ServerDatabase {
  // A lower bound of the last sequence number that the server made durable; 0 if there is none.
  std::uint64_t last_seq = 0;
  // Releases after 9a30def leave gaps after a crash, and list them in tables that are not read.
  bool lists_gaps = false;
  // The database has a manifest, but nothing names it, so the server cannot start.
  bool lacks_pointer = false;
};

// The database of the server that serves `archive`; nullopt for any other archive. Files that
// cannot be read are skipped.
std::optional<ServerDatabase> read_server_database(const Archive& archive);

// The warning `server-ahead`, without a remedy, if the archive ends before database.last_seq. The
// archive is listed again for this, so a running server cannot cause it.
Result<std::optional<Finding>> check_server_position(const Archive& archive,
                                                     const ServerDatabase& database);

// That warning and `server-database`, with their remedies, as far as they apply.
Result<std::vector<Finding>> check_server_database(const Archive& archive);

}  // namespace varve::jss
