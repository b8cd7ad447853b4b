// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_http.hpp"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "remote/bucket_route.hpp"
#include "remote/remote_exchange.hpp"
#include "remote/remote_xml.hpp"

namespace varve::serve {

namespace {

constexpr std::chrono::milliseconds k_longest_nap{100};

// Collects one body over several attempts. After a cut it asks for the missing bytes of the same
// ETag; if the server does not send exactly those, the body starts over.
class Resumption {
 public:
  Resumption(const RemoteRequest& request, const BodyReceiver* receiver)
      : request_(request), receiver_(receiver) {}

  std::expected<RemoteAnswer, RemoteFailure> attempt(HttpClient& client) {
    const BodyReceiver own{[this](const RemoteAnswer& head) { return begin(head); },
                           [this](std::string_view piece) { return take(piece); }};
    auto reply = client.attempt(next_request(), &own);
    if (reply && reply->status == 416 && !resuming_) {
      return reply;
    }
    if (std::exchange(mismatch_, false) || (reply && reply->status == 416)) {
      received_ = 0;
      return again("the server did not resume the interrupted reply");
    }
    const bool complete = length_ && received_ >= *length_ && received_ != 0;
    if (!reply && !(complete && reply.error().may_pass)) {
      return reply;
    }
    if (length_ && received_ < *length_) {
      return again("the server's reply ended too early");
    }
    if (auto checked = request_.check ? request_.check(answer_) : Result<void>(); !checked) {
      received_ = 0;
      return std::unexpected(RemoteFailure{std::move(checked).error(), true});
    }
    return std::move(answer_);
  }

  // Whether the body has come further than ever before since the last call.
  bool advanced() { return std::exchange(best_, std::max(best_, received_)) < received_; }

 private:
  static std::unexpected<RemoteFailure> again(const char* message) {
    return std::unexpected(transport_failure(reasons::k_remote_answer, message, true));
  }

  RemoteRequest next_request() {
    RemoteRequest next = request_;
    resuming_ = received_ != 0 && resumable_;
    if (!resuming_) {
      received_ = 0;
      return next;
    }
    next.headers.erase("Range");
    next.headers.erase("If-Range");
    next.headers.emplace("Range",
                         base::format("bytes={}-{}", first_ + received_,
                                      length_ ? std::to_string(first_ + *length_ - 1) : ""));
    next.headers.emplace("If-Range", answer_.strong_etag());
    return next;
  }

  Result<void> begin(const RemoteAnswer& head) {
    const auto range = parse_content_range(head.text_of("Content-Range"));
    if (resuming_ && (head.status != 200 || answer_.status != 200)) {
      mismatch_ = head.status != 206 || head.strong_etag() != answer_.strong_etag() || !range ||
                  range->first != first_ + received_ ||
                  range->last + 1 != (length_ ? first_ + *length_ : range->size);
      if (mismatch_) {
        return fail(ErrorCode::io, reasons::k_remote_answer, "not the missing bytes");
      }
      length_ = range->last + 1 - first_;
      return {};
    }
    answer_ = head;
    received_ = 0;
    const std::string encoding = head.text_of("Content-Encoding");
    const bool encoded = !encoding.empty() && encoding != "identity";
    const bool partial = head.status == 206 && range;
    first_ = partial ? range->first : 0;
    length_.reset();
    if (partial) {
      length_ = range->last + 1 - first_;
    } else if (!encoded && request_.method != "HEAD" &&
               !head.headers.contains("Transfer-Encoding")) {
      length_ = base::whole_number<std::uint64_t>(head.text_of("Content-Length"));
    }
    resumable_ = request_.method == "GET" && !encoded && (partial || head.status == 200) &&
                 !head.strong_etag().empty();
    return receiver_ != nullptr ? receiver_->begin(head) : Result<void>();
  }

  Result<void> take(std::string_view piece) {
    received_ += piece.size();
    if (received_ > request_.max_bytes) {
      return fail(ErrorCode::io, reasons::k_remote_answer,
                  "the server's reply is longer than allowed");
    }
    if (receiver_ != nullptr) {
      return receiver_->take(piece);
    }
    answer_.body += piece;
    return {};
  }

  const RemoteRequest& request_;
  const BodyReceiver* receiver_;
  RemoteAnswer answer_;      // the reply that the body began with
  std::uint64_t first_ = 0;  // offset of the body in the resource
  std::optional<std::uint64_t> length_;
  std::uint64_t received_ = 0;
  std::uint64_t best_ = 0;
  bool resumable_ = false;
  bool resuming_ = false;
  bool mismatch_ = false;
};

// Follows the bucket to its region, at most once per request.
std::expected<RemoteAnswer, RemoteFailure> bucket_exchange(CurlHandle& curl,
                                                           const RemoteOptions& anonymous,
                                                           const RemoteRequest& request,
                                                           const BodyReceiver* receiver) {
  BucketRoute& route = *anonymous.bucket;
  for (bool followed = false;; followed = true) {
    RemoteOptions options = anonymous;
    if (auto ready = route.sign(options); !ready) {
      return std::unexpected(RemoteFailure{std::move(ready).error()});
    }
    const std::string origin = route.endpoint().origin;
    auto answer = run_exchange(curl, origin, options, request, receiver);
    if (!answer || answer->status < 300) {
      return answer;
    }
    if (!followed && route.follow_region(*answer)) {
      continue;
    }
    if ((answer->status == 400 || answer->status == 403) && options.signer &&
        route.may_be_anonymous()) {
      auto second = run_exchange(curl, origin, anonymous, request, receiver);
      if (!second || (second->status != 400 && second->status != 401 && second->status != 403)) {
        return second;
      }
    }
    redact_credentials(answer->body, options);
    return answer;
  }
}

}  // namespace

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > 0x20 && c < 0x7F; });
}

