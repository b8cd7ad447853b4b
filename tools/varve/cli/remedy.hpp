// SPDX-License-Identifier: MIT OR Apache-2.0
// Completes an error for a person. The library knows the file and the cause; only the program knows
// the store as it was named, and which command to run next.
#pragma once

#include <string>

#include "cli/session.hpp"

namespace varve::cli {

// The unit of an error whose message names the option that is wrong.
inline constexpr const char* k_option_unit = "option";

// `store` is the operand that the verb was working on, or empty.
std::string error_with_remedy(const Session& session, const Error& error, const std::string& store);

// The last line of a command that has reported damage and read past it.
std::string advice_on_damage(const Session& session, const std::string& store);

}  // namespace varve::cli
