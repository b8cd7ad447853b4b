// SPDX-License-Identifier: MIT OR Apache-2.0
// How far an export has come.
#pragma once

#include <cstdint>
#include <string>

namespace varve::exports {

struct ExportMark {
  std::uint64_t rows = 0;   // written for good
  std::string digest = {};  // recognises these rows in the source; one line, see ResumingSink
  std::string state = {};   // what else the target needs to go on; any bytes
};

}  // namespace varve::exports
