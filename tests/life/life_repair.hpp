// SPDX-License-Identifier: MIT OR Apache-2.0
// The operator who runs `varve repair`, and gives each consent that it asks for. The promises that
// need no model of the store are checked here:
//
// - Nothing changes in a dry run, or before the last consent that the plan needs.
// - A plan has at most 15 lines, and its last line has the command that consents.
// - The repair does what its plan said, and exits with 1 if that is any harm.
// - Afterwards there is nothing left to repair.
//
// Each life compares the result with its model.
#pragma once

#include "tests/life/product_life.hpp"

namespace varve::test {

struct RepairRun {
  enum class End : std::uint8_t { healthy, repaired, refused };
  End end = End::refused;
  Printed printed;  // the JSON of the plan that was carried out, or the refusal
  Json report;      // the same, parsed
  bool had_backups = false;

  bool is_by(std::string_view method) const { return text_at(report, "method") == method; }
  // The exit code was 0, so nothing may be lost or held.
  bool claims_no_harm() const { return text_at(report, "harm") == "none"; }
  // Without the two stronger consents, it may neither discard intact data nor take foreign data.
  bool discards_newer() const { return json_at(report, "needs.discard_newer").text() == "true"; }
  bool takes_unproven() const { return json_at(report, "needs.unproven").text() == "true"; }
  const Json& consequences() const { return json_at(report, "consequences"); }
  // The directory of the backup that a restore took.
  std::string backup() const;
};

struct RepairCall {
  std::string store;
  std::string backups = {};  // for --backups
  // Whether a kill or a power failure may interrupt it, after which the operator starts again.
  bool may_crash = false;
};

// The store must have no writer. If a full disk stops the repair, the operator frees space.
RepairRun run_repair(ProductLife& life, const RepairCall& call);

}  // namespace varve::test
