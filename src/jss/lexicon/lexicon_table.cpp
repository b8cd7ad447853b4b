// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/lexicon_table.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/words.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/payload/dag_cbor_encode.hpp"
#include "model/extra_columns.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_lexicon_columns = 1000;  // SQLite allows 2,000
// Each costs a database an index, and objects that refer to each other have very many paths.
constexpr std::size_t k_max_nested_references = 64;
constexpr std::size_t k_max_reference_depth = 4;
constexpr std::size_t k_max_searched_properties = 100'000;
constexpr std::string_view k_creation_field = "createdAt";
// The columns of every table, and names to which SQL or the exports give a meaning.
constexpr std::array<std::string_view, 10> k_reserved_columns{
    "uri",  "did",        "seq",       "witnessed_at", "kind",
    "line", "collection", "partition", "record",       "day"};

void end_in(FieldColumn& column, std::string_view suffix) {
  column.name += ("_" + column.name).ends_with(suffix) ? "" : suffix;
}

// Nullopt unless the type is a string, an integer or a boolean.
std::optional<FieldColumn> scalar_column(std::string_view key, std::string_view type,
                                         std::string_view form) {
  using enum FieldColumn::Type;
  FieldColumn column{snake_case(key),
                     type == "integer" ? integer : boolean,
                     {FieldColumn::Path{std::string(key)}}};
  if (type == "string") {
    column.type = form == "datetime" ? time : text;
    end_in(column, form == "did" ? "_did" : form == "at-uri" ? "_uri" : "");
    column.name += column.name.ends_with("_json") ? "_text" : "";
  } else if (type != "integer" && type != "boolean") {
    return std::nullopt;
  }
  return column;
}

FieldColumn property_column(std::string_view key, const NoteValue& property) {
  using enum FieldColumn::Type;
  const std::string type = property["type"].text();
  if (auto scalar = scalar_column(key, type, property["format"].text())) {
    return *std::move(scalar);
  }
  FieldColumn column{snake_case(key), json, {FieldColumn::Path{std::string(key)}}};
  if (type == "array" && property["items"]["type"].text() == "string") {
    column.type = text_list;
  } else if (type == "ref" && property["ref"].text().starts_with(k_strong_reference)) {
    column.type = text;
    column.paths.front().emplace_back("uri");
    end_in(column, "_uri");
  } else {
    column.name += "_json";
  }
  return column;
}

std::optional<FieldColumn> referenced_column(std::string_view key, const Rule& target) {
  return scalar_column(key,
                       target.kind == Rule::Kind::string    ? "string"
                       : target.kind == Rule::Kind::integer ? "integer"
                       : target.kind == Rule::Kind::boolean ? "boolean"
                                                            : "",
                       target.format != nullptr ? target.format->name : "");
}

void choose_free_name(const TableSpec& table, FieldColumn& column) {
  while (std::ranges::count(k_reserved_columns, column.name) != 0 ||
         std::ranges::count(table.columns, column.name, &FieldColumn::name) != 0 ||
         std::ranges::count(table.on_request, column.name, &FieldColumn::name) != 0) {
    column.name.insert(0, "record_");
  }
}

std::string encoded_default(const Rule& rule) {
  const std::string value = rule.default_value.value_or("");
  const std::string json = rule.kind == Rule::Kind::string    ? Json(value).text()
                           : rule.kind == Rule::Kind::integer ? value
                                                              : Json(value == "1").text();
  base::Bytes cbor;
  return encode_dag_cbor(json, cbor) == nullptr ? std::string(base::as_text(cbor)) : "";
}

// `column` has the URI of a strong reference.
FieldColumn cid_of_reference(FieldColumn column) {
  column.name.replace(column.name.size() - std::string_view("uri").size(), column.name.npos, "cid");
  for (FieldColumn::Path& path : column.paths) {
    path.back() = "cid";
  }
  column.is_reference = false;
  return column;
}

