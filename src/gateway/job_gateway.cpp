// SPDX-License-Identifier: MIT OR Apache-2.0
#include "gateway/job_gateway.hpp"

#include <cerrno>
#include <chrono>
#include <tuple>
#include <utility>

#include "gateway/job_routes.hpp"
#include "gateway/refusals.hpp"
#include "http/http_server.hpp"
#include "io/descriptor_limit.hpp"
#include "tay/queue/server/job_socket.hpp"
#include "tay/queue/server/job_wire.hpp"

namespace varve::gateway {

namespace {

constexpr unsigned k_max_http_connections = 512;
// A store that cannot open a file is poisoned, and the job server may take half of the descriptors.
// A connection costs up to three more here, counting the workers' sessions.
constexpr unsigned k_descriptors_per_connection = 8;
// For answers that are being sent.
constexpr std::chrono::seconds k_stop_grace(1);

unsigned affordable_connections() {
  // Raises the soft limit, if the program allows that.
  std::ignore = io::may_keep_descriptor(k_max_http_connections * k_descriptors_per_connection / 2);
  return io::threads_within_descriptor_limit(k_max_http_connections, k_descriptors_per_connection);
}

}  // namespace

struct JobGateway::Impl {
  Result<void> open_socket(const Endpoint& endpoint, const std::string& store_path);
  int reachable_socket();

  std::function<void(std::string_view)> log;
  JobSocketClient client;
  tay::ListeningSocket socket;  // the accepting thread's, once that runs
  std::string place;
  std::unique_ptr<JobRoutes> routes;
  std::unique_ptr<serve::HttpServer> server;  // last, because its threads use the other members
};

Result<void> JobGateway::Impl::open_socket(const Endpoint& endpoint,
                                           const std::string& store_path) {
  VARVE_ASSIGN(const io::FileIdentity store,
               io::posix_file_system().identity_of(store_path + "/."));
  tay::ListenOptions options;
  options.socket_path = endpoint.socket_path;
  options.socket_mode = endpoint.socket_mode;
  auto opened = socket.open(options, store);
  if (!opened && opened.error().system_errno == EEXIST) {
    opened.error().system_errno = EADDRINUSE;
    opened.error().message =
        "a file or another process's socket has this path; choose another one (--http)";
  }
  return opened;
}

// Cleaners of temporary directories remove sockets that are in use.
int JobGateway::Impl::reachable_socket() {
  if (!socket.is_reachable() && socket.bind()) {
    log("the socket " + socket.path() + " was removed, and has been created again");
  }
  return socket.get();
}

JobGateway::JobGateway(std::function<void(std::string_view)> log)
    : impl_(std::make_unique<Impl>()) {
  impl_->log = std::move(log);
}

JobGateway::~JobGateway() {
  if (impl_->server) {
    impl_->server->stop(k_stop_grace);
  }
}

Result<void> JobGateway::listen(const Endpoint& endpoint, const std::string& store_path) {
  VARVE_ASSIGN(auto store, tay::StorePresence::watch(io::posix_file_system(), store_path));
  serve::HttpServerOptions options;
  if (endpoint.socket_path.empty()) {
    options.address = endpoint.address;
    options.port = endpoint.port;
  } else {
    VARVE_TRY(impl_->open_socket(endpoint, store_path));
    options.listening_socket = [this] { return impl_->reachable_socket(); };
  }
  options.screen = [this, store_path,
                    is_port = endpoint.socket_path.empty()](const serve::HttpRequest& request) {
    auto refusal = screen_request(request);
    if (!refusal && is_port) {  // a socket's own mode decides who connects to it
      refusal = screen_user(request, store_path, impl_->client.path());
    }
    return refusal;
  };
  options.max_body_bytes = tay::k_max_frame_bytes;
  options.max_connections = affordable_connections();
  options.explains_overload = false;  // the SDK's worker ends at a 503
  // Each worker keeps a connection for its claim, and the reports and producers need the others.
  impl_->routes = std::make_unique<JobRoutes>(impl_->client, options.max_connections / 2,
                                              impl_->log, std::move(store));
  auto server = std::make_unique<serve::HttpServer>(std::move(options));
  server->add_prefix("*", "/", [this](const serve::HttpRequest& request) {
    return impl_->routes->answer(request);
  });
  VARVE_TRY(server->start());
  impl_->place = endpoint.socket_path.empty() ? server->url() : impl_->socket.path();
  impl_->server = std::move(server);
  return {};
}

std::string JobGateway::place() const { return impl_->place; }

void JobGateway::forward_to(const std::string& socket_path) { impl_->client.set_path(socket_path); }

void JobGateway::expire_workers() { impl_->routes->expire_workers(); }

}  // namespace varve::gateway
