// SPDX-License-Identifier: MIT OR Apache-2.0
// Which header's world a salvage copies, and what of the other one it must not pass over.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "engine/function_sink.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/reader.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde {

// Passes findings on, and keeps in `said` what was said about a limit that ended a look.
inline model::FindingTap watch_limits(FindingSink& next, std::string& said) {
  return {&next, [&said](const Finding& finding) {
            said = finding.code == word::limit ? finding.message : said;
          }};
}

struct LookedAtWorld {
  World world;
  bool table_whole = false;
  // Pages that its table was complained about for, and the words.
  std::map<std::uint64_t, std::string> bad_tables;
  bool reaches_past_end = false;  // its table names a page that the file does not have
  // The data pages among those. They are lost like damaged ones, and the table is still intact.
  std::set<std::uint64_t> absent_pages = {};

  std::uint64_t lost_data_pages() const { return world.bad_pages.count() + absent_pages.size(); }
};

struct SalvageSource {
  const io::File* file = nullptr;  // the view's, so that it is the one that verify looked at
  LoadRequest load;
  std::optional<std::uint64_t> governing;  // the epoch of the header before anything was read
  // By slot: the hurt byte that was put back, so that its world can be read.
  std::array<std::optional<SlotMend>, 2> mended;
  // Of a typed file, by file offset: the bytes in which a bit was corrected. `file` shows them.
  std::map<std::uint64_t, std::byte> corrected;
  std::unique_ptr<io::File> corrected_file;
  const io::File* stored = nullptr;  // without the corrections
  LookedAtWorld taken;
  bool older_is_complete = false;    // it was taken, and its journal leads to the newest state
  std::uint64_t undone_records = 0;  // that it lacks otherwise; 0 if the headers do not say
  // The file was shortened, and the newest journal may have been in the part that is gone.
  bool is_journal_cut_off = false;
  // `file` completes a partial last page with zeros.
  std::uint64_t stored_bytes = 0;
  // The other header's world, unless the newer one was taken, as it stands, and all of it holds:
  // then nothing is missing. What only this world has goes to lost+found.
  std::optional<LookedAtWorld> other;
};

// Takes the world that the view's verify looked at, if its table held and no newer header can be
// mended. Else the one that was asked for, or the one of more whole allocations; of two with as
// many the one whose table is whole.
Result<SalvageSource> open_salvage_source(io::FileSystem& files, const std::string& path,
                                          const SalvageRequest& request, View& view);

}  // namespace varve::kladde
