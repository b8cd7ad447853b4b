// SPDX-License-Identifier: MIT OR Apache-2.0
#include "varve/store.hpp"

namespace varve {

std::string_view version() { return VARVE_VERSION; }

}  // namespace varve
