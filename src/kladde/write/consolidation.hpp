// SPDX-License-Identifier: MIT OR Apache-2.0
// What a flush brings together beside its own news, so that the file stays small (section 14):
// sparse pages, crumbled allocations, the pages at the end of the file.
#pragma once

#include <set>

#include "kladde/write/flush_plan.hpp"

namespace varve::kladde {

struct StoreCore;

struct Consolidation {
  std::set<PageNumber> tables;    // leaves whose statements are stated anew
  std::vector<Rewrite> rewrites;  // bytes to be copied out of data pages
  bool rebuild_interior = false;  // make the interior table pages anew
  std::uint64_t bytes = 0;        // in `rewrites`
  std::uint64_t work = 0;         // see work_per_flush()
  bool empty() const { return tables.empty() && rewrites.empty() && !rebuild_interior; }
};

enum class Effort : std::uint8_t {
  budgeted,  // in proportion to what the flush writes, as the store's options say
  full,      // whatever makes the file smaller, in steps
};

// Which pages at the end of the file may move into holes. A backup cannot supply a page that has
// moved, and a short run of a program should not undo what its backups can repair.
enum class EndPages : std::uint8_t { any, of_this_run };

// Consolidation is budgeted in work: one unit for each statement that it decodes or makes, dead
// ones included, and some for each page. This is what the next flush may do. It follows the journal
// and not the store. Pages that it does not reach stay listed in the ledger for later flushes.
std::uint64_t work_per_flush(const StoreCore& store);

// Chooses from the committed state. Pages that fail their checks are left where they are. Errors
// are those of reading.
Result<Consolidation> choose_consolidation(StoreCore& store, Effort effort, std::uint64_t max_work,
                                           EndPages end_pages = EndPages::any);

// For closing, with an empty journal: the pages at the end of the file that fit into free ones
// before them. It chooses only pages of this run (see EndPages),
// and few but those of the last flush. Empty unless the file would become much shorter.
Result<Consolidation> choose_new_end_pages(StoreCore& store);

}  // namespace varve::kladde
