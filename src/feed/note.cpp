// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/note.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "record/record_world.hpp"
#include "varve/json.hpp"

namespace varve::feed {

namespace {

constexpr std::string_view k_feed_note_schema = "varve.feed-note/1";
constexpr std::array<std::string_view, 3> k_keep_reasons{"default", "chosen", "unknown"};

Settings read_settings(const jss::NoteValue& json) {
  Settings settings;
  if (const auto age_us = json["keep_us"].as<std::int64_t>()) {
    settings.keep.age = std::chrono::microseconds(*age_us);
  }
  settings.keep.bytes = json["keep_bytes"].number();
  const std::string reason = json["keep_reason"].text();
  settings.keep_reason = reason == k_keep_reasons[0]   ? KeepReason::by_default
                         : reason == k_keep_reasons[1] ? KeepReason::chosen
                                                       : KeepReason::unknown;
  settings.compact_every =
      std::chrono::microseconds(json["compact_every_us"].as<std::int64_t>().value_or(0));
  // Release 0.9 reads only `index`, which it has stored as false without being asked.
  settings.index = !json["no_index"].as<bool>().value_or(false);
  settings.collections.is_all = !json["collections"].is_array();
  for (const jss::NoteValue& name : json["collections"].items()) {
    settings.collections.names.insert(name.text());
  }
  settings.lists_accounts = json["lists_accounts"].as<bool>().value_or(false);
  settings.has_history = json["has_history"].as<bool>().value_or(false);
  settings.has_listings = json["has_listings"].as<bool>().value_or(false);
  settings.has_switched = json["has_switched"].as<bool>().value_or(false);
  settings.from = {json["from_seq"].number(), json["from_time_us"].as<std::int64_t>()};
  return settings;
}

}  // namespace

std::string note_text(const Note& note) {
  const Settings& settings = note.settings;
  const auto& names = settings.collections.names;
  Json fetched = Json::array();
  for (const auto& [key, last_seq] : note.fetched_gaps) {
    fetched.push(Json::object().set("gap", key).set("last_seq", last_seq));
  }
  Json pauses = Json::array();
  for (const auto& [name, time] : note.pauses) {
    pauses.push(Json::object()
                    .set("collection", name)
                    .set("since_us", time.since_us)
                    .set("until_us", time.until_us));
  }
  Json account_pause;
  if (const auto& time = note.account_pause) {
    account_pause = Json::object();
    account_pause.set("since_us", time->since_us).set("until_us", time->until_us);
  }
  Json json = Json::object();
  json.set("schema", k_feed_note_schema)
      .set("keep_us", settings.keep.age ? Json(serve::in_us(*settings.keep.age)) : Json())
      .set("keep_bytes", settings.keep.bytes ? Json(*settings.keep.bytes) : Json())
      .set("keep_reason", k_keep_reasons.at(static_cast<std::size_t>(settings.keep_reason)))
      .set("compact_every_us", serve::in_us(settings.compact_every))
      .set("index", settings.index)
      .set("no_index", !settings.index)
      .set("collections",
           settings.collections.is_all ? Json() : Json(Json::Array(names.begin(), names.end())))
      .set("lists_accounts", settings.lists_accounts)
      .set("has_history", settings.has_history)
      .set("has_listings", settings.has_listings)
      .set("has_switched", settings.has_switched)
      .set("from_seq", settings.from.seq ? Json(*settings.from.seq) : Json())
      .set("from_time_us", settings.from.time_us ? Json(*settings.from.time_us) : Json())
      .set("inherited_seq", note.inherited_seq)
      .set("fetched_gaps", std::move(fetched))
      .set("pauses", std::move(pauses))
      .set("account_pause", std::move(account_pause))
      .set("checked_us", note.checked_us)
      .set("repair_us", note.repair_us ? Json(*note.repair_us) : Json());
  return jss::with_checksum(json.text());
}

Result<std::optional<Note>> parse_note(std::string_view text) {
  jss::NoteJson reader;
  const bool is_intact =
      jss::checksum_of_note(text) == jss::NoteChecksum::matches && text.ends_with('\n');
  const auto parsed = is_intact ? reader.parse(text) : std::nullopt;
  if (!parsed) {
    return std::nullopt;
  }
  const jss::NoteValue& json = *parsed;
  if (json["schema"].text() != k_feed_note_schema) {
    return fail(ErrorCode::unsupported, "feed-note",
                "a later release of Varve has written these settings; use that release",
                std::string(k_feed_note_name));
  }
  Note note{.settings = read_settings(json),
            .inherited_seq = json["inherited_seq"].number().value_or(0),
            .checked_us = json["checked_us"].as<std::int64_t>().value_or(0),
            .repair_us = json["repair_us"].as<std::int64_t>()};
  for (const jss::NoteValue& one : json["fetched_gaps"].items()) {
    note.fetched_gaps[one["gap"].text()] = one["last_seq"].number().value_or(UINT64_MAX);
  }
  for (const jss::NoteValue& one : json["pauses"].items()) {
    note.pauses[one["collection"].text()] = {one["since_us"].as<std::int64_t>().value_or(0),
                                             one["until_us"].as<std::int64_t>().value_or(0)};
  }
  if (const auto since_us = json["account_pause"]["since_us"].as<std::int64_t>()) {
    note.account_pause = {*since_us,
                          json["account_pause"]["until_us"].as<std::int64_t>().value_or(0)};
  }
  return note;
}

std::optional<Note> read_note(io::FileSystem& files, const std::string& archive) {
  const auto directory = files.open_directory(archive);
  if (!directory) {
    return std::nullopt;
  }
  const auto text = jss::read_note_file(**directory, k_feed_note_name, SIZE_MAX);
  return parse_note(text.value_or("")).value_or(std::nullopt);
}

}  // namespace varve::feed
