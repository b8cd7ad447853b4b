// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve serve`: an archive for its clients, and a page for any store.
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <set>
#include <thread>

#include "base/start_thread.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "cli/open.hpp"
#include "cli/session.hpp"
#include "explorer/services/context.hpp"
#include "remote/common/address.hpp"
#include "store/remote_store.hpp"
#include "verbs/service/listen_address.hpp"

namespace varve::cli {

namespace {

constexpr std::chrono::milliseconds k_nap{50};
constexpr std::chrono::seconds k_to_tidy_up{1};
// A stream may be asked for 10,000 DIDs, which stand in the request line.
constexpr std::size_t k_max_head_bytes = std::size_t{1} << 20;

// A parser of durations that rounds up to seconds.
auto in_seconds(std::chrono::seconds bare_unit = std::chrono::seconds(1)) {
  return [bare_unit](std::string_view option, std::string_view text) -> Result<std::uint64_t> {
    VARVE_ASSIGN(const auto time, parse_duration_in(bare_unit, option, text));
    return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(time).count());
  };
}

Result<serve::HttpServerOptions> server_options(const Session& session) {
  serve::HttpServerOptions out;
  if (session.has("listen")) {
    VARVE_TRY(read_listen_address("listen", session.arguments().value("listen"), out));
  }
  out.allowed_hosts = session.arguments().values("allow-host");
  out.cross_origin_sockets = session.has("cross-origin");
  out.max_head_bytes = k_max_head_bytes;
  if (session.has("bearer-key-file")) {
    VARVE_ASSIGN(out.bearer_key, serve::read_api_key(session.arguments().value("bearer-key-file")));
    out.public_paths = {"/healthz"};
  }
  VARVE_TRY(session.arguments().read("max-connections", parse_count, out.max_connections));
  return out;
}

// As many connections as the system has descriptors for: one each, one more for the file that a
// client gets, and as many again for what else is read.
void fit_connections(Session& session, serve::HttpServerOptions& options) {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) {
    return;
  }
  const rlimit raised{files.rlim_max, files.rlim_max};
  if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) {
    files = raised;
  }
  const std::size_t most = std::max<std::size_t>(files.rlim_cur / 3, 1);
  if (options.max_connections > most) {
    options.max_connections = most;
    session.message("at most " + std::to_string(most) +
                    " connections at a time: the system allows " + std::to_string(files.rlim_cur) +
                    " open files (ulimit -n)");
  }
}

// What still runs then only reads, maybe from a disk or server that hangs: nothing is lost by
// leaving it.
void end_process_after(std::chrono::seconds time) {
  auto watch = base::start_thread([time] {
    std::this_thread::sleep_for(time);
    std::_Exit(k_done);
  });
  if (watch) {
    watch->detach();
  }
}

Result<serve::ServeSettings> settings_of(const Session& session) {
  serve::ServeSettings out;
  out.cross_origin = session.has("cross-origin");
  out.explorer = !session.has("no-explorer");
  VARVE_TRY(session.arguments().read("cache-age", in_seconds(), out.cache_age_s));
  VARVE_TRY(session.arguments().read("max-dids", parse_count, out.limits.max_dids));
  VARVE_TRY(session.arguments().read("max-collections", parse_count, out.limits.max_collections));
  VARVE_TRY(session.arguments().read("max-entries", parse_count, out.limits.max_entries));
  out.zstd_dictionaries = session.arguments().values("zstd-dictionary");
  VARVE_TRY(
      session.arguments().read("look-back", in_seconds(std::chrono::hours(1)), out.look_back_s));
  return out;
}

using FilesOfStores = std::vector<std::unique_ptr<io::FileSystem>>;

// Each store under the last part of its path, with a number behind it where that was there before.
// `remote` takes what remote archives are read through.
Result<std::vector<serve::ServedStore>> stores_of(const Session& session, FilesOfStores& remote) {
  std::vector<serve::ServedStore> out;
  std::set<std::string> names;
  for (std::string path : session.arguments().operands) {
    VARVE_ASSIGN(const Target target, locate_target(session, path));
    if (serve::is_remote(path)) {
      path = serve::shown_address(target.path);
    }
    while (path.size() > 1 && path.ends_with('/')) {
      path.pop_back();
    }
    const bool is_remote = serve::is_remote(path);
    if (is_remote) {
      VARVE_TRY(open_view(session, target));  // a server that is not there is told now
      VARVE_ASSIGN(auto files,
                   store::open_remote_files(*target.format, target.path, open_options(target), [] {
                     return SignalGuard::pending() != 0;  // else the end waits for that server
                   }));
      remote.push_back(std::move(files));
    }
    const std::string base = io::split_path(path).name;
    std::string name = base;
    for (int number = 2; !names.insert(name).second; ++number) {
      name = base + "-" + std::to_string(number);
    }
    out.push_back({.name = name,
                   .path = is_remote ? path : target.path,
                   .format = std::string(target.format->name()),
                   .open = serve::without_remote_options(open_options(target)),
                   .remote_files = is_remote ? remote.back().get() : nullptr});
  }
  return out;
}

