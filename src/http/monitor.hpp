// SPDX-License-Identifier: MIT OR Apache-2.0
// The endpoints of a service's --metrics option.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "http/answers.hpp"
#include "http/metrics.hpp"

namespace varve::serve {

// Answers /metrics, and /healthz with 503 unless `problem` returns an empty text, until the server
// is destroyed. `metrics` outlives it, and `problem` is called on its threads.
inline Result<std::unique_ptr<HttpServer>> start_monitor(HttpServerOptions options,
                                                         const Metrics& metrics,
                                                         std::function<std::string()> problem) {
  options.max_connections = 16;
  auto server = std::make_unique<HttpServer>(std::move(options));
  server->add("GET", "/metrics", [&metrics](const HttpRequest&) {
    return text_answer(metrics.text(), "text/plain; version=0.0.4; charset=utf-8");
  });
  server->add("GET", "/healthz", [ask = std::move(problem)](const HttpRequest&) {
    const std::string fault = ask();
    return text_answer((fault.empty() ? "ok" : fault) + '\n', "text/plain; charset=utf-8",
                       fault.empty() ? 200 : 503);
  });
  VARVE_TRY(server->start());
  return server;
}

}  // namespace varve::serve
