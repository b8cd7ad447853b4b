// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/validator.hpp"

#include <bit>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "jss/lexicon/graphemes.hpp"
#include "jss/payload/cbor_item.hpp"

namespace varve::jss {

namespace {

// Raise it with each change of a verdict or of its text, so that stored rows are checked again.
// If a format only accepts more, raise database::k_formats_version instead, which spares valid
// rows.
constexpr int k_validator_version = 1;
constexpr std::uint64_t k_link_tag = 42;

CborItem::Head head_of(CborItem item) {
  CborItem::Head head;
  item.after_head(head);
  return head;
}

bool is_text_item(CborItem item) { return head_of(item).major == CborItem::k_text; }

bool is_link_item(CborItem item) {
  const CborItem::Head head = head_of(item);
  return head.major == CborItem::k_tag && head.value == k_link_tag;
}

// JavaScript does not distinguish 1.0 from 1.
std::optional<std::int64_t> integer_value(CborItem item) {
  const CborItem::Head head = head_of(item);
  if (head.major != CborItem::k_simple || item.encoded().size() != 1 + sizeof(double)) {
    return item.integer();
  }
  const auto number = std::bit_cast<double>(head.value);
  return std::abs(number) < 0x1p63 && std::trunc(number) == number
             ? std::optional(static_cast<std::int64_t>(number))
             : std::nullopt;
}

// In the current form or the old one. Neither its size nor its media type is checked.
bool is_blob_item(CborItem item) {
  const CborItem::Head head = head_of(item);
  if (head.major != CborItem::k_map || !is_text_item(item.member("mimeType"))) {
    return false;
  }
  if (head.value == 2) {
    const CborItem cid = item.member("cid");
    return is_text_item(cid) && find_string_format("cid")->accepts(cid.content());
  }
  return head.value == 4 && item.member("$type").content() == "blob" &&
         is_link_item(item.member("ref")) && integer_value(item.member("size"));
}

// JavaScript also takes an array, a byte string or a link for an object, one without properties.
bool passes_as_object(CborItem item) {
  const CborItem::Major major = head_of(item).major;
  return major == CborItem::k_map || major == CborItem::k_array || major == CborItem::k_bytes ||
         is_link_item(item);
}

// The payload must be well-formed. Each check moves `item` past the value, or returns false.
class RecordCheck {
 public:
  explicit RecordCheck(const Rules& rules) : rules_(rules) {}

  std::string reason() const {
    return is_too_deep_ || path_.empty() ? problem_
                                         : path_.substr(path_[0] == '.') + ": " + problem_;
  }

  bool check(const Rule& rule, CborItem& item, unsigned depth) {
    if (rule.kind == Rule::Kind::variant) {
      return check_union(rule, item, depth);
    }
    if (rule.kind != Rule::Kind::object && rule.kind != Rule::Kind::array) {
      return check_leaf(rule, std::exchange(item, item.next()));
    }
    if (depth == k_max_record_depth) {
      is_too_deep_ = true;
      return reject(base::format("nested more than {} levels deep", k_max_record_depth));
    }
    return rule.kind == Rule::Kind::object ? check_object(rule, item, depth + 1)
                                           : check_array(rule, item, depth + 1);
  }

 private:
  bool reject(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }
  bool reject_within(const std::string& step) {
    path_.insert(0, step);
    return false;
  }

  // `unit` follows the number.
  bool check_range(const Rule::Range& range, std::int64_t value, std::string_view unit) {
    if (value < range.least) {
      return reject(
          base::format("{} than {}{}", unit.empty() ? "less" : "fewer", range.least, unit));
    }
    return value <= range.most || reject(base::format("more than {}{}", range.most, unit));
  }

  bool check_choice(const Rule& rule, std::string_view value) {
    return !rule.choices || rule.choices->contains(value) || reject("not an allowed value");
  }

