// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string_view>

#include "varve/store.hpp"

namespace varve::store {

// About how many times a verb reads a store of this format. For estimates of progress.
double read_passes(const Format& format, std::string_view verb);

}  // namespace varve::store
