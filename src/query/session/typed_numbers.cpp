// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/typed_numbers.hpp"

#include <array>
#include <charconv>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "query/session/duckdb_session.hpp"

namespace varve::query {

namespace {

SqlParameter typed_parameter(const std::string& text) {
  if (const auto number = base::whole_number<std::int64_t>(text);
      number && std::to_string(*number) == text) {
    return {*number};
  }
  double real = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, real);
  const bool is_padded = text.starts_with('0') && !text.starts_with("0.");
  if (text.contains('.') && !text.ends_with('.') && !is_padded && read.ptr == end &&
      read.ec == std::errc()) {
    return {real};
  }
  const bool quoted = text.size() > 1 && text.starts_with('\'') && text.ends_with('\'');
  return {quoted ? text.substr(1, text.size() - 2) : text};
}

struct TypedNumber {
  std::string name;
  std::string typed;
  std::string as_text;  // what an engine converts the number to
  double mark = 0;      // see k_first_mark

  std::string warning(std::string_view effect) const {
    return base::format(
        R"(the parameter {0} is a number, {1}; for text, write --param "{0}='{2}'")", name, effect,
        typed);
  }
  std::string respelled() const { return warning("so as text it is " + as_text); }
};

std::vector<std::string> misread_by_sqlite(StoreTables& tables, std::string_view statement,
                                           SqlParameters values,
                                           const std::vector<TypedNumber>& numbers) {
  for (const TypedNumber& number : numbers) {
    values[number.name] = {static_cast<std::int64_t>(number.mark)};
  }
  FindingList ignored(0);
  SqlObserver observer(ignored, nullptr);
  const auto marked = bind_parameters(statement, SqlEngine::sqlite, values);
  const auto connection = SqlConnection::open(tables, observer);
  if (!marked || !connection || !(*connection)->prepare(*marked)) {
    return {};
  }
  const StatementTrace trace = (*connection)->trace(*marked);
  std::vector<std::string> warnings;
  for (const TypedNumber& number : numbers) {
    if (trace.marks_beside_text.contains(number.mark)) {
      warnings.push_back(number.warning("so it equals no text that it is compared with"));
    } else if (trace.marks_made_text.contains(number.mark) && number.as_text != number.typed) {
      warnings.push_back(number.respelled());
    }
  }
  return warnings;
}

// DuckDB refuses to compare a number with text that is not one, so only a spelling can be lost.
std::vector<std::string> misread_by_duckdb(const StoreSource& source, std::string_view statement,
                                           const SqlParameters& values,
                                           std::vector<TypedNumber> numbers) {
  std::erase_if(numbers, [](const TypedNumber& number) { return number.as_text == number.typed; });
  FindingList ignored(0);
  DuckdbSession session(source, ignored);
  const auto bound = bind_parameters(statement, SqlEngine::duckdb, values);
  if (numbers.empty() || !bound || !session.prepare(*bound)) {
    return {};
  }
  std::vector<std::string> warnings;
  for (const TypedNumber& number : numbers) {
    if (session.may_have_text(number.as_text)) {
      warnings.push_back(number.respelled());
    }
  }
  return warnings;
}

}  // namespace

SqlParameters parameter_values(const TypedParameters& typed) {
  SqlParameters values;
  for (const auto& [name, text] : typed) {
    values[name] = typed_parameter(text);
  }
  return values;
}

std::vector<std::string> misread_numbers(StoreTables& tables, std::string_view statement,
                                         SqlEngine engine, const TypedParameters& typed) {
  const SqlParameters values = parameter_values(typed);
  std::vector<TypedNumber> numbers;
  for (const auto& [name, text] : typed) {
    const double mark = k_first_mark + static_cast<double>(numbers.size());
    if (const auto* const real = std::get_if<double>(&values.at(name).value)) {
      std::array<char, 32> digits{};
      sqlite3_snprintf(digits.size(), digits.data(), "%!.15g", *real);
      numbers.push_back({name, text, digits.data(), mark});
    } else if (std::holds_alternative<std::int64_t>(values.at(name).value)) {
      numbers.push_back({name, text, text, mark});
    }
  }
  if (numbers.empty()) {
    return {};
  }
  return engine == SqlEngine::sqlite
             ? misread_by_sqlite(tables, statement, values, numbers)
             : misread_by_duckdb(tables.source(), statement, values, std::move(numbers));
}

}  // namespace varve::query
