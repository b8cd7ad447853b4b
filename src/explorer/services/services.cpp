// SPDX-License-Identifier: MIT OR Apache-2.0
// The table of services, and the pages that tell how the server is.
#include <algorithm>
#include <array>

#include "explorer/services/context.hpp"
#include "http/answers.hpp"
#include "http/host_policy.hpp"

namespace varve::serve {

namespace {

// One line a service.
constexpr std::array k_installers{
    install_status_pages,
    install_archive_endpoints,
    install_streams,
    install_explorer,
};

bool has_endpoints(const ServedStore& store) {
  return store.format == "jss" && store.remote_files == nullptr;
}

}  // namespace

Result<void> install_status_pages(ServeContext& context) {
  HttpServer& server = context.server;
  Metrics& metrics = context.metrics;
  for (const char* method : {"GET", "HEAD"}) {
    server.add(method, "/healthz",
               [](const HttpRequest&) { return text_answer("ok\n", "text/plain"); });
  }
  server.add("GET", "/metrics", [&metrics](const HttpRequest&) {
    return text_answer(metrics.text(), "text/plain; version=0.0.4; charset=utf-8");
  });
  const auto count = [&server](std::uint64_t HttpCounts::* member) {
    return [&server, member] { return static_cast<double>(server.counts().*member); };
  };
  metrics.add(
      {"varve_connections_open", "Open connections.", count(&HttpCounts::open_connections)});
  metrics.add({"varve_streams_open", "Open WebSockets.", count(&HttpCounts::open_sockets)});
  metrics.add(
      {"varve_connections_total", "Connections accepted.", count(&HttpCounts::connections), true});
  metrics.add({"varve_connections_refused_total",
               "Connections refused because of the connection limit.", count(&HttpCounts::refused),
               true});
  return {};
}

std::optional<std::string> exposure_warning(const HttpServerOptions& options) {
  if (is_loopback(options.address) || !options.bearer_key.empty()) {
    return std::nullopt;
  }
  return "warning: anyone who can reach " + options.address +
         " can read the stores; --bearer-key-file FILE requires a key";
}

std::size_t count_archives(const std::vector<ServedStore>& stores) {
  return static_cast<std::size_t>(std::ranges::count_if(stores, has_endpoints));
}

Result<std::optional<std::size_t>> choose_archive(const std::vector<ServedStore>& stores,
                                                  const std::string& wanted) {
  std::optional<std::size_t> out;
  for (std::size_t i = 0; i < stores.size(); ++i) {
    if (!has_endpoints(stores[i]) || (!wanted.empty() && stores[i].name != wanted)) {
      continue;
    }
    if (out) {
      return std::nullopt;
    }
    out = i;
  }
  if (!wanted.empty() && !out) {
    return fail(ErrorCode::invalid_argument, "xrpc", "--xrpc " + wanted + ": no such archive");
  }
  return out;
}

Result<void> install_services(ServeContext& context) {
  for (const auto install : k_installers) {
    VARVE_TRY(install(context));
  }
  return {};
}

}  // namespace varve::serve
