// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve diff`: what two stores of one format have that the other has not, in log and state.
#include <fmt/format.h>

#include <algorithm>

#include "cli/exit_codes.hpp"
#include "store/diff.hpp"
#include "terminal/numbers.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

using terminal::counted;

constexpr int k_different = 4;

Json counts_json(const store::DiffSummary& counts) {
  return Json::object()
      .set("same", counts.same)
      .set("only_a", counts.only_a)
      .set("only_b", counts.only_b);
}

// Prints the heading of a face, and returns the handler that prints its rows.
store::DiffHandler begin_face(Session& session, const char* name) {
  if (!session.json()) {
    session.out().print(session.style().bold(name) + '\n');
  }
  return [&session, name](bool in_a, std::string_view line) {
    if (session.json()) {
      return session.out().write(fmt::format(
          "{{\"schema\":\"varve.diff/1\",\"face\":\"{}\",\"only_in\":\"{}\",\"row\":{}}}\n", name,
          in_a ? "a" : "b", line));
    }
    const terminal::Style& style = session.style();
    const std::string text = fmt::format("{} {}", in_a ? '-' : '+', line);
    return session.out().write((in_a ? style.red(text) : style.green(text)) + '\n');
  };
}

Result<store::DiffSummary> compare_face(Session& session, const Target& a, const Target& b,
                                        Face face, FindingSink& findings_a,
                                        FindingSink& findings_b) {
  VARVE_ASSIGN(auto view_a, open_view(session, a));
  VARVE_ASSIGN(auto view_b, open_view(session, b));
  VARVE_ASSIGN(ScanRequest request, scan_request(session, a, face));
  request.partial = true;
  const char* name = face == Face::log ? "log" : "state";
  return store::diff({std::move(view_a), findings_a}, {std::move(view_b), findings_b}, request,
                     render_options(session, a),
                     session.has("brief") ? nullptr : begin_face(session, name));
}

bool has_root(const Target& target) {
  return std::ranges::any_of(target.format->options(),
                             [](const OptionSpec& spec) { return spec.name == "root"; });
}

// The header fields that give a store's allocations their meaning. They are in no row.
Result<Json> header_roots(Session& session, const Target& target) {
  VARVE_ASSIGN(const auto view, open_view(session, target));
  VARVE_ASSIGN(const StoreInfo info, view->info());
  Json roots = Json::object();
  for (const char* key : {"root_allocation", "schema_table", "root_fingerprint"}) {
    if (const Json* value = info.detail.find(key)) {
      roots.set(key, *value);
    }
  }
  return roots;
}

// Returns whether they differ.
Result<bool> compare_headers(Session& session, const Target& a, const Target& b) {
  VARVE_ASSIGN(const Json roots_a, header_roots(session, a));
  VARVE_ASSIGN(const Json roots_b, header_roots(session, b));
  const bool differ = roots_a.text() != roots_b.text();
  if (differ && !session.has("brief")) {
    VARVE_TRY(store::diff_values(roots_a, roots_b, render_options(session, a),
                                 begin_face(session, "header")));
  }
  return differ;
}

// What `get --root` prints; nullopt if the store has no typed root value, or none that can be read
// within the limits. The rows have shown the differences then.
std::optional<Json> root_document(Session& session, const Target& target) {
  if (!has_root(target)) {
    return std::nullopt;
  }
  const auto view = open_view(session, target);
  if (!view) {
    return std::nullopt;
  }
  FindingList findings(0);
  auto root = (*view)->get("/", {}, findings);
  if (!root || findings.verdict() != Verdict::clean || root->document.find("resolved") == nullptr) {
    return std::nullopt;
  }
  return std::move(root->document);
}

Result<void> compare_values(Session& session, const Target& a, const Target& b) {
  const auto root_a = root_document(session, a);
  const auto root_b = root_a ? root_document(session, b) : std::nullopt;
  if (!root_a || !root_b) {
    return {};
  }
  return store::diff_values(*root_a->find("resolved"), *root_b->find("resolved"),
                            render_options(session, a), begin_face(session, "value"));
}