  bool check_string(const Rule& rule, std::string_view text) {
    if (!check_choice(rule, text) || !check_range(rule.range, std::ssize(text), " bytes")) {
      return false;
    }
    // A grapheme has at least one byte, so most texts need no count.
    const bool is_clear =
        std::ssize(text) <= rule.graphemes.most && rule.graphemes.least <= (text.empty() ? 0 : 1);
    if (!is_clear && !check_range(rule.graphemes, static_cast<std::int64_t>(count_graphemes(text)),
                                  " graphemes")) {
      return false;
    }
    return rule.format == nullptr || rule.format->accepts(text) ||
           reject(base::format("not a valid {}", rule.format->name));
  }

  bool check_leaf(const Rule& rule, CborItem item) {
    switch (rule.kind) {
      case Rule::Kind::boolean: {
        const auto flag = item.boolean();
        return flag ? check_choice(rule, *flag ? "1" : "0") : reject("not a boolean");
      }
      case Rule::Kind::integer: {
        const auto number = integer_value(item);
        return number ? check_choice(rule, std::to_string(*number)) &&
                            check_range(rule.range, *number, "")
                      : reject("not an integer");
      }
      case Rule::Kind::string:
        return is_text_item(item) ? check_string(rule, item.content()) : reject("not a string");
      case Rule::Kind::bytes:
        return head_of(item).major == CborItem::k_bytes
                   ? check_range(rule.range, std::ssize(item.content()), " bytes")
                   : reject("not a byte string");
      case Rule::Kind::link:
        return is_link_item(item) || reject("not a link");
      case Rule::Kind::blob:
        return is_blob_item(item) || reject("not a blob");
      case Rule::Kind::unknown:
        return passes_as_object(item) || reject("not an object");
      default:
        return true;
    }
  }

  bool check_array(const Rule& rule, CborItem& item, unsigned depth) {
    CborItem::Head head;
    item = item.after_head(head);
    if (head.major != CborItem::k_array) {
      return reject("not an array");
    }
    if (!check_range(rule.range, static_cast<std::int64_t>(head.value), " items")) {
      return false;
    }
    const Rule& of_items = rules_.rule(rule.parts.front().rule);
    for (std::uint64_t i = 0; i < head.value; ++i) {
      if (!check(of_items, item, depth)) {
        return reject_within(base::format("[{}]", i));
      }
    }
    return true;
  }

  bool check_object(const Rule& rule, CborItem& item, unsigned depth) {
    const CborItem object = item;
    if (!passes_as_object(object)) {
      return reject("not an object");
    }
    CborItem::Head head;
    item = object.after_head(head);
    if (head.major != CborItem::k_map) {
      item = object.next();
      head.value = 0;
    }
    std::size_t required = 0;
    for (std::uint64_t i = 0; i < head.value; ++i) {
      const Rule::Part* const part = is_text_item(item) ? rule.find_part(item.content()) : nullptr;
      item = item.next();
      if (part == nullptr || (part->is_nullable && item.is_null())) {
        item = item.next();
      } else if (!check(rules_.rule(part->rule), item, depth)) {
        return reject_within("." + part->name);
      }
      required += part != nullptr && part->is_required ? 1 : 0;
    }
    for (std::size_t i = 0; required < rule.required_parts && i < rule.parts.size(); ++i) {
      if (const Rule::Part& part = rule.parts[i]; part.is_required && !object.member(part.name)) {
        reject("missing");
        return reject_within("." + part.name);
      }
    }
    return true;
  }

  bool check_union(const Rule& rule, CborItem& item, unsigned depth) {
    const CborItem type = item.member("$type");
    if (!is_text_item(type) || (type.content() == "blob" && is_blob_item(item))) {
      return reject("not an object with a $type");
    }
    const Rule::Part* const part = rule.find_part(definition_name(type.content()));
    if (part == nullptr && rule.is_closed) {
      return reject("not an allowed $type");
    }
    return check(rules_.rule(part != nullptr ? part->rule : 0), item, depth);
  }

