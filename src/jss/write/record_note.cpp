// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/record_note.hpp"

#include <algorithm>

#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_record_note_schema = "varve.record-note/1";
constexpr std::uint64_t k_max_record_note_bytes = std::uint64_t{64} << 20;
// Far beyond any real time or offset, and small enough that sums cannot overflow.
constexpr std::int64_t k_max_note_number = std::int64_t{1} << 60;

std::optional<std::int64_t> bounded_number(const NoteValue& member) {
  const auto value = member.as<std::int64_t>();
  return value ? std::optional(std::clamp(*value, -k_max_note_number, k_max_note_number)) : value;
}

template <class T>
Json note_value(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

std::vector<SeqRange> read_seq_ranges(const NoteValue& member) {
  std::vector<SeqRange> ranges;
  for (const NoteValue& one : member.items()) {
    const SeqRange range{one["first_seq"].number().value_or(0),
                         one["last_seq"].number().value_or(0)};
    if (range.first <= range.last && range.first > (ranges.empty() ? 0 : ranges.back().last)) {
      ranges.push_back(range);
    }
  }
  return ranges;
}

Json seq_ranges_json(const std::vector<SeqRange>& ranges) {
  Json json = Json::array();
  for (const SeqRange& range : ranges) {
    json.push(Json::object().set("first_seq", range.first).set("last_seq", range.last));
  }
  return json;
}

void cut_seq_ranges(std::vector<SeqRange>& ranges, std::uint64_t last_seq) {
  std::erase_if(ranges, [&](const SeqRange& range) { return range.first > last_seq; });
  if (!ranges.empty()) {
    ranges.back().last = std::min(ranges.back().last, last_seq);
  }
}

}  // namespace

bool ranges_include(const std::vector<SeqRange>& ranges, std::uint64_t seq) {
  const auto range = std::ranges::lower_bound(ranges, seq, {}, &SeqRange::last);
  return range != ranges.end() && range->first <= seq;
}

bool RecordNote::is_unplaced(std::uint64_t seq) const { return ranges_include(unplaced, seq); }

std::uint64_t RecordNote::last_placed(std::uint64_t last_seq) const {
  const auto range = std::ranges::lower_bound(unplaced, last_seq, {}, &SeqRange::last);
  return range == unplaced.end() ? last_seq : std::min(range->first - 1, last_seq);
}

void RecordNote::fit_to(std::uint64_t last_seq) {
  cut_seq_ranges(unplaced, last_seq);
  cut_seq_ranges(listed, last_seq);
  history_seq = std::min(history_seq, last_seq);
  if (live_after_seq > last_seq) {
    live_after_seq.reset();
  }
  const auto dropped =
      std::erase_if(ranges, [&](const SourceRange& range) { return range.first_seq > last_seq; });
  if (last_placed(last_seq) == 0) {
    exact_from_seq = 0;
    seq_offset = 0;
    jumped_at_us.reset();
  } else if (dropped != 0 || exact_from_seq > last_seq) {
    source = ranges.empty() ? source : ranges.back().source;
    exact_from_seq.reset();
  }
  std::erase_if(incomplete, [&](const IncompleteAccount& one) { return one.sync_seq > last_seq; });
  if (exact_from_seq &&
      backfill_to_seq <= last_placed(last_seq) - static_cast<std::uint64_t>(seq_offset)) {
    backfill_to_seq.reset();
  }
  if (quiet_after_seq > last_seq) {
    quiet_until_us = 0;
  }
}

Result<RecordNote> read_record_note(const io::Directory& directory) {
  VARVE_ASSIGN(const std::string text,
               read_note_file(directory, k_record_note_name, k_max_record_note_bytes));
  NoteJson reader;
  const auto parsed = reader.parse(text, k_record_note_schema);
  RecordNote note;
  if (!parsed) {
    return note;
  }
  const NoteValue& json = *parsed;
  note.source = json["source"].text();
  note.filters = json["filters"].text();
  note.from_seq = json["from_seq"].number();
  note.from_time_us = bounded_number(json["from_time_us"]);
  note.exact_from_seq = json["exact_from_seq"].number();
  if (!note.exact_from_seq && json["source_seqs"].as<bool>().value_or(true)) {
    note.exact_from_seq = 0;
  }
  note.seq_offset = bounded_number(json["seq_offset"]).value_or(0);
  note.may_be_outdated = json["may_be_outdated"].as<bool>().value_or(false);
  note.quiet_until_us = bounded_number(json["quiet_until_us"]).value_or(0);
  note.quiet_after_seq = json["quiet_after_seq"].number().value_or(0);
  note.jumped_at_us = bounded_number(json["jumped_at_us"]);
  note.backfill_to_seq = json["backfill_to_seq"].number();
  note.live_after_seq = json["live_after_seq"].number();
  note.history_seq = json["history_seq"].number().value_or(0);
  note.has_history = json["has_history"].as<bool>().value_or(false);
  note.unplaced = read_seq_ranges(json["unplaced"]);
  note.listed = read_seq_ranges(json["listed"]);
  for (const auto& [key, names] :
       {std::pair("refetch", &note.refetch), std::pair("collections", &note.collections),
        std::pair("kinds", &note.kinds)}) {
    for (const NoteValue& one : json[key].items()) {
      if (const auto name = one.as<std::string_view>()) {
        names->emplace(*name);
      }
    }
  }
  for (const NoteValue& one : json["refetch_times"].items()) {
    note.refetch_times[one["name"].text()] = {bounded_number(one["since_us"]),
                                              bounded_number(one["until_us"])};
  }
  for (const NoteValue& one : json["incomplete_accounts"].items()) {
    note.incomplete.push_back({one["did"].text(), one["sync_seq"].number().value_or(0)});
  }
  for (const NoteValue& one : json["ranges"].items()) {
    note.ranges.push_back({one["first_seq"].number().value_or(0), one["source"].text()});
  }
  if (!json["ranges"].is_array() && !note.source.empty()) {
    note.ranges.push_back({1, note.source});  // the note of a recorder that had only one source
  }
  return note;
}

