// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/fill_gaps.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/salvage_context.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/scan_events.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/write/record_note.hpp"
#include "model/cursor.hpp"

namespace varve::jss {

namespace {

// Whether a damaged line still shows an id and a checksum, and the copy has neither.
bool shows_other_gap(std::string_view line, std::string_view copied) {
  constexpr std::size_t k_hash_digits = 16;
  return std::ranges::all_of(std::array{R"("id":")", R"("checksum":")"}, [&](std::string_view key) {
    const std::size_t at = line.find(key);
    return at != std::string_view::npos &&
           !copied.contains(line.substr(at, key.size() + k_hash_digits));
  });
}

// The size of the members that a damaged line still shows, and that a gap gains after it is listed.
std::size_t gained_member_bytes(std::string_view line, std::string_view copied) {
  std::size_t bytes = 0;
  for (const std::string_view key : {R"(,"refetched_seq":)", R"(,"regained":)"}) {
    const std::size_t at = line.find(key);
    const std::size_t end =
        at != line.npos ? line.find_first_not_of("0123456789true", at + key.size()) : line.npos;
    bytes += end != line.npos && !copied.contains(line.substr(at, end - at)) ? end - at : 0;
  }
  return bytes;
}

struct MergedGaps {
  std::string text;
  bool adds_lasting_gap = false;  // which no recorder would have taken off the list
  bool exceeds_damage = false;    // the damaged lines cannot have had all of the added gaps
  bool explains_damage = false;   // the added lines are the ones that were damaged
};

Result<MergedGaps> merge_lists(std::string_view own, std::string_view copied, StoreView& store) {
  constexpr std::size_t k_max_state_growth_bytes = 5;  // from "open" to "refetched"
  const std::vector<GapLine> lines = read_gap_lines(own);
  MergedGaps merged;
  std::set<std::string> ids;
  std::size_t added_bytes = 0;
  std::size_t added_lines = 0;
  const auto add = [&](const GapLine& line) {
    if (ids.insert(line.gap.id()).second) {
      merged.text += line.is_damaged ? gap_line(line.gap) : line.text + '\n';
    }
  };
  for (const GapLine& line : read_gap_lines(copied)) {
    const auto same =
        std::ranges::find(lines, line.gap.id(), [](const GapLine& one) { return one.gap.id(); });
    if (same != lines.end()) {
      add(*same);  // it has the later state
      continue;
    }
    VARVE_ASSIGN(const bool applies, model::lacks_records_of(line.gap, format(), store));
    if (applies) {
      add(line);
      added_bytes += line.text.size() + 1;
      ++added_lines;
      merged.adds_lasting_gap |= line.gap.last || !line.gap.source.empty();
    }
  }
  std::size_t damaged_bytes = own.size();
  std::size_t growth_bytes = added_lines * k_max_state_growth_bytes;
  bool has_other_gap = false;
  for (const GapLine& line : lines) {
    damaged_bytes -= line.is_lost ? 0 : std::min(damaged_bytes, line.text.size() + 1);
    has_other_gap |= line.is_lost && shows_other_gap(line.text, copied);
    growth_bytes += line.is_lost ? gained_member_bytes(line.text, copied) : 0;
  }
  merged.exceeds_damage = has_other_gap ? added_bytes != 0 : added_bytes > damaged_bytes;
  merged.explains_damage =
      !has_other_gap && !merged.exceeds_damage && damaged_bytes <= added_bytes + growth_bytes;
  for (const GapLine& line : lines) {
    if (!line.is_lost || !merged.explains_damage) {
      add(line);
    }
  }
  return merged;
}

model::Patch patch_of_whole_text(std::string text) {
  const std::uint64_t size = text.size();
  auto read = [bytes = std::move(text)](std::span<std::byte> out,
                                        std::uint64_t offset) -> Result<void> {
    VARVE_ENSURE(offset + out.size() <= bytes.size());
    std::ranges::copy(base::as_bytes(bytes).subspan(offset, out.size()), out.begin());
    return {};
  };
  return {0, size, std::move(read), 0, true};
}

// A salvage lists gaps. A recorder does too, and changes its note, as it adds rows.
Result<bool> may_have_newer_notes(const model::FillWork& work, StoreView& store,
                                  const OpenOptions& options) {
  VARVE_ASSIGN(const auto copy, format().open(work.copy_files, work.copy, options));
  const auto ours = model::cursor_up_to(UINT64_MAX, {}, format(), store);
  const auto theirs = model::cursor_up_to(UINT64_MAX, {}, format(), *copy);
  for (const auto* const end : {&ours, &theirs}) {
    if (!*end) {
      return end->error().code == ErrorCode::io ? Result<bool>(std::unexpected(end->error()))
                                                : true;
    }
  }
  return model::context_of(work.request).replaced_copies.contains(work.copy) ||
         ours->value_or(model::Cursor()).last != theirs->value_or(model::Cursor()).last;
}

Result<std::uint64_t> rows_within(const model::Gap& gap, StoreView& store) {
  ScanRequest request;
  request.predicate.seq_first = gap.first;
  request.predicate.seq_last = gap.last;
  FindingList ignored(0);
  std::uint64_t count = 0;
  VARVE_TRY(scan_events(store, std::move(request), ignored, [&count](std::span<const Event> rows) {
    count += rows.size();
    return true;
  }));
  return count;
}

}  // namespace

Result<void> revise_regained_gaps(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const StorePlace place, open_place(files, path));
  VARVE_ASSIGN(const auto archive, Archive::open(files, path));
  if (!place.is_archive() || archive->members().empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto store, format().open(files, path, {}));
  std::map<std::string, std::uint64_t> regained;  // rows, by id
  for (const model::Gap& gap : archive->gaps()) {
    const bool has_bounds = gap.first && gap.last;
    VARVE_ASSIGN(const std::uint64_t rows, has_bounds ? rows_within(gap, *store) : 0);
    if (rows != 0) {
      regained[gap.id()] = rows;
    }
  }
  if (regained.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto segments, list_segments(*place.directory));
  const std::string& like = segments.back().name;
  // What is still missing needs a line of its own before its gap stops accounting for it.
  for (std::size_t at = 1; at < archive->members().size(); ++at) {
    VARVE_ASSIGN(const auto hole, hole_before(*archive, at));
    const auto still_covers = [&](const model::Gap& gap) {
      return gap.covers(hole->gap) && !regained.contains(gap.id());
    };
    if (hole && hole->gap.recorded && std::ranges::none_of(archive->gaps(), still_covers)) {
      VARVE_TRY(record_gap(*place.directory, hole->gap, like));
    }
  }
  const auto revise = [&regained](model::Gap& gap) {
    const auto found = regained.find(gap.id());
    if (found == regained.end()) {
      return true;
    }
    gap.has_regained_records = true;
    return !gap.is_own_loss() || found->second <= gap.last.value_or(0) - gap.first.value_or(0);
  };
  return revise_gaps(*place.directory, revise, like);
}

