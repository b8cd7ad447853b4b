// SPDX-License-Identifier: MIT OR Apache-2.0
// Linked into the test programs and fuzzers, so that assertions are on however they are started.
#include <cstdlib>

namespace {

// The priority puts it before the library's initialisers. Child processes inherit the variable.
[[gnu::constructor(101)]] void enable_assertions() { ::setenv("VARVE_ASSERTIONS", "1", 0); }

}  // namespace
