// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/export/clickhouse_client.hpp"

#include <httplib.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <optional>
#include <thread>

#include "output/clickhouse/clickhouse.hpp"
#include "remote/remote_http.hpp"
#include "varve/file_system.hpp"

namespace varve::cli {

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

struct ServerException {
  int code = 0;
  std::string text;  // its first line, without the stack trace
};

// A server that has already sent status 200 reports a failure in a header or at the end of the
// body, as "Code: 60. DB::Exception: ...".
std::optional<ServerException> exception_in(const httplib::Response& reply) {
  constexpr std::string_view k_begin = "Code: ";
  const auto number = [](std::string_view text) {
    int code = 0;
    std::from_chars(text.data(), text.data() + text.size(), code);
    return code;
  };
  const std::string_view body = reply.body;
  const std::size_t at = body.find(k_begin);
  const bool in_body = at != body.npos && (at == 0 || body.find("Exception", at) != body.npos);
  int code = number(reply.get_header_value("X-ClickHouse-Exception-Code"));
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
                   : status >= 500 || status == 429;
}

}  // namespace

struct ClickHouseClient::Impl {
  Impl(const std::string& address, unsigned attempts_)
      : url(address), attempts(attempts_), client(address) {}
  std::string url;
  unsigned attempts;
  httplib::Client client;
};

ClickHouseClient::ClickHouseClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

ClickHouseClient::~ClickHouseClient() = default;

Result<std::unique_ptr<ClickHouseClient>> ClickHouseClient::create(const std::string& url,
                                                                   const std::string& ca_file,
                                                                   unsigned attempts) {
  std::string address = url;
  if (address.ends_with('/')) {
    address.pop_back();
  }
  const std::size_t host = address.find("://") + 3;
  const bool known = address.starts_with("http://") || address.starts_with("https://");
  if (!known || address.find_first_of("/@?", host) != address.npos || host == address.size()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "--url is http://HOST:PORT or https://HOST:PORT of ClickHouse's HTTP interface");
  }
  auto impl = std::make_unique<Impl>(address, std::max(attempts, 1U));
  if (!impl->client.is_valid()) {
    return fail(ErrorCode::invalid_argument, "usage", "--url: \"" + url + "\" is no address");
  }
  if (!ca_file.empty()) {
    VARVE_TRY(io::posix_file_system().open_file(ca_file, io::OpenMode::read));
    impl->client.set_ca_cert_path(ca_file);
  }
  impl->client.set_keep_alive(true);
  impl->client.set_connection_timeout(k_connect_time);
  impl->client.set_read_timeout(k_answer_time);
  impl->client.set_write_timeout(k_answer_time);
  httplib::Headers headers;
  const char* const user = std::getenv("CLICKHOUSE_USER");
  const char* const password = std::getenv("CLICKHOUSE_PASSWORD");
  if (user != nullptr || password != nullptr) {
    // The server rejects a password without a name.
    headers.emplace("X-ClickHouse-User", user != nullptr && *user != '\0' ? user : "default");
  }
  if (password != nullptr) {
    headers.emplace("X-ClickHouse-Key", password);
  }
  impl->client.set_default_headers(headers);
  return std::unique_ptr<ClickHouseClient>(new ClickHouseClient(std::move(impl)));
}

Result<std::string> ClickHouseClient::post(const std::string& sql, const std::string& body) {
  const std::string path = "/?query=" + serve::encode_in_query(sql);
  auto pause = k_first_pause;
  for (unsigned attempt = 1;; ++attempt) {
    httplib::Result answer = impl_->client.Post(path, body, "application/octet-stream");
    std::string why = httplib::to_string(answer.error());
    std::string_view reason = "clickhouse";
    bool transient = true;
    if (answer) {
      const auto exception = exception_in(*answer);
      if (!exception) {
        return std::move(answer->body);
      }
      why = "HTTP " + std::to_string(answer->status) + (exception->text.empty() ? "" : ": ") +
            exception->text;
      transient = may_pass(answer->status, exception->code);
      if (exception->code == k_unknown_format_code) {
        reason = output::k_clickhouse_unknown_format;
      }
    } else if (answer.error() == httplib::Error::SSLServerVerification ||
               answer.error() == httplib::Error::SSLLoadingCerts) {
      why = "the server's certificate could not be verified; name its authority with --ca-file";
      transient = false;
    }
    if (attempt == impl_->attempts || !transient) {
      return fail(
          ErrorCode::io, std::string(reason),
          "the request to ClickHouse failed (attempt " + std::to_string(attempt) + "): " + why,
          impl_->url);
    }
    std::this_thread::sleep_for(pause);
    pause = std::min(pause * 2, k_longest_pause);
  }
}

}  // namespace varve::cli
