// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve record`: a local archive that follows a Jetstream server.
#include "record/record.hpp"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/remote_session.hpp"
#include "feed/note.hpp"
#include "feed/tables.hpp"
#include "record/record_world.hpp"
#include "remote/remote_view.hpp"
#include "verbs/network/record_options.hpp"
#include "verbs/network/record_status.hpp"
#include "verbs/service/record_service.hpp"

namespace varve::cli {

namespace {

Result<std::optional<serve::AccountOptions>> history_source(const Session& session) {
  const std::string source = session.arguments().value("history-from");
  if (source == "accounts") {
    VARVE_ASSIGN(serve::AccountOptions accounts, account_options(session));
    return accounts;
  }
  if (session.has("history-from") && source != "archive") {
    return usage_error("--history-from '" + source + "': expected archive or accounts");
  }
  for (const std::string name : {"plc", "relay", "trust-host", "max-accounts"}) {
    if (session.has(name)) {
      return usage_error("--" + name + " needs --history-from accounts");
    }
  }
  return std::nullopt;
}

// A refetch repairs a feed's archive, and must not fill it with what the feed has left out.
void keep_filter_of_feed(Session& session, const std::string& path, serve::RecordOptions& options) {
  const auto note = feed::read_note(session.context().files, path);
  if (!note) {
    return;
  }
  const auto has_filter = [&](std::string_view name) {
    return std::ranges::count(options.filters, name, &FilterTerm::name) != 0;
  };
  if (!has_filter("collection") && !note->settings.collections.is_all) {
    session.message("this is a feed's archive, so only the feed's collections are recorded");
    std::ranges::copy(feed::filter_terms(note->settings.collections),
                      std::back_inserter(options.filters));
  }
  if (note->settings.lists_accounts && !has_filter("did") && options.did_file.empty()) {
    session.warn_once(
        "the feed records only some accounts in this archive, but this command records all; pass "
        "the feed's --did-file");
  }
}

Result<int> record(Session& session) {
  const Arguments& arguments = session.arguments();
  const std::vector<std::string> urls(arguments.operands.begin(), arguments.operands.end() - 1);
  const std::string& path = arguments.operands.back();
  if (path.contains("://")) {
    return usage_error("ARCHIVE is missing: the last operand must be a local directory",
                       serve::shown_address(path));
  }
  VARVE_ASSIGN(serve::RecordOptions options, record_options(session));
  VARVE_ASSIGN(options.accounts, history_source(session));
  // Alone, the option can only mean that the history is wanted.
  options.history |= session.has("history-from") && options.refetch.empty();
  VARVE_ASSIGN(serve::RemoteOptions remote, serve::remote_options(credential_options(session)));
  VARVE_TRY(check_archive_place(session, path));
  if (!options.refetch.empty()) {
    keep_filter_of_feed(session, path, options);
  }
  const SignalGuard guard;
  serve::RecordCounters counters;
  RecordStatus status(session, path, counters);
  VARVE_TRY(status.serve_metrics_if_asked());
  remote.interrupted = [] { return SignalGuard::pending() != 0; };
  options.notify = [&](const std::string& message) { status.say(message); };
  ServiceNotifier service;
  options.tick = [&] {
    status.tick();
    service.tick(counters.heartbeat);
  };
  std::optional<ReloadSignal> reload;
  if (!options.did_file.empty()) {
    reload.emplace();
    options.reload = ReloadSignal::take;
  }
  serve::RecordWorld world(session.context().files, session.context().environment);
  const Result<void> outcome =
      serve::record(world, urls, path, std::move(remote), std::move(options), counters);
  service.stopping();
  status.clear_line();
  if (outcome && session.json()) {
    session.print_json(counters.to_json(urls.front(), path));
  } else if (outcome || counters.recorded != 0) {
    session.message(record_summary(counters, path));
  }
  VARVE_TRY(Result<void>(outcome));
  // A service that is told to stop has done nothing wrong.
  if (SignalGuard::pending() != 0) {
    return k_done;
  }
  if (counters.rejected != 0) {
    return exit_code(Verdict::damaged);
  }
  return counters.failed_accounts != 0 ? k_accounts_missing : k_done;
}

const Registration k_record({
    .name = "record",
    .group = Group::write,
    .order = 8,
    .summary = "keep a jss archive current from Jetstream servers",
    .description =
        "Appends the server's events to ARCHIVE, with the server's seq, until SIGINT or SIGTERM. "
        "It creates the archive if needed and resumes after its last row. Events that are too old "
        "for the stream are fetched from the server's archive. Rows are durable within a second, "
        "and `serve`, `follow`, `sql` and `compact` can use the archive meanwhile.\n\n"
        "With several URLs it changes to another server when one is down, stalled or behind; the "
        "archive's seq then differs from the server's. Repeated events are dropped. An event that "
        "cannot be stored, such as one whose CID does not match, is saved in "
        "ARCHIVE/varve-record-rejected.jsonl. A server that has worked is retried indefinitely. "
        "The run ends with code 73 if the server is a different or rebuilt source, and with 66 if "
        "no server has the next events.",
    .operands = {{"URL", "a server, http(s)://HOST[:PORT], or its v2 or v1 stream, ws(s)://...",
                  false, true},
                 {"ARCHIVE", "the directory of the archive"}},
    .examples = {{"record http://127.0.0.1:8480 feed", "record from now on"},
                 {"record --from '2h ago' --keep 7d http://127.0.0.1:8480 feed",
                  "backfill, and keep one week"},
                 {"record --compact-every 6h http://127.0.0.1:8480 http://127.0.0.1:8481 feed",
                  "fail over between two servers, and apply deletions"},
                 {"record --collection app.bsky.feed.post ws://127.0.0.1:8480/subscribe posts",
                  "only posts, from the v1 stream"}},
    .options = recorder_options(),
    .shared = k_json_option | k_progress_option,
    .run = [](Session& session, const std::string&) { return run_as_recorder(session, record); },
    .no_dry_run = "what it writes depends on events that have not arrived yet; try --limit N with "
                  "a new archive",
    .page = "docs/guide/archive.md",
});

}  // namespace

}  // namespace varve::cli
