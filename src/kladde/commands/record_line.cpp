// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/commands/record_line.hpp"

#include <algorithm>

#include "base/json/json_parsed.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"

namespace varve::kladde {

namespace {

namespace dom = simdjson::dom;
using model::bad_line;

Result<std::uint32_t> number_in(dom::element object, const char* key) {
  dom::element value;
  if (object[key].get(value) != simdjson::SUCCESS) {
    return bad_line(std::string("\"") + key + "\" is missing");
  }
  const auto number = model::line_integer<std::uint32_t>(value);
  if (!number) {
    return bad_line(std::string("\"") + key + "\" is not an unsigned 32-bit integer");
  }
  return *number;
}

// "bytes":{"$bytes":"<base64>"}, or "hex":"...".
Result<base::Bytes> bytes_in(dom::element line) {
  std::string_view text;
  std::optional<base::Bytes> bytes;
  if (line["bytes"]["$bytes"].get(text) == simdjson::SUCCESS) {
    if (line["bytes"].get_object().value_unsafe().size() != 1) {
      return bad_line(R"("bytes" has a key other than "$bytes", which cannot be stored)");
    }
    bytes = base::from_base64(text);
  } else if (line["hex"].get(text) == simdjson::SUCCESS) {
    bytes = base::from_hex(text);
  } else {
    return bad_line(R"(the bytes to write are missing; give "hex" or "bytes":{"$bytes":...})");
  }
  if (!bytes) {
    return bad_line("the bytes to write are neither base64 nor hex");
  }
  return std::move(*bytes);
}

// Refuses a missing member, and one that would be lost. The position that `cat` prints is ignored.
// The last `optional` keys need not be there.
Result<void> allow_keys(dom::element element, std::initializer_list<std::string_view> known,
                        std::size_t optional = 0) {
  dom::object object;
  if (element.get(object) != simdjson::SUCCESS) {
    return bad_line("\"header\" is not a JSON object");
  }
  for (const auto& [key, value] : object) {
    if (std::ranges::find(known, key) == known.end() && key != "txn" && key != "index" &&
        key != "at" && !value.is_null()) {
      return bad_line("the key " + model::quoted_key(key) + " cannot be stored in this record" +
                      model::accepted("keys", known));
    }
  }
  for (const std::string_view key : std::span(known).first(known.size() - optional)) {
    if (object[key].error() != simdjson::SUCCESS) {
      return bad_line(model::quoted_key(key) + " is missing" + model::accepted("keys", known));
    }
  }
  return {};
}

Result<Roots> roots_in(dom::element header) {
  VARVE_TRY(allow_keys(
      header, {"root_allocation", "schema_table", "consolidator_state", "root_fingerprint"}));
  Roots roots;
  VARVE_ASSIGN(roots.root_allocation, number_in(header, "root_allocation"));
  VARVE_ASSIGN(roots.schema_table, number_in(header, "schema_table"));
  VARVE_ASSIGN(roots.consolidator_state, number_in(header, "consolidator_state"));
  std::string_view text;
  if (header["root_fingerprint"].get(text) != simdjson::SUCCESS) {
    return bad_line("\"root_fingerprint\" is missing");
  }
  const auto fingerprint = base::from_hex(text);
  if (!fingerprint || fingerprint->size() != roots.root_fingerprint.size()) {
    return bad_line("\"root_fingerprint\" is not 32 hex digits");
  }
  std::ranges::copy(*fingerprint, roots.root_fingerprint.begin());
  return roots;
}

}  // namespace

Result<RecordLineParser::Line> RecordLineParser::parse(std::string_view json) {
  Line out;
  if (base::parsed(parser_.parse(json.data(), json.size()).get(line_)) != simdjson::SUCCESS ||
      !line_.is_object()) {
    return bad_line("not a JSON object");
  }
  dom::element header;
  if (line_["header"].get(header) == simdjson::SUCCESS) {
    VARVE_TRY(allow_keys(line_, {"header"}));
    VARVE_ASSIGN(out.header, roots_in(header));
    return out;
  }
  dom::element number;
  if (line_["txn"].get(number) == simdjson::SUCCESS) {
    out.number = model::line_integer<std::int64_t>(number);
    if (!out.number) {
      return bad_line("\"txn\" is not an integer");
    }
  }
  return out;
}

Result<void> RecordLineParser::add_record(Transaction& transaction) const {
  std::string_view op;
  if (line_["op"].get(op) != simdjson::SUCCESS) {
    return bad_line("\"op\" is missing; it is free, resize, write, splice, copy or move");
  }
  const auto number = [&](const char* key) { return number_in(line_, key); };
  if (op == "copy" || op == "move") {
    VARVE_TRY(allow_keys(line_, {"op", "src", "src_offset", "len", "dst", "dst_offset"}));
    VARVE_ASSIGN(const Id source, number("src"));
    VARVE_ASSIGN(const std::uint32_t from, number("src_offset"));
    VARVE_ASSIGN(const std::uint32_t length, number("len"));
    VARVE_ASSIGN(const Id target, number("dst"));
    VARVE_ASSIGN(const std::uint32_t to, number("dst_offset"));
    if (op == "copy") {
      transaction.copy(source, from, length, target, to);
    } else {
      transaction.move(source, from, length, target, to);
    }
    return {};
  }
  VARVE_ASSIGN(const Id id, number("id"));
  if (op == "free") {
    VARVE_TRY(allow_keys(line_, {"op", "id"}));
    transaction.free(id);
  } else if (op == "resize") {
    VARVE_TRY(allow_keys(line_, {"op", "id", "size"}));
    VARVE_ASSIGN(const std::uint32_t size, number("size"));
    transaction.resize(id, size);
  } else if (op == "write" || op == "splice") {
    VARVE_TRY(op == "write"
                  ? allow_keys(line_, {"op", "id", "offset", "len", "bytes", "hex"}, 3)
                  : allow_keys(line_, {"op", "id", "offset", "old_len", "len", "bytes", "hex"}, 3));
    VARVE_ASSIGN(const std::uint32_t offset, number("offset"));
    VARVE_ASSIGN(const base::Bytes bytes, bytes_in(line_));
    if (op == "write") {
      transaction.write(id, offset, bytes);
      return {};
    }
    VARVE_ASSIGN(const std::uint32_t old_length, number("old_len"));
    transaction.splice(id, offset, old_length, bytes);
  } else {
    return bad_line("\"op\" must be free, resize, write, splice, copy or move");
  }
  return {};
}

Result<void> RecordLineParser::add(Transaction& transaction) const {
  const std::size_t before = transaction.records();
  VARVE_TRY(add_record(transaction));
  return transaction.records() > before
             ? Result<void>()
             : bad_line("an id is 0, or an offset plus a length exceeds 2^32-1");
}

}  // namespace varve::kladde
