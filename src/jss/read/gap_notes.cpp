// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/gap_notes.hpp"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "jss/read/segment_directory.hpp"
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

// Earlier releases and servers do not state it.
model::Gap::Origin origin_of(const model::Gap& gap) {
  using enum model::Gap::Origin;
  if (gap.listed_origin != unknown) {
    return gap.listed_origin;
  }
  if (!gap.source.empty()) {
    return source;
  }
  if (!gap.first) {
    return unknown;
  }
  return gap.last ? salvage : lost_end;
}

std::optional<model::Gap> decode_gap(std::string_view line) {
  NoteJson reader;
  const auto parsed =
      checksum_of_note(line) != NoteChecksum::mismatch ? reader.parse(line) : std::nullopt;
  if (!parsed) {
    return std::nullopt;
  }
  const NoteValue& json = *parsed;
  model::Gap gap{json["first"].number(),
                 json["last"].number(),
                 json["since_us"].as<std::int64_t>(),
                 json["until_us"].as<std::int64_t>(),
                 json["cause"].text(),
                 json["source"].text()};
  gap.listed_origin = base::value_named(model::k_gap_origin_names, json["origin"].text(),
                                        model::Gap::Origin::unknown);
  gap.listed_origin = origin_of(gap);
  gap.state =
      base::value_named(model::k_gap_state_names, json["state"].text(), model::Gap::State::open);
  gap.refetched_seq = json["refetched_seq"].number().value_or(0);
  gap.has_regained_records = json["regained"].as<bool>().value_or(false);
  return gap;
}

// Readers pass a gap without bounds, so the bounds are worth a search for one wrong bit.
std::optional<model::Gap> correct_one_bit(std::string line) {
  constexpr std::size_t k_max_searched_bytes = 1024;
  if (line.size() > k_max_searched_bytes) {
    return std::nullopt;
  }
  for (char& byte : line) {
    const char stored = byte;
    for (int bit = 0; bit < 8; ++bit) {
      byte = static_cast<char>(stored ^ (1 << bit));
      if (checksum_of_note(line) == NoteChecksum::matches) {
        return decode_gap(line);
      }
    }
    byte = stored;
  }
  return std::nullopt;
}

GapLine read_gap_line(std::string_view text, bool may_correct) {
  GapLine line{std::string(text), {}};
  std::optional<model::Gap> gap = decode_gap(text);
  line.is_damaged = !gap;
  if (!gap && may_correct) {
    gap = correct_one_bit(line.text);
  }
  line.is_lost = !gap;
  if (gap) {
    line.gap = *std::move(gap);
  } else {
    // Later damage may hide other gaps, so readers must be able to distinguish it.
    line.gap.cause = base::format("this line of the list of gaps is not understood (hash {:08x})",
                                  base::xxh3_64(base::as_bytes(text)) >> 32);
  }
  return line;
}

Result<std::string> read_gap_list(const io::Directory& directory) {
  return read_note_file(directory, k_gaps_note_name, k_max_gaps_note_bytes);
}

