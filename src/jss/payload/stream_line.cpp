// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/stream_line.hpp"

#include "base/integral_number.hpp"
#include "base/json/json_parsed.hpp"
#include "base/whole_number.hpp"
#include "engine/line_fields.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/json_strings.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_v2_type_prefix = "network.bsky.jetstream.subscribeEvents#";
constexpr const char* k_malformed_stream_line = "malformed JSON";

bool is_marker_name(std::string_view name) {
  return name == "identity" || name == "account" || name == "sync";
}

const char* take_string(simdjson::ondemand::value value, std::string_view& out) {
  return value.get_string().get(out) == simdjson::SUCCESS ? nullptr : "not a string";
}

std::unexpected<Error> bad_stream_member(std::string_view key, std::string_view fault) {
  return model::bad_line(model::quoted_key(key).append(": ").append(fault));
}

}  // namespace

bool StreamLineParser::recognizes(std::string_view line) {
  padded_.assign(line);
  padded_.append(simdjson::SIMDJSON_PADDING, ' ');
  Object members;
  if (base::parsed(json_.iterate(padded_.data(), line.size(), padded_.size()).get(document_)) !=
          simdjson::SUCCESS ||
      document_.get_object().get(members) != simdjson::SUCCESS) {
    return false;
  }
  for (auto member : members) {
    simdjson::ondemand::raw_json_string key;
    if (member.key().get(key) != simdjson::SUCCESS) {
      return false;
    }
    v2_ = key == "$type";
    if (Value value; (v2_ || key == "time_us") &&
                     !(member.value().get(value) == simdjson::SUCCESS && is_null(value))) {
      return true;
    }
  }
  return false;
}

Result<std::optional<Event>> StreamLineParser::take(CidChecks* deferred) {
  auto event = take_as(odd_, deferred);
  if (event || !seen_.cid_differs || odd_ != OddValues::store) {
    return event;
  }
  // Only the CID distinguishes a link from a map that is printed like one.
  const std::string line = padded_.substr(0, padded_.size() - simdjson::SIMDJSON_PADDING);
  if (recognizes(line)) {
    if (auto literal = take_as(OddValues::store_literally, nullptr)) {
      return literal;
    }
  }
  return event;
}

Result<std::optional<Event>> StreamLineParser::take_as(OddValues odd, CidChecks* deferred) {
  rows_.set_odd_values(odd);
  seen_ = {};
  notice_ = {};
  rows_.begin();
  document_.rewind();
  Object members;
  if (document_.get_object().get(members) != simdjson::SUCCESS) {
    return model::bad_line(k_malformed_stream_line);
  }
  VARVE_TRY(take_members(members, v2_ ? Level::v2_frame : Level::v1_event));
  if (document_.current_location().error() != simdjson::OUT_OF_BOUNDS) {
    return model::bad_line("unexpected data after the object");
  }
  notice_.is_error = seen_.frame == "error";
  if (notice_.is_error || (seen_.frame == "message" && seen_.kind == "info")) {
    return std::nullopt;
  }
  if (v2_ && seen_.frame != "message") {
    return model::bad_line("not a frame of subscribeEvents");
  }
  VARVE_ASSIGN(const Event event, finish(deferred));
  return event;
}

Result<void> StreamLineParser::take_members(Object members, Level level) {
  for (auto member : members) {
    std::string_view key;
    Value value;
    if (!take_member(member, key, value)) {
      return model::bad_line(k_malformed_stream_line);
    }
    // A table of events, as in pandas, gives every event the members of all.
    if (is_null(value)) {
      continue;
    }
    const bool is_frame = level == Level::v2_frame;
    if (is_frame ? key == "payload" : level == Level::v1_event && key == "commit") {
      Object inner;
      if (value.get_object().get(inner) != simdjson::SUCCESS) {
        return bad_stream_member(key, "not a JSON object");
      }
      VARVE_TRY(take_members(inner, is_frame ? Level::v2_payload : Level::v1_commit));
      continue;
    }
    const char* wrong = is_frame ? take_frame_member(key, value)
                        : level == Level::v1_commit
                            ? take_commit_member(key, value)
                            : take_event_member(key, value, level == Level::v2_payload);
    if (wrong != nullptr) {
      return bad_stream_member(key, wrong);
    }
  }
  return {};
}

const char* StreamLineParser::take_frame_member(std::string_view key, Value value) {
  if (key == "$type") {
    return take_string(value, seen_.frame);
  }
  seen_.unknown_key = seen_.unknown_key.value_or(key);
  if (key == "error" || key == "message") {
    (void)take_string(value, key == "error" ? notice_.name : notice_.message);
  }
  return nullptr;
}

const char* StreamLineParser::take_event_member(std::string_view key, Value value, bool v2) {
  if (key == "did" || key == "payload") {
    return rows_.take(key, value);
  }
  if (key == std::string_view(v2 ? "seq" : "cursor")) {
    return rows_.take("seq", value);
  }
  if (key == std::string_view(v2 ? "$type" : "kind")) {
    if (const char* wrong = take_string(value, seen_.kind)) {
      return wrong;
    }
    if (v2 && !seen_.kind.starts_with(k_v2_type_prefix)) {
      return "not a message of subscribeEvents";
    }
    seen_.kind.remove_prefix(v2 ? k_v2_type_prefix.size() : 0);
    return nullptr;
  }
  if (v2 && (key == "time" || key == "witnessedAt")) {
    return take_time(value, key == "time" ? seen_.time : seen_.witnessed_at);
  }
  if (!v2 && key == "time_us") {
    if (value.get_int64().get(seen_.time.emplace()) != simdjson::SUCCESS) {
      const std::string_view token = value.raw_json_token();
      seen_.time = base::whole_number<std::int64_t>(
          base::integral_digits(token.substr(0, token.find_first_of(" \t\r\n"))).value_or(""));
    }
    return seen_.time ? nullptr : "not an integer";
  }
  if (is_marker_name(key)) {
    if (!seen_.marker.empty()) {
      return "the event has more than one body";
    }
    seen_.marker = key;
    return rows_.take("record", value);
  }
  if (v2 && key != "name" && key != "message") {
    return take_commit_member(key, value);
  }
  seen_.unknown_key = seen_.unknown_key.value_or(key);
  if (v2) {
    (void)take_string(value, key == "name" ? notice_.name : notice_.message);
  }
  return nullptr;
}

