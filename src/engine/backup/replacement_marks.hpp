// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether other files were put in a store's place between two of its backups. After a drop, a
// compaction or a flush, the records no longer show that.
//
//   1. A replacement gives the store a new creation time, and a repair keeps the original under a
//      name with the time. Each nightly backup records both marks.
//   2. A repair that has lost nothing notes the marks from before it in `.STORE.varve-history`,
//      next to the store. A store that cannot be renamed has `.varve-history` inside.
//   3. While the store has the marks that this repair left, it counts as having the earlier ones.
//
// The note excuses one repair and nothing else. If it is missing or damaged, more backups are kept.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/entries.hpp"
#include "varve/file_system.hpp"
#include "varve/salvage.hpp"

namespace varve::model {

// Each repair is given by the TIME in the name of its kept original; empty if there is none.
struct ReplacementMarks {
  std::uint64_t birth = 0;       // io::birth_of() the store; 0 if unknown
  std::string last_repair = {};  // that may have lost records
  std::string last_lossless_repair = {};
  // Set instead of these for a backup that has not recorded them: when it was made.
  std::optional<std::uint64_t> created_us = {};
};

// Of the live store at `origin`, which has no links in it. Fails if it cannot look for originals.
Result<ReplacementMarks> read_marks(EntryRules rules, io::FileSystem& files,
                                    const std::string& origin);

// Whether the files at `store` are those that a repair without a loss has put there.
bool is_made_by_lossless_repair(io::FileSystem& files, const std::string& store);

struct Replacements {
  bool recreated = false;  // the store's file or directory is another one
  bool repaired = false;   // a repair has kept an original, and may have lost records
  bool repaired_losslessly = false;

  bool may_have_lost_records() const { return recreated || repaired; }
};

// What has happened to a store between the two times.
Replacements replacements_between(ReplacementMarks then, const ReplacementMarks& now);

// Whether a salvage gives up nothing, by the consequences that it states. The caller must also know
// that it took no unproven bytes.
bool loses_no_record(const SalvageReport& report);

// Step 2 must survive a kill right after the swap. So this first writes a pending note, which
// counts only once `staged` has become the store. It does nothing where creation times cannot show
// that.
Result<void> announce_lossless_repair(io::FileSystem& files, const std::string& store,
                                      const std::string& staged, const std::string& kept,
                                      const ReplacementMarks& before);
// Makes a pending note the store's note if it counts, and otherwise removes it. Returns whether it
// counted. The caller holds the store.
Result<bool> settle_pending_note(io::FileSystem& files, const std::string& store);

// Step 2 without a pending note, after the swap that has moved the original of `store` to `kept`.
// `before` are the marks that were read under the repair's lock. Durable on success; a failure
// leaves the store alone.
Result<void> note_lossless_repair(io::FileSystem& files, const std::string& store,
                                  const std::string& kept, const ReplacementMarks& before);

// Takes step 2 back, if the repair turns out to have lost records. Durable on success.
Result<void> withdraw_lossless_note(io::FileSystem& files, const std::string& store);

// A note about a store is one line of words and their CRC-32. Reading gives the words, or none if
// the note is missing or damaged. Writing is durable, and gives the note the store's owner.
std::vector<std::string> read_checked_note(io::FileSystem& files, const std::string& path);
Result<void> write_checked_note(io::FileSystem& files, const std::string& store,
                                const std::string& path, const std::string& line);

}  // namespace varve::model
