// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/export_typed.hpp"

#include <algorithm>

namespace varve::exports {

Result<void> refuse_text_options(const ExportOptions& options, std::string_view to) {
  if (options.payload || options.int64) {
    return usage_error(std::string(options.payload ? "--payload" : "--int64") +
                       " does not apply to --to " + std::string(to));
  }
  return {};
}

Result<std::vector<std::string>> typed_columns(const ExportJob& job, std::string_view to) {
  VARVE_TRY(refuse_text_options(job.options, to));
  const Schema& schema = job.view.schema(job.face);
  VARVE_ASSIGN(const auto chosen, export_columns(job.options, schema));
  std::vector<std::string> names;
  for (const std::size_t at : chosen) {
    if (std::ranges::find(names, schema.fields[at].name) != names.end()) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "--columns names " + schema.fields[at].name + " twice");
    }
    if (job.options.columns.has_value() || !schema.fields[at].computed) {
      names.push_back(schema.fields[at].name);
    }
  }
  return names;
}

std::map<std::string, std::string> provenance(const ExportJob& job) {
  return {{"varve.format", std::string(job.format.name())},
          {"varve.source", job.source},
          {"varve.table", job.face == Face::state ? "state" : "log"},
          {"varve.version", std::string(version())}};
}

}  // namespace varve::exports
