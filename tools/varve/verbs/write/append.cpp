// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve append`: JSON records from files or stdin into a store.

#include <sys/stat.h>
#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/open.hpp"
#include "cli/store_entries.hpp"
#include "encoders/report_json.hpp"
#include "engine/files/caches.hpp"
#include "terminal/numbers.hpp"
#include "verbs/lines/feed.hpp"
#include "verbs/lines/input_order.hpp"

namespace varve::cli {

namespace {

Result<FeedSettings> feed_settings(const Session& session) {
  FeedSettings settings;
  const std::string mode = session.arguments().value("sync", "batch");
  settings.mode = mode == "each"   ? SyncMode::each
                  : mode == "none" ? SyncMode::none
                                   : SyncMode::batch;
  settings.batch_given = session.has("batch");
  VARVE_TRY(session.arguments().read("batch", parse_count, settings.batch));
  if (settings.batch == 0) {
    return fail(ErrorCode::invalid_argument, "batch", "--batch must be at least 1");
  }
  return settings;
}

// Checked first, so that a mistyped name leaves the store unchanged.
Result<std::vector<std::string>> input_paths(const Session& session) {
  const std::vector<std::string>& operands = session.arguments().operands;
  std::vector<std::string> paths(operands.begin() + 1, operands.end());
  for (const std::string& path : paths) {
    if (path != "-") {
      VARVE_ASSIGN(const io::FileIdentity input, session.context().files.identity_of(path));
      if (input.type == io::FileType::directory) {
        return usage_error("a directory is not JSON input; the store comes first, then the files",
                           path);
      }
    }
  }
  if (paths.empty()) {
    paths.emplace_back("-");
  }
  return paths;
}

std::optional<std::uint64_t> input_bytes(const Session& session,
                                         const std::vector<std::string>& paths) {
  std::uint64_t bytes = 0;
  for (const std::string& path : paths) {
    struct stat input{};
    if ((path == "-" ? ::fstat(session.context().input, &input) : ::stat(path.c_str(), &input)) !=
            0 ||
        !S_ISREG(input.st_mode)) {
      return std::nullopt;
    }
    bytes += static_cast<std::uint64_t>(input.st_size);
  }
  return bytes;
}

// The line would overwrite typed records, or acknowledgements.
terminal::ProgressMode append_progress_mode(const Session& session, const std::string& input) {
  const Context& context = session.context();
  const bool in_use = (input == "-" && terminal::is_terminal(context.input)) ||
                      (session.has("ack") && terminal::is_terminal(context.output));
  return terminal::progress_mode(session.arguments().value("progress"),
                                 !in_use && terminal::is_terminal(context.error));
}

// `failed`: writing or syncing did. Then only what was made durable is known to be in the store.
void say_result(Session& session, const Target& target, const Appender& appender, const Feed& feed,
                SyncMode mode, bool failed) {
  for (const WriteReport::Action& action : appender.opening()) {
    if (action.what == model::k_remove_cache) {
      session.message(base::format("{}: removed the cache {}; the engine rebuilds it", target.path,
                                   action.file));
      continue;
    }
    // A store that is one file has no names within it.
    session.message(base::format("{}: when opened: {}, {} at byte {}{}{}", target.path, action.what,
                                 terminal::counted(action.length, "byte"), action.offset,
                                 action.file.empty() ? "" : ", ", action.file));
  }
  if (feed.skipped() != 0) {
    session.message(base::format(
        "{}: skipped {} (stream notices and repeated events{})", target.path,
        terminal::counted(feed.skipped(), "line"),
        feed.outdated() == 0
            ? ""
            : ", and " + terminal::counted(feed.outdated(), "event") + " out of order"));
  }
  if (failed) {
    session.message(base::format("{}: {} durable; {} more may or may not be stored", target.path,
                                 terminal::counted(feed.durable(), "record"),
                                 terminal::grouped(feed.in_doubt())));
    return;
  }
  session.message(
      base::format("{}: appended {}, {}", target.path, terminal::counted(feed.appended(), "record"),
                   mode == SyncMode::none ? "not synced"
                   : feed.durable() == feed.appended()
                       ? "all durable"
                       : base::format("{} durable", terminal::grouped(feed.durable()))));
}

enum class AppendStop : std::uint8_t { refused_input, passed_seq, failed_write, other };

AppendStop stop_at_error(const Error& error, bool is_closed) {
  if (!is_closed) {
    return AppendStop::failed_write;
  }
  if (error.reason == "seq" || error.reason == "seq-passed") {
    return AppendStop::passed_seq;
  }
  return error.code == ErrorCode::invalid_argument ? AppendStop::refused_input : AppendStop::other;
}

std::string_view resume_advice(const Feed& feed, AppendStop stop) {
  if (stop == AppendStop::failed_write && feed.in_doubt() != 0) {
    return "may not be kept; check the store's last record";
  }
  if (stop == AppendStop::passed_seq) {
    return "was not kept; the store cannot take it after a higher seq";
  }
  return stop == AppendStop::refused_input
             ? "was not kept; correct the input, and resume from there"
             : "was not kept; resume from there";
}

// Says where to resume after an incomplete run, on stderr and in `detail`.
void say_first_not_kept(Session& session, const Feed& feed, AppendStop stop, Json& detail) {
  const Feed::Origin origin = feed.first_not_kept(stop == AppendStop::failed_write);
  session.message(base::format("{}: {} is the first that {}", origin.input_name(),
                               origin.place.text(), resume_advice(feed, stop)));
  Json place = Json::object().set("file", *origin.path).set("line", origin.place.line);
  if (origin.place.element != 0) {
    place.set("element", origin.place.element);
  }
  detail.set("first_not_kept", std::move(place));
}

Result<int> append(Session& session, const std::string& path) {
  VARVE_ASSIGN(FeedSettings settings, feed_settings(session));
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  settings.threads = target.threads;
  settings.max_line_bytes = target.max_memory_bytes;
  VARVE_ASSIGN(std::vector<std::string> inputs, input_paths(session));
  settings.plain_lines = target.options.contains("lines");
  settings.offers_set_aside =
      std::ranges::count(target.format->options(), "set-aside", &OptionSpec::name) != 0;
  std::optional<SetAsideFile> set_aside;
  if (const auto file = target.options.find("set-aside"); file != target.options.end()) {
    VARVE_ASSIGN(set_aside, SetAsideFile::open(session, file->second, inputs));
    settings.set_aside = &*set_aside;
  }
  const SignalGuard guard;
  VARVE_ASSIGN(const auto appender,
               target.format->open_appender(session.context().files, target.path,
                                            write_request(session, target)));
  settings.input_bytes = input_bytes(session, inputs);
  // Only a regular file can be read twice.
  if (const model::BulkAppender* const bulk = appender->bulk_appender();
      bulk != nullptr && inputs.size() > 1 && settings.input_bytes &&
      std::ranges::count(inputs, "-") == 0) {
    sort_by_first_event(inputs, *bulk, settings.max_line_bytes);
  }
  terminal::Progress progress(session.err(), append_progress_mode(session, inputs.back()), "append",
                              path);
  Feed feed(session, *appender, settings, progress);
  Result<void> read;
  for (const std::string& input : inputs) {
    read = feed.read(input);
    if (!read || SignalGuard::pending() != 0) {
      break;
    }
  }
  const Result<void> closed = feed.close();
  progress.finish();
  if (read && closed && SignalGuard::pending() == 0) {
    progress.complete(feed.bytes_read(), feed.appended());
  }
  const auto unknown =
      feed.appended() != 0 ? unknown_entries(session, target) : std::vector<std::string>();
  if (!session.json()) {
    if (!unknown.empty()) {
      session.message(base::format("{}: kept {}: unknown to Varve; stale if derived from the log",
                                   target.path, entries_text(unknown)));
    }
    say_result(session, target, *appender, feed, settings.mode, !closed);
  }
  WriteReport report;
  report.actions.assign(appender->opening().begin(), appender->opening().end());
  report.detail.set("appended", closed ? feed.appended() : feed.durable());
  report.detail.set("durable", feed.durable());
  if (feed.skipped() != 0) {
    report.detail.set("skipped", feed.skipped());
  }
  if (feed.outdated() != 0) {
    report.detail.set("out_of_order", feed.outdated());
  }
  if (feed.in_parallel() != 0) {
    report.detail.set("in_parallel", feed.in_parallel());
  }
  if (set_aside && set_aside->lines() != 0) {
    report.detail.set("set_aside", set_aside->lines());
    session.warn_once(base::format(
        "set aside {} in {}", terminal::counted(set_aside->lines(), "line"), set_aside->path()));
  }
  if (!unknown.empty()) {
    report.detail.set("possibly_stale", Json::Array(unknown.begin(), unknown.end()));
  }
  const auto document = [&] {
    return output::write_json("append", target.path, target.format->name(), report);
  };
  if (!read || !closed) {
    Error error = read ? closed.error() : read.error();
    error.path = error.path.empty() ? path : error.path;
    session.message(error.text());
    if (feed.could_set_aside()) {
      session.message("--set-aside FILE saves such lines and continues");
    }
    say_first_not_kept(session, feed, stop_at_error(error, closed.has_value()), report.detail);
    const int code = exit_code(error);
    if (session.json()) {
      session.print_json(output::error_json(error, code).set("written", document()));
    }
    return code;
  }
  const int signal = SignalGuard::pending();
  if (signal != 0) {
    session.message("interrupted; what is reported above is in the store");
    say_first_not_kept(session, feed, AppendStop::other, report.detail);
  }
  if (session.json()) {
    session.print_json(document());
  }
  return signal != 0 ? 128 + signal : k_done;
}

const Registration k_append({
    .name = "append",
    .group = Group::write,
    .order = 2,
    .summary = "append lines of text or JSON records from files or stdin",
    .description =
        "Reads JSON objects in the shape that `varve cat` prints and appends them. Derived keys "
        "and `at` are ignored. The input may be JSON Lines, pretty-printed objects or an array; "
        "UTF-8 or UTF-16; plain, gzip or zstd. A record may be 1 GiB long unless "
        "--max-memory sets another limit. For jss, input that arrives in bulk is parsed and "
        "compressed on all cores. For a log, --lines stores each line as it is instead.\n\n"
        "--sync each makes every record durable before the next is read. batch (the default) syncs "
        "every --batch records, and within a second of a record's arrival however slow the input "
        "is. none leaves syncing to the system. A kladde transaction waits for the line that ends "
        "it. --ack prints {\"acknowledged\":N} after each sync: N records in total are durable.\n\n"
        "A record that is invalid, or too large for its format, ends the run with code 64, and one "
        "over the memory limit with 3. The complete "
        "transactions before it are kept, and the message names the first line that was not. "
        "Ctrl-C syncs what was read, then ends with 130. To add a job to a tay store, use `varve "
        "job add`.",
    .operands = {{"STORE", "an existing store"},
                 {"FILE", "input files in order; saved streams are sorted (default and -: stdin)",
                  true, true}},
    .examples = {{"append events.jss new.jsonl.gz", "append a file of records"},
                 {"append --sync each --ack jobs/ < new.jsonl", "sync and acknowledge each record"},
                 {"cat a.jss | varve append b.jss", "copy a log"},
                 {R"(append events.jss <<< '{"kind":"identity","did":"did:plc:a"}')", "a jss row"},
                 {"append --lines outbox events.txt", "each line as a record of a log"},
                 {R"(append log/ <<< '{"hex":"6869"}')", "a binary record of a log"},
                 {R"(append heap.kladde <<< '{"op":"resize","id":1,"size":8}')",
                  "a kladde record"}},
    .options = {{"sync", "WHEN", "when records are made durable (default batch)", 0, false,
                 "each batch none"},
                {"batch", "N", "records per batch (default 1000)"},
                {"ack", "", "print {\"acknowledged\":N} after each sync"}},
    .shared = k_json_option | k_open_options | k_progress_option,
    .run = append,
    .no_dry_run = "whether a record is valid depends on those written before it; try the input on "
                  "a copy of the store",
    .page = "docs/reference/input.md",
});

}  // namespace

}  // namespace varve::cli
