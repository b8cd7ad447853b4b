// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/fill_gaps.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/salvage_context.hpp"
#include "io/join.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_json.hpp"
#include "model/cursor.hpp"

namespace varve::jss {

namespace {

// Whether zeros and one run of other bytes turn `copied` into `line`. Gaps are closed and removed,
// so a line that differs in more places may be another gap in the same place.
bool is_damaged_form_of(std::string_view line, std::string_view copied) {
  // Within noise, a byte or two can be zero or right by chance.
  constexpr std::size_t k_min_bytes_between_runs = 4;
  std::size_t runs = 0;
  std::size_t agreeing = k_min_bytes_between_runs;
  for (std::size_t at = 0; at < std::min(line.size(), copied.size()); ++at) {
    const bool differs = line[at] != '\0' && line[at] != copied[at];
    runs += differs && agreeing >= k_min_bytes_between_runs ? 1 : 0;
    agreeing = differs ? 0 : agreeing + 1;
  }
  return runs <= 1;
}

// Whether each line of `own` that begins within `copied` is, or once was, at the same place there.
bool keeps_its_lines(std::string_view own, std::string_view copied) {
  for (std::size_t at = 0; at < std::min(own.size(), copied.size());) {
    const std::string_view line = own.substr(at, own.find('\n', at) - at);
    const std::string_view theirs = copied.substr(at, line.size());
    if (theirs != line && (NoteJson().parse(line) || !is_damaged_form_of(line, theirs))) {
      return false;
    }
    at += line.size() + 1;
  }
  return true;
}

// Whether the store has the rows at both ends of a gap. A failover can use the numbers of a
// source's gap again, so those rows must also be of its time.
bool is_closed_in(StoreView& store, const model::Gap& gap) {
  const auto has_row = [&](std::optional<std::uint64_t> seq) {
    const auto found = model::cursor_of_first({seq, seq, {}, {}, {}}, format(), store);
    const std::optional<model::Cursor> row = found.value_or(std::nullopt);
    return row && (is_own_loss(gap) ||
                   (gap.since_us && gap.since_us < row->time_us && row->time_us < gap.until_us));
  };
  return gap.first && gap.last && has_row(gap.first) && has_row(gap.last);
}

// An operator may have put a gap's rows back, or a recorder may have got them after a restore. A
// store that cannot be read there keeps the gap.
std::string without_closed_gaps(const model::FillWork& work, std::string_view copied,
                                bool only_own_losses) {
  const auto store = format().open(work.files, work.store,
                                   {work.request.threads, work.request.max_memory_bytes, {}});
  std::string open;
  bool has_closed_gap = false;
  for (const std::string& line : gap_lines_of(copied)) {
    const model::Gap gap = parse_gap(line);
    if (store && (is_own_loss(gap) || !only_own_losses) && is_closed_in(**store, gap)) {
      has_closed_gap = true;
    } else {
      open += line + '\n';
    }
  }
  return has_closed_gap ? open : std::string(copied);
}

struct MergedGaps {
  std::string text;
  bool adds_copied_gap = false;  // which the store's list has lost, or an operator has removed
};

// The copy's gaps, followed by the store's others. A damaged line may have had newer gaps than the
// copy's, so it becomes the valid line of what readers take it for: a gap without bounds.
MergedGaps merged_lists(std::string_view own, std::string_view copied) {
  MergedGaps merged;
  std::set<std::string> known;
  const auto add = [&](const std::string& line) {
    if (known.insert(line).second) {
      merged.text += line + '\n';
    }
  };
  const std::vector<std::string> own_lines = gap_lines_of(own);
  const std::set<std::string> listed(own_lines.begin(), own_lines.end());
  for (const std::string& line : gap_lines_of(copied)) {
    // The recorder may have fetched a lost end since.
    if (const model::Gap gap = parse_gap(line); gap.last || !gap.source.empty()) {
      add(line);
      merged.adds_copied_gap = merged.adds_copied_gap || !listed.contains(line);
    }
  }
  for (const std::string& line : own_lines) {
    add(has_damaged_gap(line) ? parse_gap(line).json().text() : line);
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

Result<bool> is_emptied_by_damage(const model::FillWork& work) {
  const OpenOptions options{work.request.threads, work.request.max_memory_bytes, {}};
  VARVE_ASSIGN(const auto copy, format().open(work.copy_files, work.copy, options));
  VARVE_ASSIGN(const auto store, format().open(work.files, work.store, options));
  return model::has_lost_listed_gap(format(), *copy, *store);
}

// A salvage lists gaps, and so does a recorder as it adds rows.
bool may_have_newer_gaps(const model::FillWork& work) {
  const auto last_seq = [&work](io::FileSystem& files, const std::string& path) {
    const auto view =
        format().open(files, path, {work.request.threads, work.request.max_memory_bytes, {}});
    const auto end =
        view ? model::cursor_up_to(UINT64_MAX, {}, format(), **view).value_or(std::nullopt)
             : std::nullopt;
    return end.value_or(model::Cursor()).last;
  };
  return model::context_of(work.request).replaced_copies.contains(work.copy) ||
         last_seq(work.files, work.store) != last_seq(work.copy_files, work.copy);
}

}  // namespace

Result<void> fit_list_of_gaps(const model::FillWork& work, model::Offer& offer) {
  if (io::split_path(offer.file).name != k_gaps_note_name) {
    return {};
  }
  VARVE_ASSIGN(model::FileWindow own, work.in_store(offer.file));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(offer.file));
  VARVE_ASSIGN(const base::ByteSpan ours, own.at(0, own.file.size));
  VARVE_ASSIGN(const base::ByteSpan theirs, copy.at(0, copy.file.size));
  if (own.file.read && ours.empty()) {
    VARVE_ASSIGN(const bool is_lost, is_emptied_by_damage(work));
    if (!is_lost) {
      offer.patch.read = nullptr;
      return {};
    }
  }
  if (!ours.empty() && base::as_text(ours).starts_with(base::as_text(theirs))) {
    offer.patch.read = nullptr;  // the damage is newer than the copy
    return {};
  }
  // Pruning keeps a backup for as long as an empty list lacks a source's gap.
  const std::string open = without_closed_gaps(work, base::as_text(theirs), ours.empty());
  const bool has_closed_gap = open.size() != theirs.size();
  offer.note.clear();
  if (ours.empty()) {
    offer.loses_newer_gaps = may_have_newer_gaps(work);
    if (has_closed_gap) {
      offer.patch = patch_of_whole_text(open);
    }
    return {};
  }
  std::string list(base::as_text(ours));
  if (!has_closed_gap && list.size() >= open.size() && keeps_its_lines(list, open)) {
    list.replace(0, open.size(), open);
    if (!has_damaged_gap(list)) {
      offer.patch.replaces_file = false;
      return {};
    }
  }
  MergedGaps merged = merged_lists(list, open);
  offer.patch = patch_of_whole_text(std::move(merged.text));
  offer.may_undo_intent = merged.adds_copied_gap;
  offer.loses_gap_bounds = has_damaged_gap(list);
  return {};
}

}  // namespace varve::jss
