// SPDX-License-Identifier: MIT OR Apache-2.0
// Settings of the Unix socket through which other processes use a JobStore.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace varve::tay {

struct ListenOptions {
  // Outside the store's directory, at most 107 bytes when made absolute. Empty: the path that Tay's
  // SDK uses by default, which is $TAY_SOCKET_PATH, $XDG_RUNTIME_DIR/tay/tay.sock or
  // ${TMPDIR:-/tmp}/tay-<uid>/tay.sock.
  std::string socket_path;
  // 0600 or 0660. Any process that can connect can read, change and run every job.
  std::uint32_t socket_mode = 0600;
  // Further connections are closed at once. At most half of the process's descriptors are used.
  std::uint32_t max_connections = 1024;
  // Receives one sentence for each failed run, dropped connection, failed compaction, stalled
  // schedule and full disk, on the listener's thread and without a lock held. No peer is served
  // until it returns. It must not close the store. Exceptions are ignored.
  std::function<void(std::string_view)> log;
};

}  // namespace varve::tay
