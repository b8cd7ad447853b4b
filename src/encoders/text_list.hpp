// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the values of a column with Field::text_list.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace varve::output {

// For one thread.
class TextListReader {
 public:
  // The elements of a compact JSON array of strings; valid until the next call, and while `json`
  // is.
  const std::vector<std::string_view>& elements(std::string_view json);

 private:
  std::vector<std::string_view> elements_;
  std::vector<std::string> unescaped_;
};

}  // namespace varve::output
