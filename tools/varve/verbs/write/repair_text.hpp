// SPDX-License-Identifier: MIT OR Apache-2.0
// A repair as people read it: its consequences (model/consequences.hpp), the bytes that it takes
// from copies, and unreadable sectors.
#pragma once

#include <string>
#include <vector>

#include "cli/session.hpp"
#include "model/consequences.hpp"
#include "store/repair/salvage.hpp"

namespace varve::cli {

// One line, indented, for what a consequence affects.
std::string affected_item_line(const Json& item);

// Puts `path` into the command that a consequence advises. The formats do not know that name.
std::string with_store_named(std::string message, const std::string& path);

// Empty if `detail` has none. With --list, each is followed by what it affects.
std::string consequences_text(const Session& session, const Json& detail);

// Prints them at once, for a repair that is about to act. With --json they go to stderr.
void announce_consequences(Session& session, const Json& detail);

// Keeps the text of a report from repeating what was announced.
void omit_announced(const Session& session, Json& detail);

// Each way as `command`, its options and `operands`, with its consequences. `last_resort` may point
// to the one to take if none is recommended.
std::string ways_text(const Session& session, const std::vector<model::Way>& ways,
                      const std::string& command, const std::string& operands,
                      const model::Way* last_resort = nullptr);

// Empty without --fill-from and without an unreadable sector.
std::string fill_text(const Session& session, const store::Salvaged& salvaged);

}  // namespace varve::cli
