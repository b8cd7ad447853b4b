// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_exchange.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <new>
#include <utility>

#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "remote/address_rule.hpp"
#include "remote/aws_signature.hpp"
#include "remote/socket_guard.hpp"

namespace varve::serve {

namespace {

constexpr unsigned k_max_redirects = 5;
// Of all heads and trailers of one reply.
constexpr std::size_t k_max_head_bytes = std::size_t{1} << 20;
// Of the body of a redirect or a refusal.
constexpr std::size_t k_max_refusal_bytes = std::size_t{64} << 10;
// A body that arrives slower than this on average, after the read timeout, is abandoned: a server
// that sends a byte now and then must not hold a reader forever.
constexpr std::uint64_t k_min_bytes_per_second = 1024;

// Whether a Content-Encoding compresses. Others only label the plain bytes: some S3 servers repeat
// the "aws-chunked" of an upload.
bool is_compression(std::string encoding) {
  std::ranges::transform(encoding, encoding.begin(), ascii_lower);
  return std::ranges::any_of(std::array{"gzip", "deflate", "br", "zstd", "compress"},
                             [&](const char* name) { return encoding.contains(name); });
}

// Scheme and authority in lower case.
std::string origin_of(const std::string& url) {
  std::string origin = url.substr(0, url.find_first_of("/?#", url.find("://") + 3));
  std::ranges::transform(origin, origin.begin(), ascii_lower);
  return origin;
}

// The receiving end of one transfer.
class Reception {
 public:
  Reception(const RemoteOptions& options, const RemoteRequest& request,
            const BodyReceiver* receiver, bool decodes)
      : options_(options), request_(request), receiver_(receiver), decodes_(decodes) {}

  // After run(): the transfer was ended before its body, which needs the opposite of `decodes`.
  bool decodes_wrongly() const { return decodes_wrongly_; }

  std::expected<RemoteAnswer, RemoteFailure> run(CurlHandle& curl) {
    curl.set(CURLOPT_HTTP_CONTENT_DECODING, decodes_ ? 1L : 0L);
    curl.set(CURLOPT_HEADERFUNCTION, &callback<&Reception::take_line>);
    curl.set(CURLOPT_HEADERDATA, this);
    curl.set(CURLOPT_WRITEFUNCTION, &callback<&Reception::take>);
    curl.set(CURLOPT_WRITEDATA, this);
    const CURLcode code = curl.run([&] { return must_stop(curl); });
    curl.finish();
    if (failure_) {
      return std::unexpected(*std::move(failure_));
    }
    // The status of a refusal counts even if its body was cut or too long.
    if (code != CURLE_OK && (!begun_ || wanted())) {
      return std::unexpected(curl.failure(code));
    }
    return std::move(answer_);
  }

 private:
  using Clock = std::chrono::steady_clock;

  template <bool (Reception::*method)(std::string_view)>
  static std::size_t callback(char* data, std::size_t size, std::size_t count, void* self) {
    try {
      return (static_cast<Reception*>(self)->*method)({data, size * count}) ? size * count : 0;
    } catch (const std::bad_alloc&) {
      return 0;  // an exception must not pass through libcurl
    }
  }

  bool wanted() const { return answer_.status == 200 || answer_.status == 206; }

  bool refuse(const char* message, bool may_pass) {
    failure_ = transport_failure(may_pass ? "network" : "remote-answer", message, may_pass);
    return false;
  }

  bool accept(Result<void> taken) {
    if (!taken) {
      failure_ = RemoteFailure{std::move(taken).error()};
    }
    return !failure_;
  }

  bool must_stop(const CurlHandle& curl) {
    const auto sent = curl.get<curl_off_t>(CURLINFO_SIZE_UPLOAD_T);
    if (std::exchange(sent_, sent) != sent) {
      deadline_ = Clock::now() + options_.read_timeout;
    }
    failure_ = given_up(options_, request_.cancelled);
    if (!failure_ && Clock::now() > deadline_) {
      refuse("the server stopped responding", true);
    }
    return failure_.has_value();
  }

