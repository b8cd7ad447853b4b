// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/table_entry.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"

namespace varve::database {

namespace {

std::string known_word(const std::string& word) { return word == "-" ? "" : word; }
std::string entry_word(const std::string& text) { return text.empty() ? "-" : text; }

CheckProgress parse_progress(const std::vector<std::string>& words) {
  const auto count = [&](std::size_t at) {
    return base::whole_number<std::int64_t>(words[at]).value_or(0);
  };
  return {words[1], base::whole_number<std::uint64_t>(words[2]).value_or(0), count(3), count(4),
          count(5)};
}

}  // namespace

std::string_view type_name(SqlType type) {
  switch (type) {
    case SqlType::key:
      return "key";
    case SqlType::text:
      return "text";
    case SqlType::integer:
      return "integer";
    case SqlType::boolean:
      return "boolean";
    case SqlType::time:
      return "time";
    case SqlType::list:
      return "list";
    case SqlType::json:
      return "json";
  }
  return {};
}

SqlType ColumnEntry::type() const {
  for (std::uint8_t number = 0; !type_name(SqlType{number}).empty(); ++number) {
    if (type_name(SqlType{number}) == meaning) {
      return SqlType{number};
    }
  }
  return has_role() ? SqlType::text : SqlType::key;
}

TableEntry TableEntry::parse(std::span<const std::string> lines) {
  std::map<std::string, ColumnEntry> columns;
  std::map<std::int64_t, std::pair<std::string, std::string>> renames;
  std::map<std::string, std::string> effects;  // by the digest of the rules
  TableEntry entry;
  for (const std::string& line : lines) {
    if (line.empty()) {
      continue;
    }
    const bool is_column = line.front() != ' ';
    const std::vector<std::string> words = base::split_words(line.substr(is_column ? 0 : 1));
    const auto is = [&](std::string_view kind, std::size_t count) {
      return words.size() == count && words[0] == kind;
    };
    if (is_column && words.size() == 2) {
      columns[words[0]].meaning = words[1];
    } else if (is("unfilled", 2)) {
      columns[words[1]].is_unfilled = true;
    } else if (is("indexed", 2)) {
      columns[words[1]].is_indexed = true;
    } else if (is("field", 5)) {
      ColumnEntry& column = columns[words[1]];
      column.field = known_word(words[2]);
      column.path = known_word(words[3]);
      column.lexicon = known_word(words[4]);
    } else if (is("rules", 2)) {
      entry.rules = words[1];
    } else if (is("effects", 3)) {
      effects[words[1]] = words[2];
    } else if (is("formats", 2)) {
      entry.formats_version = base::whole_number<int>(words[1]).value_or(1);
    } else if (is("checking", 6)) {
      entry.check = parse_progress(words);
    } else if (is("unchecked", 2)) {
      entry.unchecked_until_us = base::whole_number<std::int64_t>(words[1]);
    } else if (is("hides", 2)) {
      entry.hides = true;
    } else if (is("renamed", 4)) {
      renames[base::whole_number<std::int64_t>(words[1]).value_or(0)] = {words[2], words[3]};
    }
  }
  entry.effects = effects[entry.rules];
  for (const auto& [number, names] : renames) {
    // A shell that ignores errors may have run the statements a second time.
    if (columns.contains(names.first) && !columns.contains(names.second)) {
      columns[names.second] = std::move(columns.extract(names.first).mapped());
    }
  }
  for (auto& [name, column] : columns) {
    if (!column.meaning.empty()) {
      column.name = name;
      entry.columns.push_back(std::move(column));
    }
  }
  return entry;
}

std::set<std::string> TableEntry::lines() const {
  std::set<std::string> all;
  for (const ColumnEntry& column : columns) {
    all.insert(column.name + ' ' + column.meaning);
    if (column.is_unfilled) {
      all.insert(" unfilled " + column.name);
    }
    if (column.is_indexed) {
      all.insert(" indexed " + column.name);
    }
    if (!column.field.empty()) {
      all.insert(base::format(" field {} {} {} {}", column.name, column.field,
                              entry_word(column.path), entry_word(column.lexicon)));
    }
  }
  if (!rules.empty()) {
    all.insert(" rules " + rules);
  }
  if (!effects.empty()) {
    all.insert(base::format(" effects {} {}", rules, effects));
  }
  if (formats_version != 1) {
    all.insert(base::format(" formats {}", formats_version));
  }
  if (check) {
    all.insert(base::format(" checking {} {} {} {} {}", check->key, check->through_seq,
                            check->checked, check->hidden, check->shown));
  }
  if (unchecked_until_us) {
    all.insert(base::format(" unchecked {}", *unchecked_until_us));
  }
  if (hides) {
    all.insert(" hides invalid");
  }
  return all;
}

bool TableEntry::has_rules_of(const TableEntry& other) const {
  // Release 0.8 stores no effects, and removes those that it finds.
  return effects.empty() ? rules == other.rules : effects == other.effects;
}

void TableEntry::forget_rules() {
  rules.clear();
  effects.clear();
}

const ColumnEntry* TableEntry::find(std::string_view name) const {
  const auto found = std::ranges::find(columns, name, &ColumnEntry::name);
  return found != columns.end() ? &*found : nullptr;
}

bool StoredTable::has(std::string_view column) const {
  return std::ranges::find(columns, column) != columns.end();
}

std::string sql_name(std::string name) {
  constexpr std::size_t k_max_bytes = 63;
  if (name.size() > k_max_bytes) {
    const std::string hash = base::format("_{:016x}", base::xxh3_64(base::as_bytes(name)));
    name.replace(k_max_bytes - hash.size(), name.npos, hash);
  }
  return name;
}

std::string free_name(const std::string& name, const std::set<std::string>& taken) {
  std::string tried = sql_name(name);
  for (std::size_t number = 2; taken.contains(tried); ++number) {
    tried = sql_name(base::format("{}_{}", name, number));
  }
  return tried;
}

}  // namespace varve::database
