// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve diff`: what two stores of one format have that the other has not, in log and state.

#include <algorithm>
#include <utility>

#include "base/cores.hpp"
#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "io/read_meter.hpp"
#include "model/descriptor.hpp"
#include "model/snapshot.hpp"
#include "model/table_options.hpp"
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
      return session.out().write(base::format(
          "{{\"schema\":\"varve.diff/1\",\"face\":\"{}\",\"only_in\":\"{}\",\"row\":{}}}\n", name,
          in_a ? "a" : "b", line));
    }
    const terminal::Style& style = session.style();
    const std::string text = base::format("{} {}", in_a ? '-' : '+', line);
    return session.out().write((in_a ? style.red(text) : style.green(text)) + '\n');
  };
}

// Compares the faces of two stores, the log first. Where the format has a census, the state is
// folded only where the logs differ.
class FaceComparison {
 public:
  FaceComparison(Session& session, const Target& a, const Target& b, FindingList& findings_a,
                 FindingList& findings_b)
      : session_(session), a_(a), b_(b), findings_a_(findings_a), findings_b_(findings_b) {}

  Result<store::DiffSummary> compare(Face face) {
    VARVE_ASSIGN(ScanRequest request, scan_request(session_, a_, face));
    request.partial = true;
    request.options[model::k_include_hidden_option] = "1";
    if (face == Face::state && !session_.has("only")) {  // the records have been compared
      request.options[model::k_optional_state_option] = "1";
    }
    // One thread compares, so more threads than this only cost memory.
    constexpr unsigned k_max_default_threads = 4;
    if (request.threads == 0) {
      request.threads = std::min(base::available_cores(), k_max_default_threads);
    }
    if (session_.has("content")) {
      request.options[model::k_concurrent_folds_option] = "2";
      VARVE_ASSIGN(auto view_a, open_view(session_, a_));
      VARVE_ASSIGN(auto view_b, open_view(session_, b_));
      return store::diff_content({std::move(view_a), findings_a_}, {std::move(view_b), findings_b_},
                                 request, render_options(session_, a_), handler(face));
    }
    if (session_.arguments().value("only") != "log" && !std::exchange(census_made_, true)) {
      // A census chooses the accounts itself.
      const auto make_census = a_.format->descriptor().make_census;
      if (make_census != nullptr && request.predicate.terms.empty()) {
        VARVE_ASSIGN(census_, make_census(request));
      } else if (face == Face::log) {
        io::read_meter().expect_passes(1);  // the states are folded in full afterwards
      }
    }
    return face == Face::log ? run(request, findings_a_, findings_b_, true, {census_.get()})
                             : compare_state(std::move(request));
  }

 private:
  Result<store::DiffSummary> run(const ScanRequest& request, FindingSink& to_a, FindingSink& to_b,
                                 bool print, store::DiffCensus census) {
    VARVE_ASSIGN(auto view_a, open_view(session_, a_));
    VARVE_ASSIGN(auto view_b, open_view(session_, b_));
    VARVE_TRY(model::share_snapshot(*view_a, held_a_));
    VARVE_TRY(model::share_snapshot(*view_b, held_b_));
    return store::diff({std::move(view_a), to_a}, {std::move(view_b), to_b}, request,
                       render_options(session_, a_), print ? handler(request.face) : nullptr,
                       census);
  }

  store::DiffHandler handler(Face face) {
    return session_.has("brief") ? nullptr
                                 : begin_face(session_, face == Face::log ? "log" : "state");
  }

  // Takes the census without reporting the log. False if the logs have findings, which a scan of a
  // part of the state might not meet.
  Result<bool> count_quietly(ScanRequest request) {
    request.face = Face::log;
    FindingList findings(0);
    VARVE_TRY(run(request, findings, findings, false, {census_.get(), true}));
    return findings.total() == 0;
  }

