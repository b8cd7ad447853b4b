// SPDX-License-Identifier: MIT OR Apache-2.0
// Stops a compilation in too old a language standard with one message. A missing file is the only
// error after which every compiler stops; after #error, hundreds of others would follow.
#pragma once

#if __cplusplus <= 202002L
#define VARVE_LANGUAGE_ERROR "Varve needs C++23: compile with -std=c++23"
#include VARVE_LANGUAGE_ERROR
#endif
