// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/catalog.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/words.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/lexicon/lexicon_table.hpp"
#include "jss/lexicon/other_versions.hpp"
#include "jss/lexicon/table_versions.hpp"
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
constexpr std::size_t k_max_named_files = 10;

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
  std::shared_ptr<const LexiconInput> files;
  std::vector<std::string> fixed_names;
  std::vector<std::string> retired_types;
  bool is_app = false;

  bool equals(const CatalogInput& other) const {
    return (files == other.files || *files == *other.files) && fixed_names == other.fixed_names &&
           retired_types == other.retired_types && is_app == other.is_app;
  }
};

class CatalogBuilder {
 public:
  Result<TableCatalog> from_files(const CatalogInput& input) {
    catalog_.is_app = has_app_columns_ = input.is_app;
    std::size_t checked = 0;
    for (const LexiconPath& given : input.files->current) {
      VARVE_TRY(parse_lexicon_path(given, documents_));
      // An application may keep the definitions that it refers to in a directory of their own.
      if (catalog_.is_app && &given != &input.files->current.back()) {
        continue;
      }
      if (std::ranges::none_of(std::span(documents_).subspan(checked),
                               &LexiconDocument::defines_record)) {
        return bad_lexicon(documents_.size() == checked && given.files.empty()
                               ? "this directory has no lexicon"
                               : "the lexicon defines no record: defs.main.type must be \"record\"",
                           given.path);
      }
      checked = documents_.size();
    }
    VARVE_TRY(read_fixed_names(input.fixed_names));
    warn_of_second_files();
    VARVE_ASSIGN(other_versions_, read_other_versions(input.files->also_valid, documents_));
    list_current_types();
    warn_of_unread_parts(*input.files);
    for (const auto& [type, versions] : other_versions_) {
      list_earlier_type(type, versions, false);
    }
    for (const std::string_view value : input.retired_types) {
      const std::string_view type = value.substr(0, value.find(' '));
      list_earlier_type(type, parse_versions(type, value.substr(type.size())), true);
    }
    VARVE_TRY(add_fixed_tables());
    // Bluesky's types must not take an application's short names.
    for (const bool is_first_pass : {true, false}) {
      for (const RecordType& type : types_) {
        const bool is_definition = catalog_.is_app && model::is_bluesky_type(type.document->id);
        if (is_definition != is_first_pass && !type.has_fixed_name) {
          const bool warns = !is_definition && type.versions.front() == catalog_.rules;
          VARVE_TRY(add_table(choose_name(type.document->id, warns), type));
        }
      }
    }
    return std::move(catalog_);
  }

  // Nullopt if the note is not usable.
  std::optional<TableCatalog> from_note(std::string_view text) {
    NoteJson reader;
    const auto note = reader.parse(text, k_lexicon_note_schema);
    if (!note || !parse_lexicons(json_of((*note)["lexicons"]), "", documents_)) {
      return std::nullopt;
    }
    has_app_columns_ = (*note)["app"].as<bool>() == true;
    for (const NoteValue& table : (*note)["tables"].items()) {
      fixed_.push_back({table["name"].text(), table["type"].text(),
                        table["builtin"].as<bool>().value_or(false)});
      const std::string& type = fixed_.back().type;
      list_earlier_type(type, parse_versions(type, json_of(table["versions"])), false);
    }
    list_current_types();
    if (fixed_.empty() || !add_fixed_tables()) {
      return std::nullopt;
    }
    return std::move(catalog_);
  }

 private:
  struct RecordType {
    const LexiconDocument* document = nullptr;
    RuleVersions versions;  // the first is that of the document
    bool is_retired = false;
    bool has_fixed_name = false;
  };

  RuleVersions other_versions_of(std::string_view type) const {
    const auto found = other_versions_.find(type);
    return found != other_versions_.end() ? found->second : RuleVersions();
  }

