// SPDX-License-Identifier: MIT OR Apache-2.0
// The format options of one scan in a binding, whose store is already open.
#pragma once

#include <string>

#include "base/words.hpp"
#include "varve/store.hpp"

namespace varve::store {

// Refuses the options of `request` that the scan would ignore, and adds those of the store.
inline Result<void> settle_scan_options(const Format& format, const OpenOptions& opened,
                                        ScanRequest& request) {
  for (const OptionSpec& option : format.options()) {
    const std::string name(option.name);
    const auto given = request.options.find(name);
    const auto held = opened.options.find(name);
    if (given == request.options.end() || (held != opened.options.end() && *held == *given)) {
      continue;
    }
    // `get` has no request, so a view keeps its options. It also fixes the columns.
    if (base::lists_word(option.verbs, "get") ||
        base::lists_word("lexicon numbers schedules table", name)) {
      return fail(ErrorCode::invalid_argument, name,
                  "pass the option '" + name + "' when you open the store, not to a scan");
    }
    if (request.face == Face::state && base::lists_word(option.verbs, "cat") &&
        !base::lists_word(option.verbs, "state")) {
      return fail(ErrorCode::invalid_argument, name,
                  "the option '" + name + "' applies only to the log");
    }
  }
  request.options.insert(opened.options.begin(), opened.options.end());
  return {};
}

}  // namespace varve::store