std::string_view without_blanks(std::string_view text) {
  const std::size_t first = std::min(text.find_first_not_of(" \t\r\n"), text.size());
  return text.substr(first, text.find_last_not_of(" \t\r\n") + 1 - first);
}

const std::string* RemoteAnswer::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? nullptr : &found->second;
}

std::string RemoteAnswer::text_of(std::string_view name) const {
  const std::string* const value = header(name);
  return value != nullptr ? *value : std::string();
}

std::string RemoteAnswer::strong_etag() const {
  const std::string etag = text_of("ETag");
  return etag.starts_with("W/") ? std::string() : etag;
}

std::shared_ptr<Pacer> make_pacer(const RemoteOptions& options) {
  return std::make_shared<Pacer>(
      Pacer::Limits{options.first_pause, options.longest_pause, options.max_wait});
}

struct HttpClient::Impl {
  // A handle for one request; waits while all are in use.
  Result<std::unique_ptr<CurlHandle>> take() {
    std::unique_lock lock(mutex);
    returned.wait(lock, [&] { return in_use < std::max(options.connections, 1U); });
    if (idle.empty()) {
      VARVE_ASSIGN(auto created, CurlHandle::create());
      idle.push_back(std::move(created));
    }
    auto handle = std::move(idle.back());
    idle.pop_back();
    ++in_use;
    return handle;
  }

  void give_back(std::unique_ptr<CurlHandle> handle) {
    {
      const std::lock_guard lock(mutex);
      --in_use;
      idle.push_back(std::move(handle));
    }
    returned.notify_one();
  }

  std::string origin;
  RemoteOptions options;
  std::mutex mutex;
  std::condition_variable returned;
  std::vector<std::unique_ptr<CurlHandle>> idle;
  unsigned in_use = 0;
};

HttpClient::HttpClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpClient::~HttpClient() = default;

Result<std::unique_ptr<HttpClient>> HttpClient::create(const RemoteAddress& address,
                                                       RemoteOptions options) {
  VARVE_TRY(curl_library());
  auto impl = std::make_unique<Impl>();
  impl->origin = address.origin;
  impl->options = std::move(options);
  if (impl->options.pacer == nullptr) {
    impl->options.pacer = make_pacer(impl->options);
  }
  return std::unique_ptr<HttpClient>(new HttpClient(std::move(impl)));
}

const RemoteOptions& HttpClient::options() const { return impl_->options; }

std::expected<RemoteAnswer, RemoteFailure> HttpClient::exchange(const RemoteRequest& request,
                                                                const BodyReceiver* receiver) {
  auto handle = impl_->take();
  if (!handle) {
    return std::unexpected(RemoteFailure{std::move(handle).error()});
  }
  std::optional<RemoteFailure> stopped;
  const auto stop = [&] {
    stopped = given_up(impl_->options, request.cancelled);
    return stopped.has_value();
  };
  if (!stop()) {
    impl_->options.pacer->wait(stop);
  }
  auto answer = stopped ? std::unexpected(*std::move(stopped))
                : impl_->options.bucket != nullptr
                    ? bucket_exchange(**handle, impl_->options, request, receiver)
                    : run_exchange(**handle, impl_->origin, impl_->options, request, receiver);
  impl_->give_back(*std::move(handle));
  return answer;
}

std::expected<RemoteAnswer, RemoteFailure> HttpClient::attempt(const RemoteRequest& request,
                                                               const BodyReceiver* receiver) {
  auto answer = exchange(request, receiver);
  if (!answer || answer->status == 200 || answer->status == 206 || answer->status == 416) {
    return answer;
  }
  if (request.is_secret && !answer->body.starts_with('<')) {
    answer->body.clear();
  }
  RemoteFailure failure = refusal_of(*answer, impl_->options);
  const auto& bucket = impl_->options.bucket;
  if (const std::string why = bucket != nullptr ? bucket->why_unsigned() : "";
      !why.empty() && failure.error.system_errno == EACCES) {
    failure.error.message += "; the request was unsigned, because " + why;
  } else if (!request.if_denied.empty() && xml_text(answer->body, "Code") == "AccessDenied") {
    failure.error.message.append("; ").append(request.if_denied);
  }
  return std::unexpected(std::move(failure));
}

Result<RemoteAnswer> HttpClient::send(const RemoteRequest& request, const BodyReceiver* receiver) {
  RetryPauses pauses(impl_->options, request.cancelled);
  Resumption body(request, receiver);
  for (;;) {
    auto answer = body.attempt(*this);
    if (answer) {
      return *std::move(answer);
    }
    if (body.advanced()) {
      pauses.begin_again();
    }
    if (!pauses.wait_after(answer.error())) {
      return std::unexpected(std::move(answer).error().error);
    }
  }
}

bool RetryPauses::wait_after(const RemoteFailure& failure) {
  if (failure.paced) {
    return true;
  }
  if (!failure.may_pass || ++made_ >= options_.attempts) {
    return false;
  }
  using Clock = std::chrono::steady_clock;
  const auto pause = options_.first_pause * (1 << std::min(made_ - 1, 10U));
  const auto until = Clock::now() + std::min(pause, options_.longest_pause);
  while (Clock::now() < until) {
    base::interruption_point();
    if (given_up(options_, cancelled_)) {
      return false;
    }
    std::this_thread::sleep_for(std::min<Clock::duration>(k_longest_nap, until - Clock::now()));
  }
  return true;
}

}  // namespace varve::serve
