// SPDX-License-Identifier: MIT OR Apache-2.0
// Ctrl-C for threads that read on behalf of the main thread, as those of Polars and DuckDB do.
// Python delivers signals to the main thread only, which is waiting for them in native code.
//
// 1. A handler in front of the installed one records the time of each SIGINT.
// 2. A pending call is kept queued for the main thread, which runs it with its next Python code.
// 3. If a call that was queued before the signal has not run soon after it, the main thread cannot
//    act on the signal. If it has run, the program has seen Ctrl-C, and its other threads continue.
#pragma once

namespace varve::python {

// Whether a Ctrl-C is waiting for the main thread. The first call starts watching, and a later one
// resumes it if the program has replaced the handler. Thread-safe; does not need the GIL.
bool main_thread_missed_interrupt();

}  // namespace varve::python
