// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/safe_change.hpp"

#include <utility>

#include "base/ensure.hpp"

namespace varve::model {

void ChangeOutcome::add_to(WriteReport& report) const {
  for (const Removal& one : removed) {
    report.actions.push_back({one.file, "remove", 0, one.bytes});
  }
  if (!removal) {
    report.detail.set("warning", removal.error().text());
  }
}

Result<ChangeOutcome> apply_change(const SafeChange& change, bool dry_run) {
  std::vector<Removal> planned;
  if (change.check) {
    VARVE_ASSIGN(planned, change.check());
  }
  VARVE_ENSURE(planned.empty() || dry_run || change.remove);
  if (dry_run) {
    return ChangeOutcome{std::move(planned), {}};
  }
  for (const SafeChange::Step* step : {&change.build, &change.verify}) {
    if (auto done = *step ? (*step)() : Result<void>(); !done) {
      if (change.discard) {
        change.discard();
      }
      return std::unexpected(std::move(done).error());
    }
  }
  if (change.swap) {
    VARVE_TRY(change.swap());
  }
  ChangeOutcome outcome;
  for (Removal& one : planned) {
    outcome.removal = change.remove(one);
    if (!outcome.removal) {
      break;
    }
    outcome.removed.push_back(std::move(one));
  }
  return outcome;
}

}  // namespace varve::model
