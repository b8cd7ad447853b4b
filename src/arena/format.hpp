// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "varve/store.hpp"

namespace varve::arena {

// The format's entry in the registration table.
const Format& format();

}  // namespace varve::arena
