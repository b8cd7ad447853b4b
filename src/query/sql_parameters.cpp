// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/sql_parameters.hpp"

#include <cmath>
#include <set>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "varve/json.hpp"

namespace varve::query {

namespace {

struct JsonConstant {
  Json operator()(std::monostate) const { return {}; }
  Json operator()(const auto& plain) const { return plain; }
  Json operator()(SqlParameter::Time time) const { return time.microseconds; }
  Json operator()(const SqlParameter::Bytes& value) const {
    return Json::object().set("$bytes", base::to_base64(base::as_bytes(value.bytes)));
  }
  Json operator()(const SqlParameter::List& list) const {
    Json out = Json::array();
    for (const SqlParameter& element : list) {
      out.push(std::visit(*this, element.value));
    }
    return out;
  }
};

struct SqlConstant {
  bool duckdb = false;

  std::string operator()(std::monostate) const { return "null"; }
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(std::int64_t value) const { return std::to_string(value); }
  std::string operator()(double value) const {
    if (duckdb) {
      return base::format("'{}'::DOUBLE", value);
    }
    if (std::isinf(value)) {
      return value < 0 ? "-9e999" : "9e999";
    }
    return std::isnan(value) ? "null" : base::format("{:.18e}", value);
  }
  // DuckDB has many forms of quoting, and edits a statement before it parses it. So it gets text as
  // hexadecimal digits, except for dates, which it converts only from a plain literal.
  std::string operator()(const std::string& text) const {
    if (duckdb ? text.find_first_not_of("0123456789 +-:.TZUC") == std::string::npos
               : !text.contains('\0')) {
      return base::in_quotes(text, '\'');
    }
    const std::string bytes = (*this)(SqlParameter::Bytes{text});
    return duckdb ? "decode(" + bytes + ")" : "cast(" + bytes + " as text)";
  }
  std::string operator()(const SqlParameter::Bytes& value) const {
    std::string digits;
    base::append_hex(digits, base::as_bytes(value.bytes));
    return duckdb ? "unhex('" + digits + "')" : "x'" + digits + "'";
  }
  std::string operator()(SqlParameter::Time time) const {
    return duckdb ? base::format("make_timestamp({})::TIMESTAMPTZ", time.microseconds)
           : time.microseconds < 0 ? std::to_string(time.microseconds)
                                   : base::format("varve_time('{}us')", time.microseconds);
  }
  std::string operator()(const SqlParameter::List& list) const {
    // SQLite's json_array() takes few arguments, and rounds them.
    return duckdb ? "list_value(" + elements(list) + ")"
                  : "json(" + (*this)(JsonConstant()(list).text()) + ")";
  }
  std::string elements(const SqlParameter::List& list) const {
    std::string out;
    for (const SqlParameter& element : list) {
      out.append(out.empty() ? "" : ",").append(std::visit(*this, element.value));
    }
    return out;
  }

  // What replaces the parameter at that place. A list after IN stands for its elements.
  std::string in_place(const SqlParameter& given, const SqlTokens& tokens, std::size_t at) const {
    const auto* const list = std::get_if<SqlParameter::List>(&given.value);
    const bool enclosed = tokens.before(at).is({"("}) && tokens[at + 1].is({")"});
    const std::string text = list == nullptr || !tokens.before(at, enclosed ? 2 : 1).is({"in"})
                                 ? std::visit(*this, given.value)
                             : list->empty() ? "select null where false"
                                             : elements(*list);
    return enclosed ? text : "(" + text + ")";
  }
};

}  // namespace

Result<std::string> bind_parameters(std::string_view statement, SqlEngine engine,
                                    const SqlParameters& parameters) {
  const SqlTokens tokens(statement, engine);
  const SqlConstant constant{engine == SqlEngine::duckdb};
  std::set<std::string> used;
  std::string out;
  const char* copied = statement.data();
  for (std::size_t at = 0, highest = 0; at < tokens.size(); ++at) {
    const SqlToken& token = tokens[at];
    const auto number = base::whole_number<std::size_t>(token.value);
    if (token.kind != SqlToken::Kind::parameter ||
        (constant.duckdb && token.source[0] == ':' &&
         (number || !parameters.contains(token.value)))) {  // a slice, such as [:2]
      continue;
    }
    highest = std::max(highest, number.value_or(0));
    const std::string name = token.value.empty() ? std::to_string(++highest) : token.value;
    if (!parameters.contains(name)) {
      return fail(ErrorCode::invalid_argument, "sql",
                  base::format("sql: the parameter {0} has no value; pass --param {0}=VALUE "
                               "(`parameters` in Python)",
                               name));
    }
    used.insert(name);
    out.append(copied, token.source.data())
        .append(constant.in_place(parameters.at(name), tokens, at));
    copied = token.source.data() + token.source.size();
  }
  for (const auto& [name, value] : parameters) {
    if (base::whole_number<std::size_t>(name) && !used.contains(name)) {
      return fail(ErrorCode::invalid_argument, "sql",
                  "sql: the statement has no parameter " + name);
    }
  }
  return out.append(copied, statement.data() + statement.size());
}

}  // namespace varve::query
