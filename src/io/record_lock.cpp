// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/record_lock.hpp"

#include <fcntl.h>

#include <cerrno>

#include "io/system_file.hpp"

namespace varve::io {

Result<void> lock_records_shared(const File& file) {
  const auto descriptor = descriptor_to_lock(file);
  if (!descriptor) {
    return fail_errno(ENOTSUP, "lock", file.path());
  }
  struct flock range{};
  range.l_type = F_RDLCK;
  range.l_whence = SEEK_SET;
  if (::fcntl(*descriptor, F_OFD_SETLK, &range) == 0) {
    return {};
  }
  if (errno == EAGAIN || errno == EACCES) {
    return fail(ErrorCode::locked, "locked", "another process holds the lock", file.path());
  }
  return fail_errno(errno, "lock", file.path());
}

}  // namespace varve::io
