// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/clickhouse_client.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>

#include "remote/remote_view.hpp"

namespace varve::exports {

namespace {

constexpr std::chrono::milliseconds k_first_pause{100};
constexpr std::chrono::milliseconds k_longest_pause{10'000};
constexpr std::chrono::seconds k_connect_time{5};
constexpr std::chrono::seconds k_answer_time{300};
// ClickHouse's own codes of what may be better a moment later: time-outs, sockets and network, too
// many queries or parts, memory, read-only replicas, a lost session with the keeper.
constexpr std::array k_passing_codes{159, 202, 203, 209, 210, 225, 241, 242, 244, 252, 279,
                                     285, 286, 319, 394, 425, 439, 473, 574, 745, 999};
constexpr int k_unknown_format_code = 73;
constexpr std::uint64_t k_max_reply_bytes = std::uint64_t{256} << 20;

struct ServerException {
  int code = 0;
  std::string text;  // its first line, without the stack trace
};

// A server that has already sent status 200 reports a failure in a header or at the end of the
// body, as "Code: 60. DB::Exception: ...".
std::optional<ServerException> exception_in(const serve::RemoteAnswer& reply) {
  constexpr std::string_view k_begin = "Code: ";
  const auto number = [](std::string_view text) {
    int code = 0;
    std::from_chars(text.data(), text.data() + text.size(), code);
    return code;
  };
  const std::string_view body = reply.body;
  const std::size_t at = body.find(k_begin);
  const bool in_body = at != body.npos && (at == 0 || body.find("Exception", at) != body.npos);
  int code = number(reply.text_of("X-ClickHouse-Exception-Code"));
  if (code == 0 && in_body) {
    code = number(body.substr(at + k_begin.size()));
  }
  if (code == 0 && !in_body && reply.status == 200) {
    return std::nullopt;
  }
  const std::string_view text = body.substr(in_body ? at : 0, 500);
  return ServerException{code, text.empty() && code != 0
                                   ? "Code: " + std::to_string(code)
                                   : std::string(text.substr(0, text.find('\n')))};
}

bool may_pass(int status, int code) {
  return code != 0 ? std::ranges::find(k_passing_codes, code) != k_passing_codes.end()
                   : status >= 500;
}

Result<std::string> post_statement(serve::HttpClient& client, const std::string& url,
                                   const std::string& sql, const std::string& body) {
  serve::RemoteRequest request;
  request.method = "POST";
  request.target = "/?query=" + serve::encode_in_query(sql);
  request.headers.emplace("Content-Type", "application/octet-stream");
  request.body = body;
  request.max_bytes = k_max_reply_bytes;
  const serve::RemoteOptions& options = client.options();
  serve::RetryPauses pauses(options);
  for (unsigned attempt = 1;; ++attempt) {
    auto answer = client.exchange(request);
    serve::RemoteFailure failure = answer ? serve::RemoteFailure() : answer.error();
    std::string_view reason = "clickhouse";
    if (answer) {
      const auto exception = exception_in(*answer);
      if (!exception) {
        return std::move(answer->body);
      }
      if (exception->code == 0 && (answer->status == 429 || answer->status == 503)) {
        failure = serve::refusal_of(*answer, options);  // a gateway's rate limit
      } else {
        failure.error.message = "HTTP " + std::to_string(answer->status) +
                                (exception->text.empty() ? "" : ": ") + exception->text;
        failure.may_pass = may_pass(answer->status, exception->code);
      }
      if (exception->code == k_unknown_format_code) {
        reason = output::k_clickhouse_unknown_format;
      }
    }
    if (!pauses.wait_after(failure)) {
      return fail(ErrorCode::io, std::string(reason),
                  "the request to ClickHouse failed (attempt " + std::to_string(attempt) +
                      "): " + failure.error.message,
                  url);
    }
  }
}

}  // namespace

Result<output::ClickHousePost> connect_clickhouse(const std::string& url,
                                                  const std::string& ca_file, unsigned attempts) {
  const auto address = serve::RemoteAddress::parse(url);
  if (!address || address->origin.size() + (url.ends_with('/') ? 1 : 0) != url.size()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "--url is http://HOST:PORT or https://HOST:PORT of ClickHouse's HTTP interface");
  }
  VARVE_ASSIGN(serve::RemoteOptions options,
               serve::remote_options({{serve::k_ca_file_option, ca_file}}));
  options.api_key.clear();  // that of archives
  options.connect_timeout = k_connect_time;
  options.read_timeout = k_answer_time;
  options.first_pause = k_first_pause;
  options.longest_pause = k_longest_pause;
  options.attempts = attempts;
  serve::HeaderMap& headers = options.secret_headers;
  const char* const user = std::getenv("CLICKHOUSE_USER");
  const char* const password = std::getenv("CLICKHOUSE_PASSWORD");
  if (user != nullptr || password != nullptr) {
    // The server rejects a password without a name.
    headers.emplace("X-ClickHouse-User", user != nullptr && *user != '\0' ? user : "default");
  }
  if (password != nullptr) {
    headers.emplace("X-ClickHouse-Key", password);
  }
  if (std::ranges::any_of(headers, [](const auto& header) {
        return header.second.find_first_of("\r\n") != std::string::npos;
      })) {
    return fail(ErrorCode::invalid_argument, "usage",
                "CLICKHOUSE_USER and CLICKHOUSE_PASSWORD must not contain line breaks");
  }
  VARVE_ASSIGN(const std::shared_ptr<serve::HttpClient> client,
               serve::HttpClient::create(*address, std::move(options)));
  return [client, origin = address->origin](const std::string& sql, const std::string& body) {
    return post_statement(*client, origin, sql, body);
  };
}

}  // namespace varve::exports
