// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/rules.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "jss/lexicon/json_parts.hpp"

namespace varve::jss {

namespace {

// A valid lexicon nests three definitions at most, and has no chain of references.
constexpr unsigned k_max_definition_depth = 16;

Rule::Kind rule_kind(std::string_view type) {
  // In the order of Rule::Kind.
  constexpr std::array<std::string_view, 12> k_types{"",      "boolean",  "integer", "string",
                                                     "bytes", "cid-link", "blob",    "unknown",
                                                     "array", "object",   "ref",     "union"};
  const auto* const found = std::ranges::find(k_types, type);
  return static_cast<Rule::Kind>(found != k_types.end() ? found - k_types.begin() : 0);
}

std::string absolute_name(std::string_view id, std::string_view reference) {
  return std::string(
      definition_name(std::string(reference.starts_with('#') ? id : "").append(reference)));
}

// Reads the constraints of one node, and notes those that it cannot apply.
class ConstraintReader {
 public:
  explicit ConstraintReader(const NoteValue& node) : node_(node) {}

  Rule read() {
    Rule rule{rule_kind(node_["type"].text())};
    rule.range = rule.kind == Rule::Kind::integer ? range_of("minimum", "maximum")
                                                  : range_of("minLength", "maxLength");
    rule.graphemes = range_of("minGraphemes", "maxGraphemes");
    rule.format = find_string_format(node_["format"].text());
    rule.default_value = choice_text(node_["default"], rule.kind);
    rule.is_closed = node_["closed"].as<bool>().value_or(false);
    note_unless("closed", node_["closed"].as<bool>().has_value());
    note_unless("required", node_["required"].is_array());
    const bool has_enum = node_["enum"].is_array() && rule.kind != Rule::Kind::boolean;
    const auto constant = choice_text(node_["const"], rule.kind);
    note_unless("enum", has_enum);
    note_unless("const", constant.has_value());
    if (!has_enum && !constant) {
      return rule;
    }
    auto& choices = rule.choices.emplace();
    for (const NoteValue& value : has_enum ? node_["enum"].items() : std::vector{node_["const"]}) {
      auto text = choice_text(value, rule.kind);
      note_unless("enum", text.has_value());
      if (text && (!constant || text == constant)) {
        choices.insert(*std::move(text));
      }
    }
    return rule;
  }

  std::set<std::string> unread;  // keys
  bool has_converted = false;    // a number that is not written as a 64-bit integer

 private:
  void note_unless(const char* key, bool is_read) {
    if (!is_read && node_[key].as<simdjson::dom::element>()) {
      unread.emplace(key);
    }
  }

  // JavaScript has one type of number, so 5.0 is 5 to Bluesky's library.
  std::optional<std::int64_t> integer_of(const NoteValue& value, double (*round)(double)) {
    if (const auto exact = value.as<std::int64_t>()) {
      return exact;
    }
    const auto number = value.as<double>();
    if (!number) {
      return std::nullopt;
    }
    has_converted = true;
    constexpr double k_beyond_int64 = 0x1p63;
    if (std::abs(*number) >= k_beyond_int64) {
      return *number < 0 ? INT64_MIN : INT64_MAX;
    }
    return static_cast<std::int64_t>(round(*number));
  }

  Rule::Range range_of(const char* least, const char* most) {
    const auto low = integer_of(node_[least], [](double number) { return std::ceil(number); });
    const auto high = integer_of(node_[most], [](double number) { return std::floor(number); });
    note_unless(least, low.has_value());
    note_unless(most, high.has_value());
    return {low.value_or(INT64_MIN), high.value_or(INT64_MAX)};
  }

  // Nullopt unless the value is of that kind.
  std::optional<std::string> choice_text(const NoteValue& value, Rule::Kind kind) {
    if (const auto text = value.as<std::string_view>(); text && kind == Rule::Kind::string) {
      return std::string(*text);
    }
    const auto number = value.as<double>();
    if (number && std::trunc(*number) == *number && kind == Rule::Kind::integer) {
      return std::to_string(integer_of(value, [](double whole) { return whole; }).value_or(0));
    }
    if (const auto flag = value.as<bool>(); flag && kind == Rule::Kind::boolean) {
      return *flag ? "1" : "0";
    }
    return std::nullopt;
  }

