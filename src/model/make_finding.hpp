// SPDX-License-Identifier: MIT OR Apache-2.0
// Findings about a whole file, or about the store if `file` is empty. The caller adds any place.
#pragma once

#include <string>
#include <utility>

#include "varve/finding.hpp"

namespace varve::model {

inline Finding error_finding(std::string code, std::string file, std::string message,
                             Verdict verdict = Verdict::damaged) {
  Finding finding;
  finding.verdict = verdict;
  finding.code = std::move(code);
  finding.file = std::move(file);
  finding.message = std::move(message);
  return finding;
}

inline Finding warning_finding(std::string code, std::string file, std::string message) {
  Finding finding =
      error_finding(std::move(code), std::move(file), std::move(message), Verdict::clean);
  finding.severity = Severity::warning;
  return finding;
}

inline Finding note_finding(std::string code, std::string file, std::string message) {
  Finding finding = warning_finding(std::move(code), std::move(file), std::move(message));
  finding.severity = Severity::note;
  return finding;
}

}  // namespace varve::model
