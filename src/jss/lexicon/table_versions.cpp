// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/table_versions.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/lexicon/lexicon_table.hpp"
#include "jss/lexicon/validator.hpp"
#include "model/nested_origin.hpp"

namespace varve::jss {

namespace {

std::string version_text(const Rules& rules, const std::string& type) {
  std::set<std::string> ids;
  for (const std::string& definition : rules.closure(type)) {
    ids.insert(definition.substr(0, definition.find('#')));
  }
  std::vector<std::string_view> documents;
  for (const std::string& id : ids) {
    if (const LexiconDocument* const document = rules.document(id)) {
      documents.emplace_back(document->json);
    }
  }
  return base::format("[{}]", base::join(documents, ","));
}

std::string_view stored_type_name(FieldColumn::Type type) {
  switch (type) {
    case FieldColumn::Type::integer:
      return "integer";
    case FieldColumn::Type::boolean:
      return "boolean";
    case FieldColumn::Type::time:
      return "time";
    case FieldColumn::Type::text_list:
      return "list";
    case FieldColumn::Type::json:
      return "json";
    default:
      return "text";
  }
}

std::string_view take_first_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

// A column without paths, which has only nulls, if the text has no such field.
FieldColumn earlier_column(const std::string& collection, std::string_view value) {
  const std::string_view type = take_first_word(value);
  const std::string_view field = take_first_word(value);
  const RuleVersions versions = parse_versions(collection, value);
  if (versions.empty()) {
    return {};
  }
  auto earlier = lexicon_table("", *versions.front()->document(collection), versions.front(), true);
  if (!earlier) {
    return {};
  }
  add_app_columns(*earlier);
  add_nested_references(*earlier, true, true);
  for (auto* const columns : {&earlier->columns, &earlier->on_request}) {
    for (FieldColumn& column : *columns) {
      const bool is_property = !column.paths.empty() && !column.paths.front().empty();
      if (column.name == field && stored_type_name(column.type) == type &&
          (is_property || column.type == FieldColumn::Type::rkey)) {
        column.checked_by = is_property ? versions : RuleVersions();
        return std::move(column);
      }
    }
  }
  return {};
}

std::string digest_of_versions(const TableSpec& table,
                               std::string (*digest_of)(const Rules&, const std::string&)) {
  const std::string own = digest_of(*table.rules, table.collection);
  std::set<std::string> others;
  for (const auto& rules : table.also_valid) {
    others.insert(digest_of(*rules, table.collection));
  }
  others.erase(own);
  // Release 0.7 stored null in place of a default, under the digest of the rules alone.
  for (const auto* const columns : {&table.columns, &table.on_request}) {
    for (const FieldColumn& column : *columns) {
      if (!column.default_cbor.empty() && column.checked_by.empty()) {
        others.insert("defaults");
      }
    }
  }
  const std::string rest = base::join(others, " ");
  return others.empty() ? own : base::format("{}{:016x}", own, base::xxh3_64(base::as_bytes(rest)));
}

bool is_nested_reference(const TableSpec& table, const FieldColumn& column) {
  const auto* const record = table.rules ? table.rules->find(table.collection) : nullptr;
  if (record == nullptr || !column.is_reference || column.paths.empty() ||
      column.paths.front().size() < 2) {
    return false;
  }
  const auto* const property = table.rules->rule(record->rule).find_part(column.paths.front()[0]);
  return property != nullptr && !property->is_strong_reference;
}

}  // namespace

std::string versions_text(const TableSpec& table) {
  if (!table.rules) {
    return {};
  }
  std::vector<std::string> versions{version_text(*table.rules, table.collection)};
  for (const auto& rules : table.also_valid) {
    std::string text = version_text(*rules, table.collection);
    if (std::ranges::count(versions, text) == 0) {
      versions.push_back(std::move(text));
    }
  }
  return base::format("[{}]", base::join(versions, ","));
}

RuleVersions parse_versions(std::string_view type, std::string_view text) {
  NoteJson reader;
  const auto root = reader.parse(base::format(R"({{"versions":{}}})", text));
  if (!root) {
    return {};
  }
  RuleVersions versions;
  for (const NoteValue& version : (*root)["versions"].items()) {
    LexiconDocuments documents;
    if (!parse_lexicons(json_of(version), "", documents)) {
      return {};
    }
    versions.push_back(std::make_shared<const Rules>(documents));
    const LexiconDocument* const own = versions.back()->document(type);
    if (own == nullptr || !own->defines_record) {
      return {};
    }
  }
  return versions;
}

model::TableDefinition table_definition(const TableSpec& table) {
  constexpr std::size_t k_key_fields = 4;  // uri, did, seq and witnessed_at
  model::TableDefinition definition{versions_text(table), table.is_retired};
  definition.fields.assign(k_key_fields, {"key"});
  for (const auto* const columns : {&table.columns, &table.on_request}) {
    for (const FieldColumn& column : *columns) {
      const std::string path =
          column.paths.empty() ? "" : base::format("/{}", base::join(column.paths.front(), "/"));
      const char* const mark = is_nested_reference(table, column) ? model::k_nested_origin : "";
      definition.fields.push_back(
          {base::format("{}{:016x}", mark, base::xxh3_64(base::as_bytes(path))),
           column.is_reference});
    }
  }
  return definition;
}

std::string table_digest(const TableSpec& table) { return digest_of_versions(table, rules_digest); }

std::string table_effects(const TableSpec& table) {
  return digest_of_versions(table, rules_effects);
}

void add_retired_column(TableSpec& table, std::string name, std::string_view value) {
  table.on_request.push_back(earlier_column(table.collection, value));
  table.on_request.back().name = std::move(name);
}

}  // namespace varve::jss
