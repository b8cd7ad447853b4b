// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/store_history.hpp"

#include <algorithm>
#include <ranges>

namespace varve::model {

namespace {

bool precedes_backup(const StoreEvent& event, const StoreHistory& then) {
  return std::ranges::count(then.events, event.id, &StoreEvent::id) != 0 ||
         (then.is_partial && event.time_us <= then.backup_us);
}

// Whether the files with this `birth` are known not to be those of which the backup was made.
bool are_other_files(std::uint64_t birth, const StoreHistory& then, const StoreHistory& now) {
  if (then.birth == 0) {
    return then.is_partial && birth > static_cast<std::uint64_t>(then.backup_us);
  }
  // After a salvage without a loss, release 0.6 recorded the birth from before it.
  const auto is_link = [&](const StoreEvent& event) {
    return then.is_partial && event.loss == StoreEvent::Loss::none && event.birth == birth &&
           event.earlier_birth == then.birth;
  };
  return birth != 0 && birth != then.birth && std::ranges::none_of(now.events, is_link);
}

// Walks from the store back to the backup.
void add_changes(const StoreHistory& then, const StoreHistory& now, Changes& out) {
  using enum Changes::Cause;
  bool is_accepted = false;  // by a later event, which covers all that happened before it
  const auto add_cause = [&](Changes::Cause cause) {
    (cause == unrecorded ? out.has_unrecorded_change : out.has_lossy_event) = true;
    if (out.cause == none) {
      out.cause = is_accepted ? accepted : cause;
    }
  };
  std::uint64_t birth = now.birth;
  for (const StoreEvent& event : now.events | std::views::reverse) {
    if (precedes_backup(event, then)) {
      break;
    }
    if (birth != 0 && event.birth != 0 && birth != event.birth) {
      add_cause(unrecorded);
    }
    birth = event.earlier_birth;
    out.has_event = true;
    const bool is_rollback = event.kind == StoreEvent::Kind::rollback;
    if (!is_accepted && (is_rollback || event.considers_all ||
                         std::ranges::count(event.considered, then.backup) != 0)) {
      is_accepted = true;
      out.accepted_end = event.end;
    }
    const bool leads_to_base = then.backup == event.base || then.backup_us < event.base_us;
    if (event.loss == StoreEvent::Loss::unknown ||
        (event.loss == StoreEvent::Loss::after_base && !leads_to_base)) {
      add_cause(unreviewed);
      out.is_abandoned = out.is_abandoned || (is_rollback && !leads_to_base);
    } else if (event.kind == StoreEvent::Kind::salvage) {
      out.has_lossless_salvage = true;
    }
  }
  if (are_other_files(birth, then, now)) {
    add_cause(unrecorded);
  }
}

}  // namespace

StoreHistory StoreHistory::part(const std::string& path) const {
  if (path.empty()) {
    return *this;
  }
  const auto found = std::ranges::find(tenants, path, &StoreHistory::entry);
  StoreHistory out = found != tenants.end() ? *found : StoreHistory{.is_partial = true};
  out.backup = backup;
  out.backup_us = backup_us;
  return out;
}

Changes changes_between(const StoreHistory& then, const StoreHistory& now) {
  Changes out;
  add_changes(then, now, out);
  for (const StoreHistory& tenant : now.tenants) {
    // A tenant that is newer than the backup has none of its records.
    if (const StoreHistory saved = then.part(tenant.entry);
        !saved.is_partial || (then.is_partial && !tenant.events.empty())) {
      add_changes(saved, tenant, out);
    }
  }
  return out;
}

}  // namespace varve::model
