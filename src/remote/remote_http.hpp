// SPDX-License-Identifier: MIT OR Apache-2.0
// The HTTP client, over libcurl: reused connections, time limits, bounded bodies, redirects that
// never carry a credential to another origin, retries, pacing and resumed downloads. It knows no
// protocol above HTTP.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "http/http.hpp"
#include "remote/common/address.hpp"
#include "remote/common/remote_pacer.hpp"
#include "varve/result.hpp"

namespace varve::serve {

// A remote archive's address, taken apart.
struct RemoteAddress {
  std::string origin;  // "http://127.0.0.1:8080"
  std::string host;    // of the origin, an IPv6 address without its brackets
  int port = 0;
  std::string base_path;  // "" or "/mirror/a": stands before "/xrpc/"
  std::string segment;    // the name of a segment if the address ends in one

  // ErrorCode::invalid_argument for what is no http(s) address, has a user name, query or fragment.
  static Result<RemoteAddress> parse(const std::string& url);
  bool secure() const { return origin.starts_with("https://"); }
  // Host and port as the origin has them: the header Host.
  std::string authority() const { return origin.substr(origin.find("://") + 3); }
  // The archive's address without a slash at the end.
  std::string archive_url() const { return origin + base_path; }
};

// Signs requests with AWS Signature Version 4.
struct AwsSigner {
  std::string region;
  std::string key_id;
  std::string secret;
};

struct AddressRule;
class BucketRoute;

struct RemoteOptions {
  // These three go only to the client's own origin and are never printed.
  std::string api_key;  // sent as a bearer token
  HeaderMap secret_headers;
  std::optional<AwsSigner> signer;
  bool withholds_api_key = false;  // VARVE_API_KEY is set, but is not meant for this server
  // For a bucket: supplies the origin, the signer and the token of each request.
  std::shared_ptr<BucketRoute> bucket;
  // For a server that a stranger has named: judges its address, and that of each redirect.
  std::shared_ptr<const AddressRule> address_rule;
  // PEM certificates, one of which must have signed that of an https server; empty: the system's.
  std::string ca_file;
  std::chrono::milliseconds connect_timeout{10'000};
  // The longest silence of a server, in which nothing of an answer's body comes, and the time until
  // its head must have come.
  std::chrono::milliseconds read_timeout{30'000};
  std::chrono::milliseconds total_timeout{0};  // of one transfer; 0: none
  std::chrono::milliseconds first_pause{500};  // before the second attempt; then twice as long
  std::chrono::milliseconds longest_pause{30'000};
  std::chrono::milliseconds max_wait{900'000};  // for a rate limit, without progress
  unsigned attempts = 5;                        // of one request, without progress
  unsigned connections = 64;                    // at once
  // Ends requests, and the waiting between attempts, when it says true; may be null. Asked from
  // several threads.
  std::function<bool()> interrupted;
  // Shared by all clients of one server; if null, a client makes its own.
  std::shared_ptr<Pacer> pacer;
};

// A pacer with the limits of these options.
std::shared_ptr<Pacer> make_pacer(const RemoteOptions& options);

struct RemoteAnswer {
  int status = 0;
  HeaderMap headers;
  std::string body;  // empty if a receiver took it
  // Only the closing of the connection ended the body, so it may have been cut.
  bool ends_by_close = false;
  bool redirected = false;  // to another origin

  const std::string* header(std::string_view name) const;
  // The value of a header; empty if it is absent.
  std::string text_of(std::string_view name) const;
  // The ETag if it is a strong one, else empty.
  std::string strong_etag() const;
};

struct RemoteRequest {
  std::string method = "GET";  // or HEAD or POST
  std::string target;          // path and query behind the origin, encoded
  HeaderMap headers;
  std::string_view body;        // of a POST; JSON unless `headers` has a Content-Type
  std::uint64_t max_bytes = 0;  // of the answer's body; a longer one is refused
  const std::atomic<bool>* cancelled = nullptr;  // ends the request when it becomes true
  bool is_secret = false;  // the target holds a signature, which a refusal may quote
  // For send(): an error means that a complete reply was cut or replaced on its way, and the
  // request is tried again. May be null.
  std::function<Result<void>(const RemoteAnswer&)> check;
  std::string_view if_denied;  // the remedy for a bucket's error code AccessDenied
};

// Why one attempt gave nothing, and whether another one may.
struct RemoteFailure {
  Error error;
  bool may_pass = false;  // a network error, 5xx, 429
  bool paced = false;     // the pacer holds back the next attempt
};

// Takes the body of an answer as it arrives, instead of RemoteAnswer::body.
struct BodyReceiver {
  // Called with status 200 or 206 and the headers. An error ends the answer and is final. send()
  // calls it again if it cannot resume a cut body; the body then starts over.
  std::function<Result<void>(const RemoteAnswer&)> begin;
  std::function<Result<void>(std::string_view piece)> take;
};

// Masks the keys and secret headers of `options` in a text from the server.
void redact_credentials(std::string& text, const RemoteOptions& options);

// The wait that Retry-After or RateLimit-Reset asks for.
std::optional<Pacer::Duration> asked_wait(const RemoteAnswer& answer);

// The failure that a reply with an error status stands for. Reports a rate limit to the pacer of
// `options`, if there is one.
RemoteFailure refusal_of(const RemoteAnswer& answer, const RemoteOptions& options);

// Thread-safe.
class HttpClient {
 public:
  // Errors: ErrorCode::unsupported if libcurl is not installed.
  static Result<std::unique_ptr<HttpClient>> create(const RemoteAddress& address,
                                                    RemoteOptions options);
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  const RemoteOptions& options() const;

  // Waits for the pacer, sends the request and follows redirects. A reply of any status is an
  // answer; of one that is not 200 or 206, only the start of the body is kept.
  std::expected<RemoteAnswer, RemoteFailure> exchange(const RemoteRequest& request,
                                                      const BodyReceiver* receiver = nullptr);
  // One attempt. Answers of status 200, 206 and 416 are answers, all others failures.
  std::expected<RemoteAnswer, RemoteFailure> attempt(const RemoteRequest& request,
                                                     const BodyReceiver* receiver = nullptr);
  // As many attempts as the options allow. A cut body with a strong ETag resumes at its last byte.
  Result<RemoteAnswer> send(const RemoteRequest& request, const BodyReceiver* receiver = nullptr);

 private:
  struct Impl;
  explicit HttpClient(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// The pauses between the attempts of one request.
class RetryPauses {
 public:
  explicit RetryPauses(const RemoteOptions& options, const std::atomic<bool>* cancelled = nullptr)
      : options_(options), cancelled_(cancelled) {}
  // Waits before the next attempt; false if there is none.
  bool wait_after(const RemoteFailure& failure);
  // Something was achieved: the attempts count anew.
  void begin_again() { made_ = 0; }

 private:
  const RemoteOptions& options_;
  const std::atomic<bool>* cancelled_;
  unsigned made_ = 0;
};

// Percent-encodes everything but letters, digits and "-._~".
std::string encode_in_query(std::string_view text);

// True if the text is printable ASCII without spaces, as a header value or a target can carry it.
bool is_visible_ascii(std::string_view text);

// The text without white space at its ends.
std::string_view without_blanks(std::string_view text);

// "bytes 0-99/1000"; nullopt for anything else, also for an unknown size.
struct ContentRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t size = 0;
};
std::optional<ContentRange> parse_content_range(std::string_view text);

}  // namespace varve::serve
