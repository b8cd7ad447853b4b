// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve follow`: the log, and then what is appended to it.
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "remote/common/address.hpp"
#include "store/cursor_file.hpp"
#include "store/follow.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/read/table_choice.hpp"

namespace varve::cli {

namespace {

// Saving a cursor takes up to three syncs, so a long poll does it only this often.
constexpr std::chrono::milliseconds k_cursor_save_interval(200);

class FollowPrinter final : public store::FollowOutput {
 public:
  // `file` may be null.
  FollowPrinter(Session& session, std::string path, store::CursorFile* file)
      : session_(session), path_(std::move(path)), file_(file) {}
  Result<bool> write(std::string_view line) override { return session_.out().write(line); }
  Result<bool> reached(const model::Cursor& cursor) override {
    reached_ = cursor;
    if (std::chrono::steady_clock::now() - saved_at_ >= k_cursor_save_interval) {
      VARVE_TRY(save());
    }
    return SignalGuard::pending() == 0;
  }
  bool flush() override {
    session_.out().flush();
    session_.err().flush();
    saved_ = save();
    return saved_.has_value() && !session_.out().closed_by_reader();
  }
  void interrupted(const model::Continuity& how) override {
    using enum model::Continuity::Kind;
    session_.out().flush();
    session_.message(base::format(
        "{}{}: {}{}", how.kind == restarted ? "" : "warning: ", path_, how.text(),
        how.kind == missing || how.kind == hole ? "" : "; printing it from the beginning"));
  }
  bool wait(std::chrono::milliseconds time) override {
    return SignalGuard::pending() == 0 && !session_.out().closed_within(time);
  }
  // The outcome of saving the cursor after the last poll.
  const Result<void>& saved() const { return saved_; }

 private:
  // The cursor never passes a record that the output may still lose.
  Result<void> save() {
    if (file_ == nullptr || !reached_ || reached_ == file_->cursor()) {
      return {};
    }
    VARVE_TRY(session_.out().finish());
    if (session_.out().closed_within({})) {
      return {};
    }
    // A pipe, a socket or a terminal has nothing to sync.
    if (::fdatasync(session_.out().descriptor()) != 0 && errno != EINVAL && errno != EROFS) {
      return fail_errno(errno, "sync", "standard output");
    }
    saved_at_ = std::chrono::steady_clock::now();
    return file_->save(*reached_);
  }

  Session& session_;
  std::string path_;
  store::CursorFile* file_;
  std::optional<model::Cursor> reached_;
  std::chrono::steady_clock::time_point saved_at_;
  Result<void> saved_;
};

Result<void> take_follow_start(const Session& session, const Format& format,
                               store::FollowRequest& request) {
  const std::string from = session.arguments().value("from");
  const auto options = format.options();
  if (from == "now") {
    request.from_end = true;
    request.open.options.erase("from");
    request.scan.options.erase("from");
  } else if (std::ranges::find(options, "from", &OptionSpec::name) != options.end()) {
    request.scan.options["from"] = from;  // a position of the format's own
  } else if (!format.has_seq()) {
    return fail(ErrorCode::invalid_argument, "from",
                base::format("--from: {} records have no sequence numbers", format.name()));
  } else if (from.find_first_not_of("0123456789", from.starts_with('-') ? 1 : 0) == from.npos) {
    VARVE_ASSIGN(request.scan.predicate.seq_first, parse_count("from", from));
  } else {
    VARVE_ASSIGN(request.from_time_us, session.time_us("from", "'"));
  }
  return {};
}

Result<store::FollowRequest> follow_request(const Session& session, const Target& target) {
  store::FollowRequest request{
      target.path, open_options(target), {}, render_options(session, target), {}};
  VARVE_ASSIGN(request.scan, scan_request(session, target, Face::log));
  const Arguments& arguments = session.arguments();
  request.allow_gap = arguments.has("allow-gap");
  if (arguments.has("from")) {
    VARVE_TRY(take_follow_start(session, *target.format, request));
  }
  VARVE_TRY(arguments.read("idle-exit", parse_duration, request.idle_exit));
  if (arguments.has("table")) {
    store::TableChoice choice = table_choice(arguments);
    VARVE_ASSIGN(choice.tables, select_tables(session, *target.format, target.path, choice.tables,
                                              request.open.options));
    VARVE_TRY(store::print_changes(*target.format, session.context().files, choice,
                                   /*with_accounts=*/true, request));
    VARVE_ASSIGN(const auto feed,
                 store::ChangeFeed::open(*target.format, session.context().files, request, choice));
    for (const std::string& warning : feed.unrecorded_tables()) {
      session.warn_once(warning);
    }
  } else if (arguments.has("columns") || arguments.has("lexicon") || arguments.has("active-only")) {
    return usage_error("--columns, --lexicon and --active-only apply only with --table");
  }
  return request;
}

Result<int> follow(Session& session, const std::string& path) {
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  if (serve::is_remote(path)) {
    return fail(
        ErrorCode::unsupported, reasons::k_not_offered,
        "a remote archive cannot be followed; keep a local copy with `varve mirror --watch` "
        "and follow that",
        path);
  }
  VARVE_ASSIGN(const Target target, locate_numbered_target(session, path));
  VARVE_ASSIGN(store::FollowRequest request, follow_request(session, target));
  std::optional<store::CursorFile> file;
  std::optional<SignalGuard> guard;  // so that the cursor is saved first
  if (session.has("cursor-file")) {
    VARVE_ASSIGN(file, store::CursorFile::open(session.context().files,
                                               session.arguments().value("cursor-file")));
    request.cursor = file->cursor();
    guard.emplace();
  }
  FollowPrinter output(session, target.path, file ? &*file : nullptr);
  FindingPrinter findings(session, target.path, limit);
  VARVE_ASSIGN(const Verdict verdict,
               store::follow(*target.format, session.context().files, request, output, findings));
  findings.finish();
  VARVE_TRY(output.saved());
  return SignalGuard::pending() != 0 ? 128 + SignalGuard::pending() : exit_code(verdict);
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
        "copy or another store, the command says so and exits with 66; before damage or an open "
        "gap, it "
        "stops with 2. When a compaction restarts the log, the new log is printed from "
        "its beginning, with a notice on stderr. The command otherwise ends on Ctrl-C, --limit or "
        "--idle-exit, or when the reader closes the pipe.",
    .operands = {{"STORE", "file or directory of any format"}},
    .examples = {{"follow archive/ | jq .did", "all records, then each new one"},
                 {"follow --from now archive/", "only new records"},
                 {"follow --cursor-file place archive/", "resume where an earlier run ended"}},
    .options =
        {{"from", "SEQ|TIME|now",
          "begin at this sequence number or time, or at the end; arena: record number or position"},
         {"cursor-file", "FILE",
          "keep the place in FILE; once it has one, continue there instead of at --from"},
         {"table", "TABLE", "jss: print the changes of this table, such as posts", 0, true},
         {"columns", "A,B...", "with --table: the columns; * stands for the default ones"},
         {"json", "",
          "also print a failure as a JSON document on stdout (records are always JSON)"},
         {"limit", "N", "exit after N records"},
         {"idle-exit", "DURATION", "exit after this long without a new record"},
         {"allow-gap", "", "warn and continue where records are missing or damaged"}},
    .shared = k_json_option | k_payload_option | k_findings_option | k_open_options,
    .run = follow,
    .page = "docs/guide/query.md",
});

}  // namespace

}  // namespace varve::cli
