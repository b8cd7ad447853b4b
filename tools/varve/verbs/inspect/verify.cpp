// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve verify`: checks every byte that a checksum or a rule covers.

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "cli/store_entries.hpp"
#include "encoders/report_json.hpp"
#include "engine/fill/fill.hpp"
#include "exports/dataset/directory.hpp"
#include "remote/common/address.hpp"
#include "store/backup/backup_directory.hpp"
#include "terminal/numbers.hpp"
#include "varve/verify_receipt.hpp"
#include "verbs/inspect/verify_backups.hpp"
#include "verbs/inspect/verify_text.hpp"
#include "verbs/lines/json_input.hpp"
#include "verbs/output_file.hpp"

namespace varve::cli {

namespace {

using Clock = std::chrono::steady_clock;

struct Outcome {
  VerifyReport report;
  double elapsed_s = 0;
  std::optional<Error> unreadable;  // the first sector that was
};

// Opening fails where not even the parts of a store can be told apart. That is a verdict too.
bool is_verdict(const Error& error) {
  return error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
         error.code == ErrorCode::unsupported || error.code == ErrorCode::limit;
}

std::string relative_to(const std::string& path, const std::string& store) {
  const std::string prefix = store.ends_with('/') ? store : store + '/';
  if (path == store) {
    return {};
  }
  return path.starts_with(prefix) ? path.substr(prefix.size()) : path;
}

VerifyReport report_of_failed_open(const Error& error, const Target& target,
                                   FindingSink& findings) {
  Finding finding = to_finding(error);
  finding.file = relative_to(error.path, target.path);
  VerifyReport report;
  report.path = target.path;
  report.format = target.format->name();
  report.verdict = finding.verdict;
  findings.add(std::move(finding));
  return report;
}

constexpr std::uint64_t k_most_receipt_bytes = std::uint64_t{256} << 20;

Result<VerifyReceipt> read_receipt(Session& session, const std::string& path) {
  VARVE_ASSIGN(const std::string text, read_json_document(path, session.context().input,
                                                          k_most_receipt_bytes, "the receipt"));
  auto receipt = parse_verify_receipt(text);
  if (!receipt) {
    Error error = std::move(receipt).error();
    error.path = path;
    return std::unexpected(std::move(error));
  }
  return receipt;
}

Result<Outcome> check(Session& session, io::FileSystem& files, const Target& target,
                      const VerifyReceipt* since, FindingList& findings) {
  terminal::Progress progress(session.err(), session.progress_mode(), "verify", target.path);
  const Clock::time_point start = Clock::now();
  Outcome outcome;
  const auto view = store::open_view(*target.format, files, target.path, open_options(target));
  if (view) {
    VerifyRequest request;
    request.quick = session.has("quick");
    request.threads = target.threads;
    request.since = since;
    request.make_receipt = session.has("receipt");
    request.progress = [&](std::uint64_t done, std::uint64_t total) {
      progress.update(done, total);
    };
    VARVE_ASSIGN(outcome.report, (*view)->verify(request, findings));
  } else if (is_verdict(view.error())) {
    outcome.report = report_of_failed_open(view.error(), target, findings);
  } else {
    return std::unexpected(view.error());
  }
  outcome.elapsed_s = std::max(1e-6, std::chrono::duration<double>(Clock::now() - start).count());
  return outcome;
}

// After an unreadable sector, checks the store again and passes over all such sectors.
Result<Outcome> check_past_unreadable(Session& session, const Target& target,
                                      const VerifyReceipt* since, std::size_t limit,
                                      FindingList& findings) {
  auto first = check(session, session.context().files, target, since, findings);
  if (first || !model::is_unreadable(first.error()) || serve::is_remote(target.path)) {
    return first;
  }
  model::Overlay tolerant(session.context().files);
  findings = FindingList(limit);
  VARVE_ASSIGN(Outcome outcome, check(session, tolerant, target, since, findings));
  const auto ranges = tolerant.unreadable();
  if (ranges.empty()) {
    return first;  // a disk that fails only now and then is no less suspect
  }
  for (const model::UnreadableRange& range : ranges) {
    findings.add(model::unreadable_finding(target.path, range));
  }
  outcome.report.verdict = Verdict::damaged;
  outcome.unreadable = first.error();
  return outcome;
}

// Writes the receipt; the one that the run was given may be replaced by its successor. Gives an
// exit code, 0 if all went well.
int write_receipt(Session& session, const VerifyReport& report) {
  const std::string& path = session.arguments().value("receipt");
  VerifyReceipt receipt;
  if (report.receipt) {
    receipt = *report.receipt;
  } else {
    receipt.format = report.format;  // nothing could be looked at, so nothing is proven
    receipt.version = report.version;
    receipt.verdict = report.verdict;
  }
  std::string text;
  to_json(receipt).write_pretty(text);
  text += '\n';
  const bool replace = session.has("force") || session.arguments().value("since-receipt") == path;
  const auto written = write_output_file(session.context().files, session.context().environment,
                                         path, text, replace);
  if (!written) {
    session.message(written.error().error.text());
    return written.error().exit_code;
  }
  if (!session.has("quiet")) {
    session.message(base::format("wrote the receipt {}: {}", path,
                                 terminal::counted(receipt.parts.size(), "part")));
  }
  return k_done;
}

// Varve cannot verify Parquet files, but it knows what a dataset lacks.
Result<void> refuse_dataset(Session& session, const std::string& path) {
  const auto dataset = output::read_dataset_summary(session.context().files, path);
  if (!dataset) {
    return {};
  }
  for (const model::Gap& gap : dataset->gaps) {
    session.message(path + ": warning: recorded-gap: " + gap.text());
  }
  return fail(ErrorCode::not_a_store, "not_a_store",
              "this is a Parquet dataset, not a store; `varve info` describes it", path);
}

Result<int> verify_store(Session& session, const std::string& path) {
  VARVE_TRY(refuse_dataset(session, path));
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  std::optional<VerifyReceipt> since;
  if (session.has("since-receipt")) {
    VARVE_ASSIGN(since, read_receipt(session, session.arguments().value("since-receipt")));
  }
  if (serve::is_remote(path) && (session.has("receipt") || session.has("since-receipt"))) {
    return fail(ErrorCode::invalid_argument, "receipt",
                "receipts are not supported for remote archives because changes to their files "
                "cannot be detected",
                path);
  }
  FindingList findings(limit);
  VARVE_ASSIGN(const Outcome outcome,
               check_past_unreadable(session, target, since ? &*since : nullptr, limit, findings));
  const std::vector<std::string> unchecked = unchecked_entries(session, target);
  const bool prints =
      !session.has("quiet") || outcome.report.verdict != Verdict::clean || findings.warnings() != 0;
  if (prints && session.json()) {
    Json json = output::verify_json(outcome.report, findings, outcome.elapsed_s);
    if (!unchecked.empty()) {
      json.set("not_checked", Json::Array(unchecked.begin(), unchecked.end()));
    }
    if (session.has("quick")) {
      json.set("quick", true);
    }
    if (const std::optional<Error>& error = outcome.unreadable) {
      json = output::error_json(*error, exit_code(*error)).set("report", std::move(json));
    }
    session.print_json(json);
  } else if (prints) {
    session.print_report(verify_text(session, *target.format, outcome.report, findings, unchecked,
                                     outcome.elapsed_s));
  }
  if (outcome.unreadable) {
    session.out().flush();
    session.message(outcome.unreadable->text());
    return exit_code(*outcome.unreadable);
  }
  if (session.has("receipt")) {
    if (const int failed = write_receipt(session, outcome.report); failed != k_done) {
      return failed;
    }
  }
  return target.format->verify_exit_code(outcome.report, findings.findings(), target.options)
      .value_or(exit_code(outcome.report.verdict));
}

// --each: the segments of an archive, each as a store of its own.
Result<std::vector<std::string>> segments_of(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  FindingList findings;
  VerifyRequest request;
  request.quick = true;
  request.threads = target.threads;
  VARVE_ASSIGN(const VerifyReport report, view->verify(request, findings));
  if (report.segments.empty()) {
    return std::vector{path};
  }
  std::vector<std::string> paths;
  for (const SegmentVerdict& segment : report.segments) {
    paths.push_back(target.path + (target.path.ends_with('/') ? "" : "/") + segment.name);
  }
  // No single segment shows that a backup lacks a file.
  if (std::ranges::any_of(findings.findings(), [](const Finding& finding) {
        return finding.severity == Severity::error && finding.code.starts_with("catalogue-");
      })) {
    paths.push_back(path);
  }
  return paths;
}

Result<int> run_verify(Session& session, const std::string& /*first*/) {
  // Receipts are of one store and of a whole check.
  const bool has_receipt = session.has("receipt") || session.has("since-receipt");
  if (has_receipt && (session.arguments().operands.size() != 1 || session.has("each"))) {
    return session.conclude(fail(ErrorCode::invalid_argument, "receipt",
                                 "a receipt covers one store; give only one STORE"));
  }
  if (has_receipt && session.has("quick")) {
    return session.conclude(
        fail(ErrorCode::invalid_argument, "receipt",
             "--quick does not verify records, so it cannot write or use a receipt"));
  }
  const bool is_for_backups = session.has("max-age");
  if (is_for_backups && (has_receipt || session.has("each"))) {
    return session.conclude(usage_error("--max-age cannot be combined with --each or a receipt"));
  }
  int code = k_done;
  std::vector<std::string> stores;
  for (const std::string& path : session.arguments().operands) {
    if (!session.has("each")) {
      stores.push_back(path);
      continue;
    }
    auto segments = segments_of(session, path);
    if (segments) {
      stores.insert(stores.end(), segments->begin(), segments->end());
    } else {
      code = combined_exit_code(code, session.report(segments.error(), path));
    }
  }
  bool first = true;
  for (const std::string& path : stores) {
    if (!std::exchange(first, false) && !session.json() && !session.has("quiet")) {
      session.out().print("\n");
    }
    const int next =
        session.conclude((is_for_backups ? verify_backups : verify_store)(session, path), path);
    // One store keeps its code, also one of a format's own scheme.
    code = stores.size() == 1 && code == k_done ? next : combined_exit_code(code, next);
    session.out().flush();
  }
  return code;
}

const Registration k_verify({
    .name = "verify",
    .group = Group::look,
    .order = 2,
    .summary = "check every byte that a checksum or rule covers, and list each fault",
    .description =
        "Checks the entire store and lists each finding with its file, offset, reason, and "
        "expected and actual values. After a fault, checking resumes wherever the next unit can be "
        "located with certainty.\n\n"
        "The verdict is clean (exit code 0), torn (1: the log ends in an incomplete or "
        "unverifiable unit), damaged (2) or unknown (3: unsupported, or a limit was reached). The "
        "store is never modified or locked. A backup is also compared with its catalogue.\n\n"
        "To verify a large store incrementally, record what was verified with --receipt and pass "
        "that file to --since-receipt next time. Data is skipped if its file identity, timestamps, "
        "and first and last bytes are unchanged. Bit rot in skipped data is not detected, so run "
        "without a receipt periodically.\n\n"
        "With --max-age, STORE is a directory of backups. The exit code is 2 if a store's newest "
        "backup is too old or does not verify, or if one is kept for an unexplained loss.",
    .operands = {{"STORE", "file or directory of any format", false, true}},
    .examples = {{"verify events.jss", "check a store, and locate any damage"},
                 {"verify --quiet archive/", "for cron: print only if something is wrong"},
                 {"verify --quiet --max-age 2d /mnt/backups", "for cron: monitor the backups"},
                 {"verify --quick archive/", "headers, footers and tails only"},
                 {"verify --since-receipt r.json --receipt r.json archive/",
                  "check only what is new since the run that wrote r.json"},
                 {"verify --json */ | jq -r '.path + \" \" + .verdict'",
                  "many stores, one line each"}},
    .options = {{"quick", "", "headers, footers and tails only"},
                {"quiet", "", "print nothing for a clean store without warnings", 'q'},
                {"each", "", "print one verdict per segment instead of one for the archive"},
                {"max-age", "DURATION",
                 "check a directory of backups, and fail if one store's newest is older"},
                {"receipt", "FILE", "record what was verified, for a later --since-receipt"},
                {"since-receipt", "FILE",
                 "skip data that this receipt covers and that is unchanged"},
                {"force", "", "replace the receipt file if it exists"}},
    .shared = k_json_option | k_findings_option | k_open_options | k_progress_option,
    .run = run_verify,
    .page = "docs/guide/verify.md",
});

}  // namespace

}  // namespace varve::cli
