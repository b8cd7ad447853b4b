// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/catalog.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/words.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/lexicon/lexicon_table.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/segment_directory.hpp"
#include "model/bluesky_types.hpp"
#include "model/option_values.hpp"
#include "model/table_names.hpp"
#include "varve/json.hpp"

namespace varve::jss {

namespace {

using TableOptions = model::TypedTables::Options;

constexpr std::string_view k_lexicon_note_schema = "varve.lexicons/1";
constexpr std::size_t k_max_lexicon_tables = 1000;

bool is_reserved_table(std::string_view name) {
  return name.ends_with("_log") ||
         base::lists_word("log state units segments findings records", name);
}

bool is_usable_table_name(std::string_view name) {
  return !name.empty() && snake_case(name) == name && !is_reserved_table(name) &&
         name != "accounts";
}

const TableSpec* builtin_of(std::string_view type) {
  const auto found = std::ranges::find(builtin_tables(), type, &TableSpec::collection);
  return found != builtin_tables().end() ? &*found : nullptr;
}

// All that a catalog of files depends on.
struct CatalogInput {
  std::vector<std::pair<std::string, std::vector<LexiconFile>>> paths = {};
  std::vector<std::string> fixed_names = {};
  bool is_app = false;
  friend bool operator==(const CatalogInput&, const CatalogInput&) = default;
};

class CatalogBuilder {
 public:
  Result<TableCatalog> from_files(const CatalogInput& input) {
    catalog_.is_app = input.is_app;
    std::size_t checked = 0;
    for (const auto& [path, files] : input.paths) {
      for (const LexiconFile& file : files) {
        VARVE_TRY(parse_lexicons(file.text, file.path, documents_));
      }
      // An application may keep the definitions that it refers to in a directory of their own.
      if (catalog_.is_app && &path != &input.paths.back().first) {
        continue;
      }
      if (std::ranges::none_of(std::span(documents_).subspan(checked),
                               &LexiconDocument::defines_record)) {
        return bad_lexicon("the lexicon defines no record: defs.main.type must be \"record\"",
                           path);
      }
      checked = documents_.size();
    }
    VARVE_TRY(read_fixed_names(input.fixed_names));
    warn_of_second_files();
    VARVE_TRY(add_fixed_tables());
    // Bluesky's types must not take an application's short names.
    for (const bool is_first_pass : {true, false}) {
      for (const LexiconDocument& document : documents_) {
        const bool is_definition = catalog_.is_app && model::is_bluesky_type(document.id);
        if (document.defines_record && is_definition != is_first_pass &&
            !fixed_documents_.contains(&document)) {
          VARVE_TRY(add_table(choose_name(document.id, !is_definition), document));
        }
      }
    }
    return std::move(catalog_);
  }

  // The built-in tables are the only ones of an archive without a usable note.
  TableCatalog from_note(const std::string& archive) {
    const auto place = open_place(io::posix_file_system(), archive);
    if (!place || !place->is_archive() || !place->directory->identity_of(k_lexicon_note_name)) {
      return {builtin_tables()};
    }
    const auto text = read_note_file(*place->directory, k_lexicon_note_name, k_max_lexicon_bytes);
    if (text && read_note(*text) && add_fixed_tables()) {
      return std::move(catalog_);
    }
    return {builtin_tables(),
            {fmt::format("{}/{} {}, so the application's tables are missing; `varve feed` writes "
                         "it again at its next start, or pass --lexicon",
                         place->directory->path(), k_lexicon_note_name,
                         text ? "is damaged or of a later release" : "cannot be read")}};
  }

 private:
  bool read_note(std::string_view text) {
    NoteJson reader;
    const auto note = reader.parse(text, k_lexicon_note_schema);
    if (!note || !parse_lexicons(json_of((*note)["lexicons"]), "", documents_)) {
      return false;
    }
    for (const NoteValue& table : (*note)["tables"].items()) {
      fixed_.push_back({table["name"].text(), table["type"].text(),
                        table["builtin"].as<bool>().value_or(false)});
    }
    return !fixed_.empty();
  }

  Result<void> read_fixed_names(const std::vector<std::string>& pairs) {
    for (const std::string& pair : pairs) {
      const std::size_t sign = pair.find('=');
      const std::string type = pair.substr(sign + 1);
      fixed_.push_back({pair.substr(0, sign), type, builtin_of(type) != nullptr});
      if (fixed_.back().name == "authors") {
        return unusable_name(fixed_.back());
      }
    }
    return {};
  }

  static std::unexpected<Error> unusable_name(const NamedType& one) {
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                fmt::format("--table {}={}: the name is reserved or used twice, or has more than "
                            "lower-case letters, digits and underscores",
                            one.name, one.type));
  }

  void warn_of_second_files() {
    std::map<std::string_view, const LexiconDocument*> firsts;
    for (const LexiconDocument& document : documents_) {
      const LexiconDocument& first = *firsts.emplace(document.id, &document).first->second;
      if (first.json != document.json) {
        catalog_.warnings.push_back(fmt::format(
            "{} and {} define {} differently, and the former counts; remove one of them",
            first.path, document.path, document.id));
      }
    }
  }

