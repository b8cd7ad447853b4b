// SPDX-License-Identifier: MIT OR Apache-2.0
// What `salvage --fill-from` may take from a copy of a store of this format.
#pragma once

#include "model/descriptor.hpp"

namespace varve::jss {

const model::FillRules& fill_rules();

}  // namespace varve::jss
