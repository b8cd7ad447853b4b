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
  // The caller writes the receipt, so the salvage leaves only a blank one.
  bool defers_receipt = false;
  // A dry run also reads the files that it would only copy, and so meets their unreadable sectors.
  bool reads_other_files = false;
  // If not empty, a format that can count what a restore of this copy would change does so.
  std::string compared_backup;
  // If not null, the format may note here which files it has found intact, so that later passes
  // need not read them. All copies of the request share it, and must not be used concurrently.
  std::shared_ptr<std::any> intact;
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

}  // namespace varve::model
