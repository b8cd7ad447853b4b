// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/payload_line.hpp"

#include <algorithm>
#include <array>
#include <optional>

#include "arena/codec/json_text.hpp"
#include "arena/payload/engine_rules.hpp"
#include "arena/payload/integral_values.hpp"
#include "base/format.hpp"
#include "base/integral_number.hpp"
#include "base/json/json_path.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"

namespace varve::arena {

namespace {

constexpr std::array<std::string_view, 6> k_derived_keys = {"number",  "frame",    "seq",
                                                            "raw_len", "comp_len", "at"};

using model::bad_line;

// Calls take(key, value_token) -> Result<void> for each member of the object.
template <class Take>
Result<void> each_member(std::string_view text, Take take) {
  JsonReader reader(text);
  Result<void> taken;
  std::string scratch;
  const bool whole = reader.object([&](std::string_view key_token) {
    std::string_view value;
    if (!reader.value(value)) {
      return false;
    }
    taken = take(unescape(key_token, scratch), value);
    return taken.has_value();
  });
  if (!taken) {
    return taken;
  }
  if (reader.is_too_deep()) {
    return bad_line(base::format("the JSON is nested too deeply at byte {}; the limit is {} levels",
                                 reader.position(), JsonReader::k_max_depth));
  }
  if (!whole || !reader.at_end()) {
    return bad_line("not a JSON object, or malformed at byte " + std::to_string(reader.position()));
  }
  return {};
}

Result<base::Bytes> bytes_of(std::string_view token,
                             std::optional<base::Bytes> (*decode)(std::string_view)) {
  std::string scratch;
  if (token.starts_with('"')) {
    if (auto bytes = decode(unescape(token, scratch))) {
      return *std::move(bytes);
    }
  }
  return bad_line("\"$bytes\" must be a base64 string, and \"hex\" a hexadecimal one");
}

// Whether the value is an object in which `cat` would print a payload.
bool is_encoded_payload(std::string_view token) {
  bool found = false;
  const auto is_object = each_member(token, [&](std::string_view key, std::string_view) {
    found = found || key == "$bytes" || key == "mutations";
    return Result<void>();
  });
  return is_object && found;
}

std::string fault_in_mutations(std::string_view transaction, const PayloadFault& fault) {
  return "mutations" + base::json_path_at(transaction, fault.offset) + ": " + fault.what +
         fault.names;
}

}  // namespace

std::string refusal_text(const PayloadView& view, const PayloadRules& rules) {
  const PayloadFault& fault = view.fault.value();
  const TransactionForm form = form_of(view.text);
  const bool by_engine = fault.word == std::string_view(k_engine_refuses);
  if (form == TransactionForm::txn2 && !by_engine) {
    return fault_in_mutations(base::as_text(view.text), fault);
  }
  PayloadScratch scratch;
  look_at_payload({}, view.text, scratch);
  const std::span<const Mutation> mutations = scratch.mutations;
  for (std::size_t i = 0; by_engine && i < mutations.size(); ++i) {
    if (engine_fault(mutations.subspan(i, 1), form, rules) != nullptr) {
      return base::format("mutations[{}].{}: {}", i, to_text(mutations[i].kind), fault.what);
    }
  }
  // An offset in binary records names no field, but the same mutations in JSON break the same rule.
  std::string json;
  encode_transaction(mutations, json);
  std::vector<Mutation> again;
  const auto in_json = decode_transaction(base::as_bytes(json), rules, again);
  return in_json && !mutations.empty() ? fault_in_mutations(json, *in_json) : fault.what;
}

Result<void> PayloadLineParser::decode_mutations(std::string_view array_token) {
  text_ = k_txn2_magic;
  append_with_plain_integers(text_, array_token);
  // Only what the format's own parser takes; the store's rules are checked where it is appended.
  if (const auto fault = decode_transaction(base::as_bytes(text_), {}, mutations_)) {
    return bad_line(fault_in_mutations(text_, *fault));
  }
  return {};
}

// `cat` prints HMS-TXN-3 both ways. An edit of only one of them must not be ignored.
Result<void> PayloadLineParser::compare_with_bytes(std::string_view array_token) {
  VARVE_TRY(decode_mutations(array_token));
  encoded_.clear();
  encode_transaction(mutations_, encoded_);
  PayloadScratch scratch;
  const bool decoded = look_at_payload({}, payload_, scratch).decoded;
  std::string other;
  if (!decoded || !is_canonical(base::as_bytes(encoded_), scratch.mutations, other)) {
    return bad_line("the payload's \"mutations\" and \"$bytes\" disagree; remove one of them");
  }
  return {};
}

Result<void> PayloadLineParser::take_mutations(std::string_view array_token,
                                               std::string_view form) {
  if (!form.empty() && form != "2" && form != "3" && form != "4") {
    return bad_line("\"mutations\" need a \"txn\" of 2, 3 or 4");
  }
  VARVE_TRY(decode_mutations(array_token));
  if (form == "4" && !sets_bookmark(mutations_)) {
    return bad_line("with a \"txn\" of 4, the last mutation must be a Bookmark");
  }
  const bool binary = form.empty() ? binary_ || sets_bookmark(mutations_) : form != "2";
  encoded_.clear();
  (binary ? encode_txn3 : encode_transaction)(mutations_, encoded_);
  const base::ByteSpan bytes = base::as_bytes(encoded_);
  payload_.assign(bytes.begin(), bytes.end());
  return {};
}

Result<void> PayloadLineParser::take_payload(std::string_view object_token) {
  std::string_view mutations;
  std::string_view bytes;
  std::string form;
  VARVE_TRY(
      each_member(object_token, [&](std::string_view key, std::string_view value) -> Result<void> {
        if (key == "txn") {
          form = base::integral_digits(value).value_or(std::string(value));
        } else if (key == "mutations") {
          mutations = value;
        } else if (key == "$bytes") {
          bytes = value;
        } else if (key != "encrypted") {
          return bad_line("unknown key " + model::quoted_key(key) +
                          " in a payload; accepted keys: mutations, txn, $bytes");
        }
        return {};
      }));
  if (mutations.empty() && bytes.empty()) {
    return bad_line("a payload needs \"mutations\" or \"$bytes\"");
  }
  if (bytes.empty()) {
    return take_mutations(mutations, form);
  }
  VARVE_ASSIGN(payload_, bytes_of(bytes, base::from_base64));
  return mutations.empty() ? Result<void>() : compare_with_bytes(mutations);
}

Result<void> PayloadLineParser::take_value(std::string_view token) {
  std::string scratch;
  base::ByteSpan text = base::as_bytes(token);
  if (token.starts_with('"')) {  // as `--payload text` prints it
    text = base::as_bytes(unescape(token, scratch));
  } else if (token == "null") {
    return bad_line("the payload is null");
  } else if (form_ == LineForm::transaction) {
    if (!token.starts_with('{')) {
      return bad_line("the payload must be an object with \"mutations\" or \"$bytes\"");
    }
    return take_payload(token);
  } else if (is_encoded_payload(token)) {
    auto taken = take_payload(token);
    if (!taken) {
      taken.error().message += "; a payload with the key \"$bytes\" or \"mutations\" is decoded";
    }
    return taken;
  }
  payload_.assign(text.begin(), text.end());
  return {};
}

Result<void> PayloadLineParser::parse_json(std::string_view line) {
  bool has_payload = false;
  VARVE_TRY(each_member(line, [&](std::string_view key, std::string_view value) -> Result<void> {
    if (std::ranges::find(k_derived_keys, key) != k_derived_keys.end()) {
      return {};
    }
    if (key != "payload" && key != "hex") {
      return bad_line("unknown key " + model::quoted_key(key) + "; accepted keys: payload, hex");
    }
    if (has_payload) {
      return bad_line("the line has more than one payload");
    }
    has_payload = true;
    if (key == "payload") {
      return take_value(value);
    }
    VARVE_ASSIGN(payload_, bytes_of(value, base::from_hex));
    return {};
  }));
  if (!has_payload) {
    return bad_line("the line has no \"payload\"");
  }
  return {};
}

Result<base::ByteSpan> PayloadLineParser::parse(std::string_view line) {
  if (form_ == LineForm::plain) {
    if (line.empty()) {
      return bad_line(
          "the line is empty, and a log cannot store an empty record; `grep -av '^$'` removes such "
          "lines");
    }
    return base::as_bytes(line);
  }
  auto parsed = parse_json(line);
  if (!parsed && form_ == LineForm::any_json) {
    parsed.error().message += "; --lines stores each line as it is";
  }
  VARVE_TRY(parsed);
  return base::ByteSpan(payload_);
}

}  // namespace varve::arena