  Result<store::DiffSummary> compare_state(ScanRequest request) {
    bool counted = census_ != nullptr;
    if (counted) {
      request.options[model::k_concurrent_folds_option] = "2";
    }
    if (counted && session_.has("only")) {
      VARVE_ASSIGN(counted, count_quietly(request));
    }
    model::StateCensus::Count count;
    if (counted && !census_->abandoned()) {
      VARVE_ASSIGN(count, census_->finish());
      if (count.excluded.empty() && findings_a_.total() + findings_b_.total() == 0) {
        handler(Face::state);  // prints the heading
        return store::DiffSummary{.same = count.rows};
      }
    }
    if (count.excluded.empty()) {
      census_.reset();
      return run(request, findings_a_, findings_b_, true, {});
    }
    request.predicate.terms = std::move(count.excluded);
    VARVE_ASSIGN(store::DiffSummary summary,
                 run(request, findings_a_, findings_b_, true, {census_.get()}));
    summary.same += count.rows;
    return summary;
  }

  Session& session_;
  const Target& a_;
  const Target& b_;
  FindingList& findings_a_;
  FindingList& findings_b_;
  std::unique_ptr<model::StateCensus> census_;
  model::Snapshot held_a_;  // both faces are those of one moment
  model::Snapshot held_b_;
  bool census_made_ = false;
};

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
  return base::format("{}: {} the same, {} only in A, {} only in B\n", face,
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

Result<int> diff(Session& session, const std::string& path_a) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Target a, locate_target(session, path_a));
  VARVE_ASSIGN(const Target b, locate_target(session, session.arguments().operands[1]));
  if (a.format->name() != b.format->name()) {
    return fail(ErrorCode::invalid_argument, "format",
                base::format("the stores have different formats: {} and {}", a.format->name(),
                             b.format->name()));
  }
  if (session.has("content") && session.arguments().value("only") == "log") {
    return usage_error("--content compares only the states; omit --only log");
  }
  // Kept until both scans are over: they run side by side.
  FindingList findings_a(limit);
  FindingList findings_b(limit);
  Json summary = Json::object()
                     .set("schema", "varve.diff/1")
                     .set("format", a.format->name())
                     .set("a", a.path)
                     .set("b", b.path);
  FaceComparison faces(session, a, b, findings_a, findings_b);
  std::string text;
  bool differs = false;
  Verdict verdict = Verdict::clean;
  for (const Face face : {Face::log, Face::state}) {
    const char* name = face == Face::log ? "log" : "state";
    if (session.has("content") ? face == Face::log
                               : session.has("only") && session.arguments().value("only") != name) {
      continue;
    }
    VARVE_ASSIGN(const store::DiffSummary outcome, faces.compare(face));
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
    session.out().print(summary.text(session.int64_as_string()) + '\n');
  } else {
    session.out().print(text);
  }
  session.out().flush();
  print_findings(session, a.path, limit, findings_a);
  print_findings(session, b.path, limit, findings_b);
  return differs ? k_different : exit_code(verdict);
}

const Registration k_diff({
    .name = "diff",
    .group = Group::read,
    .order = 5,
    .summary = "compare the logs and the states of two stores",
    .description =
        "Compares the logs of two stores of one format record by record, then their states. Only "
        "the content and order of records count, not where they are stored. Rows that only A has "
        "are printed with '-', and rows that only B has with '+'. If both stores have a typed root "
        "value, its differing parts follow, each with its path.\n\n"
        "Memory is bounded, so a row that moved by more than 20,000 rows is reported as removed "
        "and added. For jss, blocks with equal bytes are decoded once, and only accounts whose "
        "logs differ are folded in full. The exit code is 0 if the stores are equal and 4 if they "
        "differ. If no difference was found but a store could not be read completely, it is the "
        "code of that fault.",
    .operands = {{"A", "file or directory of any format"}, {"B", "another of the same format"}},
    .examples = {{"diff broken.jss salvaged.jss", "show what a salvage could not keep"},
                 {"diff --only state --brief before after", "check that the states are equal"},
                 {"diff --content feed other-feed", "compare the recordings of two servers"}},
    .options = {{"only", "FACE", "compare only the log or only the state", 0, false, "log state"},
                {"content", "",
                 "compare only the live records of two archives, ignoring seqs and revisions"},
                {"brief", "", "print only the counts"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options |
              k_read_progress,
    .run = diff,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
