// SPDX-License-Identifier: MIT OR Apache-2.0
// The holes that a plan or a report lists in its member "gaps".
#pragma once

#include <string>

#include "cli/exit_codes.hpp"
#include "cli/session.hpp"

namespace varve::cli {

// Warns of each. Returns whether there is one.
inline bool warn_of_gaps(const Session& session, const std::string& path, const Json& document) {
  const Json* const gaps = document.find("gaps");
  if (gaps != nullptr) {
    for (const Json& gap : *gaps->as_array()) {
      session.warn_once(path + ": " + *gap.find("text")->as_text());
    }
  }
  return gaps != nullptr;
}

// Returns the exit code, which is that of damage if the log has a hole in the plan's range.
inline int print_plan(Session& session, const std::string& path, const Json& plan) {
  session.print_json(plan);
  if (const Json* const warnings = plan.find("warnings")) {
    for (const Json& warning : *warnings->as_array()) {
      session.warn_once(path + ": " + *warning.as_text());
    }
  }
  return warn_of_gaps(session, path, plan) ? exit_code(Verdict::damaged) : k_done;
}

}  // namespace varve::cli
