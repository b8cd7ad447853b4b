// SPDX-License-Identifier: MIT OR Apache-2.0
// All typed tables that a set of options defines, and their names.
//
// A table is named after the last part of its NSID, or after all of it if that name is taken. A
// name that the user has fixed comes first, even before that of a built-in table. Without the
// option `lexicon`, the tables are those that a feed has stored in the archive.
//
// The current lexicons choose their names first, then the types that only --also-valid defines, and
// then the retired ones.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "jss/lexicon/rules.hpp"
#include "jss/payload/table_spec.hpp"
#include "model/typed_tables.hpp"

namespace varve::jss {

// Next to the segments. A feed writes it at each start.
inline constexpr std::string_view k_lexicon_note_name = "varve-lexicons.json";

struct NamedType {
  std::string name;
  std::string type;
  bool is_builtin = false;  // it has the columns of the built-in table, not those of a lexicon
};

// Two record types whose NSIDs end alike. A fixed name for either one ends the clash.
struct NameClash {
  NamedType former;  // it has the short name
  NamedType latter;

  // `options` end the warning.
  std::string warning(std::string_view options) const;
};

struct TableCatalog {
  std::vector<TableSpec> tables;           // the built-in ones first
  std::vector<std::string> warnings = {};  // except those of the clashes
  std::vector<NameClash> clashes = {};
  LexiconDocuments documents = {};
  std::shared_ptr<const Rules> rules = nullptr;  // null without documents
  bool is_app = false;

  // Thread-safe. It reads the files each time, unless they are pinned. The options are `lexicon`
  // and those of model/table_names.hpp. Errors: invalid_argument if a lexicon is malformed, a path
  // defines no record, or a fixed name is not usable. A damaged note only causes a warning.
  static Result<std::shared_ptr<const TableCatalog>> read(
      const model::TypedTables::Options& options);

  // Including those of the clashes.
  std::vector<std::string> all_warnings() const;
  // By name, or the first of an NSID. Null if there is none.
  const TableSpec* find(std::string_view name) const;
  // The record types that match "org.example.*". For "*", those that the lexicons define, and for
  // an application only its own.
  std::vector<std::string> types_in(std::string_view pattern) const;
  // The text of the note for these tables, with the documents that they need.
  std::string note_text(std::span<const NamedType> names) const;
};

}  // namespace varve::jss
