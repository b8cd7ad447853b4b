// SPDX-License-Identifier: MIT OR Apache-2.0
// Requests to the process that owns a store and listens.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"

namespace varve::tay {

// Sends one request of the executor protocol on a connection of its own, and returns the reply as a
// canonical map, or the owner's refusal. Holds no state, so threads and forks need no care. The
// wait for the reply has interruption points. An owner that has answered the greeting gets
// `work_time` in addition to the `timeout`.
//
// ErrorCode::locked, reason `no_listener`: no owner of this store listens, and nothing was sent.
// ErrorCode::io, reason `unknown_outcome`: the connection ended or `timeout` passed before the
// reply, so a change may or may not be stored.
Result<base::Bytes> ask_owner(io::FileSystem& files, const std::string& store_path,
                              std::string_view type, Json fields, std::chrono::milliseconds timeout,
                              std::chrono::milliseconds work_time = {});

// The JSON text of a reply as a canonical map, or the refusal that it contains.
Result<base::Bytes> accepted_reply(std::string_view text);

}  // namespace varve::tay
