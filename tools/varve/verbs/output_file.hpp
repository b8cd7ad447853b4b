// SPDX-License-Identifier: MIT OR Apache-2.0
// The files that verbs write for the user.
#pragma once

#include "cli/session.hpp"
#include "store/output_file.hpp"

namespace varve::cli {

using output::check_new_path;
using output::check_parent;
using output::OutputError;
using output::write_output_file;

inline int report(Session& session, const OutputError& error) {
  return session.report(error.error, {}, error.exit_code);
}

}  // namespace varve::cli
