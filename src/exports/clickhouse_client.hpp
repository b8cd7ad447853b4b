// SPDX-License-Identifier: MIT OR Apache-2.0
// ClickHouse over HTTP.
#pragma once

#include <string>

#include "encoders/clickhouse/clickhouse.hpp"
#include "varve/result.hpp"

namespace varve::exports {

// A function that runs statements on one server. Name and password, where it asks for them, are
// those of the environment variables CLICKHOUSE_USER and CLICKHOUSE_PASSWORD, which, unlike an
// argument, other users do not see.
//
// `url`: http://HOST:PORT or https://HOST:PORT; invalid_argument if it is neither. `ca_file`: the
// authorities that may have signed the server's certificate; empty for the system's.
//
// What may pass (no connection, a busy server) is tried again, after a tenth of a second and then
// twice as long each time, at most ten seconds; the body may arrive more than once. The function
// returns the reply. Its errors: io, with the server's message, also if an exception arrives with
// status 200.
Result<output::ClickHousePost> connect_clickhouse(const std::string& url,
                                                  const std::string& ca_file, unsigned attempts);

}  // namespace varve::exports