Result<int> serve_stores(Session& session, const std::string& /*first*/) {
  VARVE_ASSIGN(auto options, server_options(session));
  VARVE_ASSIGN(auto settings, settings_of(session));
  FilesOfStores remote;
  VARVE_ASSIGN(auto stores, stores_of(session, remote));
  VARVE_ASSIGN(const auto archive,
               serve::choose_archive(stores, session.arguments().value("xrpc")));
  std::uint64_t grace_s = 10;
  VARVE_TRY(session.arguments().read("grace", in_seconds(), grace_s));
  fit_connections(session, options);
  if (const auto warning = serve::exposure_warning(options)) {
    session.message(*warning);
  }
  serve::Metrics metrics;
  options.observer = [&metrics](const serve::HttpObservation& seen) { metrics.record(seen); };
  std::vector<std::shared_ptr<void>> kept;  // outlives the server, whose handlers refer to it
  serve::HttpServer server(std::move(options));
  serve::ServeContext context{.server = server,
                              .metrics = metrics,
                              .files = session.context().files,
                              .settings = std::move(settings),
                              .stores = std::move(stores),
                              .archive = archive};
  VARVE_TRY(serve::install_services(context));
  kept = std::move(context.kept);
  for (const std::string& complaint : context.complaints) {
    session.message(complaint);
  }
  const SignalGuard guard;
  VARVE_TRY(server.start());
  session.out().print("serving at " + server.url() + "\n");
  if (!archive && serve::count_archives(context.stores) > 1) {
    session.message(
        "several archives were given, so downloads and streams are disabled; select one with "
        "--xrpc NAME");
  }
  session.err().flush();  // not when all is over
  session.out().flush();
  while (SignalGuard::pending() == 0) {
    std::this_thread::sleep_for(k_nap);
  }
  const std::chrono::seconds grace(std::min<std::uint64_t>(grace_s, 3600));
  end_process_after(grace + k_to_tidy_up);
  server.stop(grace);
  return k_done;
}

const Registration k_serve({
    .name = "serve",
    .group = Group::read,
    .order = 20,
    .summary = "serve jss archives and the web explorer over HTTP",
    .description =
        "Serves until interrupted: a jss archive's download endpoints under /xrpc/ and "
        "its WebSocket streams, the explorer for every store at /, /healthz, and "
        "Prometheus metrics at /metrics. Stores are opened read-only; other processes "
        "may append to, seal and compact them concurrently. A STORE given as a URL is a "
        "remote archive (docs/guide/share.md), for which only the explorer is served.\n\n"
        "On a loopback address, requests are accepted only for loopback host names, "
        "numeric addresses and names given with --allow-host. There, the explorer answers only "
        "users who can read the stores, unless --allow-host or a key shares it. SIGINT or SIGTERM "
        "shuts down gracefully: pending responses finish and streams are closed.",
    .operands = {{"STORE", "store to serve", false, true}},
    .examples = {{"serve archive/", "at http://127.0.0.1:8480/"},
                 {"serve --listen 0.0.0.0:80 --cross-origin archive/", "a public archive"},
                 {"serve --listen 127.0.0.1:0 a.jss store.kladde", "any free port, two stores"}},
    .options =
        {{"listen", "ADDR:PORT",
          "address to listen on (default 127.0.0.1:8480; port 0 picks a free port)"},
         {"allow-host", "NAME", "also accept requests for this host name, and share the explorer",
          0, true},
         {"cross-origin", "", "allow web pages from any origin to read the archive's endpoints"},
         {"bearer-key-file", "FILE",
          "require the key in FILE as a bearer token, except for /healthz"},
         {"no-explorer", "", "do not serve the explorer's page and API"},
         {"xrpc", "NAME", "the archive that the endpoints serve, if there are several"},
         {"cache-age", "DURATION",
          "how long clients may cache segments without revalidating (default 0)"},
         {"max-connections", "N",
          "maximum concurrent connections (default 512; lower if the open file limit requires it)"},
         {"max-dids", "N", "maximum DIDs per plan request (default 10000; 0 allows none)"},
         {"max-collections", "N",
          "maximum collections per plan request (default 100; 0 allows none)"},
         {"max-entries", "N",
          "maximum entries per page of a plan (default 100000; 0 for no limit)"},
         {"look-back", "DURATION",
          "how far back a stream cursor may reach (default 36h; a bare number is hours; 0 disables "
          "replay)"},
         {"zstd-dictionary", "FILE", "a zstd dictionary for compressing streams", 0, true},
         {"grace", "DURATION", "how long to wait for pending responses at shutdown (default 10s)"}},
    .shared = k_open_options,
    .run = serve_stores,
    .page = "docs/guide/share.md",
});

}  // namespace

}  // namespace varve::cli
