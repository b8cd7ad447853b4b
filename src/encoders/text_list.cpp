// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/text_list.hpp"

#include <simdjson.h>
#include "base/json/json_parsed.hpp"

namespace varve::output {

const std::vector<std::string_view>& TextListReader::elements(std::string_view json) {
  elements_.clear();
  // Without escapes, every second quote ends an element.
  if (!json.contains('\\')) {
    for (std::size_t open = json.find('"'); open != json.npos;) {
      const std::size_t close = json.find('"', open + 1);
      elements_.push_back(json.substr(open + 1, close - open - 1));
      open = close == json.npos ? close : json.find('"', close + 1);
    }
    return elements_;
  }
  unescaped_.clear();
  simdjson::dom::parser parser;
  if (simdjson::dom::array array;
      base::parsed(parser.parse(json.data(), json.size()).get(array)) == simdjson::SUCCESS) {
    for (const simdjson::dom::element element : array) {
      if (std::string_view text; element.get(text) == simdjson::SUCCESS) {
        unescaped_.emplace_back(text);
      }
    }
  }
  elements_.assign(unescaped_.begin(), unescaped_.end());
  return elements_;
}

}  // namespace varve::output
