// SPDX-License-Identifier: MIT OR Apache-2.0
// What a row's states before and after a transaction mean for the table varve_changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace varve::database {

// A row of a table of records. The default is one that does not exist.
struct RowState {
  bool is_public = false;          // its view shows it, unless its account is hidden
  bool is_account_hidden = false;  // by its status or by a label
  bool is_labeled = false;         // the record or its account is
  std::string did = {};
  std::string cid = {};  // empty in a row that the application has inserted
  std::optional<std::uint64_t> seq = {};
  std::uint64_t values = 0;     // a hash of the feed's other columns
  std::string references = {};  // as in the column `old`

  bool is_shown() const { return is_public && !is_account_hidden; }
};

enum class ChangeAction : std::uint8_t { none, create, update, remove, erase, hide, show };
// As in the column `action`, which applications compare.
const char* action_name(ChangeAction action);

// `is_create_due`: the record's live `create` is still to come, even if its row is there already.
// The result is `none` where only the account's own change is needed.
ChangeAction judge_change(const RowState& before, const RowState& after, bool is_create_due);

}  // namespace varve::database
