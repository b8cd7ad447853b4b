// SPDX-License-Identifier: MIT OR Apache-2.0
// Values in PostgreSQL's binary format, which needs no escaping.
#pragma once

#include "database/drivers/database.hpp"
#include "encoders/text_list.hpp"

namespace varve::database {

// The data of a COPY: | start | row | row ... | end |
inline constexpr std::string_view k_copy_start("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0", 19);
inline constexpr std::string_view k_copy_end("\377\377");

// For one thread. Each result is valid until the next call.
class PostgresEncoder {
 public:
  std::string_view rows(const SqlTable& table, std::span<const SqlRow> chosen);
  // A parameter for each column. That of a null has no data.
  std::vector<std::string_view> parameters(const SqlTable& table, const SqlRow& row);
  // A parameter of type text[].
  std::string_view array(std::span<const std::string> elements);

  std::uint64_t replaced = 0;  // values that had U+0000, which PostgreSQL cannot store

 private:
  void add_value(SqlType type, const Column& column, std::size_t row);
  void add_text(std::string_view text);
  void add_json(std::string_view json);
  template <class Texts>
  void add_array(const Texts& elements);

  std::string out_;
  std::string scratch_;
  output::TextListReader lists_;
};

}  // namespace varve::database