const char* StreamLineParser::take_commit_member(std::string_view key, Value value) {
  const char* wrong = nullptr;
  std::string_view text;
  if (key == "collection" || key == "rkey" || key == "rev" || key == "record" || key == "payload") {
    wrong = rows_.take(key, value);
  } else if (key == "operation") {
    wrong = take_string(value, text);
    seen_.operation = text == "create"   ? Kind::create
                      : text == "update" ? Kind::update
                                         : Kind::remove;
    if (seen_.operation == Kind::remove && text != "delete") {
      wrong = "not create, update or delete";
    }
  } else if (key == "cid") {
    wrong = take_string(value, seen_.cid);
  } else {
    seen_.unknown_key = seen_.unknown_key.value_or(key);
    return nullptr;
  }
  seen_.has_commit_members = true;
  return wrong;
}

// Consecutive events mostly share their second, so only the fraction is parsed again.
const char* StreamLineParser::take_time(Value value, std::optional<std::int64_t>& out) {
  constexpr std::size_t k_second_chars = std::string_view("2026-07-04T14:38:08.").size();
  constexpr std::size_t k_fraction_digits = 6;
  std::string_view text;
  (void)take_string(value, text);
  const bool usual = text.size() == k_second_chars + k_fraction_digits + 1 &&
                     text[k_second_chars - 1] == '.' && text.back() == 'Z';
  const auto fraction =
      usual ? base::whole_number<std::uint32_t>(text.substr(k_second_chars, k_fraction_digits))
            : std::nullopt;
  if (fraction && text.substr(0, k_second_chars) == second_) {
    out = second_us_ + *fraction;
    return nullptr;
  }
  out = model::line_time_us(text);
  if (out && fraction) {
    second_ = text.substr(0, k_second_chars);
    second_us_ = *out - *fraction;
  }
  return out ? nullptr : "not an RFC 3339 time";
}

Result<Event> StreamLineParser::finish(CidChecks* deferred) {
  const bool commit = seen_.kind == "commit";
  if (!commit && !is_marker_name(seen_.kind)) {
    return model::bad_line("unknown kind of event " + model::quoted_key(seen_.kind) +
                           "; accepted kinds: commit, identity, account, sync");
  }
  if (seen_.unknown_key && unknown_keys_ == UnknownKeys::refuse) {
    return bad_stream_member(
        *seen_.unknown_key,
        v2_ ? "unknown key; accepted keys: $type, payload, and in the payload $type, seq, did, "
              "time, witnessedAt, identity, account, sync, operation, collection, rkey, rev, "
              "record, cid"
            : "unknown key; accepted keys: did, time_us, cursor, kind, identity, account, sync, "
              "commit, and in the commit operation, collection, rkey, rev, record, cid");
  }
  if ((!seen_.marker.empty() && seen_.marker != seen_.kind) ||
      (!commit && seen_.has_commit_members)) {
    return model::bad_line("the event has members of another kind of event");
  }
  if (!seen_.time) {
    return model::bad_line("the event has no time: \"time\" is missing");
  }
  if (commit && !seen_.operation) {
    return model::bad_line(R"(the commit has no "operation")");
  }
  const Kind kind = commit                     ? *seen_.operation
                    : seen_.kind == "identity" ? Kind::identity
                    : seen_.kind == "account"  ? Kind::account
                                               : Kind::sync;
  // The row of a sync repeats the rev of its body. This second pass invalidates the views.
  if (Value rev; kind == Kind::sync) {
    seen_.unknown_key.reset();
    if (document_.at_pointer(v2_ ? "/payload/sync/rev" : "/sync/rev").get(rev) ==
        simdjson::SUCCESS) {
      if (const char* wrong = rows_.take("rev", rev)) {
        return bad_stream_member("rev", wrong);
      }
    }
  }
  rows_.set_kind(static_cast<std::uint8_t>(kind));
  VARVE_ASSIGN(Event event, rows_.end(seen_.witnessed_at.value_or(*seen_.time)));
  event.indexed_at = *seen_.time == event.witnessed_at ? 0 : *seen_.time;
  if (is_materialization(event.kind) && event.payload.empty()) {
    return model::bad_line(R"(a create or update has no "record")");
  }
  if (seen_.cid.empty() || event.payload.empty()) {
    return event;
  }
  if (deferred != nullptr) {
    deferred->add(event.payload, seen_.cid);
  } else {
    computed_cid_.clear();
    append_record_cid(computed_cid_, event.payload);
    seen_.cid_differs = computed_cid_ != seen_.cid;
    if (seen_.cid_differs) {
      return bad_stream_member("cid", "does not match the record, whose CID is " + computed_cid_);
    }
  }
  return event;
}

}  // namespace varve::jss
