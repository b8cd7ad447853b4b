// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/label_messages.hpp"

#include <algorithm>
#include <utility>

#include "base/time_text.hpp"
#include "base/words.hpp"
#include "database/interface/labelers.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/note_json.hpp"
#include "record/accounts/account_answers.hpp"

namespace varve::feed {

namespace {

constexpr std::size_t k_max_subject_bytes = 2000;
constexpr std::size_t k_max_notice_bytes = 64;
// In the year 2255. PostgreSQL computes later times inexactly, so such a label never expires.
constexpr std::int64_t k_max_label_expiry_us = 9'000'000'000'000'000;

// A label's members in either encoding. A text of another type is empty.
struct RawLabel {
  std::string_view src;
  std::string_view uri;
  std::string_view val;
  std::string_view cts;
  std::optional<std::string_view> exp;
  std::optional<bool> neg;  // nullopt if it has another type
};

RawLabel raw_label(const jss::CborItem& item) {
  const auto text = [&](std::string_view key) { return item.member(key).text().value_or(""); };
  const auto lacks = [&](std::string_view key) {
    return !item.member(key) || item.member(key).is_null();
  };
  return {text("src"),
          text("uri"),
          text("val"),
          text("cts"),
          lacks("exp") ? std::nullopt : std::optional(text("exp")),
          lacks("neg") ? false : item.member("neg").boolean()};
}

RawLabel raw_label(const jss::NoteValue& item) {
  const auto text = [&](std::string_view key) {
    return item[key].as<std::string_view>().value_or("");
  };
  const auto lacks = [&](std::string_view key) {
    return !item[key].as<simdjson::dom::element>() || item[key].is_null();
  };
  return {text("src"),
          text("uri"),
          text("val"),
          text("cts"),
          lacks("exp") ? std::nullopt : std::optional(text("exp")),
          lacks("neg") ? false : item["neg"].as<bool>()};
}

void take_label(const RawLabel& raw, std::string_view labeler, DecodedLabels& out) {
  ++out.count;
  const auto created = base::parse_calendar_time(raw.cts);
  if (created) {
    out.created_us = created->microseconds;
  }
  if (!raw.val.empty() && !base::lists_word("!takedown !suspend !hide", raw.val)) {
    return;
  }
  if (!raw.src.empty() && raw.src != labeler) {
    out.has_foreign = true;
    return;
  }
  const auto expiry = base::parse_calendar_time(raw.exp.value_or(""));
  if (raw.src.empty() || raw.val.empty() || !is_label_subject(raw.uri) || !created ||
      !raw.neg.has_value() || (raw.exp && !expiry)) {
    out.has_malformed = true;
    return;
  }
  out.labels.push_back(
      {std::string(raw.uri), std::string(raw.val), *raw.neg, created->microseconds});
  if (expiry && expiry->microseconds <= k_max_label_expiry_us) {
    out.labels.back().expires_us = expiry->microseconds;
  }
}

std::string notice_name(const jss::CborItem& member) {
  const std::string_view name = member.text().value_or("").substr(0, k_max_notice_bytes);
  return std::string(serve::is_visible_ascii(name) ? name : "");
}

}  // namespace

bool is_label_subject(std::string_view uri) {
  const std::string_view did = database::account_of_subject(uri);
  if (uri.size() > k_max_subject_bytes || !jss::is_did(did)) {
    return false;
  }
  // In a request, an asterisk is a wildcard.
  return uri == did || (uri.starts_with("at://") && std::ranges::count(uri, '/') == 4 &&
                        !database::collection_of_subject(uri).empty() && !uri.ends_with('/') &&
                        serve::is_visible_ascii(uri) && !uri.contains('*'));
}

LabelFrame parse_label_frame(std::string_view frame, std::string_view labeler) {
  const jss::CborItem header(base::as_bytes(frame));
  const jss::CborItem body = header.next();
  const std::optional<std::int64_t> operation = header.member("op").integer();
  const std::string_view type = header.member("t").text().value_or("");
  LabelFrame out;
  if (!operation || body.encoded().empty() || body.next() || (*operation == 1 && type.empty())) {
    out.has_malformed = true;
  } else if (*operation == -1) {
    out.is_error = true;
    out.notice = notice_name(body.member("error"));
  } else if (*operation == 1 && type == "#info") {
    out.notice = notice_name(body.member("name"));
  } else if (*operation == 1 && type == "#labels") {
    const auto take = [&](const jss::CborItem& item) { take_label(raw_label(item), labeler, out); };
    const std::int64_t seq = body.member("seq").integer().value_or(-1);
    if (seq >= 0 && body.member("labels").for_each_element(take)) {
      out.seq = seq;
    } else {
      out.has_malformed = true;
    }
  }
  return out;
}

Result<DecodedLabels> parse_label_answer(std::string_view body, std::string_view labeler) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json || !(*json)["labels"].is_array()) {
    return serve::wrong_answer("the answer has no list of labels");
  }
  DecodedLabels out;
  for (const jss::NoteValue& item : (*json)["labels"].items()) {
    take_label(raw_label(item), labeler, out);
  }
  // If two have one time, the ban stands.
  std::ranges::stable_sort(out.labels, {}, [](const database::Label& label) {
    return std::pair(label.created_us, !label.is_negation);
  });
  return out;
}

}  // namespace varve::feed