  void list_current_types() {
    if (!documents_.empty()) {
      catalog_.rules = std::make_shared<const Rules>(documents_);
    }
    for (const LexiconDocument& document : documents_) {
      // Without --app, a second file of a type has a table too.
      if (document.defines_record && (listed_.insert(document.id).second || !catalog_.is_app)) {
        RuleVersions versions = other_versions_of(document.id);
        versions.insert(versions.begin(), catalog_.rules);
        types_.push_back({&document, std::move(versions)});
      }
    }
  }

  void list_earlier_type(std::string_view type, const RuleVersions& versions, bool is_retired) {
    if (!versions.empty() && listed_.emplace(type).second) {
      types_.push_back({versions.front()->document(type), versions, is_retired});
    }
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
                base::format("--table {}={}: the name is reserved or used twice, or has more than "
                             "lower-case letters, digits and underscores",
                             one.name, one.type));
  }

  void warn_of_second_files() {
    std::map<std::string_view, const LexiconDocument*> firsts;
    for (const LexiconDocument& document : documents_) {
      const LexiconDocument& first = *firsts.emplace(document.id, &document).first->second;
      if (first.json != document.json) {
        catalog_.warnings.push_back(base::format(
            "{} and {} define {} differently, and the former counts; remove one of them{}",
            first.path, document.path, document.id,
            catalog_.is_app ? ", or name the earlier version with --also-valid" : ""));
      }
    }
  }

  // The other versions repeat the current lexicons, and may have been named together with them.
  void warn_of_unread_parts(const LexiconInput& files) {
    std::set<std::string> warnings;
    for (const auto* const paths : {&files.current, &files.also_valid}) {
      for (const LexiconPath& given : *paths) {
        const std::size_t named = std::min(given.skipped.size(), k_max_named_files);
        if (named != 0) {
          warnings.insert(base::format("skipped what is not a lexicon: {}{}",
                                       base::join(std::span(given.skipped).first(named), ", "),
                                       named < given.skipped.size() ? " and more" : ""));
        }
      }
    }
    std::set<const Rules*> all{catalog_.rules.get()};
    for (const auto& [type, versions] : other_versions_) {
      for (const auto& rules : versions) {
        all.insert(rules.get());
      }
    }
    all.erase(nullptr);
    for (const Rules* const rules : all) {
      warnings.insert(rules->warnings().begin(), rules->warnings().end());
    }
    catalog_.warnings.insert(catalog_.warnings.end(), warnings.begin(), warnings.end());
  }

  Result<void> add_fixed_tables() {
    for (const TableSpec& builtin : builtin_tables()) {
      const bool is_displaced = std::ranges::any_of(fixed_, [&](const NamedType& one) {
        return one.name == builtin.name && one.type != builtin.collection;
      });
      add_builtin(is_displaced ? snake_case(builtin.collection) : builtin.name, builtin);
    }
    for (const NamedType& one : fixed_) {
      const TableSpec* const builtin = one.is_builtin ? builtin_of(one.type) : nullptr;
      const auto type = std::ranges::find_if(
          types_, [&](const RecordType& it) { return it.document->id == one.type; });
      const TableSpec* const holder = catalog_.find(one.name);
      if (holder != nullptr && holder->collection == one.type) {
        continue;
      }
      if (holder != nullptr || !is_usable_table_name(one.name)) {
        return unusable_name(one);
      }
      if (builtin != nullptr) {
        add_builtin(one.name, *builtin);
      } else if (type != types_.end()) {
        type->has_fixed_name = true;
        VARVE_TRY(add_table(one.name, *type));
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
      table.also_valid = other_versions_of(table.collection);
    }
    if (has_app_columns_) {
      add_app_columns(table);
    }
  }

  Result<void> add_table(std::string name, const RecordType& type) {
    const LexiconDocument& document = *type.document;
    if (catalog_.tables.size() > k_max_lexicon_tables) {
      return bad_lexicon(document.id + " exceeds the limit of 1,000 record types", document.path);
    }
    VARVE_ASSIGN(TableSpec table,
                 lexicon_table(std::move(name), document, type.versions.front(), catalog_.is_app));
    table.also_valid.assign(type.versions.begin() + 1, type.versions.end());
    table.is_retired = type.is_retired;
    if (has_app_columns_) {
      add_app_columns(table);
    }
    add_nested_references(table, catalog_.is_app, has_app_columns_);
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
      catalog_.clashes.push_back({{brief, rival->collection}, {name, type}});
    }
    return name;
  }

  TableCatalog catalog_;
  LexiconDocuments& documents_ = catalog_.documents;
  std::vector<NamedType> fixed_;
  VersionsByType other_versions_;
  std::vector<RecordType> types_;
  std::set<std::string, std::less<>> listed_;  // the NSIDs of those
  bool has_app_columns_ = false;
};

