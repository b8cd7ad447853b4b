// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/exceptions.hpp"

#include <fstream>
#include <sstream>
#include <stdexcept>

namespace varve::test {

namespace {

using TableRow = std::vector<std::string>;

// A row is a line with " | " between its fields. Empty lines and comments are skipped.
std::vector<TableRow> read_table(const std::string& path, std::size_t field_count) {
  constexpr std::string_view k_separator = " | ";
  std::vector<TableRow> rows;
  std::istringstream lines(read_source_file(path));
  for (std::string line; std::getline(lines >> std::ws, line);) {
    if (line.starts_with('#')) {
      continue;
    }
    TableRow& row = rows.emplace_back();
    for (std::size_t start = 0; start < line.size();) {
      const std::size_t end = std::min(line.find(k_separator, start), line.size());
      row.push_back(line.substr(start, end - start));
      start = end + k_separator.size();
    }
    if (row.size() != field_count) {
      throw std::runtime_error(path + " has a row with the wrong number of fields: " + line);
    }
  }
  return rows;
}

}  // namespace

const std::vector<ManualLimit>& manual_limits() {
  static const std::vector<ManualLimit> k_limits = [] {
    std::vector<ManualLimit> limits;
    for (const TableRow& row : read_table("tests/life/limits.txt", 3)) {
      limits.push_back({row[0], row[1], row[2]});
    }
    return limits;
  }();
  return k_limits;
}

const std::vector<KnownFailure>& known_failures() {
  static const std::vector<KnownFailure> k_failures = [] {
    std::vector<KnownFailure> failures;
    for (const TableRow& row : read_table("tests/life/known_failures.txt", 2)) {
      failures.push_back({row[0], row[1]});
    }
    return failures;
  }();
  return k_failures;
}

std::string read_source_file(const std::string& path) {
  const std::ifstream file(std::string(VARVE_TEST_SOURCE_DIR) + '/' + path);
  if (!file) {
    throw std::runtime_error("cannot read " + path + " in the source tree");
  }
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

}  // namespace varve::test
