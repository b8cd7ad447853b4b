// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/change_rule.hpp"

namespace varve::database {

const char* action_name(ChangeAction action) {
  switch (action) {
    case ChangeAction::create:
      return "create";
    case ChangeAction::update:
      return "update";
    case ChangeAction::remove:
      return "delete";
    case ChangeAction::erase:
      return "erase";
    case ChangeAction::hide:
      return "hide";
    case ChangeAction::show:
      return "show";
    case ChangeAction::none:
      break;
  }
  return "";
}

ChangeAction judge_change(const RowState& before, const RowState& after, bool is_create_due) {
  if (before.is_shown() && !after.is_public) {
    // Its account may have no row left, and then gets no change of its own.
    return ChangeAction::remove;
  }
  if (!after.is_shown()) {
    // Not `delete`, for which a counter would subtract the row again, after the account's `hide`.
    const bool has_ended = before.is_public && (!after.is_public || before.cid != after.cid);
    return has_ended ? ChangeAction::erase : ChangeAction::none;
  }
  const bool confirms_own_write = before.cid.empty() && !after.cid.empty();
  if (!before.is_public || confirms_own_write || is_create_due) {
    return ChangeAction::create;
  }
  const bool differs = before.cid != after.cid || before.values != after.values;
  return differs ? ChangeAction::update : ChangeAction::none;
}

}  // namespace varve::database
