// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/writer_guard.hpp"

namespace varve::io {

std::unexpected<Error> WriterGuard::refusal() const {
  if (inherited()) {
    return fail(ErrorCode::poisoned, "forked",
                "this writer was opened before the process forked and belongs to the parent; open "
                "the store again in this process",
                path_);
  }
  return fail(ErrorCode::poisoned, "poisoned",
              "an earlier call ran out of memory, threw an exception or failed an internal check "
              "during a change; close the store and open it again",
              path_);
}

}  // namespace varve::io