std::optional<std::string> marked_as_outdated(std::string_view copied, std::string_view damaged) {
  NoteJson reader;
  const auto note = reader.parse(copied, k_record_note_schema);
  if (!note || (*note)["may_be_outdated"].as<bool>()) {
    return std::nullopt;
  }
  const bool has_checksum = checksum_of_note(copied) == NoteChecksum::matches;
  const std::string_view members =
      copied.substr(0, copied.rfind(has_checksum ? base::k_note_checksum_member : "}"));
  if (damaged.starts_with(members) || damaged.contains(base::end_of_note(members))) {
    return std::nullopt;
  }
  return with_checksum(std::string(members) + R"(,"may_be_outdated":true})");
}

void add_incomplete_accounts(const RecordNote& note, Json& object) {
  Json accounts = Json::array();
  for (const IncompleteAccount& one : note.incomplete) {
    accounts.push(Json::object().set("did", one.did).set("sync_seq", one.sync_seq));
  }
  if (!note.incomplete.empty()) {
    object.set("incomplete_accounts", std::move(accounts));
  }
  if (note.backfill_to_seq) {
    object.set("backfill_to_seq", *note.backfill_to_seq);
  }
  if (!note.refetch.empty()) {
    object.set("refetch", Json::Array(note.refetch.begin(), note.refetch.end()));
  }
}

void add_missing_accounts(const io::Directory& directory, Json& object) {
  constexpr std::size_t k_max_accounts_note_bytes = std::size_t{512} << 20;
  const std::string text =
      read_note_file(directory, k_accounts_note_name, k_max_accounts_note_bytes).value_or("");
  NoteJson reader;
  const auto note = reader.parse(text, k_accounts_note_schema);
  if (!note) {
    return;
  }
  Json::Array failed;
  std::uint64_t unasked = 0;
  for (const NoteValue& one : (*note)["accounts"].items()) {
    if (const std::string reason = one["reason"].text(); reason.empty()) {
      ++unasked;
    } else {
      failed.push_back(Json::object()
                           .set("did", one["did"].text())
                           .set("reason", reason)
                           .set("inactive", one["inactive"].as<bool>().value_or(false)));
    }
  }
  if (!failed.empty()) {
    object.set("missing_accounts", std::move(failed));
  }
  if (unasked != 0) {
    object.set("unasked_accounts", unasked);
  }
}

Result<void> write_record_note(io::Directory& directory, const RecordNote& note,
                               std::string_view segment) {
  Json ranges = Json::array();
  for (const SourceRange& range : note.ranges) {
    ranges.push(Json::object().set("first_seq", range.first_seq).set("source", range.source));
  }
  Json json = Json::object();
  json.set("schema", k_record_note_schema)
      .set("source", note.source)
      .set("filters", note.filters)
      .set("source_seqs", note.exact_from_seq && note.seq_offset == 0)
      .set("from_seq", note_value(note.from_seq))
      .set("from_time_us", note_value(note.from_time_us))
      .set("exact_from_seq", note_value(note.exact_from_seq))
      .set("seq_offset", note.seq_offset)
      .set("quiet_until_us", note.quiet_until_us)
      .set("quiet_after_seq", note.quiet_after_seq)
      .set("jumped_at_us", note_value(note.jumped_at_us))
      .set("live_after_seq", note_value(note.live_after_seq))
      .set("unplaced", seq_ranges_json(note.unplaced))
      .set("ranges", std::move(ranges));
  if (note.history_seq != 0 || note.has_history) {
    json.set("history_seq", note.history_seq).set("has_history", note.has_history);
  }
  if (note.may_be_outdated) {
    json.set("may_be_outdated", true);
  }
  if (!note.listed.empty()) {
    json.set("listed", seq_ranges_json(note.listed));
  }
  add_incomplete_accounts(note, json);
  for (const auto& [key, names] :
       {std::pair("collections", &note.collections), std::pair("kinds", &note.kinds)}) {
    if (!names->empty()) {
      json.set(key, Json::Array(names->begin(), names->end()));
    }
  }
  Json limited = Json::array();
  for (const auto& [name, times] : note.refetch_times) {
    limited.push(Json::object()
                     .set("name", name)
                     .set("since_us", note_value(times.since_us))
                     .set("until_us", note_value(times.until_us)));
  }
  if (!note.refetch_times.empty()) {
    json.set("refetch_times", std::move(limited));
  }
  return write_note_file(directory, k_record_note_name, json.text() + "\n", segment);
}

}  // namespace varve::jss
