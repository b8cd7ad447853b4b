// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve follow`: the log, and then what is appended to it.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "cli/exit_codes.hpp"
#include "remote/remote_http.hpp"
#include "store/follow.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

class FollowPrinter final : public store::FollowOutput {
 public:
  FollowPrinter(Session& session, std::string path) : session_(session), path_(std::move(path)) {}
  Result<bool> write(std::string_view line) override { return session_.out().write(line); }
  bool flush() override {
    session_.out().flush();
    session_.err().flush();
    return !session_.out().closed_by_reader();
  }
  void interrupted(const model::Continuity& how) override {
    using enum model::Continuity::Kind;
    session_.out().flush();
    session_.message(fmt::format(
        "{}{}: {}{}", how.kind == restarted ? "" : "warning: ", path_, how.text(),
        how.kind == missing || how.kind == hole ? "" : "; printing it from the beginning"));
  }
  bool wait(std::chrono::milliseconds time) override { return !session_.out().closed_within(time); }

 private:
  Session& session_;
  std::string path_;
};

Result<store::FollowRequest> follow_request(const Session& session, const Target& target) {
  store::FollowRequest request{
      target.path, open_options(target), {}, render_options(session, target), {}};
  VARVE_ASSIGN(request.scan, scan_request(session, target, Face::log));
  const Arguments& arguments = session.arguments();
  request.allow_gap = arguments.has("allow-gap");
  const auto options = target.format->options();
  if (arguments.has("from") &&
      std::ranges::find(options, "from", &OptionSpec::name) != options.end()) {
    request.scan.options["from"] = arguments.value("from");  // a position of the format's own
  } else if (arguments.has("from")) {
    if (!target.format->has_seq()) {
      return fail(
          ErrorCode::invalid_argument, "from",
          fmt::format("--from: {} records have no sequence numbers", target.format->name()));
    }
    VARVE_ASSIGN(request.scan.predicate.seq_first, parse_count("from", arguments.value("from")));
  }
  if (arguments.has("idle-exit")) {
    VARVE_ASSIGN(const std::uint64_t seconds,
                 parse_count("idle-exit", arguments.value("idle-exit")));
    request.idle_exit = std::chrono::seconds(std::min<std::uint64_t>(seconds, 1'000'000'000));
  }
  return request;
}

Result<int> follow(Session& session, const std::string& path) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  if (serve::is_remote(path)) {
    return fail(
        ErrorCode::unsupported, "not_offered",
        "a remote archive cannot be followed; keep a local copy with `varve mirror --watch` "
        "and follow that",
        path);
  }
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const store::FollowRequest request, follow_request(session, target));
  FollowPrinter output(session, target.path);
  FindingPrinter findings(session, target.path, limit);
  VARVE_ASSIGN(const Verdict verdict,
               store::follow(*target.format, session.context().files, request, output, findings));
  findings.finish();
  return exit_code(verdict);
}

const Registration k_follow({
    .name = "follow",
    .group = Group::read,
    .order = 6,
    .summary = "print the log like `cat`, then what is appended to it",
    .description =
        "Prints the log, then each record that a writer appends, through rotation, sealing and "
        "compaction. Each poll reads only what is new. An incomplete last record is not an error; "
        "it is printed once it is complete.\n\n"
        "If records were removed before they were printed, or the store is replaced by an older "
        "copy or another store, the command says so and exits with 66; at a missing segment it "
        "exits with 2. When a compaction restarts the log, the new log is printed from "
        "its beginning, with a notice on stderr. The command otherwise ends on Ctrl-C, --limit or "
        "--idle-exit, or when the reader closes the pipe.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"follow archive/ | jq .did", "all records, then each new one"},
                 {"follow --from 1000 archive/", "resume where an earlier run ended"}},
    .options = {{"from", "SEQ",
                 "begin with this sequence number; arena: record number or position"},
                {"limit", "N", "exit after N records"},
                {"idle-exit", "SECONDS", "exit after this long without a new record"},
                {"allow-gap", "", "warn and continue where records are missing"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options,
    .run = run_on_store<follow>,
});

}  // namespace

}  // namespace varve::cli
