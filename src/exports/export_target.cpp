// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/export_target.hpp"

#include <numeric>
#include <utility>
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"

namespace varve::exports {

std::unexpected<Error> usage_error(std::string message) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(message));
}

Result<void> pass_gap(const ExportJob& job, const model::Continuity& how) {
  if (!job.options.allow_gap) {
    Error error = how.error(job.source);
    error.message += "; pass --allow-gap to continue without them";
    return std::unexpected(std::move(error));
  }
  job.observer.warn(job.source + ": " + how.text());
  job.report.gaps.push_back(how.gap);
  job.report.gaps.back().source = job.source;
  return {};
}

Result<std::vector<model::Gap>> source_gaps(const ExportJob& job, const Predicate& rows,
                                            std::uint64_t from, std::uint64_t to) {
  std::vector<model::Gap> found;
  if (!job.format.descriptor().log.sparse) {
    return found;
  }
  VARVE_ASSIGN(const auto gaps, model::list_gaps(job.view));
  for (const model::LogGap& gap : gaps) {
    if (gap.origin == model::GapOrigin::source && gap.may_hold(rows)) {
      VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, job.format, job.view));
      if (place.after >= from && place.after < to && !model::awaits_recorder(gap, place)) {
        found.push_back(gap);
      }
    }
  }
  return found;
}

Result<std::vector<std::size_t>> named_columns(std::string_view option, const std::string& list,
                                               const Schema& schema) {
  std::vector<std::size_t> columns;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t end = std::min(list.find(',', at), list.size());
    const std::string name = list.substr(at, end - at);
    const int index = schema.find(name);
    if (index < 0) {
      std::string known;
      for (const Field& field : schema.fields) {
        known += (known.empty() ? "" : ", ") + field.name;
      }
      return fail(ErrorCode::invalid_argument, "usage",
                  "--" + std::string(option) + ": unknown column \"" + name +
                      "\" (available: " + known + ")");
    }
    columns.push_back(static_cast<std::size_t>(index));
    at = end + 1;
  }
  return columns;
}

Result<std::vector<std::size_t>> export_columns(const ExportOptions& options,
                                                const Schema& schema) {
  if (options.columns) {
    return named_columns("columns", *options.columns, schema);
  }
  std::vector<std::size_t> columns(schema.fields.size());
  std::iota(columns.begin(), columns.end(), std::size_t{0});
  std::erase_if(columns, [&](std::size_t at) { return schema.fields[at].on_request; });
  return columns;
}

}  // namespace varve::exports
