// SPDX-License-Identifier: MIT OR Apache-2.0
// A stand-in stores jobs and results while a store's permanent server is away. A process of
// varve.tasks starts it, and it starts no job. Every request thus still reaches the one writer.
//
// 1. It needs the note that a permanent server has left in this very store, and takes its limits
//    and rules from there. Its user must own the store, or its files would shut the owner out.
// 2. It waits a second, so that an ordinary restart does not replay the log twice.
// 3. It opens the store, but never creates, salvages or compacts it.
// 4. It exits as soon as another server starts, a process wants the store, or the note is deleted,
//    even in the middle of step 3.
#pragma once

#include <memory>
#include <string>

#include "tay/admin/server_signals.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

// For a permanent server that listens on `socket_path`.
Result<void> leave_server_note(io::FileSystem& files, const std::string& path,
                               const model::JobService& service, const OptionMap& options,
                               const std::string& socket_path);

// Step 1; the other temporary servers obey such a note too. It has no `socket_group` if this
// process cannot give a file to that group.
Result<ServerNote> note_for_temporary_server(io::FileSystem& files, const std::string& path);

// Steps 2 and 3. Null if the stand-in is not needed after all. `signals` must be this process's
// only ones.
Result<std::unique_ptr<JobStore>> open_as_stand_in(io::FileSystem& files, const std::string& path,
                                                   const model::JobService& service,
                                                   JobStoreOptions options,
                                                   const ServerSignals& signals);

}  // namespace varve::tay
