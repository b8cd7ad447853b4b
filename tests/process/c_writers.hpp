// SPDX-License-Identifier: MIT OR Apache-2.0
// The writers of the C interface as rows of the table in writers.hpp.
#pragma once

#include "tests/process/writers.hpp"

namespace varve::test {

// Each writes the same records as the C++ writer that it wraps.
Result<std::unique_ptr<AnyWriter>> open_c_writer(const std::string& path);  // of a jss archive
Result<std::unique_ptr<AnyWriter>> open_c_log(const std::string& path);
Result<std::unique_ptr<AnyWriter>> open_c_job_store(const std::string& path);

}  // namespace varve::test