bool has_reference_format(const Rule& rule) {
  return rule.kind == Rule::Kind::string && rule.format != nullptr &&
         base::lists_word("at-identifier at-uri did", rule.format->name);
}

// Finds the references in the objects of a record. Arrays and unions have no single value.
class NestedReferences {
 public:
  explicit NestedReferences(const Rules& rules) : rules_(rules) {}

  void search(std::size_t object) {
    open_.push_back(object);
    for (const Rule::Part& part : rules_.rule(object).parts) {
      if (++searched_ > k_max_searched_properties || found.size() == k_max_nested_references) {
        break;
      }
      if (part.name != k_each_element && !(path_.empty() && part.name == k_creation_field)) {
        path_.push_back(part.name);
        visit(part);
        path_.pop_back();
      }
    }
    open_.pop_back();
  }

  struct Found {
    FieldColumn column;
    bool is_strong = false;
  };
  std::vector<Found> found;

 private:
  void visit(const Rule::Part& part) {
    const Rule& rule = rules_.rule(part.rule);
    if (!part.is_strong_reference && !has_reference_format(rule)) {
      if (rule.kind == Rule::Kind::object && path_.size() < k_max_reference_depth &&
          !std::ranges::contains(open_, part.rule)) {
        search(part.rule);
      }
    } else if (path_.size() > 1) {  // a property of the record has its column already
      FieldColumn column = *scalar_column(base::join(path_, "_"), "string",
                                          part.is_strong_reference ? "at-uri" : rule.format->name);
      column.paths = {path_};
      if (part.is_strong_reference) {
        column.paths.front().emplace_back("uri");
      }
      column.is_reference = true;
      found.push_back({std::move(column), part.is_strong_reference});
    }
  }

  const Rules& rules_;
  FieldColumn::Path path_;
  std::vector<std::size_t> open_;  // the objects along that path
  std::size_t searched_ = 0;
};

// Adds the columns that belong to `column` to `added`.
void complete_column(const TableSpec& table, FieldColumn& column, std::vector<FieldColumn>& added) {
  using enum FieldColumn::Type;
  if (column.paths.empty() || column.paths.front().empty()) {
    return;
  }
  const FieldColumn::Path& path = column.paths.front();
  if (path.size() > 1 && column.type == text && column.name.ends_with("uri")) {
    column.is_reference = true;
    added.push_back(cid_of_reference(column));
    return;
  }
  if (table.is_builtin) {
    return;
  }
  const Rule::Part* const part = table.rules->property(table.collection, path.front());
  if (part == nullptr) {
    return;
  }
  const Rule& rule = table.rules->rule(part->rule);
  column.is_reference = column.type == text && has_reference_format(rule);
  if (part->takes_default && column.type != json) {
    column.default_cbor = encoded_default(rule);
  }
  if (rule.kind == Rule::Kind::blob) {
    // The oldest records name a blob by `cid`.
    added.push_back(
        {snake_case(path.front()) + "_cid",
         blob,
         {FieldColumn::Path{path.front(), "ref"}, FieldColumn::Path{path.front(), "cid"}}});
  }
}

// The column created_at takes only a text.
void offer_other_creation_time(TableSpec& table, const JsonMembers& properties) {
  const Rule::Part* const part = table.rules->property(table.collection, k_creation_field);
  const auto property =
      std::ranges::find(properties, k_creation_field, &JsonMembers::value_type::first);
  if (part == nullptr || property == properties.end()) {
    return;
  }
  const Rule& rule = table.rules->rule(part->rule);
  if (rule.kind == Rule::Kind::string || rule.kind == Rule::Kind::anything) {
    return;
  }
  FieldColumn column = referenced_column(k_creation_field, rule)
                           .value_or(property_column(k_creation_field, property->second));
  choose_free_name(table, column);
  table.on_request.push_back(std::move(column));
}

}  // namespace

