// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/export_target.hpp"

#include <algorithm>
#include <numeric>
#include <utility>
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "model/table_options.hpp"
#include "store/complete_scan.hpp"

namespace varve::exports {

std::unexpected<Error> usage_error(std::string message) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(message));
}

Result<ScanSummary> scan_rows(const ExportJob& job, ScanRequest request, BatchSink& sink,
                              FindingSink& findings, bool passes_gaps) {
  if (passes_gaps || job.options.allow_gap) {
    request.options[model::k_allow_gap_option] = "1";
  }
  return store::scan_completely(job.view, job.source, request, sink, findings);
}

Result<void> pass_gap(const ExportJob& job, const model::Continuity& how) {
  if (!job.options.allow_gap && !how.is_closed_gap()) {
    Error error = how.error(job.source);
    error.message += how.gap.recorded ? "; `varve gaps` lists that gap" : "";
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

std::vector<std::string> split_at_commas(const std::string& list) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= list.size(); at += parts.back().size() + 1) {
    parts.push_back(list.substr(at, list.find(',', at) - at));
  }
  return parts;
}

Result<std::vector<std::size_t>> named_columns(std::string_view option, const std::string& list,
                                               const Schema& schema) {
  std::vector<std::size_t> columns;
  for (const std::string& name : split_at_commas(list)) {
    const int index = schema.find(name);
    if (index < 0) {
      std::string known;
      for (const Field& field : schema.fields) {
        known += (known.empty() ? "" : ", ") + field.name;
      }
      return usage_error("--" + std::string(option) + ": unknown column \"" + name +
                         "\" (available: " + known + ")");
    }
    columns.push_back(static_cast<std::size_t>(index));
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
      return usage_error("--columns names " + schema.fields[at].name + " twice");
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