  bool take_line(std::string_view line) {
    head_bytes_ += line.size();
    if (head_bytes_ > k_max_head_bytes) {
      return refuse("the headers of the server's reply are too long", false);
    }
    if (begun_) {
      return true;  // a trailer
    }
    const std::string_view text = without_blanks(line);
    if (line.starts_with("HTTP/")) {
      answer_ = {};
      last_value_ = nullptr;
      answer_.status = base::whole_number<int>(text.substr(text.find(' ') + 1, 3)).value_or(0);
    } else if (text.empty()) {
      return answer_.status < 200 || begin();
    } else if (line.front() == ' ' || line.front() == '\t') {
      if (last_value_ != nullptr) {  // a folded line
        last_value_->append(last_value_->empty() ? "" : " ").append(text);
      }
    } else if (const std::size_t colon = text.find(':'); colon != text.npos) {
      last_value_ =
          &answer_.headers.emplace(text.substr(0, colon), without_blanks(text.substr(colon + 1)))
               ->second;
    }
    return true;
  }

  bool begin() {
    begun_ = true;
    if (const std::string encoding = answer_.text_of("Content-Encoding");
        wanted() && !encoding.empty() && encoding != "identity") {
      decodes_wrongly_ = decodes_ != is_compression(encoding);
      if (decodes_wrongly_) {
        return refuse("the server changes the encoding of its replies", true);
      }
      if (!decodes_) {
        answer_.headers.erase("Content-Encoding");
      }
    }
    // Some S3 servers, rclone 1.73 among them, send a range with status 200. Taken for the entire
    // file, it would look truncated.
    if (answer_.status == 200 && request_.headers.contains("Range") &&
        parse_content_range(answer_.text_of("Content-Range"))) {
      answer_.status = 206;
    }
    const bool chunked = answer_.header("Transfer-Encoding") != nullptr;
    const auto length = base::whole_number<std::uint64_t>(answer_.text_of("Content-Length"));
    answer_.ends_by_close = !chunked && !length;
    if (wanted()) {
      options_.pacer->progressed();
      if (receiver_ != nullptr && !accept(receiver_->begin(answer_))) {
        return false;
      }
      if (!chunked && length && *length > request_.max_bytes && request_.method != "HEAD") {
        return refuse("the server's reply is longer than allowed", false);
      }
    }
    body_start_ = Clock::now();
    deadline_ = body_start_ + options_.read_timeout;
    return true;
  }

  bool take(std::string_view piece) {
    if (!wanted()) {
      answer_.body += piece.substr(0, k_max_refusal_bytes - answer_.body.size());
      return answer_.body.size() < k_max_refusal_bytes;
    }
    received_ += piece.size();
    if (received_ > request_.max_bytes) {
      return refuse("the server's reply is longer than allowed", false);
    }
    options_.pacer->progressed();
    if (receiver_ == nullptr) {
      answer_.body += piece;
    } else if (!accept(receiver_->take(piece))) {
      return false;
    }
    const std::chrono::milliseconds earned(received_ * 1000 / k_min_bytes_per_second);
    deadline_ = std::min(Clock::now(), body_start_ + earned) + options_.read_timeout;
    return true;
  }

