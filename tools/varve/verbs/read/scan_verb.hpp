// SPDX-License-Identifier: MIT OR Apache-2.0
// What `cat` and `state` have in common: a scan whose rows go to stdout as JSON Lines while damage
// on the way is named on stderr.
#pragma once

#include <set>
#include <string>

#include "cli/open.hpp"
#include "cli/session.hpp"

namespace varve::cli {

// As locate_target(), for `cat` and `follow`, which print a log's records with their numbers.
Result<Target> locate_numbered_target(const Session& session, const std::string& path);

// A request with what the command line says about the scan.
Result<ScanRequest> scan_request(const Session& session, const Target& target, Face face);

// Runs the scan and prints its rows; gives the exit code of the verdict.
Result<int> print_rows(Session& session, const Target& target, StoreView& view,
                       ScanRequest request);

// Warns of each hole that a plan or a report lists under "gaps". Returns whether there is one.
bool warn_of_gaps(const Session& session, const std::string& path, const Json& document);
// Returns the exit code, which is that of damage if the log has a hole in the plan's range.
int print_plan(Session& session, const std::string& path, const Json& plan);

// Names findings on stderr as they come: errors and warnings, at most `limit`, then how many more.
class FindingPrinter final : public FindingSink {
 public:
  FindingPrinter(Session& session, std::string store, std::size_t limit)
      : session_(session), store_(std::move(store)), limit_(limit) {}
  void add(Finding finding) override;
  // Says how many findings were not printed.
  void finish();
  // The worst of what was found.
  Verdict verdict() const { return verdict_; }

 private:
  Session& session_;
  std::string store_;
  std::size_t limit_;
  std::set<std::string> gaps_;  // every pass over the log warns of the same ones
  std::uint64_t seen_ = 0;
  Verdict verdict_ = Verdict::clean;
};

}  // namespace varve::cli
