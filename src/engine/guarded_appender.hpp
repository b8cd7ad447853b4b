// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "varve/store.hpp"

namespace varve::model {

// Puts an io::WriterGuard around a format's appender, and makes close() final. The wrapper must
// forward every virtual function of Appender.
std::unique_ptr<Appender> guard_appender(std::unique_ptr<Appender> appender,
                                         const std::string& path);

}  // namespace varve::model
