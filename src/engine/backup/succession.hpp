// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a later copy of a store has lost records of an earlier one.
// store/backup/compare_copies.hpp answers that from the log; a format adds what only it knows.
#pragma once

#include <cstdint>
#include <string>

#include "model/log_extent.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct SharedHistory;  // engine/backup/shared_history.hpp

// From the best answer to the worst.
enum class Succession : std::uint8_t {
  contained,    // the later copy is known to continue the earlier one
  rewritten,    // as `undecided`, and the store's own writer or a move has replaced its file
  undecided,    // what the later copy lacks may have been removed on purpose
  renumbered,   // as `undecided`, but only a repair explains the later copy's numbers
  unexplained,  // every record was compared, and the format has no reason why some are gone
  lost,         // it lacks records, and no drop, truncation, retention or flush explains that
};

// Two copies of a store whose later log lacks records of the earlier one, or no longer reaches back
// to its end.
struct CopyPair {
  io::FileSystem& files;
  const OpenOptions& options;
  std::string earlier;  // the paths of the stores
  std::string later;
  LogExtent then;
  LogExtent now;
  bool replaced = false;  // other files were put in the store's place between the two
  const SharedHistory* shared = nullptr;  // null unless every record was compared
};

}  // namespace varve::model
