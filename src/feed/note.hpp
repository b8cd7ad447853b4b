// SPDX-License-Identifier: MIT OR Apache-2.0
// What a feed stores in "varve-feed.json", next to the segments. The file ends with a checksum,
// because one changed digit could shorten the retention.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "database/interface/archive_keeper.hpp"
#include "feed/settings.hpp"
#include "varve/file_system.hpp"

namespace varve::feed {

inline constexpr std::string_view k_feed_note_name = "varve-feed.json";

struct Note {
  Settings settings = {};
  // The last row at a takeover. An earlier release did not note which rows are of a history.
  std::uint64_t inherited_seq = 0;
  // The archive's gaps whose events were fetched again, by Gap::id(), with the last row of that
  // fetch.
  std::map<std::string, std::uint64_t> fetched_gaps = {};
  std::int64_t checked_us = 0;  // when the last check of all segments began
  // The time that a repair was given, until its original has been removed.
  std::optional<std::int64_t> repair_us = {};
  // The collections that are recorded again after --narrow, each with the time in between, until
  // that is fetched.
  std::map<std::string, database::MissedTime> pauses = {};
  // The time in which a list of accounts replaced the recording of all, until that is fetched. Its
  // end is valid only while Settings::lists_accounts is false.
  std::optional<database::MissedTime> account_pause = {};
};

std::string note_text(const Note& note);
// Nullopt if the text is damaged. Errors: ErrorCode::unsupported for the note of a later release.
Result<std::optional<Note>> parse_note(std::string_view text);
// Nullopt if the archive has no usable note. It takes no lock.
std::optional<Note> read_note(io::FileSystem& files, const std::string& archive);

}  // namespace varve::feed
