// SPDX-License-Identifier: MIT OR Apache-2.0
// The descriptions of gaps, as a database stores them. They are the keys of varve_gaps and
// varve_missed, so a new wording would list a known gap a second time, and open it again after it
// was fetched. Never change one; a warning can say more around it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "database/interface/archive_keeper.hpp"
#include "model/cursor.hpp"

namespace varve::database {

inline constexpr const char* k_before_first_row = "the time before the archive's first row";
inline constexpr const char* k_expired_history =
    "a new table lacks the records that the archive no longer has";
// The NSID of a record type follows it.
inline constexpr const char* k_lacking_history = "too many accounts to fetch the history of ";

// A gap that the archive lists.
std::string describe_listed_gap(const model::Gap& gap);
// Why the archive does not continue at the database's cursor.
std::string describe_break(const model::Continuity& how);
// The events after this time, which the archive no longer had when the database came to them.
std::string describe_lost_events(std::int64_t since_us);
// See ArchiveKeeper::pause_of() and account_pause().
std::string describe_collection_pause(std::string_view collection, const MissedTime& pause);
std::string describe_account_pause(const MissedTime& pause);
// See unlisted_accounts.hpp.
std::string describe_absence(const MissedTime& absence);

}  // namespace varve::database
