// SPDX-License-Identifier: MIT OR Apache-2.0
// The file with a store's events (store_history.hpp). Each line is a note with a checksum
// (base/note_text.hpp). A line that fails this check is left out.
//
//   STORE/varve-events.jsonl         is staged with the new store, so the swap publishes it
//   .STORE.varve-events.jsonl        is the journal of a store of one file; for a directory it is a
//                                    copy, which counts if the inner one is gone or damaged
//   .STORE.varve-events.jsonl.new    is that file during a swap; it counts if the swap has happened
//
// Only replace_whole() writes them. No backup copies them; its catalogue has the events instead.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replace/store_history.hpp"
#include "model/entries.hpp"
#include "varve/file_system.hpp"

namespace varve::model {

std::string journal_text(std::span<const StoreEvent> events);

struct ParsedJournal {
  std::vector<StoreEvent> events;
  bool is_damaged = false;
};
ParsedJournal parse_journal(std::string_view text);

// The io::birth_of() of `path`; 0 if it is unknown, or if there is nothing there.
Result<std::uint64_t> birth_at(io::FileSystem& files, const std::string& path);

// Of the store at `store`, which has no links in it and need not exist. It includes the events that
// earlier releases have left traces of (legacy_notes.hpp). Fails only for an error of the system.
Result<StoreHistory> read_history(EntryRules rules, io::FileSystem& files,
                                  const std::string& store);

// Before a swap: sets the id and birth of the last event, and durably writes the journal.
// `keeps_directory` says that only the contents of `store` will be replaced.
Result<void> stage_journal(io::FileSystem& files, const std::string& staged,
                           const std::string& store, bool keeps_directory,
                           std::vector<StoreEvent> events);
// After it. Unless the swap is known to have happened, the store's creation time decides. A failure
// changes no history, and is not reported.
void settle_journal(io::FileSystem& files, const std::string& store, bool has_swapped = false);

}  // namespace varve::model
