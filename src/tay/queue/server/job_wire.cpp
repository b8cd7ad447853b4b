// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/job_wire.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_frame_length_bytes = 4;
constexpr std::size_t k_max_request_id_bytes = 128;
constexpr std::size_t k_max_error_text_bytes = 4096;
constexpr std::size_t k_digits_that_always_fit = 18;

// The parser refuses a whole text for one integer that is too large. The sender still has to learn
// which request failed, or a worker would return the same result for ever.
std::string without_long_numbers(std::string_view text) {
  std::string out;
  bool quoted = false;
  while (!text.empty()) {
    const std::size_t digits =
        quoted ? 0 : std::min(text.find_first_not_of("0123456789"), text.size());
    const std::size_t step = std::min<std::size_t>(
        digits != 0 ? digits : (quoted && text[0] == '\\' ? 2 : 1), text.size());
    quoted = quoted != (text[0] == '"');
    out += digits > k_digits_that_always_fit ? "0" : text.substr(0, step);
    text.remove_prefix(step);
  }
  return out;
}

std::string_view wire_code(const Error& error) {
  if (error.reason == reasons::k_unknown_job || error.reason == reasons::k_unknown_schedule) {
    return "not_found";
  }
  switch (error.code) {
    case ErrorCode::invalid_argument:
      return error.reason;
    case ErrorCode::limit:
      return "capacity";
    case ErrorCode::unsupported:
      return "unsupported";
    default:
      return "unavailable";
  }
}

}  // namespace

std::size_t append_frame(std::string& out, std::string_view type, std::string_view request_id,
                         Json fields) {
  fields.set("version", 1).set("type", type).set("request_id", request_id);
  const std::size_t begin = out.size();
  out.append(k_frame_length_bytes, '\0');
  fields.write(out);
  const std::size_t length = out.size() - begin - k_frame_length_bytes;
  base::store_be(std::as_writable_bytes(std::span(out)).data() + begin,
                 static_cast<std::uint32_t>(length));
  return length;
}

Result<std::optional<std::string_view>> take_frame(std::string_view& input, std::size_t max_bytes) {
  if (input.size() < k_frame_length_bytes) {
    return std::nullopt;
  }
  const std::size_t length = base::u32be(base::as_bytes(input).data());
  if (length == 0 || length > max_bytes) {
    return fail(ErrorCode::limit, "frame_bytes",
                "a frame has " + std::to_string(length) + " bytes; the limit is 1 to " +
                    std::to_string(max_bytes));
  }
  if (input.size() - k_frame_length_bytes < length) {
    return std::nullopt;
  }
  const std::string_view text = input.substr(k_frame_length_bytes, length);
  input.remove_prefix(k_frame_length_bytes + length);
  return text;
}

Result<WireMessage> decode_wire_value(std::string_view text) {
  WireMessage out;
  if (!encode_json(text, false, out.value)) {
    out.value.clear();
    out.has_huge_integer = true;
    VARVE_TRY(encode_json(without_long_numbers(text), false, out.value));
  }
  return out;
}

Result<WireMessage> decode_message(std::string_view text) {
  VARVE_ASSIGN(WireMessage out, decode_wire_value(text));
  MapFields in(out.value);
  in.integer("version", 1, 1);
  out.type = in.text("type");
  out.request_id = in.text("request_id");
  if (!in.good() || out.request_id.empty() || out.request_id.size() > k_max_request_id_bytes) {
    return fail(ErrorCode::invalid_argument, "invalid_envelope",
                "a message needs `version` 1, a `type` and a `request_id` of 1 to 128 bytes");
  }
  return out;
}

std::string cut_text(std::string_view text, std::size_t max_bytes) {
  text = text.substr(0, max_bytes);
  while (!base::is_utf8(text)) {
    text.remove_suffix(1);
  }
  return std::string(text);
}

Json error_json(const Error& error) {
  std::string text = error.text();
  if (text.size() > k_max_error_text_bytes) {
    // The cut falls on an ASCII character, so that the text stays UTF-8.
    text.resize(k_max_error_text_bytes);
    while (!text.empty() && static_cast<unsigned char>(text.back()) >= 0x80) {
      text.pop_back();
    }
  }
  Json out = Json::object();
  out.set("code", wire_code(error))
      .set("message", std::move(text))
      .set("kind", to_text(error.code))
      .set("reason", error.reason);
  return out;
}

Error error_from_reply(MapFields& reply) {
  MapFields in(reply.value("error"));
  Error out;
  const std::string_view kind = in.text("kind");
  for (const ErrorCode code : {ErrorCode::invalid_argument, ErrorCode::limit,
                               ErrorCode::unsupported, ErrorCode::poisoned, ErrorCode::damaged}) {
    out.code = kind == to_text(code) ? code : out.code;
  }
  out.reason = in.text("reason");
  out.message = in.text("message");
  return out;
}

}  // namespace varve::tay
