// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve torture`: writers killed on this machine's file system.

#include <algorithm>
#include <chrono>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/open.hpp"
#include "model/missing_product.hpp"
#include "terminal/numbers.hpp"
#include "verbs/torture/torture_run.hpp"

namespace varve::cli {

namespace {

using Clock = std::chrono::steady_clock;
using terminal::counted;
using terminal::grouped;

constexpr std::uint64_t k_default_rounds = 50;
constexpr int k_lost = 2;

struct TortureSettings {
  std::vector<const Format*> formats;
  TortureRequest request;
  std::optional<std::chrono::milliseconds> time;  // of each format
};

Result<std::vector<const Format*>> formats_of(const Session& session) {
  const std::string wanted = session.arguments().value("format");
  std::vector<const Format*> out;
  for (const Format* format : session.context().formats) {
    if (format->name() == wanted) {
      VARVE_TRY(model::require_built(*format, ""));
    }
    if ((wanted.empty() || format->name() == wanted) &&
        format->probe_record(0, torture_text(0, 0))) {
      out.push_back(format);
    }
  }
  if (out.empty()) {
    return fail(ErrorCode::unsupported, reasons::k_not_offered,
                "no format in this build supports torture");
  }
  return out;
}

Result<TortureSettings> torture_settings(const Session& session, const std::string& directory) {
  TortureSettings settings;
  settings.request.directory = directory;
  VARVE_ASSIGN(settings.formats, formats_of(session));
  settings.request.seed = static_cast<std::uint64_t>(session.started_us()) % 1'000'000'000;
  VARVE_TRY(session.arguments().read("seed", parse_count, settings.request.seed));
  settings.request.rounds = session.has("time") ? ~std::uint64_t{0} : k_default_rounds;
  VARVE_TRY(session.arguments().read("rounds", parse_count, settings.request.rounds));
  if (session.has("time")) {
    VARVE_ASSIGN(const auto total, parse_duration("time", session.arguments().value("time")));
    settings.time = total / std::ssize(settings.formats);
  }
  if (settings.request.rounds == 0 || (settings.time && settings.time->count() == 0)) {
    return fail(ErrorCode::invalid_argument, "rounds", "--rounds and --time must be at least 1");
  }
  return settings;
}

std::string again(const TortureSettings& settings, const Format& format,
                  const TortureResult& result) {
  return base::format("varve torture --format {} --seed {} --rounds {} {}", format.name(),
                      settings.request.seed, result.rounds, settings.request.directory);
}

void say(Session& session, const TortureSettings& settings, const Format& format,
         const TortureResult& result) {
  session.out().print(base::format(
      "{:<7} {}: {} killed, {} acknowledged, {} found, {} torn; {}\n", format.name(),
      counted(result.rounds, "round"), counted(result.kills, "writer"),
      counted(result.acknowledged, "record"), grouped(result.found), grouped(result.torn),
      result.failure.empty() ? "nothing lost" : session.style().bold("FAILED")));
  if (!result.failure.empty()) {
    session.out().print(base::format("  {}\n  store kept: {}\n  reproduce: {}\n", result.failure,
                                     result.kept, again(settings, format, result)));
  }
  session.out().flush();
}

Json document(const TortureSettings& settings, const Format& format, const TortureResult& result) {
  Json json = Json::object();
  json.set("format", format.name())
      .set("rounds", result.rounds)
      .set("writers_killed", result.kills)
      .set("acknowledged", result.acknowledged)
      .set("found", result.found)
      .set("torn", result.torn);
  json.set("failure", result.failure.empty() ? Json() : Json(result.failure));
  if (!result.failure.empty()) {
    json.set("kept", result.kept).set("again", again(settings, format, result));
  }
  return json;
}

Result<int> run_rounds(Session& session, const std::string& directory) {
  VARVE_ASSIGN(const TortureSettings settings, torture_settings(session, directory));
  io::FileSystem& files = session.context().files;
  VARVE_TRY(files.make_directories(settings.request.directory));
  const SignalGuard guard;
  bool lost = false;
  Json results = Json::array();
  for (const Format* format : settings.formats) {
    TortureRequest request = settings.request;
    const auto end = Clock::now() + settings.time.value_or(std::chrono::milliseconds(0));
    terminal::Progress progress(session.err(), session.progress_mode(), "torture",
                                request.directory);
    std::uint64_t rounds = 0;
    request.finished = [&] {
      progress.update_rows(++rounds, "round");
      return SignalGuard::pending() != 0 || (settings.time && Clock::now() >= end);
    };
    VARVE_ASSIGN(const TortureResult result, torture(files, *format, request));
    progress.finish();
    lost = lost || !result.failure.empty();
    if (session.json()) {
      results.push(document(settings, *format, result));
    } else {
      say(session, settings, *format, result);
    }
    if (SignalGuard::pending() != 0) {
      break;
    }
  }
  if (session.json()) {
    session.print_json(Json::object()
                           .set("schema", "varve.torture/1")
                           .set("directory", settings.request.directory)
                           .set("seed", settings.request.seed)
                           .set("verdict", lost ? "failed" : "nothing_lost")
                           .set("formats", results));
  } else {
    session.out().print(
        lost ? "failed: see above\n"
             : base::format("nothing acknowledged was lost (seed {})\n", settings.request.seed));
  }
  const int signal = SignalGuard::pending();
  return lost ? k_lost : signal != 0 ? 128 + signal : k_done;
}

const Registration k_torture({
    .name = "torture",
    .group = Group::other,
    .order = 0,
    .summary = "test crash safety on this machine's file system by killing writers",
    .description =
        "Creates stores in DIR. Child processes append to them, syncing and acknowledging each "
        "batch, and are killed with SIGKILL at random moments while they open, recover, compact, "
        "write or sync. After each kill, the store is verified and read: every acknowledged record "
        "must be present, the records must be correct and in order, and the verdict must be clean "
        "or torn. The next writer then takes over the store.\n\n"
        "The exit code is 0 if nothing acknowledged was lost. Otherwise it is 2, the store is "
        "kept, and a command to reproduce the run is printed. A seed fixes the records and "
        "operations but not the timing of the kills, so repeat the run a few times. Killing a "
        "process does not discard the page cache; power loss is covered by the test suite "
        "(docs/internals/testing.md).",
    .operands = {{"DIR", "a directory on the file system to test; created if missing"}},
    .examples = {{"torture /mnt/new-disk", "50 rounds of each format"},
                 {"torture --format tay --time 10m scratch", "ten minutes of one format"}},
    .options = {{"rounds", "N", "rounds per format (default 50; unlimited with --time)"},
                {"time", "DURATION", "total time limit for all formats"},
                {"seed", "N", "seed for the records and operations (default: from the clock)"}},
    .shared = k_json_option | k_open_options | k_progress_option,
    .run = run_rounds,
    .no_dry_run = "it tests real writes, and changes only the stores that it creates",
    .page = "docs/guide/verify.md",
});

}  // namespace

}  // namespace varve::cli
