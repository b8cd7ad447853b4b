// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/event_line.hpp"

#include <cstring>
#include <type_traits>

#include "base/integral_number.hpp"
#include "base/json/json_parsed.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor_encode.hpp"
#include "jss/payload/json_strings.hpp"

namespace varve::jss {

namespace {

namespace ondemand = simdjson::ondemand;

constexpr const char* k_malformed_line = "malformed JSON";

// An integer, or a string that holds one (--int64 string). Nothing if it is neither or too large.
// The signed members are times, which may be calendar times too.
template <class Integer>
const char* take_integer(ondemand::value value, Integer& out) {
  std::string_view token = value.raw_json_token();
  while (!token.empty() && (token.back() == ' ' || token.back() == '\t' || token.back() == '\r' ||
                            token.back() == '\n')) {
    token.remove_suffix(1);
  }
  std::string_view text;
  if (token.starts_with('"')) {
    if (value.get_string().get(text) != simdjson::SUCCESS) {
      return k_malformed_line;
    }
    token = text;
  }
  auto number = base::whole_number<Integer>(token);
  if (!number) {
    number = base::whole_number<Integer>(base::integral_digits(token).value_or(""));
  }
  if constexpr (std::is_signed_v<Integer>) {
    number = number ? number : model::line_time_us(token);
    if (!number) {
      return "expected microseconds since 1970 or a time with an offset, such as "
             "2026-07-04T12:00:00Z";
    }
  }
  out = number.value_or(0);
  return number ? nullptr : "not a 64-bit integer";
}

// The bytes of {"$bytes": "<base64>"}.
const char* take_bytes(ondemand::value value, base::Bytes& out) {
  out.clear();
  if (const char* wrong = encode_dag_cbor(value, out)) {
    return wrong;
  }
  const unsigned major = base::u8(out[0]) >> 5;
  const unsigned info = base::u8(out[0]) & 31;
  if (major != 2) {
    return "expected {\"$bytes\": ...}";
  }
  const std::size_t head = info < 24 ? 1 : 1 + (std::size_t{1} << (info - 24));
  out.erase(out.begin(), out.begin() + static_cast<std::ptrdiff_t>(head));
  return nullptr;
}

const char* take_hex(ondemand::value value, base::Bytes& out) {
  std::string_view text;
  auto bytes =
      value.get_string().get(text) == simdjson::SUCCESS ? base::from_hex(text) : std::nullopt;
  if (!bytes) {
    return "not a string of hex digit pairs";
  }
  out = *std::move(bytes);
  return nullptr;
}

// With ==, g++ calls memcmp for each comparison.
[[gnu::always_inline]] inline bool is_key(std::string_view key, const char* name) {
  return key.size() == std::strlen(name) && std::memcmp(key.data(), name, std::strlen(name)) == 0;
}

}  // namespace

// Text, or bytes where it is not UTF-8.
const char* EventLineParser::take_text(Value value, std::string& memory, std::string_view& out) {
  if (take_plain_string(value, out)) {
    return nullptr;
  }
  std::string_view text;
  if (value.get_string().get(text) == simdjson::SUCCESS) {
    memory = text;
  } else {
    if (ondemand::json_type type{}; value.type().get(type) == simdjson::SUCCESS &&
                                    type != ondemand::json_type::object &&
                                    type != ondemand::json_type::string) {
      return "expected text in quotes";
    }
    base::Bytes bytes;
    if (const char* wrong = take_bytes(value, bytes)) {
      return wrong;
    }
    memory = base::as_text(bytes);
  }
  out = memory;
  return nullptr;
}

const char* EventLineParser::take_kind(Value value) {
  has_kind_ = true;
  std::string_view name;
  if (!take_plain_string(value, name) && value.get_string().get(name) != simdjson::SUCCESS) {
    return take_integer(value, event_.kind);
  }
  for (std::uint8_t kind = k_min_kind; kind <= k_max_kind; ++kind) {
    if (name == k_kind_names[kind]) {
      event_.kind = kind;
      return nullptr;
    }
  }
  return "unknown kind; accepted kinds: create, update, delete, identity, account, sync, "
         "create_resync";
}

const char* EventLineParser::take_payload(Value value, Decode decode) {
  names_payload_ = true;
  if (is_null(value)) {
    return nullptr;
  }
  if (has_payload_) {
    return "a row can have a record or a payload, but not both";
  }
  has_payload_ = true;
  payload_.clear();
  const char* wrong = decode != nullptr ? decode(value, payload_)
                                        : encode_record(value, payload_, breach_, odd_, &where_);
  event_.payload = payload_;
  return wrong;
}

const char* EventLineParser::take(std::string_view key, Value value) {
  if (is_key(key, "seq")) {
    if (is_null(value)) {
      return nullptr;
    }
    const char* wrong = take_integer(value, event_.seq);
    return wrong == nullptr && event_.seq == 0 ? "must be at least 1" : wrong;
  }
  if (is_key(key, "witnessed_at")) return take_integer(value, witnessed_at_.emplace());
  if (is_key(key, "indexed_at")) return take_integer(value, event_.indexed_at);
  if (is_key(key, "kind")) return take_kind(value);
  if (is_key(key, "did")) {
    has_did_ = true;
    return take_text(value, did_, event_.did);
  }
  const auto take_optional = [&](std::string& memory, std::string_view& out) {
    return is_null(value) ? nullptr : take_text(value, memory, out);
  };
  if (is_key(key, "collection")) return take_optional(collection_, event_.collection);
  if (is_key(key, "rkey")) return take_optional(rkey_, event_.rkey);
  if (is_key(key, "rev")) return take_optional(rev_, event_.rev);
  if (is_key(key, "record")) return take_payload(value, nullptr);
  if (is_key(key, "payload")) return take_payload(value, take_bytes);
  if (is_key(key, "hex")) return take_payload(value, take_hex);
  if (!is_key(key, "cid") && !is_key(key, "at")) {
    return "unknown key; accepted keys: seq, witnessed_at, indexed_at, kind, did, collection, "
           "rkey, rev, record, payload, hex";
  }
  from_cat_ = true;
  if (is_key(key, "cid") && !is_null(value)) {
    has_cid_ = true;
    cid_token_ = value.raw_json_token();
  }
  return nullptr;
}

// A program that rewrites values does so in most lines, so a sample finds that at little cost.
void EventLineParser::sample_cid() {
  constexpr std::uint64_t k_first_checked_lines = 1000;
  constexpr std::uint64_t k_lines_per_later_check = 61;  // a prime, for input that has a period
  ++lines_with_cid_;
  if (lines_with_cid_ > k_first_checked_lines && lines_with_cid_ % k_lines_per_later_check != 0) {
    return;
  }
  std::string computed;
  append_record_cid(computed, event_.payload);
  if (!cid_token_.contains(computed)) {
    breach_ =
        "the record does not match its \"cid\", so a program has changed it, and a time such as "
        "createdAt may have become invalid; `cat --payload base64` keeps records exact, and a "
        "line without \"cid\" is not checked";
  }
}

void EventLineParser::begin() {
  event_ = Event{};
  has_kind_ = has_did_ = has_payload_ = names_payload_ = from_cat_ = has_cid_ = false;
  witnessed_at_.reset();
  breach_ = nullptr;
  where_.clear();
}

Result<Event> EventLineParser::parse(std::string_view line, std::int64_t default_time) {
  begin();
  padded_.assign(line);
  padded_.append(simdjson::SIMDJSON_PADDING, ' ');
  ondemand::document document;
  ondemand::object members;
  if (base::parsed(parser_.iterate(padded_.data(), line.size(), padded_.size()).get(document)) !=
          simdjson::SUCCESS ||
      document.get_object().get(members) != simdjson::SUCCESS) {
    return model::bad_line("not a JSON object");
  }
  for (auto member : members) {
    std::string_view key;
    Value value;
    if (!take_member(member, key, value)) {
      return model::bad_line(k_malformed_line);
    }
    if (const char* wrong = take(key, value)) {
      return model::bad_line(model::quoted_key(key) + where_ + ": " + wrong);
    }
  }
  if (document.current_location().error() != simdjson::OUT_OF_BOUNDS) {
    return model::bad_line("unexpected data after the object");
  }
  return end(default_time);
}

Result<Event> EventLineParser::end(std::int64_t default_time) {
  if (!has_kind_ || !has_did_) {
    return model::bad_line(has_kind_ ? "\"did\" is missing" : "\"kind\" is missing");
  }
  if ((from_cat_ && !names_payload_) || (has_cid_ && !has_payload_)) {
    return model::bad_line(
        "the line's payload was left out; print it with `cat --payload json`, `base64` or `hex`");
  }
  // Every CID in base 32 begins with this letter. Any other value is a placeholder.
  if (has_cid_ && cid_token_.starts_with("\"b") && breach_ == nullptr) {
    sample_cid();
  }
  event_.witnessed_at = witnessed_at_.value_or(default_time);
  return event_;
}

}  // namespace varve::jss
