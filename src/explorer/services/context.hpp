// SPDX-License-Identifier: MIT OR Apache-2.0
// What a service gets to register itself with, and the list of services.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/http_server.hpp"
#include "http/metrics.hpp"
#include "varve/file_system.hpp"
#include "varve/jss_plan.hpp"
#include "varve/result.hpp"
#include "varve/store.hpp"

namespace varve::serve {

struct ServedStore {
  std::string name;  // as URLs call it: unique
  std::string path;
  std::string format;     // "jss"...
  OpenOptions open = {};  // of the explorer's views
  // Of an archive that another server holds; outlives this one. Null: the context's.
  io::FileSystem* remote_files = nullptr;
};

// What the operator chose. A service adds its own members; the verb fills them.
struct ServeSettings {
  std::uint64_t cache_age_s = 0;  // of segments and blocks; 0: must be revalidated
  jss::SnapshotLimits limits;
  std::vector<std::string> zstd_dictionaries;  // files; of the streams (docs/guide/share.md)
  std::uint64_t look_back_s = 36 * 3600;       // how far back cursors of streams reach; 0: nowhere
  bool cross_origin = false;                   // pages of other origins may read the XRPC endpoints
  bool explorer = true;
};

struct ServeContext {
  HttpServer& server;  // not started yet: routes are added to it
  Metrics& metrics;    // gauges are added to it
  io::FileSystem& files;
  ServeSettings settings;
  std::vector<ServedStore> stores;
  // The one that the XRPC endpoints and streams are about: an index of `stores`, if any.
  std::optional<std::size_t> archive;
  // What handlers refer to; dies after the server has stopped.
  std::vector<std::shared_ptr<void>> kept = {};
  // What does not work although the server starts, for its operator.
  std::vector<std::string> complaints = {};
};

// Registers an XRPC endpoint for the given methods, with CORS headers and preflights if the
// settings allow other origins.
void add_xrpc_route(ServeContext& context, std::initializer_list<const char*> methods,
                    const std::string& path, const HttpHandler& handler);

// What the operator must be told if stores are served beyond loopback without a key.
std::optional<std::string> exposure_warning(const HttpServerOptions& options);

// Each adds its routes and gauges; an error ends the program before it listens.
Result<void> install_status_pages(ServeContext& context);       // /healthz, /metrics
Result<void> install_archive_endpoints(ServeContext& context);  // XRPC, sections 17.1 to 17.4
Result<void> install_streams(ServeContext& context);            // section 19
Result<void> install_explorer(ServeContext& context);           // "/", /explorer/, /api/

// How many stores are archives that the endpoints could be about: those on this machine.
std::size_t count_archives(const std::vector<ServedStore>& stores);

// The index of the archive that the endpoints are about: the one named `wanted` (invalid_argument
// if none is), or if that is empty the only one of that format. None of several is chosen.
Result<std::optional<std::size_t>> choose_archive(const std::vector<ServedStore>& stores,
                                                  const std::string& wanted);

// All of them, in the order of the table in services.cpp.
Result<void> install_services(ServeContext& context);

}  // namespace varve::serve
