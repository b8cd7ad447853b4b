// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/stream_line.hpp"

#include "base/time_text.hpp"
#include "engine/line_fields.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/cid.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_v2_type_prefix = "network.bsky.jetstream.subscribeEvents#";

// Empty if the member is absent or not a string.
std::string_view string_member(simdjson::dom::object object, std::string_view key) {
  std::string_view text;
  return object[key].get(text) == simdjson::SUCCESS ? text : std::string_view();
}

std::unexpected<Error> bad_stream_member(std::string_view key, std::string_view fault) {
  return model::bad_line(model::quoted_key(key).append(": ").append(fault));
}

}  // namespace

bool StreamLineParser::recognizes(std::string_view line) {
  return json_.parse(line.data(), line.size()).get(top_) == simdjson::SUCCESS &&
         (top_["$type"].error() == simdjson::SUCCESS ||
          top_["time_us"].error() == simdjson::SUCCESS);
}

Result<std::optional<Event>> StreamLineParser::take() {
  row_.clear();
  cid_.reset();
  time_.reset();
  witnessed_at_.reset();
  const std::string_view frame = string_member(top_, "$type");
  if (frame == "error") {
    return std::nullopt;
  }
  Object members = top_;
  std::string_view kind = string_member(top_, "kind");
  if (!frame.empty()) {
    if (frame != "message" || top_.size() != 2 ||
        top_["payload"].get(members) != simdjson::SUCCESS ||
        !string_member(members, "$type").starts_with(k_v2_type_prefix)) {
      return model::bad_line(R"(not a frame of subscribeEvents with only "$type" and "payload")");
    }
    kind = string_member(members, "$type").substr(k_v2_type_prefix.size());
    if (kind == "info") {
      return std::nullopt;
    }
  }
  if (kind == "identity" || kind == "account" || kind == "sync") {
    row_.append(R"(,"kind":")").append(kind) += '"';
  } else if (kind != "commit") {
    return model::bad_line("unknown kind of event " + model::quoted_key(kind));
  }
  VARVE_TRY(take_members(members, kind, !frame.empty()));
  VARVE_ASSIGN(const Event event, finish());
  return event;
}

Result<void> StreamLineParser::take_members(Object members, std::string_view kind, bool v2) {
  for (const auto member : members) {
    const std::string_view key = member.key;
    if (key == (v2 ? "$type" : "kind")) {
      continue;
    }
    if (key == "did" || key == "payload") {
      add(key, member.value);
    } else if (key == (v2 ? "seq" : "cursor")) {
      add("seq", member.value);
    } else if (v2 ? key == "time" || key == "witnessedAt" : key == "time_us") {
      VARVE_TRY(take_time(key, member.value));
    } else if (kind == "commit" && v2) {
      VARVE_TRY(take_commit_member(key, member.value));
    } else if (key != kind) {
      return bad_stream_member(key, "no such key");
    } else if (kind == "commit") {
      Object commit;
      if (member.value.get(commit) != simdjson::SUCCESS) {
        return bad_stream_member(key, "not a JSON object");
      }
      for (const auto inner : commit) {
        VARVE_TRY(take_commit_member(inner.key, inner.value));
      }
    } else {
      add("record", member.value);
      if (Element rev; kind == "sync" && member.value["rev"].get(rev) == simdjson::SUCCESS) {
        add("rev", rev);
      }
    }
  }
  return {};
}

Result<void> StreamLineParser::take_commit_member(std::string_view key, Element value) {
  std::string_view text;
  const bool is_text = value.get(text) == simdjson::SUCCESS;
  if (key == "operation") {
    if (text != "create" && text != "update" && text != "delete") {
      return bad_stream_member(key, "not create, update or delete");
    }
    add("kind", value);
  } else if (key == "cid") {
    if (!is_text && !value.is_null()) {
      return bad_stream_member(key, "not a string");
    }
    cid_ = text.empty() ? std::nullopt : std::optional(text);
  } else if (key == "collection" || key == "rkey" || key == "rev" || key == "record" ||
             key == "payload") {
    add(key, value);
  } else {
    return bad_stream_member(key, "no such key");
  }
  return {};
}

Result<void> StreamLineParser::take_time(std::string_view key, Element value) {
  std::int64_t microseconds = 0;
  if (key == "time_us") {
    if (value.get(microseconds) != simdjson::SUCCESS) {
      return bad_stream_member(key, "not an integer");
    }
  } else {
    std::string_view text;
    const auto time =
        value.get(text) == simdjson::SUCCESS ? base::parse_calendar_time(text) : std::nullopt;
    if (!time || time->lacks_zone) {
      return bad_stream_member(key, "not an RFC 3339 time");
    }
    microseconds = time->microseconds;
  }
  (key == "witnessedAt" ? witnessed_at_ : time_) = microseconds;
  return {};
}

void StreamLineParser::add(std::string_view key, Element value) {
  row_.append(",\"").append(key).append("\":").append(simdjson::minify(value));
}

Result<Event> StreamLineParser::finish() {
  if (!time_ || row_.empty()) {
    return model::bad_line(time_ ? "the event has no content" : "the event has no time");
  }
  row_.front() = '{';
  row_ += '}';
  VARVE_ASSIGN(Event event, rows_.parse(row_, witnessed_at_.value_or(*time_)));
  event.indexed_at = *time_ == event.witnessed_at ? 0 : *time_;
  if (is_materialization(event.kind) && event.payload.empty()) {
    return model::bad_line(R"(a create or update has no "record")");
  }
  if (cid_ && !event.payload.empty()) {
    std::string computed;
    append_record_cid(computed, event.payload);
    if (computed != *cid_) {
      return bad_stream_member("cid", "does not match the record, whose CID is " + computed);
    }
  }
  return event;
}

}  // namespace varve::jss
