// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/value_json.hpp"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>
#include <vector>

#include "base/json/json_parsed.hpp"
#include "base/json/json_path.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"
#include "tay/payload/json_encoder.hpp"

namespace varve::tay {

namespace {

// Deeper JSON is refused: no budget of an event allows it, and the parser counts levels itself.
constexpr std::size_t k_max_json_depth = 1000;

template <class T>
void append_number(std::string& out, T value, bool as_string) {
  if (as_string) out += '"';
  base::append_integer(out, value);
  if (as_string) out += '"';
}

void append_opaque(std::string& out, base::ByteSpan bytes) {
  if (bytes.size() != 16 && bytes.size() != 32) {
    base::append_json_bytes(out, bytes);
    return;
  }
  out += '"';
  base::append_hex(out, bytes);
  out += '"';
}

std::unexpected<Error> bad_json(std::string message) {
  return fail(ErrorCode::invalid_argument, "json", std::move(message));
}

// The keys of events, outside `args`, whose values are integers. Sorted.
constexpr std::array<std::string_view, 29> k_integer_keys = {"at",
                                                             "attempt",
                                                             "availability_order",
                                                             "base_ms",
                                                             "cancelled_at",
                                                             "cap_ms",
                                                             "code",
                                                             "cycle_token",
                                                             "definition_version",
                                                             "disposition",
                                                             "due_at",
                                                             "eligible_at",
                                                             "execution_token",
                                                             "expected_revision",
                                                             "jitter_divisor",
                                                             "last_at",
                                                             "max_attempts",
                                                             "mode",
                                                             "new_due_at",
                                                             "new_revision",
                                                             "next_at",
                                                             "next_attempt",
                                                             "next_due_at",
                                                             "outcome",
                                                             "registered_at",
                                                             "revision",
                                                             "scheduled_at",
                                                             "timeout_ms",
                                                             "version"};

bool spells_integer(std::string_view text) {
  return base::whole_number<std::uint64_t>(text) || base::whole_number<std::int64_t>(text);
}

}  // namespace

bool has_integer_or_digits(base::ByteSpan value) {
  for (const std::byte* at = value.data(); at < value.data() + value.size();) {
    const std::uint8_t tag = base::u8(*at++);
    const std::size_t length = tag == k_tag_text || tag == k_tag_opaque ? base::u32be(at) : 0;
    if (tag == k_tag_negative || tag == k_tag_unsigned ||
        (tag == k_tag_text && spells_integer(base::as_text(base::ByteSpan(at + 4, length))))) {
      return true;
    }
    at += tag == k_tag_float ? 8 : tag >= k_tag_text ? 4 + length : 0;
  }
  return false;
}

const std::byte* append_value_json(std::string& out, const std::byte* value, bool int64_as_string) {
  const std::uint8_t tag = base::u8(*value++);
  switch (tag) {
    case k_tag_nil:
      out += "null";
      return value;
    case k_tag_false:
    case k_tag_true:
      out += tag == k_tag_true ? "true" : "false";
      return value;
    case k_tag_negative:
      append_number(out, static_cast<std::int64_t>(base::u64be(value)), int64_as_string);
      return value + 8;
    case k_tag_unsigned:
      append_number(out, base::u64be(value), int64_as_string);
      return value + 8;
    case k_tag_float:
      base::append_double(out, std::bit_cast<double>(base::u64be(value)));
      return value + 8;
    default:
      break;
  }
  const std::uint32_t count = base::u32be(value);
  value += 4;
  if (tag == k_tag_text || tag == k_tag_opaque) {
    const base::ByteSpan content(value, count);
    tag == k_tag_text ? base::append_json_text(out, base::as_text(content))
                      : append_opaque(out, content);
    return value + count;
  }
  const bool map = tag == k_tag_map;
  out += map ? '{' : '[';
  for (std::uint32_t i = 0; i < count; ++i) {
    if (i != 0) out += ',';
    if (map) {
      value = append_value_json(out, value, false);
      out += ':';
    }
    value = append_value_json(out, value, int64_as_string);
  }
  out += map ? '}' : ']';
  return value;
}

Result<void> JsonEncoder::element(simdjson::dom::element element, bool with_id) {
  auto encoded = encode(element, with_id);
  if (!encoded && !fault_path_.empty()) {
    encoded.error().message += " (at " + std::exchange(fault_path_, {}) + ')';
  }
  return encoded;
}

Result<void> JsonEncoder::encode(simdjson::dom::element element, bool with_id) {
  using simdjson::dom::element_type;
  switch (element.type()) {
    case element_type::NULL_VALUE:
      writer_.nil();
      return {};
    case element_type::BOOL:
      writer_.boolean(element.get_bool().value_unsafe());
      return {};
    case element_type::INT64:
      writer_.signed_integer(element.get_int64().value_unsafe());
      return {};
    case element_type::UINT64:
      writer_.integer(element.get_uint64().value_unsafe());
      return {};
    case element_type::DOUBLE:
      writer_.real(element.get_double().value_unsafe());
      return {};
    case element_type::STRING:
      digits_in_args_ =
          digits_in_args_ || (in_args_ && spells_integer(element.get_string().value_unsafe()));
      writer_.text(element.get_string().value_unsafe());
      return {};
    case element_type::ARRAY: {
      const simdjson::dom::array array = element.get_array().value_unsafe();
      std::uint32_t count = 0;
      const std::size_t count_at = out_.size() + 1;
      writer_.list(0);
      for (const simdjson::dom::element item : array) {
        if (auto encoded = encode(item, false); !encoded) {
          fault_path_.insert(0, '[' + std::to_string(count) + ']');
          return encoded;
        }
        ++count;
      }
      base::store_be(out_.data() + count_at, count);
      return {};
    }
    case element_type::OBJECT:
      return object(element.get_object().value_unsafe(), with_id);
  }
  return bad_json("unknown kind of JSON value");
}

Result<void> JsonEncoder::member(std::string_view key, simdjson::dom::element value) {
  if (!in_event_ || in_args_) {
    return encode(value, false);
  }
  using simdjson::dom::element_type;
  const element_type type = value.type();
  const bool convertible =
      type == element_type::DOUBLE ||
      (type == element_type::STRING &&
       (key.ends_with("at") || spells_integer(value.get_string().value_unsafe())));
  if (convertible && std::ranges::binary_search(k_integer_keys, key)) {
    if (const auto number = model::line_integer<std::uint64_t>(value)) {
      quoted_integers_ = quoted_integers_ || value.is_string();
      writer_.integer(*number);
      return {};
    }
    const bool is_time = value.is_string() && (key == "at" || key.ends_with("_at"));
    const auto time_us =
        is_time ? model::line_time_us(value.get_string().value_unsafe()) : std::nullopt;
    if (time_us && *time_us >= 0) {
      writer_.integer(static_cast<std::uint64_t>(*time_us / 1000));
      return {};
    }
  }
  in_args_ = key == "args" || key == "result" || key == "options";
  auto encoded = encode(value, false);
  in_args_ = false;
  return encoded;
}

// Members are written as they come, which mostly is the right order already; else they are sorted.
Result<void> JsonEncoder::object(simdjson::dom::object object, bool with_id) {
  struct Pair {
    std::string_view key;
    std::size_t begin;
    std::size_t end;
  };
  std::vector<Pair> pairs;
  pairs.reserve(object.size());
  const std::size_t begin = out_.size();
  writer_.map(0);
  bool sorted = true;
  for (const auto [key, value] : object) {
    const std::size_t at = out_.size();
    writer_.text(key);
    if (with_id && key == "job_id") {
      VARVE_TRY(id(value));
    } else if (auto encoded = member(key, value); !encoded) {
      fault_path_.insert(0, key).insert(0, 1, '.');
      return encoded;
    }
    sorted = sorted && (pairs.empty() || pairs.back().key < key);
    pairs.push_back({key, at, out_.size()});
  }
  base::store_be(out_.data() + begin + 1, static_cast<std::uint32_t>(pairs.size()));
  if (sorted) {
    return {};
  }
  std::ranges::sort(pairs, {}, &Pair::key);
  base::Bytes ordered;
  ordered.reserve(out_.size() - begin);
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    if (i != 0 && pairs[i].key == pairs[i - 1].key) {
      return bad_json("the key \"" + std::string(pairs[i].key) + "\" appears twice in one object");
    }
    ordered.insert(ordered.end(), out_.begin() + static_cast<std::ptrdiff_t>(pairs[i].begin),
                   out_.begin() + static_cast<std::ptrdiff_t>(pairs[i].end));
  }
  std::ranges::copy(ordered, out_.begin() + static_cast<std::ptrdiff_t>(begin + 5));
  return {};
}

