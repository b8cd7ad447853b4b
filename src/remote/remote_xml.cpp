// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_xml.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "base/whole_number.hpp"

namespace varve::serve {

namespace {

// The UTF-8 text of "amp", "#38" or "#x26"; empty if it is no reference.
std::string referenced_text(std::string_view name) {
  constexpr std::array<std::pair<std::string_view, const char*>, 5> k_entities{
      {{"amp", "&"}, {"lt", "<"}, {"gt", ">"}, {"quot", "\""}, {"apos", "'"}}};
  for (const auto& [entity, text] : k_entities) {
    if (name == entity) {
      return text;
    }
  }
  const bool hex = name.starts_with("#x");
  const auto point = name.starts_with('#') ? base::whole_number<std::uint32_t>(
                                                 name.substr(hex ? 2 : 1), hex ? 16 : 10)
                                           : std::nullopt;
  if (!point || *point > 0x10FFFF) {
    return {};
  }
  const unsigned more = *point < 0x80 ? 0 : *point < 0x800 ? 1 : *point < 0x10000 ? 2 : 3;
  constexpr std::array<std::uint32_t, 4> k_lead{0, 0xC0, 0xE0, 0xF0};
  std::string out(1, static_cast<char>(k_lead[more] | *point >> (6 * more)));
  for (unsigned i = more; i-- > 0;) {
    out += static_cast<char>(0x80 | (*point >> (6 * i) & 0x3F));
  }
  return out;
}

}  // namespace

std::optional<std::string_view> next_xml_element(std::string_view& xml, std::string_view name) {
  const std::string open = "<" + std::string(name);
  const std::string close = "</" + std::string(name) + ">";
  for (std::size_t at = xml.find(open); at != xml.npos; at = xml.find(open, at + 1)) {
    const std::size_t after = at + open.size();
    if (xml.substr(after, 1).find_first_of("> \t\r\n") != 0) {
      continue;  // a longer name
    }
    const std::size_t begin = xml.find('>', after);
    const std::size_t end = xml.find(close, begin);
    if (end == xml.npos) {
      break;
    }
    const std::string_view content = xml.substr(begin + 1, end - begin - 1);
    xml.remove_prefix(end + close.size());
    return content;
  }
  return std::nullopt;
}

std::optional<std::string> xml_text(std::string_view xml, std::string_view name) {
  constexpr std::size_t k_max_reference_bytes = 12;
  const auto content = next_xml_element(xml, name);
  if (!content) {
    return std::nullopt;
  }
  std::string out;
  for (std::string_view rest = *content; !rest.empty();) {
    const std::size_t end =
        rest.front() == '&' ? rest.substr(0, k_max_reference_bytes).find(';') : rest.npos;
    const std::string text = end != rest.npos ? referenced_text(rest.substr(1, end - 1)) : "";
    out += text.empty() ? rest.substr(0, 1) : std::string_view(text);
    rest.remove_prefix(text.empty() ? 1 : end + 1);
  }
  return out;
}

}  // namespace varve::serve
