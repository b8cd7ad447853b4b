// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <cerrno>

#include "varve/result.hpp"

namespace varve::io {

// Whether a file could not be opened because the process or the system has too many open. That
// call has changed nothing, and may succeed a moment later, so it must not poison a writer.
inline bool lacks_descriptors(const Error& error) {
  return error.system_errno == EMFILE || error.system_errno == ENFILE;
}

}  // namespace varve::io
