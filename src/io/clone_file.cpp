// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/clone_file.hpp"

#include <sys/ioctl.h>

#include "io/system_file.hpp"

namespace varve::io {

bool clone_file(const File& from, File& to) {
  constexpr auto k_ficlone = _IOW(0x94, 9, int);  // <linux/fs.h> is not always installed
  const auto source = descriptor_of(from);
  const auto target = descriptor_of(to);
  return source && target && ::ioctl(*target, k_ficlone, *source) == 0;
}

}  // namespace varve::io
