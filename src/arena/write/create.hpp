// SPDX-License-Identifier: MIT OR Apache-2.0
// New stores that can contain embeddings, as a server's tenants do.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/arena.hpp"

namespace varve::arena {

// The names default to those of warm-server, which opens only a store with its own values.
struct EmbeddingSpace {
  std::uint64_t dimensions = 0;
  std::string model = "client-supplied";
  std::string revision = "unversioned";
};

// As the public create_store(). With `space`, the store has schema 5 and checksum sidecars, like
// one that Warm 0.6.5 creates.
Result<WriteReport> create_store(io::FileSystem& files, const std::string& path,
                                 const CreateOptions& options,
                                 const std::optional<EmbeddingSpace>& space);

// Creates the log that Journal::open_or_create() creates with JournalOptions::standalone, but
// fails with EEXIST unless `path` is new or an empty directory. No crash leaves a log that is not
// standalone, and a failure leaves nothing.
Result<WriteReport> create_standalone_log(io::FileSystem& files, const std::string& path,
                                          const WriteRequest& request);

// Creates a standalone log unless `path` has a store already, or finishes an interrupted creation.
// A directory with other files is refused.
Result<void> create_standalone_if_absent(io::FileSystem& files, const std::string& path);

// The same for a bare log with the settings of `options`.
Result<void> create_log_if_absent(io::FileSystem& files, const std::string& path,
                                  const JournalOptions& options);

}  // namespace varve::arena
