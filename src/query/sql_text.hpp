// SPDX-License-Identifier: MIT OR Apache-2.0
// What follows from the text of a statement alone, in the dialect of either engine.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace varve::query {

enum class SqlEngine : std::uint8_t { sqlite, duckdb };

struct SqlToken {
  enum class Kind : std::uint8_t { sign, word, quoted_name, text, parameter };
  Kind kind = Kind::sign;
  std::string_view source = {};
  std::string value = {};  // without its outer quotes; a name is in lower case

  bool is_name() const { return kind == Kind::word || kind == Kind::quoted_name; }
  // Whether it is one of these keywords or signs. A sign has one character.
  bool is(std::initializer_list<std::string_view> values) const {
    return kind <= Kind::word && std::ranges::find(values, value) != values.end();
  }
};

// Without space and comments. The statement outlives the object, and need not be valid.
class SqlTokens {
 public:
  SqlTokens(std::string_view statement, SqlEngine engine);
  std::size_t size() const { return tokens_.size(); }
  // Both return an empty sign for any place outside, so that callers can look both ways.
  const SqlToken& operator[](std::size_t at) const { return at < size() ? tokens_[at] : outside_; }
  const SqlToken& before(std::size_t at, std::size_t distance = 1) const {
    return at < distance ? outside_ : (*this)[at - distance];
  }
  bool has_name(std::string_view name) const;
  // The place of the parenthesis that closes the one at `open`, or size().
  std::size_t closing(std::size_t open) const;

 private:
  std::vector<SqlToken> tokens_;
  SqlToken outside_;
};

// The conditions whose collation SQLite may not tell a virtual table.
struct HiddenCollations {
  bool in_lists = false;       // an IN with a subquery, or one that SQLite derives from an OR
  bool in_row_values = false;  // (a, b) IN ..., which a table cannot tell from a join
};
HiddenCollations hidden_collations(std::string_view statement);

// Neither engine shows a table the condition `X in (uri, reply_root_uri)`. Where it is a term of
// the outermost WHERE, this adds the OR that it implies.
std::string with_thread_condition(std::string_view statement, SqlEngine engine);

}  // namespace varve::query
