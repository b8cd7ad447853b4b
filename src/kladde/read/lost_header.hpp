// SPDX-License-Identifier: MIT OR Apache-2.0
// A newer header that does not hold any more. No reader sees what was flushed with it, and a writer
// would use its pages again.
#pragma once

#include <optional>
#include <string>

#include "kladde/read/reader.hpp"
#include "kladde/read/slot_mending.hpp"
#include "varve/finding.hpp"

namespace varve::kladde {

// Whether the world may be older than what was flushed last: the other slot is invalid and was the
// newer one, as far as its bytes tell, and either the journal that its flush folded is not there,
// or not to its end, or the header names other roots, or there is a journal behind it. After a
// crash that tears a header the folded journal is there, unless the flush had none to fold. A slot
// of zeros tells nothing, so the file is searched for the pages and the journal of a later epoch.
Result<bool> may_hide_newer_state(const io::File& file, const World& world, const Journal& journal);

// Reports it, if so, and returns whether it did. It is damage if the slot is wiped and the loss
// certain, and in a document whenever no crash explains it. Otherwise it is a warning.
Result<bool> note_hidden_state(const io::File& file, const World& world, const Journal& journal,
                               FindingSink& findings);

// Fails with ErrorCode::damaged if the file is a document, and that finding would be damage.
Result<void> refuse_lost_header(const io::File& file, const World& world, const Journal& journal);

// The records of a transaction, up to the first that does not decode.
std::uint64_t count_records(base::ByteSpan transaction);

// What only the newer header's world has.
struct HiddenState {
  std::optional<MendedSlot> mended;  // the header, if one hurt byte explains it
  PageSet flushed;                   // pages that its flush wrote
  PageSet journal;                   // of the segment behind it
  std::uint64_t records = 0;         // in that segment
};
// nullopt if none may be hidden.
Result<std::optional<HiddenState>> find_hidden_state(const io::File& file, const World& world,
                                                     const Journal& journal);

// What save_hidden_state() appends to the store's path.
std::string hidden_state_suffix(const World& world);
// Saves it beside the store: all pages and the header as it was if that can be mended, which is a
// store of its own, else the header as it is and the pages above at the offsets that they had.
// Saving again changes nothing. Of `world` it uses the slots and the page count.
Result<void> save_hidden_state(io::FileSystem& files, const std::string& path, const io::File& file,
                               const World& world, const HiddenState& hidden);

// Whether the file was written again in one piece when it was closed: slot 1 is blank, every page
// has the epoch of `header` in slot 0, and the journal lies past the end.
Result<bool> is_consolidated(const io::File& file, const Slots& slots, const Header& header,
                             std::uint64_t page_count);

}  // namespace varve::kladde
