// SPDX-License-Identifier: MIT OR Apache-2.0
// Warnings that no call can return, because a writer may meet their cause at any time and on any
// thread. For example, a new file could not be given the permissions of the one before it.
#pragma once

#include <string_view>

#include "varve/cxx23.hpp"

namespace varve {

// It may run on any thread, while a store is locked, and so must not call Varve.
using WarningHandler = void (*)(std::string_view path, std::string_view message);

// For the whole process. Null restores the default, which writes a line to stderr.
void set_warning_handler(WarningHandler handler);

}  // namespace varve
