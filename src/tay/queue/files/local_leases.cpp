// SPDX-License-Identifier: MIT OR Apache-2.0
// A worker gets the descriptor of a file, because that of a directory would let a container reach
// the server's other files.
#include "tay/queue/files/local_leases.hpp"

#include <cerrno>

#include "engine/files/lease_lock.hpp"
#include "io/range_lock.hpp"
#include "io/take_after.hpp"
#include "tay/codec/layout.hpp"

namespace varve::tay {

LeaseProbe system_lease_probe(const io::Directory& root) {
  return [&root](std::uint64_t from, std::uint64_t to) {
    const auto file = root.open_file(model::k_lease_lock_name, io::OpenMode::read);
    if (!file) {
      // After any other error, no worker could show a sign of life, and its jobs would never run.
      const int reason = file.error().system_errno;
      return reason == EMFILE || reason == ENFILE || reason == ENOMEM;
    }
    return io::RangeLocks(**file).held_elsewhere(from, to);
  };
}

Result<std::unique_ptr<io::File>> open_lease_lock(io::Directory& root) {
  if (!root.identity_of(model::k_lease_lock_name)) {
    VARVE_ASSIGN(const auto made, root.open_file(model::k_lease_lock_name, io::OpenMode::create));
    VARVE_TRY(io::take_after(*made, root, k_lock_name, io::MadeFor::reading));
  }
  return root.open_file(model::k_lease_lock_name, io::OpenMode::read);
}

}  // namespace varve::tay
