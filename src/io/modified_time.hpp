// SPDX-License-Identifier: MIT OR Apache-2.0
// Sets FileIdentity::modified_ns, where the file system allows that.
#pragma once

#include <cerrno>
#include <cstdint>

#include "io/ability.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

// What a File also implements if its time can be set.
class SettableTime {
 public:
  virtual ~SettableTime() = default;
  // The time is durable after File::sync(), but not after data_sync(). A failure changes nothing
  // and does not poison the handle. EPERM if the file belongs to another user.
  virtual Result<void> set_modified_time(std::int64_t time_ns) = 0;
};

inline Result<void> set_modified_time(File& file, std::int64_t time_ns) {
  auto* const settable = ability<SettableTime>(file);
  if (settable == nullptr) {
    return fail_errno(ENOTSUP, "set_time", file.path());
  }
  return settable->set_modified_time(time_ns);
}

}  // namespace varve::io
