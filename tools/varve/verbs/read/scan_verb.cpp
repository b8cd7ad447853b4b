// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/read/scan_verb.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "encoders/text/json_lines.hpp"
#include "engine/verdict_sink.hpp"
#include "model/cursor.hpp"
#include "model/log_numbers.hpp"
#include "model/typed_tables.hpp"
#include "store/complete_scan.hpp"
#include "store/damage_advice.hpp"
#include "terminal/numbers.hpp"
#include "verbs/inspect/verify_text.hpp"

namespace varve::cli {

namespace {

// An archive then sorts only the digests of its payloads, and needs far less scratch space.
void ask_for_cid_in_place_of_payload(const Schema& schema, ScanRequest& request) {
  const int cid = schema.find("cid");
  if (cid < 0 || schema.fields[static_cast<std::size_t>(cid)].role != ColumnRole::derived) {
    return;
  }
  for (const Field& field : schema.fields) {
    if (field.name == "cid" || (!field.computed && field.name != "payload")) {
      request.columns.push_back(field.name);
    }
  }
}

}  // namespace

void FindingPrinter::add(Finding finding) {
  if (finding.severity == Severity::note ||
      (finding.code == model::k_recorded_gap && !gaps_.insert(finding.message).second)) {
    return;
  }
  verdict_ = model::verdict_after(verdict_, finding);
  if (++seen_ > limit_) {
    return;
  }
  if (finding.severity == Severity::error) {
    session_.note_printed_fault(finding.message);
  }
  std::string text = base::format("{}: {}: {}: {}", store_, place_of(finding),
                                  to_text(finding.severity), finding.code);
  if (!finding.message.empty()) {
    text += ": " + store::with_repair_path(finding.message, session_.context().files, store_);
  }
  if (const std::string values = disagreement_of(finding); !values.empty()) {
    text += base::format(" ({})", values);
  }
  session_.message(text);
}

void FindingPrinter::finish() {
  if (seen_ > limit_) {
    session_.message(base::format("{}: and {} more; `varve verify` lists them", store_,
                                  terminal::counted(seen_ - limit_, "finding")));
  }
}

Result<Target> locate_numbered_target(const Session& session, const std::string& path) {
  VARVE_ASSIGN(Target target, locate_target(session, path));
  if (std::ranges::contains(target.format->options(), "numbers", &OptionSpec::name)) {
    target.options.emplace(model::k_numbers_if_bare_option, "1");
  }
  return target;
}

Result<ScanRequest> scan_request(const Session& session, const Target& target, Face face) {
  ScanRequest request;
  request.face = face;
  request.predicate = target.predicate;
  VARVE_TRY(session.arguments().read("limit", parse_count, request.limit));
  request.reverse = session.has("reverse");
  if (request.reverse && face == Face::state && !target.options.contains(model::k_table_option)) {
    return usage_error("--reverse applies only to the log; state rows are not in time order");
  }
  request.strict = session.has("strict");
  request.partial = session.has("partial");
  request.threads = target.threads;
  request.max_memory_bytes = target.max_memory_bytes;
  request.options = target.options;
  return request;
}

Result<int> print_rows(Session& session, const Target& target, StoreView& view,
                       ScanRequest request) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  const RenderOptions options = render_options(session, target);
  if (request.face == Face::state && options.payload == PayloadForm::none) {
    ask_for_cid_in_place_of_payload(view.schema(request.face), request);
  }
  const output::LineRenderer renderer(view, request.face, options);
  request.mapper = &renderer;
  output::LineSink sink(renderer, session.out());
  FindingPrinter findings(session, target.path, limit);
  // `cat` prints every intact record: it is how one reads what is left of a store.
  const auto summary = request.face == Face::log
                           ? view.scan(request, sink, findings)
                           : store::scan_completely(view, target.path, request, sink, findings);
  // Rows first, then what is said about them: the order in which a person reads a terminal.
  session.out().flush();
  findings.finish();
  VARVE_TRY(summary);
  return exit_code(summary->verdict);
}

bool warn_of_gaps(const Session& session, const std::string& path, const Json& document) {
  for (const Json& gap : elements_of(document, "gaps")) {
    session.warn_once(path + ": " + *gap.find("text")->as_text());
  }
  return document.find("gaps") != nullptr;
}

int print_plan(Session& session, const std::string& path, const Json& plan) {
  session.print_json(plan);
  for (const Json& warning : elements_of(plan, "warnings")) {
    session.warn_once(path + ": " + *warning.as_text());
  }
  return warn_of_gaps(session, path, plan) ? exit_code(Verdict::damaged) : k_done;
}

}  // namespace varve::cli
