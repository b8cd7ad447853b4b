// SPDX-License-Identifier: MIT OR Apache-2.0
// Derives a table from the lexicon of a record type: one column per property.
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/json_parsed.hpp"
#include "base/json_path.hpp"
#include "io/text_file.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/table_spec.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_lexicon_columns = 1000;  // SQLite allows 2,000
constexpr std::size_t k_max_lexicon_tables = 1000;
constexpr std::size_t k_max_lexicon_bytes = std::size_t{16} << 20;
constexpr unsigned k_max_lexicon_depth = 16;
// The columns of every table, and names to which SQL or the exports give a meaning.
constexpr std::array<std::string_view, 10> k_reserved_columns{
    "uri",  "did",        "seq",       "witnessed_at", "kind",
    "line", "collection", "partition", "record",       "day"};
constexpr std::array<std::string_view, 6> k_reserved_tables{"log",      "state",    "units",
                                                            "segments", "findings", "records"};

using LexiconNode = simdjson::simdjson_result<simdjson::dom::element>;

std::string_view lexicon_text(LexiconNode node) {
  std::string_view text;
  return node.get(text) == simdjson::SUCCESS ? text : "";
}

// "displayName" becomes "display_name", and anything but letters and digits an underscore.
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

FieldColumn property_column(std::string_view key, LexiconNode property) {
  using enum FieldColumn::Type;
  FieldColumn column{snake_case(key), json, {FieldColumn::Path{std::string(key)}}};
  const std::string_view type = lexicon_text(property["type"]);
  const std::string_view form = lexicon_text(property["format"]);
  const auto end_in = [&](std::string_view suffix) {
    column.name += ("_" + column.name).ends_with(suffix) ? "" : suffix;
  };
  if (type == "string") {
    column.type = form == "datetime" ? time : text;
    end_in(form == "did" ? "_did" : form == "at-uri" ? "_uri" : "");
    column.name += column.name.ends_with("_json") ? "_text" : "";
  } else if (type == "integer" || type == "boolean") {
    column.type = type == "integer" ? integer : boolean;
  } else if (type == "array" && lexicon_text(property["items"]["type"]) == "string") {
    column.type = text_list;
  } else if (type == "ref" &&
             lexicon_text(property["ref"]).starts_with("com.atproto.repo.strongRef")) {
    column.type = text;
    column.paths.front().emplace_back("uri");
    end_in("_uri");
  } else {
    column.name += "_json";
  }
  return column;
}

std::unexpected<Error> bad_lexicon(std::string why) {
  return fail(ErrorCode::invalid_argument, "lexicon", std::move(why));
}

// Adds nothing for a document that defines no record, such as one of shared definitions.
Result<void> add_lexicon_table(LexiconNode document, std::vector<TableSpec>& tables) {
  const std::string_view id = lexicon_text(document["id"]);
  if (!is_nsid(id)) {
    return bad_lexicon("not a lexicon: \"id\" is missing or not an NSID");
  }
  auto main = document["defs"]["main"];
  simdjson::dom::object properties;
  if (lexicon_text(main["type"]) != "record") {
    return {};
  }
  if (main["record"]["properties"].get(properties) != simdjson::SUCCESS ||
      properties.size() > k_max_lexicon_columns || tables.size() > k_max_lexicon_tables) {
    return bad_lexicon(std::string(id) +
                       ": defs.main.record.properties must be an object; the limits are 1,000 "
                       "properties and 1,000 lexicons");
  }
  const auto is_taken = [&](const std::string& name) {
    return name.ends_with("_log") || std::ranges::count(k_reserved_tables, name) != 0 ||
           std::ranges::count(tables, name, &TableSpec::name) != 0;
  };
  std::string name = snake_case(id.substr(id.rfind('.') + 1));
  name = is_taken(name) ? snake_case(id) : name;
  while (is_taken(name)) {
    name += '_';
  }
  TableSpec table = plain_table(std::move(name), std::string(id));
  for (const auto [key, property] : properties) {
    if (key == "createdAt" || key == k_each_element) {
      continue;
    }
    FieldColumn column = property_column(key, simdjson::dom::element(property));
    while (std::ranges::count(k_reserved_columns, column.name) != 0 ||
           std::ranges::count(table.columns, column.name, &FieldColumn::name) != 0) {
      column.name.insert(0, "record_");
    }
    table.columns.push_back(std::move(column));
  }
  add_common_columns(table);
  tables.push_back(std::move(table));
  return {};
}

Result<void> add_lexicon_text(std::string_view json, std::vector<TableSpec>& tables) {
  simdjson::dom::parser parser;
  const simdjson::padded_string padded = base::padded_json(json);
  simdjson::dom::element root;
  if (const auto error = base::parsed(parser.parse(padded).get(root)); error != simdjson::SUCCESS) {
    return bad_lexicon("not JSON: " + base::place_of_syntax_error(json) + ": " +
                       simdjson::error_message(error));
  }
  if (simdjson::dom::array documents; root.get(documents) == simdjson::SUCCESS) {
    for (const simdjson::dom::element document : documents) {
      VARVE_TRY(add_lexicon_table(simdjson::dom::element(document), tables));
    }
  } else {
    VARVE_TRY(add_lexicon_table(simdjson::dom::element(root), tables));
  }
  return {};
}

// `depth` counts directories, so that a loop of links ends.
Result<void> add_lexicon_path(io::FileSystem& files, const std::string& path, unsigned depth,
                              std::vector<TableSpec>& tables) {
  const auto identity = files.identity_of(path);
  if (identity && identity->type == io::FileType::directory) {
    if (depth == k_max_lexicon_depth) {
      return fail(ErrorCode::invalid_argument, "lexicon", "directories are nested too deeply",
                  path);
    }
    VARVE_ASSIGN(const auto directory, files.open_directory(path));
    VARVE_ASSIGN(auto entries, directory->list());
    std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
    for (const io::DirectoryEntry& entry : entries) {
      if (!entry.name.starts_with('.')) {
        VARVE_TRY(add_lexicon_path(files, path + "/" + entry.name, depth + 1, tables));
      }
    }
    return {};
  }
  if (depth != 0 && !path.ends_with(".json")) {
    return {};
  }
  VARVE_ASSIGN(const std::string text, io::read_text_file(files, path, k_max_lexicon_bytes));
  auto added = add_lexicon_text(text, tables);
  if (!added) {
    added.error().path = path;
  }
  return added;
}

}  // namespace

Result<void> add_lexicon_tables(io::FileSystem& files, const std::string& path,
                                std::vector<TableSpec>& tables) {
  const std::size_t before = tables.size();
  VARVE_TRY(add_lexicon_path(files, path, 0, tables));
  if (tables.size() == before) {
    return fail(ErrorCode::invalid_argument, "lexicon",
                "the lexicon defines no record: defs.main.type must be \"record\"", path);
  }
  return {};
}

}  // namespace varve::jss
