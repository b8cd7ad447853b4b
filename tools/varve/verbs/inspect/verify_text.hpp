// SPDX-License-Identifier: MIT OR Apache-2.0
// The report of `verify` for people: verdict, findings, counts, what to do next.
#pragma once

#include <string>
#include <vector>

#include "cli/session.hpp"
#include "varve/finding.hpp"
#include "varve/report.hpp"

namespace varve::cli {

std::string verify_text(const Session& session, const Format& format, const VerifyReport& report,
                        const FindingList& findings, const std::vector<std::string>& unchecked,
                        double elapsed_s);

// The options of this call that the suggested verb takes as well: without them it may not find the
// store, or read it otherwise.
std::string carried_options(const Session& session, const Command& verb);

// A path or an option's value as a word of a shell command that is shown to people. Control
// characters, which names in a store may hold, are escaped.
std::string shell_word(const std::string& text);

// "seg_1.jss at byte 1234", "byte 1234" for a store of one file.
std::string place_of(const Finding& finding);
// "expected 0x1A2B3C4D, found 0x00000000"; empty if the finding has no two values.
std::string disagreement_of(const Finding& finding);

// The first lines under "next" in the dry run of a damaged store's salvage.
std::string fill_advice(const Session& session, const std::string& store);

}  // namespace varve::cli
