// SPDX-License-Identifier: MIT OR Apache-2.0
// The part of JobStore::open() that needs no thread.
#pragma once

#include <string>

#include "tay/queue/engine/job_engine.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

struct OpenedEngine {
  JobEngine engine;           // whose executing jobs await JobEngine::settle()
  std::string original_path;  // empty unless a torn tail was salvaged
};

// Has the errors of JobStore::open(). Without a `probe`, the kernel is asked about local leases.
Result<OpenedEngine> open_engine(io::FileSystem& files, const std::string& path,
                                 const JobStoreOptions& options, LeaseProbe probe = {});

}  // namespace varve::tay
