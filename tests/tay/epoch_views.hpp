// SPDX-License-Identifier: MIT OR Apache-2.0
// Short summaries of what the reading commands say about a Store v2.
#pragma once

#include <string>

#include "tests/tay/epoch_builder.hpp"
#include "tests/tay/views.hpp"

namespace varve::tay::test::epochs {

// The verdict, and the code of the first error if there is one.
inline std::string verdict_on(const std::string& path) {
  const Seen seen = verify(path);
  const Finding* first = seen.first_error();
  return std::string(to_text(seen.report.verdict)) + (first != nullptr ? ' ' + first->code : "");
}

// "1:completed=42 2:available": each job's argument n, its state, and its result if it has one.
inline std::string jobs_in(const std::string& path, bool partial = false) {
  ScanRequest request;
  request.face = Face::state;
  request.partial = partial;
  std::string out;
  for (const std::string& line : lines(path, request)) {
    simdjson::dom::parser parser;
    const simdjson::dom::element job = parser.parse(line);
    out += (out.empty() ? "" : " ") + json_text(job["args"]["n"]) + ':' + text_of(job["state"]);
    if (job["result"].error() == simdjson::SUCCESS) {
      out += '=' + json_text(job["result"]);
    }
  }
  return out;
}

// The lines of `state --schedules`.
inline std::vector<std::string> schedules_in(const std::string& path) {
  const auto view = open(path, {{"schedules", "1"}});
  ScanRequest request;
  request.face = Face::state;
  std::vector<std::string> out;
  LineSink sink(*view, Face::state, out);
  FindingList findings;
  EXPECT_TRUE(view->scan(request, sink, findings));
  return out;
}

}  // namespace varve::tay::test::epochs