std::string face_text(const char* face, const store::DiffSummary& counts) {
  return fmt::format("{}: {} the same, {} only in A, {} only in B\n", face,
                     counted(counts.same, "row"), terminal::grouped(counts.only_a),
                     terminal::grouped(counts.only_b));
}

void print_findings(Session& session, const std::string& store, std::size_t limit,
                    FindingList& list) {
  FindingPrinter printer(session, store, limit);
  for (Finding& finding : list.findings()) {
    printer.add(std::move(finding));
  }
  printer.finish();
}

Result<int> diff(Session& session, const std::string& path_a, const std::string& path_b) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Target a, locate_target(session, path_a));
  VARVE_ASSIGN(const Target b, locate_target(session, path_b));
  if (a.format->name() != b.format->name()) {
    return fail(ErrorCode::invalid_argument, "format",
                fmt::format("the stores have different formats: {} and {}", a.format->name(),
                            b.format->name()));
  }
  // Kept until both scans are over: they run side by side.
  FindingList findings_a(limit);
  FindingList findings_b(limit);
  Json summary = Json::object()
                     .set("schema", "varve.diff/1")
                     .set("format", a.format->name())
                     .set("a", a.path)
                     .set("b", b.path);
  std::string text;
  bool differs = false;
  Verdict verdict = Verdict::clean;
  for (const Face face : {Face::log, Face::state}) {
    const char* name = face == Face::log ? "log" : "state";
    if (session.has("only") && session.arguments().value("only") != name) {
      continue;
    }
    VARVE_ASSIGN(const store::DiffSummary outcome,
                 compare_face(session, a, b, face, findings_a, findings_b));
    if (outcome.stopped) {
      return k_different;
    }
    differs = differs || outcome.only_a + outcome.only_b != 0;
    verdict = worse(verdict, outcome.verdict);
    summary.set(name, counts_json(outcome));
    text += face_text(name, outcome);
  }
  if (has_root(a) && session.arguments().value("only") != "log") {
    VARVE_ASSIGN(const bool other_roots, compare_headers(session, a, b));
    differs = differs || other_roots;
    text += other_roots ? "header: the roots differ\n" : "";
  }
  if (differs && !session.has("only") && !session.has("brief") &&
      render_options(session, a).payload == RenderOptions().payload) {
    VARVE_TRY(compare_values(session, a, b));
  }
  summary.set("equal", !differs);
  if (session.json()) {
    std::string line;
    summary.write(line, session.int64_as_string());
    session.out().print(line + '\n');
  } else {
    session.out().print(text);
  }
  session.out().flush();
  print_findings(session, a.path, limit, findings_a);
  print_findings(session, b.path, limit, findings_b);
  return differs ? k_different : exit_code(verdict);
}

int run_diff(Session& session) {
  const std::vector<std::string>& paths = session.arguments().operands;
  const auto code = diff(session, paths[0], paths[1]);
  return code ? *code : session.report(code.error(), paths[0]);
}

const Registration k_diff({
    .name = "diff",
    .group = Group::read,
    .order = 5,
    .summary = "compare the logs and states of two stores",
    .description =
        "Compares the logs of two stores of one format record by record, then their "
        "states. Only content and order matter, not where a record is stored. Rows "
        "that are only in A are printed with '-', and those only in B with '+'. If both "
        "have a typed root value, the parts of it that differ follow, each with its path.\n\n"
        "Both stores are read once for the log and once for the state, in bounded memory: a row "
        "that moved more than "
        "20,000 rows is reported as missing on one side and new on the other. The exit code is 0 "
        "if "
        "they are equal and 4 if not. If no difference was found but a store could not be read "
        "completely, it is the exit code of that fault.",
    .operands = {{"A", "file or directory of any format"}, {"B", "another of the same format"}},
    .examples = {{"diff broken.jss salvaged.jss", "what a salvage could not keep"},
                 {"diff --only state --brief before after", "check whether the states are equal"}},
    .options = {{"only", "FACE", "compare only the log or the state", 0, false, "log state"},
                {"brief", "", "print only the counts"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options,
    .run = run_diff,
});

}  // namespace

}  // namespace varve::cli
