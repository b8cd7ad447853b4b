// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/explorer_documents.hpp"

#include <algorithm>
#include <utility>

#include "base/reasons.hpp"
#include "base/words.hpp"
#include "encoders/report_json.hpp"
#include "explorer/record_pages.hpp"
#include "http/parameters.hpp"
#include "model/job_queue_format.hpp"
#include "model/job_story.hpp"
#include "model/outline_option.hpp"
#include "store/explain_store.hpp"
#include "store/get.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_most_explain_rows = 2'000;
constexpr std::size_t k_most_findings = 200;
constexpr std::uint64_t k_jobs_per_page = 50;

// What a page needs to know to show a value: the rest are numbers and texts.
const char* type_name(ColumnType type) {
  switch (type) {
    case ColumnType::timestamp_us:
      return "timestamp_us";
    case ColumnType::text:
      return "text";
    case ColumnType::bytes:
      return "bytes";
    case ColumnType::boolean:
      return "boolean";
    case ColumnType::uint8:
    case ColumnType::uint16:
    case ColumnType::uint32:
    case ColumnType::uint64:
    case ColumnType::int64:
      return "integer";
  }
  return "text";
}

Json fields_json(const Schema& schema) {
  Json list = Json::array();
  for (const Field& field : schema.fields) {
    list.push(Json::object().set("name", field.name).set("type", type_name(field.type)));
  }
  return list;
}

// Rows up to a number; what lies behind it is only counted by a flag.
struct RowList final : ExplainSink {
  bool add(ExplainRow row) override {
    cut = rows.size() == k_most_explain_rows;
    if (!cut) {
      rows.push_back(output::explain_row_json(row));
    }
    return !cut;
  }

  Json::Array rows;
  bool cut = false;
};

// As text, so that the numbers in a job's arguments stay numbers.
Result<Json> browse_jobs(const ExploredStore& store, io::FileSystem& files,
                         model::JobBrowsing browsing) {
  VARVE_ASSIGN(const auto* const queue, model::as_job_queue(store.format()));
  browsing.limit = k_jobs_per_page;
  browsing.open = store.open_options();
  VARVE_ASSIGN(const Json found, queue->browse_jobs(files, store.path(), browsing));
  return Json::raw(found.text());
}

Result<void> check_job_states(const Format& format, const std::vector<std::string>& states) {
  for (const FilterSpec& filter : format.filters()) {
    const auto is_choice = [&](const std::string& state) {
      return base::lists_word(filter.choices, state);
    };
    if (filter.name == "state" && !std::ranges::all_of(states, is_choice)) {
      return bad_parameter("state", "must be one of: " + std::string(filter.choices));
    }
  }
  return {};
}

}  // namespace

Result<void> require_archive(const ExploredStore& store) {
  if (store.format().descriptor().typed_tables.open == nullptr) {
    return fail(ErrorCode::unsupported, reasons::k_not_offered, "the store is not an archive");
  }
  return {};
}

Result<Json> jobs_document(const ExploredStore& store, io::FileSystem& files,
                           const HttpRequest& request) {
  model::JobBrowsing browsing;
  for (const auto& [name, value] : request.parameters) {
    if (name == "state" || name == "queue") {
      (name == "state" ? browsing.filter.states : browsing.filter.queues).push_back(value);
    }
  }
  VARVE_TRY(check_job_states(store.format(), browsing.filter.states));
  VARVE_ASSIGN(browsing.filter.worker, text_parameter(request, "task", k_longest_name));
  VARVE_ASSIGN(browsing.filter.id, text_parameter(request, "id", k_longest_name));
  if (!browsing.filter.id.empty()) {
    VARVE_TRY(model::check_job_id(browsing.filter.id));
  }
  VARVE_ASSIGN(browsing.filter.error, text_parameter(request, "q", k_longest_name));
  VARVE_ASSIGN(browsing.after, text_parameter(request, "after", k_longest_name));
  VARVE_ASSIGN(browsing.with_summary, flag_parameter(request, "summary"));
  return browse_jobs(store, files, std::move(browsing));
}

Result<Json> explain_document(const ExploredStore& store, io::FileSystem& files,
                              const HttpRequest& request) {
  VARVE_ASSIGN(const std::string file, text_parameter(request, "file", k_longest_name));
  VARVE_ASSIGN(const auto offset, unsigned_parameter(request, "offset"));
  if (!offset) {
    return bad_parameter("offset", "missing");
  }
  const output::ExplainTarget target{&files, &store.format(), store.path(), store.open_options()};
  RowList listed;
  FindingList findings(k_most_findings);
  output::StoreExplainer explainer(target, listed, findings);
  VARVE_ASSIGN(const Verdict verdict, explainer.run({file, offset}));
  return Json::object()
      .set("schema", "varve.explain/1")
      .set("path", store.path())
      .set("format", store.format().name())
      .set("rows", std::move(listed.rows))
      .set("rows_cut", listed.cut)
      .set("verdict", to_text(verdict))
      .set("findings", output::findings_json(findings));
}

