// SPDX-License-Identifier: MIT OR Apache-2.0
// Who may use an explorer that its operator has not shared.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "explorer/services/context.hpp"

namespace varve::serve {

// Why the request is refused, and what to do about it. Nullopt if its user could read all of
// `stores` without the server.
std::optional<std::string> explorer_refusal(const HttpRequest& request,
                                            std::span<const ServedStore> stores);

}  // namespace varve::serve
