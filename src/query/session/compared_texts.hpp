// SPDX-License-Identifier: MIT OR Apache-2.0
// The text constants that a statement compares a column with, as far as its tokens show. They serve
// only warnings, so a doubtful form gives none.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "query/sql_text.hpp"

namespace varve::query {

// The text constant at that place, also in the form that bind_parameters() gives it for DuckDB.
// Moves `at` past it.
std::optional<std::string> take_text_constant(const SqlTokens& tokens, std::size_t& at);

struct ComparedTexts {
  std::vector<std::string> texts;
  bool is_pattern = false;
};

// For the name at `column`: `column = 'a'`, `column not like 'a%'`, `column in ('a', 'b')`,
// `'a' = column`, `'a' in (column)` and so on.
ComparedTexts compared_texts(const SqlTokens& tokens, std::size_t column);

// The names that the statement gives to values of its own.
std::set<std::string> aliases_in(const SqlTokens& tokens);

// The new names that the statement gives to columns or to the elements of lists, with the old ones.
std::map<std::string, std::string> renamed_columns(const SqlTokens& tokens);

// The columns that a statement makes of constants, as with `values` or `unnest`.
class ConstantColumns {
 public:
  explicit ConstantColumns(const SqlTokens& tokens);
  bool has(const std::string& name) const { return texts_.contains(name); }
  // A table's name stands for its first column.
  std::vector<std::string> texts_of(const std::string& name) const;

 private:
  void add(const std::string& name, const std::vector<std::string>& texts);
  // Adds the columns of a table whose definition has the tokens from `first` to before `end`.
  void add_table(const SqlTokens& tokens, std::size_t first, std::size_t end,
                 const std::vector<std::vector<std::string>>& columns);

  std::map<std::string, std::vector<std::string>> texts_;
};

// The texts that the name at `column` must equal, or that a list of this name must contain. Unlike
// compared_texts(), it also finds those in lists, subqueries and joins of constants.
std::vector<std::string> texts_matched_with(const SqlTokens& tokens, std::size_t column,
                                            const ConstantColumns& constants);

}  // namespace varve::query
