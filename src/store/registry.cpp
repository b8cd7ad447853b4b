// SPDX-License-Identifier: MIT OR Apache-2.0
// The registration table: the one place where the format-neutral code names the formats.
#include <vector>

#include "arena/commands/backup.hpp"
#include "arena/commands/view.hpp"
#include "jss/commands/backup.hpp"
#include "jss/commands/view.hpp"
#include "jss/sql_names.hpp"
#include "jss/state/census.hpp"
#include "kladde/commands/backup.hpp"
#include "kladde/commands/view.hpp"
#include "store/backup_rules.hpp"
#include "store/diff.hpp"
#include "store/open.hpp"
#include "store/read_passes.hpp"
#include "store/sql_names.hpp"
#include "tay/commands/backup.hpp"
#include "tay/commands/view.hpp"
#include "varve/store.hpp"

namespace varve {

std::span<const Format* const> formats() {
  static const std::vector<const Format*> table = {
      &arena::format(),
      &kladde::format(),
      &tay::format(),
      &jss::format(),
  };
  return table;
}

model::SqlNames store::sql_names(const Format& format) {
  // By name, since a format may come with other ways to its stores (a remote archive).
  if (format.name() == jss::format().name()) {
    return jss::sql_names();
  }
  if (format.name() == tay::format().name()) {
    return tay::sql_names();
  }
  return format.name() == kladde::format().name() ? kladde::sql_names() : model::SqlNames();
}

model::ExplainDifferences store::backup_rule(const Format& format) {
  return &format == &arena::format()    ? arena::explain_backup_differences
         : &format == &kladde::format() ? kladde::explain_backup_differences
         : &format == &tay::format()    ? tay::explain_backup_differences
         : &format == &jss::format()    ? jss::explain_backup_differences
                                        : nullptr;
}

Result<std::unique_ptr<model::StateCensus>> store::state_census(const Format& format,
                                                                const ScanRequest& request) {
  if (format.name() != jss::format().name()) {
    return nullptr;
  }
  return jss::make_census(request);
}

double store::read_passes(const Format& format, std::string_view verb) {
  struct Usual {
    std::string_view format;
    std::string_view verb;
    double passes;
  };
  static constexpr Usual k_usual[] = {{"jss", "compact", 2},   {"arena", "compact", 3},
                                      {"arena", "diff", 2.6},  {"kladde", "backup", 1.8},
                                      {"kladde", "diff", 2.8}, {"tay", "diff", 3},
                                      {"tay", "state", 1.8},   {"tay", "stats", 2}};
  for (const Usual& usual : k_usual) {
    if (usual.format == format.name() && usual.verb == verb) {
      return usual.passes;
    }
  }
  return 1;
}

bool store::owns_directory(const Format& format) { return format.name() == tay::format().name(); }

bool store::may_be_one_file(const Format& format) {
  return format.name() == kladde::format().name() || format.name() == jss::format().name();
}

}  // namespace varve
