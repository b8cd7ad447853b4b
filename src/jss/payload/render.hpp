// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as JSON Lines.
#pragma once

#include <string>

#include "varve/scan.hpp"

namespace varve::jss {

// As StoreView::render().
void render_rows(Face face, const Batch& batch, const RenderOptions& options, std::string& out);

}  // namespace varve::jss
