// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests that the gateway refuses unread, and the answers that errors become.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <utility>

#include "http/http.hpp"
#include "varve/result.hpp"

namespace varve::gateway {

// The codes of the gateway's own refusals that have another status than 400.
inline constexpr const char* k_browser_request = "browser_request";
inline constexpr const char* k_claim_in_progress = "claim_in_progress";
inline constexpr const char* k_forbidden_user = "forbidden";
inline constexpr const char* k_invalid_host = "invalid_host";
inline constexpr const char* k_method_not_allowed = "method_not_allowed";
inline constexpr const char* k_no_such_path = "not_found";
inline constexpr const char* k_stale_execution = "stale_execution";
inline constexpr const char* k_too_many_workers = "workers";
inline constexpr const char* k_unknown_worker = "unknown_worker";
inline constexpr const char* k_unsupported_media_type = "unsupported_media_type";

inline std::unexpected<Error> refuse(std::string code, std::string message) {
  return fail(ErrorCode::invalid_argument, std::move(code), std::move(message));
}

// `{"error": {"code": ..., "message": ...}}` with the error's status. If the job server was not
// reached or did not reply, the connection is closed instead: the SDK's worker tries again after
// that, but ends at any error that it does not know.
serve::HttpResponse refusal_of(const Error& error);

// Refuses what a web page could have sent, and a body that is announced as too large.
std::optional<serve::HttpResponse> screen_request(const serve::HttpRequest& request);

// On a port: refuses a user who can neither connect to the job server's socket nor write to the
// store. `socket_path` is empty until that server listens.
std::optional<serve::HttpResponse> screen_user(const serve::HttpRequest& request,
                                               const std::string& store_path,
                                               const std::string& socket_path);

}  // namespace varve::gateway