  const NoteValue& node_;
};

std::set<std::string, std::less<>> listed_names(const NoteValue& list) {
  std::set<std::string, std::less<>> names;
  for (const NoteValue& one : list.items()) {
    names.insert(one.text());
  }
  return names;
}

}  // namespace

const Rule::Part* Rule::find_part(std::string_view name) const {
  const auto found = std::ranges::lower_bound(parts, name, std::less<>(), &Part::name);
  return found != parts.end() && found->name == name ? &*found : nullptr;
}

std::string_view definition_name(std::string_view reference) {
  constexpr std::string_view k_scheme = "lex:";
  constexpr std::string_view k_main = "#main";
  reference.remove_prefix(reference.starts_with(k_scheme) ? k_scheme.size() : 0);
  reference.remove_suffix(reference.ends_with(k_main) ? k_main.size() : 0);
  return reference;
}

Rules::Rules(const LexiconDocuments& documents) {
  NoteJson reader;
  for (const LexiconDocument& document : documents) {
    const bool is_first = documents_.try_emplace(document.id, document).second;
    const auto root = is_first ? reader.parse(document.json) : std::nullopt;
    if (!root) {
      continue;
    }
    for (const auto& [name, node] : members_of((*root)["defs"]).value_or(JsonMembers())) {
      Definition definition{.key = node["key"].text(),
                            .digest = base::xxh3_64(base::as_bytes(json_of(node)))};
      definition.rule = compile(node["type"].text() == "record" ? node["record"] : node,
                                document.id, "", 0, definition);
      for (const std::string& key : definition.unread) {
        warnings_.push_back(base::format("{}: {}{} has a value of the wrong type, which is ignored",
                                         document.path, name, key));
      }
      definitions_.emplace(absolute_name(document.id, std::string("#").append(name)),
                           std::move(definition));
    }
  }
  link();
}

std::size_t Rules::compile(const NoteValue& node, std::string_view id, const std::string& place,
                           unsigned depth, Definition& owner) {
  ConstraintReader constraints(node);
  Rule rule = constraints.read();
  if (rule.kind == Rule::Kind::anything || depth == k_max_definition_depth) {
    return 0;
  }
  for (const std::string& key : constraints.unread) {
    owner.unread.insert(base::format("{}.{}", place, key));
  }
  // Release 0.8 ignored such a number, so the rows that it has checked must be checked again.
  owner.digest += constraints.has_converted ? 1 : 0;
  const auto refer = [&](const NoteValue& reference) {
    return *owner.references.insert(absolute_name(id, reference.text())).first;
  };
  if (rule.kind == Rule::Kind::array) {
    rule.parts.push_back({"", compile(node["items"], id, place + ".items", depth + 1, owner)});
  } else if (rule.kind == Rule::Kind::reference) {
    rule.parts.push_back({refer(node["ref"])});
  } else if (rule.kind == Rule::Kind::variant) {
    for (const NoteValue& reference : node["refs"].items()) {
      rule.parts.push_back({refer(reference)});
    }
  } else if (rule.kind == Rule::Kind::object) {
    const auto required = listed_names(node["required"]);
    const auto nullable = listed_names(node["nullable"]);
    std::set<std::string_view> seen;
    for (const auto& [name, property] : members_of(node["properties"]).value_or(JsonMembers())) {
      if (seen.insert(name).second) {
        rule.parts.push_back(
            {std::string(name),
             compile(property, id, base::format("{}.{}", place, name), depth + 1, owner),
             required.contains(name), nullable.contains(name)});
      }
    }
  }
  std::ranges::sort(rule.parts, {}, &Rule::Part::name);
  rules_.push_back(std::move(rule));
  return rules_.size() - 1;
}

std::size_t Rules::resolve(std::size_t index) const {
  for (unsigned steps = 0; rules_[index].kind == Rule::Kind::reference; ++steps) {
    const Definition* const named = find(rules_[index].parts.front().name);
    index = named != nullptr && steps < k_max_definition_depth ? named->rule : 0;
  }
  return index;
}

void Rules::link() {
  for (auto& [name, definition] : definitions_) {
    definition.rule = resolve(definition.rule);
  }
  for (Rule& rule : rules_) {
    for (Rule::Part& part : rule.parts) {
      if (rule.kind == Rule::Kind::variant) {
        // A union within a union would check the same value again, perhaps for ever.
        const Definition* const named = find(part.name);
        const bool is_usable = named != nullptr && rules_[named->rule].kind != Rule::Kind::variant;
        part.rule = is_usable ? named->rule : 0;
      }
      const bool is_direct = rules_[part.rule].kind != Rule::Kind::reference;
      part.is_strong_reference =
          !is_direct && rules_[part.rule].parts.front().name == k_strong_reference;
      part.rule = resolve(part.rule);
      part.takes_default = rules_[part.rule].default_value && (is_direct || part.is_required);
      part.is_required = part.is_required && !part.takes_default;
      rule.required_parts += part.is_required ? 1 : 0;
    }
  }
}

const Rules::Definition* Rules::find(std::string_view name) const {
  const auto found = definitions_.find(name);
  return found != definitions_.end() ? &found->second : nullptr;
}

const LexiconDocument* Rules::document(std::string_view id) const {
  const auto found = documents_.find(id);
  return found != documents_.end() ? &found->second : nullptr;
}

const Rule::Part* Rules::property(std::string_view type, std::string_view name) const {
  const Definition* const record = find(type);
  return record != nullptr ? rules_[record->rule].find_part(name) : nullptr;
}

const Rule& Rules::target(std::string_view id, std::string_view reference) const {
  const Definition* const named = find(absolute_name(id, reference));
  return rules_[named != nullptr ? named->rule : 0];
}

std::set<std::string> Rules::closure(const std::string& name) const {
  std::set<std::string> names{name};
  for (std::vector<const Definition*> open{find(name)}; !open.empty();) {
    const Definition* const next = open.back();
    open.pop_back();
    if (next == nullptr) {
      continue;
    }
    for (const std::string& reference : next->references) {
      if (names.insert(reference).second) {
        open.push_back(find(reference));
      }
    }
  }
  return names;
}

}  // namespace varve::jss
