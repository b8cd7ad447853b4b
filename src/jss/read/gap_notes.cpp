// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/gap_notes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/checksum.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "model/resumable_sink.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_gaps_note_bytes = std::size_t{64} << 20;
constexpr NumberNote k_retention_note{
    k_retention_note_name, "varve.retention/1", {"segment", "max_seq"}};

// A gap without times lies between the segments before and after it.
model::Gap with_times(model::Gap gap, std::span<const model::SegmentBounds> sealed) {
  if (gap.since_us || gap.until_us || !is_own_loss(gap)) {
    return gap;
  }
  for (const model::SegmentBounds& segment : sealed) {
    if (segment.first < gap.first) {
      gap.since_us = segment.earliest_us;
    }
    if (segment.last > gap.last && !gap.until_us) {
      gap.until_us = segment.latest_us;
    }
  }
  return gap;
}

Result<std::vector<std::string>> read_gap_lines(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string text,
               read_note_file(directory, k_gaps_note_name, k_max_gaps_note_bytes));
  return gap_lines_of(text);
}

}  // namespace

std::vector<std::string> gap_lines_of(std::string_view text) {
  std::vector<std::string> lines;
  // An editor may have added a byte order mark.
  for (std::size_t at = text.starts_with("\xef\xbb\xbf") ? 3 : 0; at < text.size();) {
    const std::size_t end = std::min(text.find('\n', at), text.size());
    if (end != at) {
      lines.emplace_back(text.substr(at, end - at));
    }
    at = end + 1;
  }
  return lines;
}

bool has_damaged_gap(std::string_view list) {
  NoteJson reader;
  return std::ranges::any_of(gap_lines_of(list),
                             [&](const std::string& line) { return !reader.parse(line); });
}

model::Gap parse_gap(std::string_view line) {
  NoteJson reader;
  const auto parsed = reader.parse(line);
  if (!parsed) {
    // Later damage may hide other gaps, so readers must be able to distinguish it.
    return {.cause = fmt::format("this line of the list of gaps is not understood (hash {:08x})",
                                 base::xxh3_64(base::as_bytes(line)) >> 32)};
  }
  const NoteValue& gap = *parsed;
  return {gap["first"].number(),
          gap["last"].number(),
          gap["since_us"].as<std::int64_t>(),
          gap["until_us"].as<std::int64_t>(),
          gap["cause"].text(),
          gap["source"].text()};
}

void add_recorded_gaps(std::span<const model::Gap> recorded, model::LogExtent& extent) {
  for (model::Gap gap : recorded) {
    bool is_known = false;
    for (model::Gap& hole : extent.holes) {
      hole.recorded = hole.recorded || gap.covers(hole);
      is_known = is_known || (hole.first <= gap.first && gap.last && gap.last <= hole.last);
    }
    if (is_own_loss(gap) && !is_known) {
      gap.recorded = true;
      extent.holes.push_back(std::move(gap));
    }
  }
  std::ranges::sort(extent.holes, {}, &model::Gap::first);
}

void report_extent(model::LogExtent extent, std::span<const model::Gap> recorded,
                   model::ResumableSink& sink) {
  sink.set_extent(std::move(extent));
  if (auto* const list = dynamic_cast<model::ListedGapSink*>(&sink)) {
    for (const model::Gap& gap : recorded) {
      if (!is_own_loss(gap)) {
        list->add_listed_gap(gap);
      }
    }
  }
}

Result<std::vector<model::Gap>> read_gaps(const io::Directory& directory) {
  VARVE_ASSIGN(const auto lines, read_gap_lines(directory));
  std::vector<model::Gap> gaps;
  std::ranges::transform(lines, std::back_inserter(gaps), parse_gap);
  return gaps;
}

Result<void> revise_gaps(io::Directory& directory, const std::function<bool(model::Gap&)>& revise,
                         std::string_view segment) {
  VARVE_ASSIGN(const auto lines, read_gap_lines(directory));
  std::string before;
  std::string after;
  for (const std::string& line : lines) {
    before += line + '\n';
    if (model::Gap gap = parse_gap(line); revise(gap)) {
      after += (gap == parse_gap(line) ? line : gap.json().text()) + '\n';
    }
  }
  return after == before ? Result<void>()
                         : write_note_file(directory, k_gaps_note_name, after, segment);
}

Result<void> record_gap(io::Directory& directory, const model::Gap& gap, std::string_view segment) {
  VARVE_ASSIGN(std::string text,
               read_note_file(directory, k_gaps_note_name, k_max_gaps_note_bytes));
  const std::string line = gap.json().text() + '\n';
  if (text.contains(line)) {
    return directory.sync();  // the run that wrote it may have been killed before this
  }
  if (text.size() + line.size() >= k_max_gaps_note_bytes) {
    return fail(ErrorCode::limit, "gaps",
                "the list of gaps is full; move " + std::string(k_gaps_note_name) + " elsewhere",
                directory.path());
  }
  text += text.empty() || text.ends_with('\n') ? "" : "\n";
  return write_note_file(directory, k_gaps_note_name, text + line, segment);
}

Result<void> copy_gaps(const io::Directory& from, io::Directory& to, std::string_view segment) {
  VARVE_ASSIGN(const std::string text,
               read_note_file(from, k_gaps_note_name, k_max_gaps_note_bytes));
  // An empty list shows that its gaps were closed, while a missing one counts as lost.
  if (text.empty() && !from.identity_of(k_gaps_note_name)) {
    return {};
  }
  return write_note_file(to, k_gaps_note_name, text, segment);
}

void warn_of_gaps(std::span<const model::Gap> recorded,
                  std::span<const model::SegmentBounds> sealed, const Predicate& predicate,
                  const std::string& file, FindingSink& findings) {
  // A gap of unknown length ends before any segment that starts after it.
  const auto start = std::find_if(sealed.rbegin(), sealed.rend(), [&](const auto& segment) {
    return segment.first <= predicate.seq_first;
  });
  for (const model::Gap& gap : recorded) {
    const std::int64_t time_us = gap.until_us.value_or(gap.since_us.value_or(INT64_MAX));
    const bool is_behind = !gap.last && start != sealed.rend() &&
                           (gap.first ? gap.first < start->first : time_us < start->earliest_us);
    if (!is_behind && with_times(gap, sealed).may_hold(predicate)) {
      findings.add(recorded_gap_finding(gap, file));
    }
  }
}

Result<std::optional<RemovedSegment>> read_removed_segment(const io::Directory& directory) {
  VARVE_ASSIGN(const auto values, k_retention_note.read(directory));
  return values ? std::optional(RemovedSegment{(*values)[0], (*values)[1]}) : std::nullopt;
}

Result<void> record_removed_segment(io::Directory& directory, const RemovedSegment& removed,
                                    std::string_view segment) {
  return k_retention_note.write(directory, {removed.number, removed.max_seq}, segment);
}

}  // namespace varve::jss
