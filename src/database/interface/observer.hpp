// SPDX-License-Identifier: MIT OR Apache-2.0
// Receives the messages of an exporter.
#pragma once

#include <string>

#include "exports/export.hpp"

namespace varve::database {

class DatabaseObserver : public exports::ExportObserver {
 public:
  virtual void say(const std::string& text) = 0;
};

}  // namespace varve::database
