// SPDX-License-Identifier: MIT OR Apache-2.0
// The foreign keys of a database, which are all the application's.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "database/drivers/database.hpp"

namespace varve::database {

struct ForeignKey {
  std::string child;  // the name of a table
  std::string name;   // unique within the child
  std::string parent;
  std::string quoted_parent;
  std::vector<std::string> child_columns = {};
  std::vector<std::string> parent_columns = {};
  bool is_text = true;  // all of those are

  // As in "post (uri) for vote (subject)". It names the child, because the application may drop
  // one of two keys with the same parent.
  std::string target() const;
  bool is_one_text() const { return is_text && parent_columns.size() == 1; }
  // An expression for the value of these columns of the table `alias`, as in MissingParent::key.
  std::string value_of(std::string_view alias, const std::vector<std::string>& columns) const;
};

// Only those whose parent exists and may be read.
Result<std::vector<ForeignKey>> read_foreign_keys(Database& database);

}  // namespace varve::database