// Whether the archive's own gaps account for all that it had after `removed_seq` and before
// `first_seq`. What a source has skipped accounts for no segment.
bool lists_all_between(std::span<const model::Gap> gaps, std::uint64_t removed_seq,
                       std::uint64_t first_seq) {
  const auto precedes_it = [&first_seq](const model::Gap& gap) {
    return gap.source.empty() && gap.first && gap.overlaps(first_seq - 1, first_seq - 1);
  };
  for (auto gap = std::ranges::find_if(gaps, precedes_it); gap != gaps.end();
       gap = std::ranges::find_if(gaps, precedes_it)) {
    first_seq = gap->first.value_or(0);
    // A gap of this origin followed intact rows, which must be accounted for too.
    if (gap->listed_origin != model::Gap::Origin::salvage || first_seq <= removed_seq + 1) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::vector<GapLine> read_gap_lines(std::string_view list) {
  constexpr std::size_t k_max_searched_lines = 16;  // bounds the work for a hostile list
  std::vector<GapLine> lines;
  std::size_t damaged = 0;
  // An editor may have added a byte order mark.
  for (std::size_t at = list.starts_with("\xef\xbb\xbf") ? 3 : 0; at < list.size();) {
    const std::size_t end = std::min(list.find('\n', at), list.size());
    // Damage to a line feed must not take the intact line after it.
    const std::string_view text = list.substr(at, end - at);
    const std::size_t last = text.rfind(R"({"first":)");
    const std::size_t split =
        last != 0 && last != text.npos && !decode_gap(text) && decode_gap(text.substr(last)) ? last
                                                                                             : 0;
    for (const std::string_view part : {text.substr(0, split), text.substr(split)}) {
      if (!part.empty()) {
        lines.push_back(read_gap_line(part, damaged < k_max_searched_lines));
        damaged += lines.back().is_damaged ? 1U : 0U;
      }
    }
    at = end + 1;
  }
  return lines;
}

model::Gap parse_gap(std::string_view line) { return read_gap_line(line, false).gap; }

std::string gap_line(model::Gap gap) {
  gap.listed_origin = origin_of(gap);
  Json line = gap.listed_json();
  if (gap.state == model::Gap::State::refetched && gap.refetched_seq != 0) {
    line.set("refetched_seq", gap.refetched_seq);
  }
  if (gap.has_regained_records) {
    line.set("regained", true);
  }
  return with_checksum(line.text());
}

std::vector<model::Gap> open_gaps(std::span<const model::Gap> recorded) {
  std::vector<model::Gap> open;
  std::ranges::copy_if(recorded, std::back_inserter(open),
                       [](const model::Gap& gap) { return gap.state == model::Gap::State::open; });
  return open;
}

void add_recorded_gaps(std::span<const model::Gap> recorded, model::LogExtent& extent) {
  for (model::Gap gap : recorded) {
    bool is_known = false;
    for (model::Gap& hole : extent.holes) {
      if (gap.covers(hole)) {
        hole.recorded = true;
        hole.state = gap.state;
      }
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
  VARVE_ASSIGN(const std::string list, read_gap_list(directory));
  std::vector<model::Gap> gaps;
  std::ranges::transform(read_gap_lines(list), std::back_inserter(gaps), &GapLine::gap);
  return gaps;
}

Result<void> revise_gaps(io::Directory& directory, const std::function<bool(model::Gap&)>& revise,
                         std::string_view segment) {
  VARVE_ASSIGN(const std::string list, read_gap_list(directory));
  std::string before;
  std::string after;
  for (const GapLine& line : read_gap_lines(list)) {
    before += line.text + '\n';
    if (model::Gap gap = line.gap; revise(gap)) {
      const std::string text = gap_line(gap);
      after += text == gap_line(line.gap) ? line.text + '\n' : text;
    }
  }
  return after == before ? Result<void>()
                         : write_note_file(directory, k_gaps_note_name, after, segment);
}

Result<void> set_gap_states(io::Directory& directory,
                            const std::map<std::string, model::Gap::State>& states,
                            std::uint64_t last_seq) {
  if (states.empty()) {
    return {};
  }
  VARVE_ASSIGN(auto named, read_gaps(directory));
  std::erase_if(named, [&states](const model::Gap& gap) { return !states.contains(gap.id()); });
  const auto revise = [&](model::Gap& gap) {
    // A later loss may have taken a whole segment, with the earlier gaps in it.
    const auto outer = std::ranges::find_if(named, [&gap](const model::Gap& one) {
      return is_own_loss(one) && is_own_loss(gap) && one.covers(gap);
    });
    if (const auto own = states.find(gap.id()); own != states.end()) {
      gap.state = own->second;
      gap.refetched_seq = last_seq;
    } else if (outer != named.end() && gap.state == model::Gap::State::open) {
      gap.state = states.at(outer->id());
      gap.refetched_seq = last_seq;
    }
    return true;
  };
  VARVE_ASSIGN(const auto segments, list_segments(directory));
  return revise_gaps(directory, revise, segments.empty() ? "" : segments.back().name);
}

Result<void> record_gap(io::Directory& directory, const model::Gap& gap, std::string_view segment) {
  VARVE_ASSIGN(std::string text, read_gap_list(directory));
  const std::string id = gap.id();
  if (std::ranges::any_of(read_gap_lines(text),
                          [&id](const GapLine& one) { return one.gap.id() == id; })) {
    const auto renew = [&](model::Gap& listed) {
      if (listed.has_regained_records && listed.id() == id) {
        listed = gap;
      }
      return true;
    };
    VARVE_TRY(revise_gaps(directory, renew, segment));
    return directory.sync();  // the run that wrote it may have been killed before this
  }
  const std::string line = gap_line(gap);
  if (text.size() + line.size() >= k_max_gaps_note_bytes) {
    return fail(ErrorCode::limit, "gaps",
                "the list of gaps is full; move " + std::string(k_gaps_note_name) + " elsewhere",
                directory.path());
  }
  text += text.empty() || text.ends_with('\n') ? "" : "\n";
  return write_note_file(directory, k_gaps_note_name, text + line, segment);
}

Result<void> copy_gaps(const io::Directory& from, io::Directory& to, std::string_view segment) {
  VARVE_ASSIGN(const std::string text, read_gap_list(from));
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

Result<bool> has_lost_start(const io::Directory& directory, const model::LogExtent& extent,
                            std::span<const model::Gap> recorded) {
  VARVE_ASSIGN(const auto removed, read_removed_segment(directory));
  return extent.first_segment > (removed ? removed->number + 1 : 0) &&
         !lists_all_between(recorded, removed ? removed->max_seq : 0, extent.first);
}

Result<void> record_removed_segment(io::Directory& directory, const RemovedSegment& removed,
                                    std::string_view segment) {
  return k_retention_note.write(directory, {removed.number, removed.max_seq}, segment);
}

}  // namespace varve::jss
