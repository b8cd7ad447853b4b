// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/rules.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.hpp"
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

Rule::Range range_of(const NoteValue& node, const char* least, const char* most) {
  return {node[least].as<std::int64_t>().value_or(INT64_MIN),
          node[most].as<std::int64_t>().value_or(INT64_MAX)};
}

// Nullopt unless the value is of that kind.
std::optional<std::string> choice_text(const NoteValue& value, Rule::Kind kind) {
  if (const auto text = value.as<std::string_view>(); text && kind == Rule::Kind::string) {
    return std::string(*text);
  }
  if (const auto number = value.as<std::int64_t>(); number && kind == Rule::Kind::integer) {
    return std::to_string(*number);
  }
  if (const auto flag = value.as<bool>(); flag && kind == Rule::Kind::boolean) {
    return *flag ? "1" : "0";
  }
  return std::nullopt;
}

Rule own_constraints(const NoteValue& node) {
  Rule rule{rule_kind(node["type"].text())};
  rule.range = rule.kind == Rule::Kind::integer ? range_of(node, "minimum", "maximum")
                                                : range_of(node, "minLength", "maxLength");
  rule.graphemes = range_of(node, "minGraphemes", "maxGraphemes");
  rule.format = find_string_format(node["format"].text());
  rule.default_value = choice_text(node["default"], rule.kind);
  rule.is_closed = node["closed"].as<bool>().value_or(false);
  const bool has_enum = node["enum"].is_array() && rule.kind != Rule::Kind::boolean;
  const auto constant = choice_text(node["const"], rule.kind);
  if (!has_enum && !constant) {
    return rule;
  }
  auto& choices = rule.choices.emplace();
  for (const NoteValue& value : has_enum ? node["enum"].items() : std::vector{node["const"]}) {
    if (auto text = choice_text(value, rule.kind); text && (!constant || text == constant)) {
      choices.insert(*std::move(text));
    }
  }
  return rule;
}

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
                                document.id, 0, definition);
      definitions_.emplace(absolute_name(document.id, std::string("#").append(name)),
                           std::move(definition));
    }
  }
  link();
}

std::size_t Rules::compile(const NoteValue& node, std::string_view id, unsigned depth,
                           Definition& owner) {
  Rule rule = own_constraints(node);
  if (rule.kind == Rule::Kind::anything || depth == k_max_definition_depth) {
    return 0;
  }
  const auto refer = [&](const NoteValue& reference) {
    return *owner.references.insert(absolute_name(id, reference.text())).first;
  };
  if (rule.kind == Rule::Kind::array) {
    rule.parts.push_back({"", compile(node["items"], id, depth + 1, owner)});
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
        rule.parts.push_back({std::string(name), compile(property, id, depth + 1, owner),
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
