// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_labels. Each row hides a record or an account from the views, whoever has
// inserted it. The exporter's own changes are reported to varve_changes and to `authors`.
//
// Only the row of a followed labeler has `noted_at`, the time at which it last arrived.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "database/rows/author_table.hpp"
#include "database/rows/change_watch.hpp"

namespace varve::database {

struct LabelRow {
  std::string src;
  std::string uri;
  std::string val;
  std::optional<std::int64_t> expires_us = {};
  std::optional<std::int64_t> noted_us = {};
};

// All calls run in the caller's transaction. The arguments outlive the object.
class LabelTable {
 public:
  LabelTable(Database& database, const DatabaseLayout& layout, ChangeWatch& changes,
             AuthorTable& authors)
      : database_(database), layout_(layout), changes_(changes), authors_(authors) {}

  // Call it first. Returns the content of varve_label_state.
  Result<LabelState> open();
  // An empty value removes the entry.
  Result<void> set_state(const std::string& name, const std::string& value);

  // No two rows have one key. `is_live`: these labels have just been issued.
  Result<void> put(std::span<const LabelRow> rows, bool is_live);
  // Of the rows of these subjects, or of all, those for which the condition is true.
  Result<void> remove(std::span<const std::string> subjects, const std::string& condition);
  Result<void> remove(const std::string& condition);
  // The application's own rows expire too. Without a `clock`, the system's applies.
  Result<void> remove_expired(LabelSource* clock);

  // For a condition.
  static std::string is_from(std::string_view src);
  std::string time(std::int64_t time_us) const;

 private:
  Result<void> watch(std::span<const std::string> subjects, bool is_live);

  Database& database_;
  const DatabaseLayout& layout_;
  ChangeWatch& changes_;
  AuthorTable& authors_;
};

// Adds each of the texts to a table that has only this column, unless it is there.
Result<void> insert_keys(Database& database, const std::string& table, const std::string& column,
                         std::span<const std::string> keys);

}  // namespace varve::database