const FieldColumn* other_creation_time(const TableSpec& table) {
  const auto found = std::ranges::find_if(table.on_request, [](const FieldColumn& column) {
    return !column.paths.empty() && !column.paths.front().empty() &&
           column.paths.front().front() == k_creation_field;
  });
  return found != table.on_request.end() ? &*found : nullptr;
}

void add_app_columns(TableSpec& table) {
  std::vector<FieldColumn> added{{"rkey", FieldColumn::Type::rkey, {}}};
  for (auto* const columns : {&table.columns, &table.on_request}) {
    for (FieldColumn& column : *columns) {
      complete_column(table, column, added);
    }
  }
  for (FieldColumn& column : added) {
    choose_free_name(table, column);
    table.on_request.push_back(std::move(column));
  }
}

void add_nested_references(TableSpec& table, bool as_default, bool with_cids) {
  const Rules::Definition* const record = table.rules->find(table.collection);
  if (record == nullptr || table.rules->rule(record->rule).kind != Rule::Kind::object) {
    return;
  }
  NestedReferences references(*table.rules);
  references.search(record->rule);
  const auto add = [&](FieldColumn column, std::vector<FieldColumn>& columns) {
    choose_free_name(table, column);
    columns.push_back(std::move(column));
  };
  for (const auto& [column, is_strong] : references.found) {
    add(column, as_default ? table.columns : table.on_request);
    if (is_strong && with_cids) {
      add(cid_of_reference(column), table.on_request);
    }
  }
}

std::string snake_case(std::string_view name) {
  std::string out;
  bool after_lower = false;
  for (const char c : name) {
    const bool upper = c >= 'A' && c <= 'Z';
    const bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    out += upper && after_lower ? "_" : "";
    out += upper ? static_cast<char>(c - 'A' + 'a') : plain ? c : '_';
    after_lower = plain;
  }
  return out;
}

void add_validation(TableSpec& table, std::shared_ptr<const Rules> rules, bool hides_invalid) {
  add_on_request(table, {"invalid", FieldColumn::Type::violation, {}});
  table.rules = std::move(rules);
  table.hides_invalid = hides_invalid;
}

Result<TableSpec> lexicon_table(std::string name, const LexiconDocument& document,
                                const std::shared_ptr<const Rules>& rules, bool is_app) {
  NoteJson reader;
  const auto root = reader.parse(document.json);
  const auto properties =
      root ? members_of((*root)["defs"]["main"]["record"]["properties"]) : std::nullopt;
  if (!properties) {
    return bad_lexicon(document.id + ": defs.main.record.properties must be an object",
                       document.path);
  }
  if (properties->size() > k_max_lexicon_columns) {
    return bad_lexicon(base::format("{} has {} properties, and the limit is {}", document.id,
                                    properties->size(), k_max_lexicon_columns),
                       document.path);
  }
  TableSpec table = plain_table(std::move(name), document.id);
  std::vector<std::pair<std::size_t, FieldColumn>> plain;  // with the index of the JSON column
  for (const auto& [key, property] : *properties) {
    if (key == k_creation_field || key == k_each_element) {
      continue;
    }
    FieldColumn column = property_column(key, property);
    if (property["type"].text() == "ref" && column.type == FieldColumn::Type::json) {
      if (auto one = referenced_column(key, rules->target(document.id, property["ref"].text()))) {
        plain.emplace_back(table.columns.size(), *std::move(one));
      }
    }
    choose_free_name(table, column);
    table.columns.push_back(std::move(column));
  }
  add_common_columns(table);
  add_validation(table, rules, is_app);
  for (auto& [at, column] : plain) {
    // Those names are part of the stored identity of an export.
    column.name.insert(
        0, base::lists_word(model::k_first_extra_columns, column.name) ? "record_" : "");
    choose_free_name(table, column);
    if (is_app) {
      std::swap(column, table.columns[at]);
    }
    table.on_request.push_back(std::move(column));
  }
  offer_other_creation_time(table, *properties);
  return table;
}

}  // namespace varve::jss
