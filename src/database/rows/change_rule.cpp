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
    case ChangeAction::hide:
      return "hide";
    case ChangeAction::show:
      return "show";
    case ChangeAction::none:
      break;
  }
  return "";
}

ChangeAction judge_change(const RowState& before, const RowState& after, bool is_first_event) {
  if (!after.is_public) {
    // Its account may have no row left, and then gets no change of its own.
    return before.is_shown() ? ChangeAction::remove : ChangeAction::none;
  }
  if (after.is_account_hidden) {
    return ChangeAction::none;
  }
  const bool confirms_own_write = before.cid.empty() && !after.cid.empty();
  if (!before.is_public || confirms_own_write || is_first_event) {
    return ChangeAction::create;
  }
  const bool differs = before.cid != after.cid || before.values != after.values;
  return differs ? ChangeAction::update : ChangeAction::none;
}

}  // namespace varve::database