Result<void> fit_list_of_gaps(const model::FillWork& work, model::Offer& offer) {
  VARVE_ASSIGN(model::FileWindow own, work.in_store(offer.file));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(offer.file));
  VARVE_ASSIGN(const base::ByteSpan ours, own.at(0, own.file.size));
  VARVE_ASSIGN(const base::ByteSpan theirs, copy.at(0, copy.file.size));
  const OpenOptions options{work.request.threads, work.request.max_memory_bytes, {}};
  VARVE_ASSIGN(const auto store, format().open(work.files, work.store, options));
  VARVE_ASSIGN(MergedGaps merged, merge_lists(base::as_text(ours), base::as_text(theirs), *store));
  // A recorder empties the list when it has fetched a lost end, and damage can be newer than the
  // copy.
  if (ours.empty() ? own.file.read && !merged.adds_lasting_gap
                   : base::as_text(ours).starts_with(base::as_text(theirs))) {
    offer.patch.read = nullptr;
    return {};
  }
  offer.note.clear();
  offer.patch = patch_of_whole_text(std::move(merged.text));
  if (ours.empty()) {
    VARVE_ASSIGN(offer.loses_newer_gaps, may_have_newer_notes(work, *store, options));
  } else if (!merged.explains_damage) {
    offer.may_undo_intent = merged.exceeds_damage;
    offer.loses_gap_bounds =
        std::ranges::any_of(read_gap_lines(base::as_text(ours)), &GapLine::is_lost);
  }
  return {};
}

Result<void> fit_record_note(const model::FillWork& work, model::Offer& offer) {
  VARVE_ASSIGN(model::FileWindow own, work.in_store(offer.file));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(offer.file));
  VARVE_ASSIGN(const base::ByteSpan ours, own.at(0, std::min(own.file.size, copy.file.size)));
  VARVE_ASSIGN(const base::ByteSpan theirs, copy.at(0, copy.file.size));
  auto marked = marked_as_outdated(base::as_text(theirs), base::as_text(ours));
  if (!marked) {
    return {};
  }
  const OpenOptions options{work.request.threads, work.request.max_memory_bytes, {}};
  VARVE_ASSIGN(const auto store, format().open(work.files, work.store, options));
  VARVE_ASSIGN(const bool is_older, may_have_newer_notes(work, *store, options));
  if (is_older) {
    offer.patch = patch_of_whole_text(std::move(*marked));
  }
  return {};
}

}  // namespace varve::jss
