// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/stand_in.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <utility>

#include "base/interrupt.hpp"
#include "tay/admin/job_lock_wait.hpp"
#include "tay/codec/layout.hpp"
#include "tay/queue/server/job_socket.hpp"

namespace varve::tay {

namespace {

// Longer than a supervisor takes to start the server again.
constexpr std::chrono::seconds k_stand_in_delay(1);

bool may_give_to_group(std::uint32_t group) {
  return ::geteuid() == 0 || ::getegid() == group || ::group_member(group) != 0;
}

}  // namespace

Result<void> leave_server_note(io::FileSystem& files, const std::string& path,
                               const model::JobService& service, const OptionMap& options,
                               const std::string& socket_path) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(const std::string token, store_token(*root));
  return write_server_note(*root, token,
                           {admitted_group(socket_path), service.crash_counts_as_attempt,
                            service.schedule_timeout_ms, options});
}

Result<ServerNote> note_for_temporary_server(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(const std::string token, store_token(*root));
  if (struct stat lock{};
      ::stat(io::join(path, k_lock_name).c_str(), &lock) != 0 || lock.st_uid != ::geteuid()) {
    auto refusal = fail_errno(EPERM, "serve", path);
    refusal.error().message = "only the store's owner can start a stand-in";
    return refusal;
  }
  VARVE_ASSIGN(ServerNote note, read_server_note(*root, token));
  if (note.socket_group && !may_give_to_group(*note.socket_group)) {
    note.socket_group.reset();
  }
  return note;
}

Result<std::unique_ptr<JobStore>> open_as_stand_in(io::FileSystem& files, const std::string& path,
                                                   const model::JobService& service,
                                                   JobStoreOptions options,
                                                   const ServerSignals& signals) {
  using Clock = std::chrono::steady_clock;
  if (signals.has_rival()) {
    return nullptr;
  }
  signals.announce_exit();  // so that a permanent server waits for this one
  for (const auto until = Clock::now() + k_stand_in_delay; Clock::now() < until;) {
    if (service.stop(k_job_poll_interval) || signals.must_yield()) {
      return nullptr;
    }
  }
  options.salvage_torn_tail = false;
  options.compact_after_bytes = 0;
  // If another process has the lock, the opening asks any stand-in to leave, and thus this one.
  auto check_at = Clock::now();
  const base::InterruptScope until_outranked([&] {
    if (Clock::now() < check_at) {
      return false;
    }
    check_at = Clock::now() + k_job_poll_interval;
    return service.stop({}) || signals.must_yield();
  });
  try {
    auto store = JobStore::open(files, path, options);
    if (!store && store.error().code == ErrorCode::locked) {
      return nullptr;
    }
    return store;
  } catch (const base::Interrupted&) {
    return nullptr;
  }
}

}  // namespace varve::tay
