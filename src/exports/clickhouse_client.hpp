// SPDX-License-Identifier: MIT OR Apache-2.0
// ClickHouse over HTTP.
#pragma once

#include <memory>
#include <string>

#include "varve/result.hpp"

namespace varve::exports {

// One server. Name and password, where it asks for them, are those of the environment variables
// CLICKHOUSE_USER and CLICKHOUSE_PASSWORD, which, unlike an argument, other users do not see.
class ClickHouseClient {
 public:
  // `url`: http://HOST:PORT or https://HOST:PORT; invalid_argument if it is neither. `ca_file`: the
  // authorities that may have signed the server's certificate; empty for the system's.
  static Result<std::unique_ptr<ClickHouseClient>> create(const std::string& url,
                                                          const std::string& ca_file,
                                                          unsigned attempts);
  ~ClickHouseClient();
  ClickHouseClient(const ClickHouseClient&) = delete;
  ClickHouseClient& operator=(const ClickHouseClient&) = delete;

  // Runs the statement. What may pass (no connection, a busy server) is tried again, after a
  // tenth of a second and then twice as long each time, at most ten seconds; the body may arrive
  // more than once. Returns the reply. Errors: io, with the server's message, also if an exception
  // arrives with status 200.
  Result<std::string> post(const std::string& sql, const std::string& body);

 private:
  struct Impl;
  explicit ClickHouseClient(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::exports
