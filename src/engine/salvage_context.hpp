// SPDX-License-Identifier: MIT OR Apache-2.0
// What the steps of a repair pass on to a format's salvage, apart from the user's options.
#pragma once

#include <any>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "varve/salvage.hpp"

namespace varve::model {

// What the planner needs from a dry run besides its consequences. The report's detail prints the
// same.
struct SalvageFacts {
  std::string taken_from;  // the copy that has supplied jobs or entries, instead of bytes
  // Of an archive that has lost an unknown number of rows: the most that its gaps can have had.
  std::optional<std::uint64_t> max_lost_records;
  // What a restore of SalvageContext::compared_backup would undo, if the two could be compared.
  struct UndoneChanges {
    std::vector<std::string> paths;  // of the entries that have provably changed
    bool is_complete = false;        // no other has
  };
  std::optional<UndoneChanges> undone_by_restore;
};

struct SalvageContext {
  // The stores that `--fill-from` stands for, the newest first. Their bytes have been tried, but a
  // format may still find its lost jobs or entries in them.
  std::vector<std::string> copies;
  // Those copies of which no restore or salvage has given up any record. A fill tries each of them,
  // because a newer one may have been made after a loss.
  std::set<std::string> current_copies;
  // The others, where that is known. The store may have listed a loss since.
  std::set<std::string> replaced_copies;
  // Copies of a history that a restore has abandoned. They supply only bytes that the store proves.
  std::set<std::string> abandoned_copies;
  // The same holds for these if the store has no damage, because their further records were given
  // up.
  std::set<std::string> given_up_copies;
  // Set if a copy shows that the log's end may be missing: the number of bytes that the copy has
  // there and that were not taken.
  std::optional<std::uint64_t> lost_end_bytes;
  // The files that the new store may share with the original. See allow_sharing().
  std::set<std::string> shareable;
  // The dry run only shows a fill what is damaged, so nobody reads its advice.
  bool is_survey = false;
  // The caller writes the receipt, so the salvage leaves only a blank one.
  bool defers_receipt = false;
  // A dry run also reads the files that it would only copy, and so meets their unreadable sectors.
  bool reads_other_files = false;
  // If not empty, a format that can count what a restore of this copy would change does so, with
  // the consequences `restore_undoes` and `entries_regained`.
  std::string compared_backup;
  // If not null, the format may note here which files it has found intact, so that later passes
  // need not read them. All copies of the request share it, and must not be used concurrently.
  std::shared_ptr<std::any> intact;
  std::shared_ptr<SalvageFacts> facts;  // if not null, the format fills it in
};

// Valid until the request is changed.
inline const SalvageContext& context_of(const SalvageRequest& request) {
  static const SalvageContext none;
  return request.context ? *request.context : none;
}

// A change does not affect other copies of the request.
inline SalvageContext& change_context(SalvageRequest& request) {
  if (request.context.use_count() != 1) {
    request.context = std::make_shared<SalvageContext>(context_of(request));
  }
  return *request.context;
}

// Lets the passes that use `request`, or a later copy of it, read an intact file only once. A disk
// changes bytes without a trace, so the request must not be used for a second repair.
inline void remember_intact_files(SalvageRequest& request) {
  if (!context_of(request).intact) {
    change_context(request).intact = std::make_shared<std::any>();
  }
}

// The result has the facts of the next salvage with `request`.
inline std::shared_ptr<SalvageFacts> ask_for_facts(SalvageRequest& request) {
  return change_context(request).facts = std::make_shared<SalvageFacts>();
}

// Sets SalvageFacts::taken_from, and prints it in the report.
inline void state_taken_from(const std::string& copy, const SalvageRequest& request,
                             SalvageReport& report) {
  report.detail.set("taken_from", copy);
  if (const auto& facts = context_of(request).facts) {
    facts->taken_from = copy;
  }
}

}  // namespace varve::model
