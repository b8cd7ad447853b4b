// SPDX-License-Identifier: MIT OR Apache-2.0
// What a permanent server leaves in its store for a stand-in (admin/stand_in.hpp): one JSON object,
// with the members of ServerNote and the store's token as `store`. varve.tasks reads it too.
//
// The token is that of the lock file, so the note counts for no copy of the store. It is written in
// place, because a note that cannot be read only means that no stand-in starts.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/common_entries.hpp"
#include "tay/format_options.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

inline constexpr std::string_view k_server_note_name = model::k_server_entry.pattern;

struct ServerNote {
  std::optional<std::uint32_t> socket_group;  // unset if the server admitted only its own user
  bool crash_counts_as_attempt = false;
  std::uint32_t schedule_timeout_ms = 0;
  OptionMap options;  // only the format's budgets are stored
};

// Durable when it returns. After a failure there is no note, or none that can be read, unless the
// directory cannot be changed. The caller holds the store's lock.
Result<void> write_server_note(io::Directory& root, std::string_view token, const ServerNote& note);
// ErrorCode::not_a_store, reason `no_server_note`, unless a valid note has this token.
Result<ServerNote> read_server_note(const io::Directory& root, std::string_view token);

}  // namespace varve::tay
