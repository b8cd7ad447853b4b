// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/get.hpp"

#include <simdjson.h>

#include <utility>

#include "base/json/json_parsed.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"

namespace varve::model {

namespace {

Json json_number(std::string_view token, JsonNumbers numbers) {
  const auto as_unsigned = base::whole_number<std::uint64_t>(token);
  const auto as_signed = base::whole_number<std::int64_t>(token);
  if (as_signed && (*as_signed < 0 || numbers == JsonNumbers::typed)) {
    return *as_signed;
  }
  if (as_unsigned) {
    return *as_unsigned;
  }
  double real = 0;
  if (numbers == JsonNumbers::typed &&
      std::from_chars(token.data(), token.data() + token.size(), real).ec == std::errc()) {
    return real;
  }
  return Json::raw(std::string(token));
}

// Throws simdjson_error. The on-demand parser is used because it keeps the digits of any number.
Json json_value(simdjson::ondemand::value value, JsonNumbers numbers) {
  using Type = simdjson::ondemand::json_type;
  const Type type = value.type();
  if (type == Type::object) {
    Json object = Json::object();
    for (auto member : value.get_object()) {
      std::string key(member.unescaped_key().value());
      object.set(std::move(key), json_value(member.value(), numbers));
    }
    return object;
  }
  if (type == Type::array) {
    Json array = Json::array();
    for (auto element : value.get_array()) {
      array.push(json_value(element.value(), numbers));
    }
    return array;
  }
  if (type == Type::string) {
    return value.get_string().value();
  }
  std::string_view token = value.raw_json_token();
  token = token.substr(0, token.find_first_of(" \t\r\n"));
  return type == Type::number    ? json_number(token, numbers)
         : type == Type::boolean ? Json(token == "true")
                                 : Json();
}

}  // namespace

std::unexpected<Error> nothing_under(const std::string& key, const std::string& path) {
  return fail(ErrorCode::invalid_argument, reasons::k_not_found, "no entry found for " + key, path);
}

Result<std::uint64_t> offset_key(const std::string& key) {
  if (const auto offset = base::whole_number<std::uint64_t>(std::string_view(key).substr(1))) {
    return *offset;
  }
  return fail(ErrorCode::invalid_argument, "key", "not a byte offset: " + key);
}

Json parse_line(std::string_view line, JsonNumbers numbers) {
  try {
    const simdjson::padded_string padded = base::padded_json(line);
    simdjson::ondemand::parser parser;
    simdjson::ondemand::document document = parser.iterate(padded);
    return json_value(document.get_value(), numbers);
  } catch (const simdjson::simdjson_error& failure) {
    base::parsed(failure.error());
    return Json::raw(std::string(line.substr(0, line.find('\n'))));
  }
}

JsonRowSink::JsonRowSink(const StoreView& view, Face face, const RenderOptions& options,
                         JsonNumbers numbers)
    : view_(view), face_(face), options_(options), numbers_(numbers) {
  options_.int64_as_string = false;  // decided when the document is printed
}

Result<bool> JsonRowSink::consume(Batch batch) {
  std::string text;
  view_.render(face_, batch, options_, text);
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = text.find('\n', at);
    rows_.push_back(parse_line(std::string_view(text).substr(at, end - at), numbers_));
    at = end + 1;
  }
  last_ = std::move(batch);
  return true;
}

}  // namespace varve::model
