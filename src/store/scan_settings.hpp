// SPDX-License-Identifier: MIT OR Apache-2.0
// The format options of one scan in a binding, whose store is already open.
#pragma once

#include <string>
#include <vector>

#include "base/words.hpp"
#include "varve/store.hpp"

namespace varve::store {

// Whether the scan would return other rows if it obeyed the option.
inline bool selects_rows(const OptionSpec& option, std::string_view value,
                         const OpenOptions& opened, Face face) {
  const bool is_default = value == option.choices.substr(0, option.choices.find(' '));
  if (is_default && !opened.options.contains(std::string(option.name))) {
    return false;
  }
  return base::lists_word("dialect from generation table world", option.name) ||
         (option.name == "schedules" && face == Face::state);
}

// A warning for each option of `request` that the scan ignores. Fails with invalid_argument if
// ignoring one would give wrong rows.
inline Result<std::vector<std::string>> unused_scan_options(const Format& format,
                                                            const OpenOptions& opened,
                                                            const ScanRequest& request) {
  std::vector<std::string> warnings;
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
      warnings.push_back("pass the option '" + name + "' when you open the store, not to a scan");
    } else if (request.face == Face::state && base::lists_word(option.verbs, "cat") &&
               !base::lists_word(option.verbs, "state")) {
      warnings.push_back("the option '" + name + "' applies only to the log");
    } else {
      continue;
    }
    if (selects_rows(option, given->second, opened, request.face)) {
      return fail(ErrorCode::invalid_argument, name, warnings.back());
    }
    warnings.back() += "; it was ignored";
  }
  return warnings;
}

// The same, and adds the options of the store to `request`.
inline Result<std::vector<std::string>> settle_scan_options(const Format& format,
                                                            const OpenOptions& opened,
                                                            ScanRequest& request) {
  auto warnings = unused_scan_options(format, opened, request);
  request.options.insert(opened.options.begin(), opened.options.end());
  return warnings;
}

}  // namespace varve::store
