// SPDX-License-Identifier: MIT OR Apache-2.0
// What a reply with an error status means to the user, and whether to try again.

#include <algorithm>
#include <cerrno>
#include <ctime>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "remote/remote_curl.hpp"
#include "remote/remote_xml.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_quoted_bytes = 300;
// Some servers give the seconds to wait in RateLimit-Reset, others the time; no wait is this long.
constexpr std::int64_t k_first_unix_time = 1'000'000'000;

std::optional<std::int64_t> date_in(const RemoteAnswer& answer, std::string_view name) {
  const std::string* const text = answer.header(name);
  const auto curl = curl_library();
  const std::time_t time = text != nullptr && curl ? (*curl)->getdate(text->c_str(), nullptr) : -1;
  return time < 0 ? std::nullopt : std::optional<std::int64_t>(time);
}

void redact(std::string& text, const std::string& secret) {
  constexpr std::string_view k_mask = "***";
  for (std::size_t at = 0; !secret.empty() && (at = text.find(secret, at)) != text.npos;
       at += k_mask.size()) {
    text.replace(at, secret.size(), k_mask);
  }
}

// The server's explanation. Servers quote requests, so credentials are removed. Of a bucket's reply
// only the code is kept: the rest repeats the key and the signature.
std::string explanation(const RemoteAnswer& answer, const RemoteOptions& options) {
  std::string text;
  if (const auto code = xml_text(answer.body, "Code")) {
    text = *code;
  } else if (!answer.redirected && !answer.body.starts_with('<')) {
    text = answer.body.substr(0, answer.body.find('\n'));
  }
  redact_credentials(text, options);
  text.resize(std::min(text.size(), k_max_quoted_bytes));
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }, ' ');
  return text;
}

}  // namespace

// A time is compared with the server's own clock, if the reply states it.
std::optional<Pacer::Duration> asked_wait(const RemoteAnswer& answer) {
  auto seconds = base::whole_number<std::int64_t>(answer.text_of("Retry-After"));
  std::optional<std::int64_t> until = seconds ? std::nullopt : date_in(answer, "Retry-After");
  if (!seconds && !until) {
    seconds = base::whole_number<std::int64_t>(answer.text_of("RateLimit-Reset"));
    until = seconds >= k_first_unix_time ? seconds : std::nullopt;
  }
  if (until) {
    seconds = *until - date_in(answer, "Date").value_or(std::time(nullptr));
  }
  if (!seconds) {
    return std::nullopt;
  }
  return std::chrono::seconds(std::clamp<std::int64_t>(*seconds, 0, k_first_unix_time));
}

void redact_credentials(std::string& text, const RemoteOptions& options) {
  redact(text, options.api_key);
  for (const auto& [name, value] : options.secret_headers) {
    redact(text, value);
  }
  if (options.signer) {
    redact(text, options.signer->key_id);
    redact(text, options.signer->secret);
  }
}

RemoteFailure refusal_of(const RemoteAnswer& answer, const RemoteOptions& options) {
  const int status = answer.status;
  const std::string said = explanation(answer, options);
  RemoteFailure out = transport_failure(
      base::format("http-{}", status),
      base::format("the server{} answered {}{}{}", answer.redirected ? ", after a redirect," : "",
                   status, said.empty() ? "" : ": ", said),
      (status >= 500 && status != 501) || status == 408 || status == 429);
  if (status == 429 || status == 503) {
    out.error.code = ErrorCode::locked;
    const auto asked = asked_wait(answer);
    if (options.pacer != nullptr && (status == 429 || asked)) {
      out.may_pass = out.paced = options.pacer->refused(asked);
      if (!out.paced) {
        out.error.message += base::format(
            "; the wait would exceed {} s without progress; try again later or raise "
            "VARVE_MAX_WAIT",
            std::chrono::ceil<std::chrono::seconds>(options.max_wait).count());
      }
    }
  } else if (status == 401 || status == 403) {
    // A signed address may have expired; the next attempt asks the origin for a new one.
    out.may_pass = answer.redirected;
    out.error.system_errno = answer.redirected ? 0 : EACCES;
    if (options.withholds_api_key && !answer.redirected) {
      out.error.message +=
          "; VARVE_API_KEY is not sent to this server, so pass its key with --api-key-file, or "
          "name the host in VARVE_API_KEY_HOSTS";
    }
  } else if (status == 404) {
    out.error.system_errno = ENOENT;
  }
  return out;
}

}  // namespace varve::serve
