// SPDX-License-Identifier: MIT OR Apache-2.0
// The consequences of a repair (model/consequences.hpp), as people read them.
#pragma once

#include <string>
#include <vector>

#include "cli/session.hpp"
#include "model/consequences.hpp"

namespace varve::cli {

// Empty if `detail` has none. With --list, each is followed by what it affects.
std::string consequences_text(const Session& session, const Json& detail);

// Prints them at once, for a repair that is about to act. With --json they go to stderr.
void announce_consequences(Session& session, const Json& detail);

// Keeps the text of a report from repeating what was announced.
void omit_announced(const Session& session, Json& detail);

// Each way as `command`, its options and `operands`, with its consequences.
std::string ways_text(const Session& session, const std::vector<model::Way>& ways,
                      const std::string& command, const std::string& operands);

}  // namespace varve::cli
