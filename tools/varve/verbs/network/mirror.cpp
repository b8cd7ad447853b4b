// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve mirror`: a local copy of a remote archive, kept up.
#include "mirror/mirror.hpp"

#include <cerrno>
#include <chrono>
#include <thread>

#include "base/article.hpp"
#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/open.hpp"
#include "cli/parse.hpp"
#include "cli/remote_session.hpp"
#include "cli/session.hpp"
#include "remote/remote_view.hpp"
#include "store/open.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/network/archive_place.hpp"

namespace varve::cli {

namespace {

using serve::MirroredSegment;
using serve::MirrorReport;
using SegmentFate = MirroredSegment::Fate;

constexpr std::chrono::milliseconds k_mirror_nap{100};
constexpr std::chrono::days k_max_watch_pause{365};

std::string note_of(const MirroredSegment& change, const Session& session) {
  switch (change.fate) {
    case SegmentFate::failed:
      return change.error ? change.error->message : std::string();
    case SegmentFate::foreign:
      return change.findings.empty()
                 ? "not written by this mirror, and different from the server's; left alone"
                 : "damaged since it was fetched; left alone; delete it to fetch it again";
    case SegmentFate::kept:
      if (change.has_lost_rows) {
        return "has rows that the server has lost; delete it to fetch the server's version";
      }
      return std::string(session.has("segments") ? "outside --segments, or no longer on the server"
                                                 : "the server no longer has it") +
             (session.has("prune")
                  ? "; kept because the server has no segments, or later ones are still missing"
                  : "; --prune removes it");
    case SegmentFate::waiting:
      return "compacted on the server; replaced once all segments after it are here";
    default:
      if (change.bytes_reused != 0) {
        return terminal::counted(change.bytes_reused, "byte") + " reused";
      }
      return change.bytes_before == 0
                 ? std::string()
                 : terminal::counted(change.bytes_before, "byte") + " from an earlier run";
  }
}

std::string mirror_text(const MirrorReport& report, const Session& session) {
  using terminal::Table;
  Table table({Table::Align::left, Table::Align::left, Table::Align::right, Table::Align::left});
  bool complete = true;
  for (const MirroredSegment& change : report.changes) {
    complete = complete && change.fate != SegmentFate::failed &&
               change.fate != SegmentFate::foreign && change.fate != SegmentFate::waiting;
    table.add({std::string(to_text(change.fate)), change.name, terminal::grouped(change.bytes),
               terminal::printable(note_of(change, session))});
    for (const Finding& finding : change.findings) {
      table.add({"", "", terminal::grouped(finding.offset),
                 terminal::printable(finding.code + ": " + finding.message)});
    }
  }
  for (const std::string& file : report.unfinished) {
    table.add({"unfinished", terminal::printable(file), "",
               "the next run resumes it; it is safe to delete"});
  }
  const char* state = report.interrupted       ? "interrupted"
                      : report.error           ? "ended early"
                      : !complete              ? "incomplete"
                      : report.changes.empty() ? "nothing new"
                                               : "up to date";
  return base::format("mirror {}: {}: {} on the server, {} there already; fetched {}\n",
                      terminal::printable(report.directory), session.style().bold(state),
                      terminal::counted(report.segments, "segment"),
                      terminal::grouped(report.present),
                      terminal::counted(report.bytes_fetched, "byte")) +
         table.text(session.width(), 2);
}

int code_of(const MirrorReport& report) {
  if (report.interrupted) {
    return 128 + SignalGuard::pending();
  }
  int code = report.error ? exit_code(*report.error) : k_done;
  bool foreign = false;
  for (const MirroredSegment& change : report.changes) {
    foreign = foreign || change.fate == SegmentFate::foreign;
    if (change.error) {
      code = combined_exit_code(code, exit_code(*change.error));
    }
  }
  return code == k_done && foreign ? k_cannot_create : code;
}

// One round, told. Gives its exit code, and sets `broken` if no later round can continue.
int run_round(Session& session, serve::Mirror& mirror, bool& broken) {
  auto report = mirror.round();
  if (!report) {
    return SignalGuard::pending() != 0 ? 128 + SignalGuard::pending()
                                       : session.report(report.error());
  }
  if (session.json()) {
    session.print_json(report->to_json());
  } else {
    session.print_report(mirror_text(*report, session));
  }
  session.out().flush();
  for (const model::Gap& gap : report->gaps) {
    session.message("warning: " + gap.text());
  }
  broken = report->broken;
  if (report->error) {
    session.message(report->error->text());
  }
  return code_of(*report);
}

// The mirror's files would hurt a store of another format.
Result<void> check_place(const Session& session, const std::string& directory) {
  const Context& context = session.context();
  const auto there = store::locate(context.formats, context.files, directory);
  if (there && there->confidence == Confidence::by_content &&
      there->format->name() != serve::remote_format().name()) {
    Error error = fail_errno(EEXIST, "mirror", directory).error();
    error.message = base::format("this is {} store; nothing was changed",
                                 base::with_article(there->format->name()));
    return std::unexpected(std::move(error));
  }
  return keep_segments_apart(session, directory, there);
}

Result<int> mirror(Session& session, const std::string& url) {
  const std::string& directory = session.arguments().operands[1];
  if (!serve::is_remote(url)) {
    return usage_error("the first operand is the archive's address, http://HOST[:PORT]", url);
  }
  std::optional<std::chrono::milliseconds> interval;
  VARVE_TRY(session.arguments().read("watch", parse_period, interval));
  if (interval > k_max_watch_pause) {
    return fail(ErrorCode::invalid_argument, "watch", "--watch: the maximum is 365d");
  }
  serve::MirrorOptions options;
  options.prune = session.has("prune");
  options.allow_gap = session.has("allow-gap");
  if (session.has("segments")) {
    const auto range = parse_seq(session.arguments().value("segments"));
    if (!range) {
      return fail(ErrorCode::invalid_argument, "segments",
                  "--segments: A..B, A.. or ..B, the numbers in the names of segments");
    }
    options.first_segment = range->first.value_or(0);
    options.last_segment = range->last.value_or(UINT64_MAX);
  }
  VARVE_TRY(session.arguments().read("threads", parse_threads, options.threads));
  const SignalGuard guard;
  terminal::Progress progress(session.err(), session.progress_mode(), "mirror", url);
  options.progress = [&](std::uint64_t done, std::uint64_t total) { progress.update(done, total); };
  options.interrupted = [] { return SignalGuard::pending() != 0; };
  options.check_place = [&](const std::string& place) { return check_place(session, place); };
  VARVE_ASSIGN(serve::RemoteOptions remote, serve::store_options(url, credential_options(session)));
  const bool is_new = !store::locate(session.context().formats, session.context().files, directory);
  VARVE_ASSIGN(const auto mirror,
               serve::Mirror::open(session.context().files, session.context().environment, url,
                                   directory, std::move(remote), std::move(options)));
  if (is_new && interval) {
    session.message(directory + ": created a new, empty mirror");
  }
  for (;;) {
    bool broken = false;
    const int code = run_round(session, *mirror, broken);
    session.err().flush();
    if (!interval || broken || session.out().closed_by_reader()) {
      return code;
    }
    const auto until = std::chrono::steady_clock::now() + *interval;
    while (std::chrono::steady_clock::now() < until && SignalGuard::pending() == 0) {
      std::this_thread::sleep_for(k_mirror_nap);
    }
    if (SignalGuard::pending() != 0) {
      return 128 + SignalGuard::pending();
    }
  }
}

Result<int> run_mirror(Session& session, const std::string& url) {
  std::optional<terminal::LogRelay> relay;
  if (session.has("watch")) {
    relay.emplace(session.err());
  }
  return session.conclude(mirror(session, url), url);
}

const Registration k_mirror({
    .name = "mirror",
    .group = Group::write,
    .order = 7,
    .summary = "keep a local copy of a remote jss archive",
    .description =
        "Downloads new segments, and the changed blocks of segments that the server has compacted. "
        "Each segment is verified in full before it is moved into place. An interrupted run "
        "resumes where it stopped. A segment that the server no longer has is kept and reported, "
        "unless you pass --prune. The mirror stops before rows that the server removed before they "
        "were copied (exit code 66) or lacks in the middle (2).\n\n"
        "DIR/.varve-mirror records which files the mirror wrote; it never touches others. Only one "
        "mirror can run in a directory (exit code 75).",
    .operands = {{"URL", "the archive's address: http://HOST[:PORT][/PATH]"},
                 {"DIR", "the directory of the copy; created if it is missing"}},
    .examples = {{"mirror http://127.0.0.1:8080/ copy", "fetch what is new"},
                 {"mirror --watch 1m http://127.0.0.1:8080/ copy", "repeat every minute"},
                 {"verify copy", "the copy is an archive like any other"}},
    .options = {{"watch", "DURATION", "repeat, with this pause between rounds"},
                {"prune", "", "remove mirrored segments that the server no longer has"},
                {"allow-gap", "", "record rows that the server has lost as a gap, and continue"},
                {"segments", "A..B", "only segments with these numbers; also A.. and ..B"},
                {"threads", "N", "threads that verify (default: all cores)"},
                {"api-key-file", "FILE", "the server's API key (for Bluesky's: VARVE_API_KEY)"},
                {"ca-file", "FILE",
                 "trusted certificate authorities (default: SSL_CERT_FILE, or the system's)"}},
    .shared = k_json_option | k_progress_option,
    .run = run_mirror,
    .no_dry_run = "only a downloaded segment shows what must change; without --prune, a run lists "
                  "the segments that --prune would remove",
    .page = "docs/guide/share.md",
});

}  // namespace

}  // namespace varve::cli
