// SPDX-License-Identifier: MIT OR Apache-2.0
// Receives the messages of an exporter.
#pragma once

#include <string>

#include "exports/export.hpp"

namespace varve::database {

class DatabaseObserver : public exports::ExportObserver {
 public:
  virtual void say(const std::string& text) = 0;
  // A dry run calls it for each row that the reconcile would remove.
  virtual void would_remove(const std::string& table, const std::string& uri) = 0;
};

}  // namespace varve::database
