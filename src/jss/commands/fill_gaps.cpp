// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/fill_gaps.hpp"

#include <algorithm>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "base/ensure.hpp"
#include "engine/backup/side_files.hpp"
#include "io/join.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_json.hpp"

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

// The copy's gaps, followed by the store's others. A damaged line may have had newer gaps than the
// copy's, so it becomes the valid line of what readers take it for: a gap without bounds.
std::string merged_lists(std::string_view own, std::string_view copied) {
  std::string merged;
  std::set<std::string> known;
  const auto add = [&](const std::string& line) {
    if (!line.empty() && known.insert(line).second) {
      merged += line + '\n';
    }
  };
  for (const auto part : std::views::split(copied, '\n')) {
    const std::string line(part.begin(), part.end());
    // The recorder may have fetched a lost end since.
    if (const model::Gap gap = parse_gap(line); gap.last || !gap.source.empty()) {
      add(line);
    }
  }
  for (const auto part : std::views::split(own, '\n')) {
    const std::string line(part.begin(), part.end());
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

}  // namespace

Result<void> fit_list_of_gaps(const model::FillWork& work, model::Offer& offer) {
  if (io::split_path(offer.file).name != k_gaps_note_name) {
    return {};
  }
  VARVE_ASSIGN(model::FileWindow own, work.in_store(offer.file));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(offer.file));
  VARVE_ASSIGN(const base::ByteSpan ours, own.at(0, own.file.size));
  VARVE_ASSIGN(const base::ByteSpan theirs, copy.at(0, copy.file.size));
  if (!own.file.read) {
    return {};
  }
  if (ours.empty()) {
    VARVE_ASSIGN(const bool is_lost, is_emptied_by_damage(work));
    if (!is_lost) {
      offer.patch.read = nullptr;
    }
    return {};
  }
  if (base::as_text(ours).starts_with(base::as_text(theirs))) {
    offer.patch.read = nullptr;  // the damage is newer than the copy
    return {};
  }
  if (ours.size() < copy.file.size ||
      !keeps_its_lines(base::as_text(ours), base::as_text(theirs))) {
    offer.patch = patch_of_whole_text(merged_lists(base::as_text(ours), base::as_text(theirs)));
    offer.note = offer.file +
                 " gets the copy's gaps, even any that you have removed since, and a gap without "
                 "bounds for each damaged line";
    return {};
  }
  offer.patch.replaces_file = false;
  offer.note.clear();
  return {};
}

}  // namespace varve::jss