  Result<void> add_fixed_tables() {
    if (!documents_.empty()) {
      catalog_.rules = std::make_shared<const Rules>(documents_);
    }
    for (const TableSpec& builtin : builtin_tables()) {
      const bool is_displaced = std::ranges::any_of(fixed_, [&](const NamedType& one) {
        return one.name == builtin.name && one.type != builtin.collection;
      });
      add_builtin(is_displaced ? snake_case(builtin.collection) : builtin.name, builtin);
    }
    for (const NamedType& one : fixed_) {
      const TableSpec* const builtin = one.is_builtin ? builtin_of(one.type) : nullptr;
      const auto document = std::ranges::find_if(documents_, [&](const LexiconDocument& it) {
        return it.id == one.type && it.defines_record;
      });
      const TableSpec* const holder = catalog_.find(one.name);
      if (holder != nullptr && holder->collection == one.type) {
        continue;
      }
      if (holder != nullptr || !is_usable_table_name(one.name)) {
        return unusable_name(one);
      }
      if (builtin != nullptr) {
        add_builtin(one.name, *builtin);
      } else if (document != documents_.end()) {
        fixed_documents_.insert(&*document);
        VARVE_TRY(add_table(one.name, *document));
      } else {
        return fail(ErrorCode::invalid_argument, model::k_table_option,
                    "no such record type: " + one.type + "; pass its lexicon");
      }
    }
    return {};
  }

  void add_builtin(std::string name, const TableSpec& builtin) {
    TableSpec& table = catalog_.tables.emplace_back(builtin);
    table.name = std::move(name);
    if (catalog_.is_app && catalog_.rules) {
      add_validation(table, catalog_.rules, true);
    }
  }

  Result<void> add_table(std::string name, const LexiconDocument& document) {
    if (catalog_.tables.size() > k_max_lexicon_tables) {
      return bad_lexicon(document.id + ": the limits are 1,000 properties and 1,000 lexicons",
                         document.path);
    }
    VARVE_ASSIGN(TableSpec table,
                 lexicon_table(std::move(name), document, catalog_.rules, catalog_.is_app));
    catalog_.tables.push_back(std::move(table));
    return {};
  }

  std::string choose_name(const std::string& type, bool warns) {
    const auto is_taken = [&](const std::string& name) {
      return is_reserved_table(name) || catalog_.find(name) != nullptr;
    };
    const std::string brief = snake_case(type.substr(type.rfind('.') + 1));
    std::string name = is_taken(brief) ? snake_case(type) : brief;
    while (is_taken(name)) {
      name += '_';
    }
    // A second file of a type has its own warning.
    const bool is_repeated = std::ranges::any_of(catalog_.tables, [&](const TableSpec& table) {
      return table.collection == type && !table.is_builtin;
    });
    const TableSpec* const rival = catalog_.find(brief);
    if (warns && rival != nullptr && !rival->is_builtin && !is_repeated &&
        std::ranges::count(fixed_, brief, &NamedType::name) == 0) {
      catalog_.warnings.push_back(
          fmt::format("{} and {} have the same short name; unless they already have names, {} is "
                      "the table of the former, and {} that of the latter",
                      rival->collection, type, brief, name));
    }
    return name;
  }

  TableCatalog catalog_;
  LexiconDocuments& documents_ = catalog_.documents;
  std::vector<NamedType> fixed_;
  std::set<const LexiconDocument*> fixed_documents_;
};

}  // namespace

Result<std::shared_ptr<const TableCatalog>> TableCatalog::read(const TableOptions& options) {
  const auto archive = options.find(model::k_stored_tables_option);
  if (archive != options.end() && !options.contains("lexicon")) {
    return std::make_shared<const TableCatalog>(CatalogBuilder().from_note(archive->second));
  }
  CatalogInput input{.fixed_names = model::option_values(options, model::k_fixed_names_option),
                     .is_app = options.contains(model::k_app_option)};
  for (const std::string& path : model::option_values(options, "lexicon")) {
    VARVE_ASSIGN(auto files, read_lexicon_files(io::posix_file_system(), path));
    input.paths.emplace_back(path, std::move(files));
  }
  // A command asks several times for each of its tables, and compiling costs more than reading.
  thread_local std::pair<CatalogInput, std::shared_ptr<const TableCatalog>> last;
  if (!last.second || last.first != input) {
    VARVE_ASSIGN(TableCatalog built, CatalogBuilder().from_files(input));
    last = {std::move(input), std::make_shared<const TableCatalog>(std::move(built))};
  }
  return last.second;
}

const TableSpec* TableCatalog::find(std::string_view name) const {
  const auto found = std::ranges::find(
      tables, name, model::is_collection_name(name) ? &TableSpec::collection : &TableSpec::name);
  return found != tables.end() ? &*found : nullptr;
}

std::vector<std::string> TableCatalog::types_in(std::string_view pattern) const {
  std::vector<std::string> types;
  for (const TableSpec& table : tables) {
    const std::string& type = table.collection;
    const bool matches = pattern == "*"
                             ? !table.is_builtin && !(is_app && model::is_bluesky_type(type))
                             : type.starts_with(pattern.substr(0, pattern.size() - 1));
    if (matches && std::ranges::count(types, type) == 0) {
      types.push_back(type);
    }
  }
  return types;
}

std::string TableCatalog::note_text(std::span<const NamedType> names) const {
  Json listed = Json::array();
  std::set<std::string> needed;
  for (const NamedType& one : names) {
    listed.push(
        Json::object().set("name", one.name).set("type", one.type).set("builtin", one.is_builtin));
    if (rules && !one.is_builtin) {
      for (const std::string& definition : rules->closure(one.type)) {
        needed.insert(definition.substr(0, definition.find('#')));
      }
    }
  }
  Json lexicons = Json::array();
  for (const LexiconDocument& document : documents) {
    if (needed.erase(document.id) != 0) {
      lexicons.push(Json::raw(document.json));
    }
  }
  return Json::object()
             .set("schema", k_lexicon_note_schema)
             .set("tables", std::move(listed))
             .set("lexicons", std::move(lexicons))
             .text() +
         "\n";
}

}  // namespace varve::jss