Result<Json> record_document(const ExploredStore& store, io::FileSystem& files,
                             const HttpRequest& request) {
  VARVE_ASSIGN(const std::string key, text_parameter(request, "key", k_longest_name));
  VARVE_ASSIGN(const bool typed, flag_parameter(request, "typed"));
  if (key.empty()) {
    return bad_parameter("key", "missing");
  }
  VARVE_ASSIGN(const auto view, store.open(files));
  FindingList findings(k_most_findings);
  RenderOptions options;
  options.int64_as_string = !typed;
  VARVE_ASSIGN(const GetResult result, store::get(*view, key, options, findings));
  Json json = Json::object();
  json.set("schema", "varve.record/1")
      .set("key", key)
      .set("document", Json::raw(result.document.text(!typed)));
  // A job's error is not in the log.
  if (store.format().descriptor().job_queue != nullptr &&
      result.document.find("history") != nullptr) {
    model::JobBrowsing browsing;
    browsing.filter.id = key;
    json.set("queue", browse_jobs(store, files, std::move(browsing)).value_or(Json()));
  }
  if (result.raw) {
    json.set("raw_bytes", std::uint64_t{result.raw->size()});
  }
  return json.set("findings", output::findings_json(findings));
}

Result<Json> outline_document(const ExploredStore& store, io::FileSystem& files,
                              const HttpRequest& request) {
  VARVE_ASSIGN(const std::string path, text_parameter(request, "path", k_longest_name));
  VARVE_ASSIGN(const auto start, unsigned_parameter(request, "start"));
  VARVE_ASSIGN(const auto view,
               store.open(files, {{model::k_outline_option, std::to_string(start.value_or(0))}}));
  FindingList findings(k_most_findings);
  VARVE_ASSIGN(const GetResult result, store::get(*view, path.empty() ? "/" : path, {}, findings));
  const Json* const outline = result.document.find("outline");
  const Json* const type = result.document.find("type");
  if (outline == nullptr || type == nullptr) {
    return fail(ErrorCode::unsupported, reasons::k_not_offered, "the store is not a document");
  }
  return Json::object()
      .set("type", *type)
      .set("outline", *outline)
      .set("findings", output::findings_json(findings));
}

Json check_json(const ExploredStore::CheckState& state) {
  Json json = Json::object();
  json.set("running", state.progress.running)
      .set("changed", state.changed)
      .set("needs_asking", state.needs_asking);
  if (state.progress.running) {
    json.set("phase", state.progress.phase)
        .set("done_bytes", state.progress.done_bytes)
        .set("total_bytes", state.progress.total_bytes);
  }
  if (state.result == nullptr) {
    return json.set("report", Json());
  }
  const CheckResult& result = *state.result;
  // Findings have a call of their own.
  FindingList none(0);
  json.set("report", output::verify_json(result.report, none, result.elapsed_s))
      .set("outcome", result.outcome)
      .set("age_s", state.age_s)
      .set("errors", result.findings.errors())
      .set("warnings", result.findings.warnings())
      .set("notes", result.findings.notes());
  return json.set(
      "error", result.error ? output::error_json(*result.error, exit_code(*result.error)) : Json());
}

Json info_document(const ExploredStore& store, io::FileSystem& files) {
  const Format& format = store.format();
  Json json = Json::object();
  json.set("id", store.id())
      .set("path", store.path())
      .set("format", format.name())
      .set("summary", format.summary())
      .set("has_seq", format.has_seq())
      .set("has_time", format.has_time())
      .set("key_help", format.key_help())
      .set("filters", Json::object()
                          .set("log", filters_json(format, Face::log))
                          .set("state", filters_json(format, Face::state)));
  const auto view = store.open(files);
  const auto info = view ? (*view)->info() : Result<StoreInfo>(std::unexpected(view.error()));
  if (view) {
    json.set("columns", Json::object()
                            .set("log", fields_json((*view)->schema(Face::log)))
                            .set("state", fields_json((*view)->schema(Face::state))));
  }
  json.set("info", info ? output::info_json(*info) : Json());
  return json.set("error",
                  info ? Json() : output::error_json(info.error(), exit_code(info.error())));
}

Result<Json> stats_document(const ExploredStore& store, io::FileSystem& files,
                            const HttpRequest& /*request*/) {
  VARVE_ASSIGN(const auto view, store.open(files));
  FindingList findings(k_most_findings);
  VARVE_ASSIGN(const StatsReport report, view->stats(findings));
  return output::stats_json(store.path(), store.format().name(), report, findings);
}

}  // namespace varve::serve
