// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/export.hpp"

#include <algorithm>
#include <cctype>
#include <utility>

#include "encoders/sqlite/sqlite_file.hpp"
#include "exports/export_file.hpp"
#include "model/descriptor.hpp"
#include "model/snapshot.hpp"
#include "model/table_options.hpp"

namespace varve::exports {

namespace {

struct NamedForm {
  std::string_view name;
  MadeExporter (*make)(const ExportJob& job);  // null for one that writes no file
  ReadBack read_back = nullptr;
};
constexpr NamedForm k_forms[] = {{"arrow", make_arrow_stream},
                                 {"clickhouse", nullptr},
                                 {"csv", make_csv},
                                 {"feather", make_feather},
                                 {"jsonl", make_json_lines},
                                 {"parquet", make_parquet},
                                 {"sqlite", make_sqlite, output::SqliteFile::read_back}};

// The value of --to, or else the form that the other options imply; empty if there is none.
std::string requested_form(const ExportOptions& options) {
  if (!options.to.empty()) {
    return options.to;
  }
  if (options.partition_by) {
    return "parquet";
  }
  constexpr std::pair<std::string_view, const char*> k_endings[] = {
      {".arrow", "feather"},   {".arrows", "arrow"},  {".csv", "csv"},      {".db", "sqlite"},
      {".feather", "feather"}, {".jsonl", "jsonl"},   {".ndjson", "jsonl"}, {".parquet", "parquet"},
      {".sqlite", "sqlite"},   {".sqlite3", "sqlite"}};
  std::string path = options.output;
  std::ranges::transform(path, path.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  for (const auto& [ending, form] : k_endings) {
    if (path.ends_with(ending)) {
      return form;
    }
  }
  return {};
}

// Ignoring one of these leaves the rows right, so it is not an error.
void warn_of_unused_options(const ExportJob& job, const ScanRequest& request) {
  const ExportOptions& given = job.options;
  const bool loads = job.report.form == "clickhouse";
  const bool in_batches = loads || given.partition_by;
  const bool typed = job.format.descriptor().typed_tables.open != nullptr &&
                     job.view.schema(job.face).find("payload") < 0;
  const bool of_log = request.face == Face::log;
  const std::pair<const char*, bool> options[] = {
      {"row-group", given.row_group && job.report.form != "parquet"},
      {"batch", given.batch && !in_batches},
      {"allow-gap",
       given.allow_gap && !in_batches && !given.resume && !job.format.descriptor().log.sparse},
      {"url", !given.url.empty() && !loads},
      {"create", given.create && !loads},
      {"key", given.key && !loads},
      {"payload", given.payload && typed && job.report.form == "jsonl"},
      {"include-hidden", request.options.contains(model::k_include_hidden_option) && of_log},
      {"unordered", request.options.contains("unordered") && (of_log || typed)},
      {"lexicon", request.options.contains("lexicon") && !typed}};
  for (const auto& [name, unused] : options) {
    if (unused) {
      job.observer.warn(std::string("--") + name + " has no effect on this export");
    }
  }
}

}  // namespace

Result<std::string> export_form(const ExportOptions& options) {
  std::string form = requested_form(options);
  if (std::ranges::count(k_forms, form, &NamedForm::name) == 0) {
    std::string names;
    for (const NamedForm& known : k_forms) {
      names.append(names.empty() ? "" : ", ").append(known.name);
    }
    return usage_error("--to: pass one of " + names +
                       "; or -o FILE with an ending such as .parquet or .csv");
  }
  const std::size_t scheme = options.output.find("://");
  if (scheme != std::string::npos && options.output.find('/') == scheme + 1) {
    return usage_error("-o takes a local path, not a URL; export there and then upload it");
  }
  if (!options.hidden_dir.empty() && !options.partition_by) {
    return usage_error("--hidden-dir applies only with --partition-by");
  }
  if (options.partition_by && form != "parquet") {
    return usage_error("--partition-by applies only to --to parquet");
  }
  if (options.apply_deletes && !options.partition_by) {
    return usage_error("--apply-deletes applies only with --partition-by");
  }
  for (const auto& [name, is_given] :
       {std::pair("--bom", options.bom), std::pair("--spreadsheet", options.spreadsheet),
        std::pair("--verbatim", options.verbatim)}) {
    if (is_given && form != "csv") {
      return usage_error(std::string(name) + " applies only to --to csv");
    }
  }
  if (options.spreadsheet && options.verbatim) {
    return usage_error("give either --spreadsheet or --verbatim, not both");
  }
  return form;
}

std::expected<ExportReport, output::OutputError> run_export(
    const ExportSource& source, const ScanRequest& asked, const ExportOptions& given,
    output::ByteSink* stream, ExportObserver& observer, io::FileSystem& files,
    io::Environment& environment) {
  // A later run may differ in this option, so it is no part of the request that identifies an
  // export.
  ScanRequest request = asked;
  ExportOptions options = given;
  options.allow_gap = request.options.erase(model::k_allow_gap_option) != 0 || given.allow_gap;
  ExportReport report;
  VARVE_ASSIGN(report.form, export_form(options));
  const ExportJob job{source.format, source.view,      source.path, request.face, options,
                      observer,      files.anchored(), environment, report,       stream};
  warn_of_unused_options(job, request);
  const NamedForm& form = *std::ranges::find(k_forms, report.form, &NamedForm::name);
  VARVE_ASSIGN(const auto held, model::hold_snapshot(job.view));
  if (options.partition_by) {
    VARVE_TRY(export_dataset(job, request));
  } else if (form.make == nullptr) {
    VARVE_TRY(load_clickhouse(job, request));
  } else {
    VARVE_TRY(export_file(job, form.make, request, form.read_back));
  }
  return report;
}

}  // namespace varve::exports
