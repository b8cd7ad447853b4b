// SPDX-License-Identifier: MIT OR Apache-2.0
// Just enough XML for the replies of S3: elements that do not nest within themselves.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace varve::serve {

// Returns the raw content of the next element `name` and advances `xml` past it; nullopt if there
// is no complete one.
std::optional<std::string_view> next_xml_element(std::string_view& xml, std::string_view name);

// The text of the first element `name`, with entities and character references decoded.
std::optional<std::string> xml_text(std::string_view xml, std::string_view name);

}  // namespace varve::serve
