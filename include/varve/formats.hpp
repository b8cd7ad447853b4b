// SPDX-License-Identifier: MIT OR Apache-2.0
// Each format by itself, for a program that links only that component. open_store() and
// find_format() need all four.
//
//   auto store = varve::jss::format().open(varve::io::posix_file_system(), path, {});
//
// The objects are immutable, and live as long as the program.
#pragma once

#include "varve/store.hpp"

namespace varve {

namespace arena {
const Format& format();
}
namespace kladde {
const Format& format();
}
namespace tay {
const Format& format();
}
namespace jss {
const Format& format();
}

}  // namespace varve
