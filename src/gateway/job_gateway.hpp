// SPDX-License-Identifier: MIT OR Apache-2.0
// Serves Tay's HTTP protocol, by translating it for the job server of the same process.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::gateway {

// A Unix socket or, if `socket_path` is empty, a numeric loopback address.
struct Endpoint {
  std::string socket_path = {};
  std::uint32_t socket_mode = 0600;
  std::string address = {};
  std::uint16_t port = 0;  // 0: any free one
};

// For one thread; requests are answered on threads of its own. Destroy it after the job server has
// stopped, so that workers can report while that server waits for their jobs.
class JobGateway {
 public:
  // `log` is called from several threads.
  explicit JobGateway(std::function<void(std::string_view sentence)> log);
  JobGateway(const JobGateway&) = delete;
  JobGateway& operator=(const JobGateway&) = delete;
  ~JobGateway();

  // May be repeated after a failure, which has EADDRINUSE if the endpoint is taken. The store
  // exists.
  Result<void> listen(const Endpoint& endpoint, const std::string& store_path);
  // The socket's absolute path, or the URL; after listen().
  std::string place() const;
  // Names the job server's socket. Until then, connections are closed without an answer.
  void forward_to(const std::string& socket_path);
  // Ends the sessions of workers that have gone silent. To be called about once a second or more.
  void expire_workers();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::gateway