  const RemoteOptions& options_;
  const RemoteRequest& request_;
  const BodyReceiver* receiver_;
  bool decodes_;
  bool decodes_wrongly_ = false;
  RemoteAnswer answer_;
  std::optional<RemoteFailure> failure_;  // of this end
  std::string* last_value_ = nullptr;
  Clock::time_point body_start_ = Clock::now();
  Clock::time_point deadline_ = body_start_ + options_.read_timeout;
  curl_off_t sent_ = 0;
  std::size_t head_bytes_ = 0;
  std::uint64_t received_ = 0;
  bool begun_ = false;
};

void set_request(CurlHandle& curl, const RemoteRequest& request) {
  curl.set(CURLOPT_USERAGENT, "varve");
  // Asks for no compression, which would change what ranges mean, but decodes it if it comes.
  curl.set(CURLOPT_ACCEPT_ENCODING, "identity");
  for (const auto& [name, value] : request.headers) {
    curl.add_header(name, value);
  }
  if (request.method == "HEAD") {
    curl.set(CURLOPT_NOBODY, 1L);
  } else if (request.method == "POST") {
    curl.set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl.set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
    curl.add_header("Expect", "");  // an empty value removes the header
    if (!request.headers.contains("Content-Type")) {
      curl.add_header("Content-Type", "application/json");
    }
  }
}

void set_credentials(CurlHandle& curl, const RemoteOptions& options, const std::string& method,
                     const std::string& url) {
  if (!options.api_key.empty()) {
    curl.add_header("Authorization", "Bearer " + options.api_key);
  }
  const HeaderMap headers = options.signer
                                ? sign_s3_request(*options.signer, method, url,
                                                  options.secret_headers, std::time(nullptr))
                                : options.secret_headers;
  for (const auto& [name, value] : headers) {
    curl.add_header(name, value);
  }
}

// libcurl fails on an encoding that it does not know, and must be told before the transfer whether
// to decode. A bucket is expected to send labels, and any other server compressions.
std::expected<RemoteAnswer, RemoteFailure> transfer(CurlHandle& curl, const std::string& url,
                                                    bool with_credentials,
                                                    const RemoteOptions& options,
                                                    const RemoteRequest& request,
                                                    const BodyReceiver* receiver) {
  const bool usual = options.bucket == nullptr;
  for (bool decodes = usual;; decodes = !decodes) {
    curl.prepare(url, options);
    curl.set(CURLOPT_TIMEOUT_MS, static_cast<long>(options.total_timeout.count()));
    SocketGuard guard;
    if (options.address_rule != nullptr) {
      if (auto allowed = guard.apply(curl, *options.address_rule, origin_of(url)); !allowed) {
        return std::unexpected(RemoteFailure{std::move(allowed).error()});
      }
    }
    set_request(curl, request);
    if (with_credentials) {
      set_credentials(curl, options, request.method, url);
    }
    Reception reception(options, request, receiver, decodes);
    auto answer = reception.run(curl);
    if (guard.has_refused_all()) {
      return std::unexpected(RemoteFailure{private_address_error(origin_of(url))});
    }
    if (!reception.decodes_wrongly() || decodes != usual || request.method == "POST") {
      return answer;
    }
  }
}

// A POST stays a POST with its body; turned into a GET, an insert would seem to succeed.
bool is_followed(int status, const RemoteRequest& request) {
  return status == 301 || status == 302 || status == 307 || status == 308 ||
         (status == 303 && request.method != "POST");
}

}  // namespace

std::optional<RemoteFailure> given_up(const RemoteOptions& options,
                                      const std::atomic<bool>* cancelled) {
  if (cancelled != nullptr && *cancelled) {
    return transport_failure("cancelled", "the request was cancelled", false);
  }
  if (options.interrupted && options.interrupted()) {
    return transport_failure(reasons::k_interrupted, "interrupted", false);
  }
  return std::nullopt;
}

std::expected<RemoteAnswer, RemoteFailure> run_exchange(CurlHandle& curl, const std::string& origin,
                                                        const RemoteOptions& options,
                                                        const RemoteRequest& request,
                                                        const BodyReceiver* receiver) {
  std::string url = origin + request.target;
  bool elsewhere = false;
  for (unsigned redirects = 0; redirects <= k_max_redirects; ++redirects) {
    auto answer = transfer(curl, url, !elsewhere, options, request, receiver);
    if (!answer) {
      return answer;
    }
    const char* const location = curl.get<char*>(CURLINFO_REDIRECT_URL);
    if (location == nullptr || !is_followed(answer->status, request)) {
      answer->redirected = elsewhere;
      return answer;
    }
    const std::string next = origin_of(location);
    const bool secure = origin_of(url).starts_with("https://");
    if (!next.starts_with("https://") && (secure || !next.starts_with("http://"))) {
      return std::unexpected(transport_failure(
          reasons::k_remote_answer,
          secure ? "the server redirects from https to an insecure address"
                 : "the server redirects to an address that is neither http nor https",
          false));
    }
    elsewhere = elsewhere || next != origin_of(origin);
    url = location;
  }
  return std::unexpected(transport_failure(reasons::k_remote_answer,
                                           "the server redirects more than five times", false));
}

}  // namespace varve::serve