Result<void> JsonEncoder::id(simdjson::dom::element element) {
  std::string_view digits;
  if (element.get_string().get(digits) != simdjson::SUCCESS) {
    return bad_json("`job_id` must be text of 32 hex digits");
  }
  const auto bytes = base::from_hex(digits);
  if (!bytes || bytes->size() != k_id_bytes) {
    return bad_json("`job_id` must be 32 hex digits");
  }
  writer_.opaque(*bytes);
  return {};
}

Result<void> encode_json(std::string_view json, bool with_id, base::Bytes& out) {
  // Small texts share the buffers of one parser a thread; a large one gives its own back.
  constexpr std::size_t k_small_bytes = std::size_t{64} << 10;
  thread_local simdjson::dom::parser kept;
  simdjson::dom::parser own;
  const bool small = json.size() <= k_small_bytes;
  simdjson::dom::parser& parser = small ? kept : own;
  if (parser.capacity() == 0 &&
      parser.allocate(small ? k_small_bytes : json.size(), k_max_json_depth) != simdjson::SUCCESS) {
    return bad_json("the text is too large");
  }
  simdjson::dom::element element;
  if (const auto error = base::parsed(parser.parse(json.data(), json.size()).get(element))) {
    auto refused = bad_json(std::string("invalid JSON: ") + simdjson::error_message(error) +
                            base::place_of_invalid_scalar(json));
    refused.error().unit = base::k_json_syntax_unit;
    return refused;
  }
  return JsonEncoder(out).element(element, with_id);
}

}  // namespace varve::tay
