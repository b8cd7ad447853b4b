// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/network/record_options.hpp"

#include <malloc.h>

#include <cerrno>
#include <utility>

#include "base/article.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "remote/remote_view.hpp"
#include "store/open.hpp"
#include "terminal/log_relay.hpp"
#include "terminal/numbers.hpp"
#include "verbs/network/archive_place.hpp"

namespace varve::cli {

namespace {

Result<serve::Retention> parse_retention(const std::vector<std::string>& values) {
  serve::Retention keep;
  if (values == std::vector<std::string>{"all"}) {
    return keep;
  }
  for (const std::string& text : values) {
    const auto size = parse_size("keep", text);
    const auto age = parse_period("keep", text);
    // "10m" is ten minutes and "10M" ten mebibytes; a bare number could be either.
    const bool has_unit = !base::whole_number<std::uint64_t>(text);
    if (has_unit && size && *size != 0 && !text.ends_with('m') && !keep.bytes) {
      keep.bytes = *size;
    } else if (has_unit && age && (!size || text.ends_with('m')) && !keep.age) {
      keep.age = *age;
    } else {
      return fail(ErrorCode::invalid_argument, "keep",
                  base::format("--keep '{}': expected one duration (30m, 36h, 7d), one size (500M, "
                               "20G), or one of each",
                               text));
    }
  }
  return keep;
}

Result<serve::RecordStart> parse_record_start(const Session& session) {
  const std::string text = session.arguments().value("from");
  if (const auto cursor = base::whole_number<std::uint64_t>(text)) {
    constexpr std::uint64_t k_year_s = 31'536'000;
    const auto now_s = static_cast<std::uint64_t>(session.started_us() / 1'000'000);
    for (const auto& [unit, seconds] : {std::pair("s", *cursor), std::pair("ms", *cursor / 1000)}) {
      if (seconds < now_s + k_year_s && seconds + k_year_s > now_s) {
        session.warn_once(
            base::format("--from {0} is read as a seq; for a time, write {0}{1}", text, unit));
      }
    }
    return serve::RecordStart::of_cursor(*cursor);
  }
  VARVE_ASSIGN(const std::int64_t time_us, session.time_us("from", "'"));
  return serve::RecordStart{std::nullopt, time_us};
}

}  // namespace

std::vector<Option> recorder_options() {
  return {
      {"from", "SEQ|TIME", "where an empty archive starts (default: now)"},
      {"did", "DID", "only events of this account", 0, true},
      {"did-file", "FILE",
       "only events of the accounts in FILE, one per line; read again when it changes or on "
       "SIGHUP"},
      {"collection", "NSID", "only commits of this collection; NSID.* is a prefix; markers pass", 0,
       true},
      {"kind", "KIND", "only events of this kind", 0, true,
       "commit create update delete identity account sync"},
      {"history", "", "also fetch the earlier records of each account or collection that is added"},
      {"refetch", "gaps|DID|incomplete|all",
       "fetch the recorded gaps, or the records of these accounts, again, and repair the "
       "archive",
       0, true},
      {"history-from", "SOURCE",
       "where --history and --refetch get the records: the server's archive (default), or the "
       "accounts' own servers, which need no key",
       0, false, "archive accounts"},
      {"plc", "URL", "the directory that names an account's server (default: Bluesky's)"},
      {"relay", "URL", "the relay that lists a collection's accounts (default: Bluesky's)"},
      {"trust-host", "HOST[:PORT]",
       "ask this host for a history or for labels even if it is private or lacks https", 0, true},
      {"max-accounts", "N", "refuse a history of more accounts than this (default 100000)"},
      {"since", "TIME", "--history, --refetch: fetch only the events from this time on"},
      {"until", "TIME", "--refetch: leave out the events from this time on that the archive has"},
      {"keep", "DURATION|SIZE",
       "remove the oldest segments beyond this age (7d) or total size (20G); default: keep all", 0,
       true},
      {"compact-every", "DURATION", "remove deleted and replaced records this often"},
      {.name = "index", .hidden = true},
      {"no-index", "", "do not index the sealed segments; queries are then slower"},
      {"seal-size", "SIZE", "seal a segment at this size (default 64M, or a quarter of --keep)"},
      {"seal-age", "DURATION", "seal a segment at this age (default 1h, or a quarter of --keep)"},
      {.name = "compress", .hidden = true},
      {"zstd-dictionary", "FILE", "compress the stream with this dictionary, not the server's"},
      {"allow-gap", "", "continue past events that no server can supply, and record the gap"},
      {"switch-source", "",
       "continue an archive that was recorded from another server; an unfinished backfill "
       "starts over"},
      {"timeout", "DURATION",
       "reconnect after this much silence, or ten times as long without an event (default 30s)"},
      {"metrics", "ADDR:PORT",
       "serve Prometheus metrics at /metrics, and /healthz, on this address"},
      {"limit", "N", "stop after recording N events"},
      {"catch-up", "",
       "stop once the archive has caught up with the server, and any history or refetch is "
       "done"},
      {"idle-exit", "DURATION", "stop when the stream has had no event for this long"},
      {"threads", "N", "threads that parse and compress (default 2)"},
      {"api-key-file", "FILE", "read the server's key from FILE (default: VARVE_API_KEY)"},
      {"ca-file", "FILE", "trust the certificates in FILE instead of the system's"}};
}

Result<serve::RecordOptions> record_options(const Session& session) {
  const Arguments& arguments = session.arguments();
  serve::RecordOptions options;
  for (const char* name : {"did", "collection", "kind"}) {
    for (std::string& value : arguments.values(name)) {
      options.filters.push_back({name, std::move(value)});
    }
  }
  options.allow_gap = session.has("allow-gap");
  options.switch_source = session.has("switch-source");
  options.index = !session.has("no-index");
  options.catch_up = session.has("catch-up");
  options.history = session.has("history");
  options.refetch = arguments.values("refetch");
  options.did_file = arguments.value("did-file");
  options.compress = true;
  options.dictionary_file = arguments.value("zstd-dictionary");
  VARVE_ASSIGN(options.keep, parse_retention(arguments.values("keep")));
  if (session.has("from")) {
    VARVE_ASSIGN(options.from, parse_record_start(session));
  }
  if (session.has("since")) {
    VARVE_ASSIGN(options.since_us, session.time_us("since", "'"));
  }
  if (session.has("until")) {
    VARVE_ASSIGN(options.until_us, session.time_us("until", "'"));
  }
  VARVE_TRY(arguments.read("seal-size", parse_size, options.seal_bytes));
  VARVE_TRY(arguments.read("seal-age", parse_period, options.seal_age));
  if (arguments.value("compact-every") != "never") {
    VARVE_TRY(arguments.read("compact-every", parse_period, options.compact_every));
  }
  VARVE_TRY(arguments.read("timeout", parse_period, options.silence));
  VARVE_TRY(arguments.read("idle-exit", parse_duration, options.idle_exit));
  VARVE_TRY(arguments.read("limit", parse_count, options.limit));
  VARVE_TRY(arguments.read("threads", parse_threads, options.threads));
  return options;
}

Result<serve::AccountOptions> account_options(const Session& session) {
  const Arguments& arguments = session.arguments();
  serve::AccountOptions options;
  options.plc = arguments.value("plc");
  options.relay = arguments.value("relay");
  options.trusted_hosts = arguments.values("trust-host");
  VARVE_TRY(arguments.read("max-accounts", parse_count, options.max_accounts));
  return options;
}

std::string record_summary(const serve::RecordCounters& counters, const std::string& path) {
  std::string text = base::format(
      "{}: recorded {}, {}", path, terminal::counted(counters.recorded, "event"),
      counters.durable == counters.recorded ? "all durable"
                                            : terminal::grouped(counters.durable) + " durable");
  if (counters.last_seq != 0) {
    text += base::format("; the last seq is {}", counters.last_seq.load());
  }
  if (counters.history_pending != 0) {
    text += "; the history is unfinished, so run it again";
  } else if (counters.failed_accounts != 0) {
    text += "; the history of " + terminal::counted(counters.failed_accounts, "account") +
            " is missing";
  }
  if (counters.rejected != 0) {
    text += "; rejected " + terminal::counted(counters.rejected, "event");
  }
  return counters.gaps == 0 ? text : text + "; skipped " + terminal::counted(counters.gaps, "gap");
}

Result<void> check_archive_place(const Session& session, const std::string& path) {
  const auto found = store::locate(session.context().formats, session.context().files, path);
  if (found && found->format->name() != serve::remote_format().name()) {
    Error error = fail_errno(EEXIST, "record", path).error();
    error.message =
        base::format("this is {} store, not an archive", base::with_article(found->format->name()));
    return std::unexpected(std::move(error));
  }
  return keep_segments_apart(session, path, found);
}

Result<const Format*> archive_format(const Session& session) {
  const Format* const format =
      store::find_format(session.context().formats, serve::remote_format().name());
  if (format == nullptr) {
    return usage_error("this build has no format for archives");
  }
  return format;
}

Result<int> run_as_recorder(Session& session, Result<int> (*run)(Session&)) {
#ifdef M_MMAP_THRESHOLD
  // glibc would raise this after the first seal, and later segments would fragment the heap.
  ::mallopt(M_MMAP_THRESHOLD, 1 << 20);
#endif
  const terminal::LogRelay relay(session.err());
  return session.conclude(run(session));
}

}  // namespace varve::cli
