// SPDX-License-Identifier: MIT OR Apache-2.0
// What `salvage` prints about the bytes that it takes from copies, and about unreadable sectors.
#pragma once

#include <string>

#include "cli/session.hpp"
#include "varve/salvage.hpp"

namespace varve::cli {

// How many records only --fill-unproven would take from the copies.
std::uint64_t untaken_records(const SalvageReport& report);

// Empty without --fill-from and without an unreadable sector.
std::string fill_text(const Session& session, const SalvageReport& report);

}  // namespace varve::cli
