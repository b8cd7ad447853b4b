// SPDX-License-Identifier: MIT OR Apache-2.0
#include "gateway/refusals.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "http/answers.hpp"
#include "http/host_policy.hpp"
#include "http/http_head.hpp"
#include "http/local_user.hpp"
#include "io/permissions.hpp"
#include "io/user_access.hpp"
#include "tay/queue/server/job_wire.hpp"

namespace varve::gateway {

namespace {

struct ReasonStatus {
  std::string_view reason;
  int status;
};
constexpr std::array k_reason_statuses = {
    ReasonStatus{k_unknown_worker, 401},     ReasonStatus{k_browser_request, 403},
    ReasonStatus{k_no_such_path, 404},       ReasonStatus{reasons::k_unknown_job, 404},
    ReasonStatus{k_method_not_allowed, 405}, ReasonStatus{k_claim_in_progress, 409},
    ReasonStatus{k_stale_execution, 409},    ReasonStatus{"conflict", 409},
    ReasonStatus{"invalid_transition", 409}, ReasonStatus{"result_not_ready", 409},
    ReasonStatus{"task_cancelled", 409},     ReasonStatus{"task_failed", 409},
    ReasonStatus{"result_missing", 410},     ReasonStatus{k_unsupported_media_type, 415},
    ReasonStatus{k_invalid_host, 421},       ReasonStatus{k_too_many_workers, 429},
    ReasonStatus{"backlog_bytes", 429},      ReasonStatus{reasons::k_unknown_schedule, 404},
    ReasonStatus{k_forbidden_user, 403},
};

// A page can neither set nor remove `Origin` and `Sec-Fetch-Site`. Node's fetch() sends only
// `Sec-Fetch-Mode`, which must therefore pass.
constexpr std::array<std::string_view, 3> k_browser_headers = {"Origin", "Sec-Fetch-Site",
                                                               "Referer"};

int status_of(const Error& error) {
  const auto* const known =
      std::ranges::find(k_reason_statuses, error.reason, &ReasonStatus::reason);
  if (known != k_reason_statuses.end()) {
    return known->status;
  }
  switch (error.code) {
    case ErrorCode::invalid_argument:
      return 400;
    case ErrorCode::limit:
      return 413;
    case ErrorCode::unsupported:
      return 501;
    default:
      return 503;
  }
}

bool is_json_type(const std::string* content_type) {
  if (content_type == nullptr) {
    return false;
  }
  const std::string_view type = std::string_view(*content_type).substr(0, content_type->find(';'));
  return serve::equal_ignoring_case(serve::trimmed(type), "application/json");
}

Result<void> check_head(const serve::HttpRequest& request) {
  for (const std::string_view name : k_browser_headers) {
    if (request.header(name) != nullptr) {
      return refuse(k_browser_request,
                    "browsers may not use this server, and the request has "
                    "their header " +
                        std::string(name));
    }
  }
  // A site can point its own name at 127.0.0.1. Its page is then of the same origin, and its GET
  // needs none of those headers.
  if (const std::string* const host = request.header("Host");
      host != nullptr && !serve::is_loopback(serve::host_name(*host))) {
    return refuse(k_invalid_host,
                  "the Host header must be localhost or a loopback address; in nginx, use "
                  "`proxy_set_header Host localhost;`");
  }
  const std::string* const length = request.header("Content-Length");
  const std::uint64_t body_bytes =
      length != nullptr ? base::whole_number<std::uint64_t>(*length).value_or(0) : 0;
  // An old browser submits a form without `Origin`, but a form cannot have this type.
  if ((body_bytes != 0 || request.header("Transfer-Encoding") != nullptr) &&
      !is_json_type(request.header("Content-Type"))) {
    return refuse(k_unsupported_media_type, "a body needs `Content-Type: application/json`");
  }
  if (body_bytes > tay::k_max_frame_bytes) {
    return fail(ErrorCode::limit, "frame_bytes", "the body exceeds 1 MiB");
  }
  return {};
}

}  // namespace

serve::HttpResponse refusal_of(const Error& error) {
  if (error.reason == reasons::k_no_listener || error.reason == reasons::k_unknown_outcome) {
    return serve::no_answer();
  }
  serve::HttpResponse answer =
      serve::json_answer(Json::object().set("error", tay::error_json(error)), status_of(error));
  if (error.reason == k_unknown_worker) {
    answer.headers.emplace_back("WWW-Authenticate", "Bearer");
  }
  return answer;
}

std::optional<serve::HttpResponse> screen_request(const serve::HttpRequest& request) {
  if (const auto checked = check_head(request); !checked) {
    return refusal_of(checked.error());
  }
  return std::nullopt;
}

std::optional<serve::HttpResponse> screen_user(const serve::HttpRequest& request,
                                               const std::string& store_path,
                                               const std::string& socket_path) {
  if (!request.user) {
    const std::string advice = "; otherwise start `varve job serve` with --http SOCKET";
    return refusal_of(
        refuse(k_forbidden_user, std::string(serve::k_unknown_user_text) + advice).error());
  }
  constexpr std::uint32_t k_use = io::Permissions::k_read | io::Permissions::k_write;
  if (io::controls_this_process(*request.user) ||
      io::has_access(*request.user, socket_path, io::Permissions::k_write) ||
      io::has_access(*request.user, store_path, k_use)) {
    return std::nullopt;
  }
  // While the job server starts or stops, a worker of the socket's group has to try again.
  if (!io::posix_file_system().identity_of(socket_path)) {
    return serve::no_answer();
  }
  const std::string message = base::format(
      "user {} has no access to this queue; run the client as the queue's user, or start `varve "
      "job serve` with --socket PATH --socket-mode 660 and add this user to the socket's group in "
      "the user database (usermod -aG); a group that only the client's process has does not count",
      io::user_name(*request.user));
  return refusal_of(refuse(k_forbidden_user, message).error());
}

}  // namespace varve::gateway