// The built-in tables are the only ones of an archive without a usable note.
std::shared_ptr<const TableCatalog> stored_catalog(const std::string& archive) {
  const auto place = open_place(io::posix_file_system(), archive);
  if (!place || !place->is_archive() || !place->directory->identity_of(k_lexicon_note_name)) {
    return std::make_shared<const TableCatalog>(TableCatalog{builtin_tables()});
  }
  const auto text = read_note_file(*place->directory, k_lexicon_note_name, k_max_lexicon_bytes);
  thread_local std::pair<std::string, std::shared_ptr<const TableCatalog>> last;
  if (text && last.second && last.first == *text) {
    return last.second;
  }
  if (auto built = text ? CatalogBuilder().from_note(*text) : std::nullopt) {
    last = {*text, std::make_shared<const TableCatalog>(*std::move(built))};
    return last.second;
  }
  return std::make_shared<const TableCatalog>(TableCatalog{
      builtin_tables(),
      {base::format("{}/{} {}, so the application's tables are missing; `varve feed` writes "
                    "it again at its next start, or pass --lexicon",
                    place->directory->path(), k_lexicon_note_name,
                    text ? "is damaged or of a later release" : "cannot be read")}});
}

}  // namespace

Result<std::shared_ptr<const TableCatalog>> TableCatalog::read(const TableOptions& options) {
  const auto archive = options.find(model::k_stored_tables_option);
  if (archive != options.end() && !options.contains("lexicon")) {
    return stored_catalog(archive->second);
  }
  VARVE_ASSIGN(auto files, read_lexicon_input(options));
  CatalogInput input{std::move(files), model::option_values(options, model::k_fixed_names_option),
                     model::option_values(options, model::k_retired_types_option),
                     options.contains(model::k_app_option)};
  // A command asks several times for each of its tables, and compiling costs more than reading.
  thread_local std::pair<CatalogInput, std::shared_ptr<const TableCatalog>> last;
  if (!last.second || !last.first.equals(input)) {
    VARVE_ASSIGN(TableCatalog built, CatalogBuilder().from_files(input));
    last = {std::move(input), std::make_shared<const TableCatalog>(std::move(built))};
  }
  return last.second;
}

std::string NameClash::warning(std::string_view options) const {
  return base::format(
      "{} and {} have the same short name; unless they already have names, {} is the table of the "
      "former, and {} that of the latter; to end this warning, pass {}",
      former.type, latter.type, former.name, latter.name, options);
}

std::vector<std::string> TableCatalog::all_warnings() const {
  std::vector<std::string> all = warnings;
  for (const NameClash& clash : clashes) {
    all.push_back(
        clash.warning(base::format("--table {}={}", clash.former.name, clash.former.type)));
  }
  return all;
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
    Json entry = Json::object();
    entry.set("name", one.name).set("type", one.type).set("builtin", one.is_builtin);
    const auto table = std::ranges::find_if(
        tables, [&](const TableSpec& it) { return !it.is_builtin && it.collection == one.type; });
    const bool is_lexicons = !one.is_builtin && table != tables.end();
    if (is_lexicons && (table->rules != rules || !table->also_valid.empty())) {
      entry.set("versions", Json::raw(versions_text(*table)));
    }
    listed.push(std::move(entry));
    if (is_lexicons && table->rules == rules) {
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
             .set("app", is_app)
             .set("tables", std::move(listed))
             .set("lexicons", std::move(lexicons))
             .text() +
         "\n";
}

}  // namespace varve::jss
