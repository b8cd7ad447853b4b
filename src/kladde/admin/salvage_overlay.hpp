// SPDX-License-Identifier: MIT OR Apache-2.0
// Lays what a document has provably written since a backup over that backup, so that the changes
// can be named although a part of the address table is lost.
//
// A lost table page may have overridden any statement of an earlier epoch, and ids are reused. So:
//
//   a byte that is stated               is
//   by the last flush or the journal    current
//   by another flush after the backup   newer than the backup, but may have had another owner
//   by an earlier flush, or not at all  worthless, and the backup's takes its place
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

// `saved` must be an earlier state of `own`, with the same ids. Both must outlive the overlay.
class BackupOverlay {
 public:
  // `saved_value` was found with Digests::with_parts.
  BackupOverlay(const DocumentBytes& own, const DocumentBytes& saved,
                const ValueDamage& saved_value);

  bool exists(Id id) const { return own_.state.exists(id) || saved_.state.exists(id); }
  // Errors are those of reading.
  Result<HoledBytes> read(Id id) const;

  PageSet current_offsets(Id id) const;
  bool is_current(Id id) const;
  // Whether the backup has this allocation as the container at `path`, or in the entry there.
  bool was_at(Id id, const std::string& path) const { return places_.contains({id, path}); }

 private:
  PageSet offsets_stated_after(Id id, std::uint64_t epoch) const;

  DocumentBytes own_;
  DocumentBytes saved_;
  std::map<PageNumber, std::uint64_t> epochs_;  // of the document's table pages
  std::set<std::pair<Id, std::string>> places_;
};

}  // namespace varve::kladde