  const Rules& rules_;
  std::string problem_;
  std::string path_;  // from the record to the problem
  bool is_too_deep_ = false;
};

std::string find_wrong_key(std::string_view wanted, std::string_view key) {
  constexpr std::string_view k_literal = "literal:";
  if (wanted.starts_with(k_literal) && key != wanted.substr(k_literal.size())) {
    return base::format("the record key is not {}", wanted.substr(k_literal.size()));
  }
  if ((wanted == "tid" || wanted == "nsid") && !find_string_format(wanted)->accepts(key)) {
    return base::format("the record key is not a valid {}", wanted);
  }
  return {};
}

std::string sized_word(std::string_view text) { return base::format(" {}:{}", text.size(), text); }

// The binding fails to compile if Rule gains a member.
std::string own_effects(const Rule& rule) {
  const auto& [kind, range, graphemes, format, choices, parts, required_parts, default_value,
               is_closed] = rule;
  std::string text = base::format("\n{} {} {} {} {} {} {} {}", static_cast<int>(kind), range.least,
                                  range.most, graphemes.least, graphemes.most,
                                  format != nullptr ? format->name : "-", is_closed, parts.size());
  if (default_value) {
    text += " default" + sized_word(*default_value);
  }
  if (choices) {
    text += base::format(" choices {}", choices->size());
    for (const std::string& choice : *choices) {
      text += sized_word(choice);
    }
  }
  return text;
}

}  // namespace

std::string find_violation(const Rules& rules, std::string_view type, std::string_view key,
                           base::ByteSpan payload) {
  const Rules::Definition* const definition = rules.find(type);
  if (definition == nullptr) {
    return {};
  }
  if (std::string wrong = find_wrong_key(definition->key, key); !wrong.empty()) {
    return wrong;
  }
  CborItem record(payload);
  if (head_of(record).major != CborItem::k_map || record.encoded().size() != payload.size()) {
    return "the record is not a CBOR object";
  }
  if (const CborItem stated = record.member("$type");
      !is_text_item(stated) ||
      (stated.content() != type && stated.content() != std::string("lex:").append(type))) {
    return base::format("$type: not {}", type);
  }
  RecordCheck check(rules);
  return check.check(rules.rule(definition->rule), record, 0) ? "" : check.reason();
}

bool accepts_property(const Rules& rules, std::string_view type, std::string_view name,
                      base::ByteSpan value) {
  const Rule::Part* const part = rules.property(type, name);
  CborItem item(value);
  return part != nullptr && !item.encoded().empty() &&
         RecordCheck(rules).check(rules.rule(part->rule), item, 1);
}

std::string rules_digest(const Rules& rules, const std::string& type) {
  std::string text = std::to_string(k_validator_version);
  for (const std::string& name : rules.closure(type)) {
    const Rules::Definition* const definition = rules.find(name);
    text += base::format(" {} {}", name, definition != nullptr ? definition->digest : 0);
  }
  return base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

std::string rules_effects(const Rules& rules, const std::string& type) {
  std::string text = std::to_string(k_validator_version);
  // The rules are numbered as they are reached, since their indexes depend on other definitions.
  std::vector<std::size_t> reached;
  std::map<std::size_t, std::size_t> numbers;
  const auto number_of = [&](std::size_t index) {
    const auto [entry, is_new] = numbers.try_emplace(index, reached.size());
    if (is_new) {
      reached.push_back(index);
    }
    return entry->second;
  };
  if (const Rules::Definition* const record = rules.find(type)) {
    text += base::format("{} {}", sized_word(record->key), number_of(record->rule));
  }
  for (std::size_t at = 0; at < reached.size(); ++at) {
    const Rule& rule = rules.rule(reached[at]);
    text += own_effects(rule);
    for (const Rule::Part& part : rule.parts) {
      text += base::format("{} {} {} {} {}", sized_word(part.name), number_of(part.rule),
                           part.is_required, part.is_nullable, part.takes_default);
    }
  }
  return base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

}  // namespace varve::jss
