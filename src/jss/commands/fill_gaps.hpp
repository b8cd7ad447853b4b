// SPDX-License-Identifier: MIT OR Apache-2.0
// How a fill takes the list of gaps from a copy.
#pragma once

#include "engine/fill/fill_rules.hpp"

namespace varve::jss {

// The format's FillRules::fit_side_file. Gaps are added at the end of the list, so the copy's lines
// replace only the start of a damaged one: later lines stay, even if they are not understood. If
// the list was cut, or one of its intact lines would be overwritten, it gets the gaps of both.
// A loss whose rows are back is not listed again.
Result<void> fit_list_of_gaps(const model::FillWork& work, model::Offer& offer);

}  // namespace varve::jss
