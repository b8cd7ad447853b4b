// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

namespace varve::io {

// A second base of file systems in which an open file does not survive its replacement.
struct UnpinnableFiles {};

}  // namespace varve::io
