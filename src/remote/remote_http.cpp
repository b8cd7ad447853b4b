// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_http.hpp"

#include <httplib.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <ctime>
#include <mutex>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "base/whole_number.hpp"
#include "remote/no_pipe_signal.hpp"
#include "remote/remote_connection.hpp"

namespace varve::serve {

namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// Of what a server says with a refusal.
constexpr std::size_t k_most_said_bytes = 2048;
// A body that comes slower than this on average, after the time that silence is allowed to take,
// is given up: a server that sends a byte now and then must not hold a reader for ever.
constexpr std::uint64_t k_least_bytes_per_second = 1024;
constexpr milliseconds k_longest_nap{100};
// Some servers give the seconds to wait in RateLimit-Reset, others the time; no wait is this long.
constexpr std::int64_t k_first_unix_time = 1'000'000'000;

std::optional<std::int64_t> number_in(const RemoteAnswer& answer, std::string_view name) {
  const std::string* text = answer.header(name);
  return text != nullptr ? base::whole_number<std::int64_t>(*text) : std::nullopt;
}

// How long the server asks to wait.
std::optional<milliseconds> asked_wait(const RemoteAnswer& answer) {
  std::optional<std::int64_t> seconds = number_in(answer, "Retry-After");
  if (!seconds) {
    seconds = number_in(answer, "RateLimit-Reset");
    if (seconds && *seconds >= k_first_unix_time) {
      *seconds -= std::time(nullptr);
    }
  }
  if (!seconds) {
    return std::nullopt;
  }
  return milliseconds(std::clamp<std::int64_t>(*seconds, 0, 3600) * 1000);
}

RemoteFailure final_failure(Error error) { return {std::move(error), false, {}}; }

Error io_error(std::string reason, std::string message) {
  Error error;
  error.code = ErrorCode::io;
  error.reason = std::move(reason);
  error.message = std::move(message);
  return error;
}

// What a refusal by the server is to the user.
RemoteFailure refusal(const RemoteAnswer& answer) {
  RemoteFailure out;
  std::string said = answer.body.substr(0, answer.body.find('\n'));
  std::ranges::replace_if(
      said, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }, ' ');
  out.error = io_error("http-" + std::to_string(answer.status),
                       "the server answered " + std::to_string(answer.status) +
                           (said.empty() ? std::string() : ": " + said.substr(0, 300)));
  out.may_pass = answer.status >= 500 || answer.status == 429;
  if (answer.status == 501) {
    out.may_pass = false;
  } else if (answer.status == 429 || answer.status == 503) {
    out.error.code = ErrorCode::locked;
    out.wait = asked_wait(answer);
  } else if (answer.status == 401 || answer.status == 403) {
    out.error.system_errno = EACCES;
  } else if (answer.status == 404) {
    out.error.system_errno = ENOENT;
  }
  return out;
}

// An attempt that ended before its answer did.
RemoteFailure broken_off(bool begun, httplib::Error error, const std::string& ca_file) {
  if (error == httplib::Error::SSLServerVerification) {
    return final_failure(
        io_error("certificate",
                 "the server's certificate is not for this host, out of date, or signed by "
                 "nobody whom " +
                     (ca_file.empty() ? std::string("this system") : ca_file) + " names"));
  }
  if (error == httplib::Error::SSLLoadingCerts) {
    return final_failure(io_error(
        "certificate", "no certificates to check the server's by in " +
                           (ca_file.empty() ? std::string("this system's store") : ca_file)));
  }
  return {io_error("network", begun ? "the server's answer broke off"
                                    : "no answer: " + httplib::to_string(error)),
          true,
          {}};
}

// The receiving end of one attempt.
class Exchange {
 public:
  Exchange(const RemoteRequest& request, const BodyReceiver* receiver, milliseconds patience,
           RemoteConnection& connection)
      : request_(request), receiver_(receiver), patience_(patience), connection_(connection) {}

  bool begin(const httplib::Response& response) {
    const Pause at_work(*this);
    begun_ = true;
    answer.status = response.status;
    for (const auto& [name, value] : response.headers) {
      answer.headers.emplace(name, value);
    }
    if (!wanted()) {
      return true;
    }
    if (receiver_ != nullptr) {
      if (auto taken = receiver_->begin(answer); !taken) {
        failure = std::move(taken).error();
        return false;
      }
    }
    const auto length = number_in(answer, "Content-Length");
    if (length && (*length < 0 || static_cast<std::uint64_t>(*length) > request_.max_bytes)) {
      failure = io_error("remote-answer", "the server's answer is longer than it may be");
      return false;
    }
    return true;
  }

  bool take(std::string_view piece) {
    const Pause at_work(*this);
    connection_.arrived(piece.size());
    if (!wanted()) {
      answer.body += piece.substr(0, k_most_said_bytes - answer.body.size());
      return answer.body.size() < k_most_said_bytes;
    }
    received_ += piece.size();
    if (received_ > request_.max_bytes) {
      failure = io_error("remote-answer", "the server's answer is longer than it may be");
      return false;
    }
    if (too_slow()) {
      return false;
    }
    if (receiver_ == nullptr) {
      answer.body += piece;
      return true;
    }
    if (auto taken = receiver_->take(piece); !taken) {
      failure = std::move(taken).error();
      return false;
    }
    return true;
  }

  bool begun() const { return begun_; }
  bool wanted() const { return answer.status == 200 || answer.status == 206; }

  RemoteAnswer answer;
  std::optional<Error> failure;  // what the receiving end objected to

 private:
  // While the receiving end is at work the server is not waited for.
  struct Pause {
    explicit Pause(const Exchange& of) : exchange(of) {
      exchange.connection_.wait_until(Clock::time_point::max());
    }
    Pause(const Pause&) = delete;
    Pause& operator=(const Pause&) = delete;
    ~Pause() { exchange.connection_.wait_until(Clock::now() + exchange.patience_); }
    const Exchange& exchange;
  };

  bool too_slow() const {
    const auto elapsed = Clock::now() - start_;
    const auto allowed = patience_ + milliseconds(received_ * 1000 / k_least_bytes_per_second);
    return elapsed > allowed;
  }

  const RemoteRequest& request_;
  const BodyReceiver* receiver_;
  milliseconds patience_;
  RemoteConnection& connection_;
  Clock::time_point start_ = Clock::now();
  std::uint64_t received_ = 0;
  bool begun_ = false;
};

httplib::Request raw_request(const RemoteRequest& request, const std::string& host,
                             Exchange& exchange) {
  httplib::Request raw;
  raw.method = request.method;
  raw.path = request.target;
  raw.body = request.body;
  for (const auto& [name, value] : request.headers) {
    raw.headers.emplace(name, value);
  }
  raw.headers.emplace("Host", host);
  if (request.method == "POST") {
    raw.headers.emplace("Content-Type", "application/json");
  }
  // Compression would make lengths and ranges mean something else, and bodies unbounded.
  raw.headers.emplace("Accept-Encoding", "identity");
  raw.content_receiver = [&exchange](const char* data, std::size_t size, std::uint64_t,
                                     std::uint64_t) { return exchange.take({data, size}); };
  raw.response_handler = [&exchange](const httplib::Response& response) {
    return exchange.begin(response);
  };
  return raw;
}

}  // namespace

const std::string* RemoteAnswer::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? nullptr : &found->second;
}

struct HttpClient::Impl {
  Impl(RemoteAddress address_, RemoteOptions options_)
      : address(std::move(address_)),
        options(std::move(options_)),
        watch([this](const std::stop_token& stop) { look_after_requests(stop); }) {}

  bool interrupted() const { return options.interrupted && options.interrupted(); }

  // A connection for one request; waits while all are in use.
  std::unique_ptr<RemoteConnection> take() {
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return under_way.size() < std::max(options.connections, 1U); });
    std::unique_ptr<RemoteConnection> connection;
    if (idle.empty()) {
      connection = std::make_unique<RemoteConnection>(address, options);
    } else {
      connection = std::move(idle.back());
      idle.pop_back();
    }
    connection->begin(Clock::now() + options.connect_timeout + options.read_timeout);
    under_way.insert(connection.get());
    begun.notify_one();
    return connection;
  }

  void give_back(std::unique_ptr<RemoteConnection> connection, bool in_order) {
    connection->end(in_order);
    {
      const std::lock_guard lock(mutex);
      under_way.erase(connection.get());
      idle.push_back(std::move(connection));
    }
    changed.notify_one();
  }

  void look_after_requests(const std::stop_token& stop) {
    std::unique_lock lock(mutex);
    while (!stop.stop_requested()) {
      if (under_way.empty()) {
        begun.wait(lock, stop, [this] { return !under_way.empty(); });
        continue;
      }
      const bool cut = interrupted();
      for (RemoteConnection* const connection : under_way) {
        connection->look(cut);
      }
      begun.wait_for(lock, stop, k_longest_nap, [] { return false; });
    }
  }

  RemoteAddress address;
  RemoteOptions options;
  std::mutex mutex;
  std::condition_variable changed;
  std::condition_variable_any begun;
  std::vector<std::unique_ptr<RemoteConnection>> idle;
  std::set<RemoteConnection*> under_way;
  std::jthread watch;  // last: stopped first
};

HttpClient::HttpClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpClient::~HttpClient() {
  const NoPipeSignal closing;  // a TLS connection says goodbye
  impl_.reset();
}

Result<std::unique_ptr<HttpClient>> HttpClient::create(const RemoteAddress& address,
                                                       RemoteOptions options) {
  auto impl = std::make_unique<Impl>(address, std::move(options));
  auto first = std::make_unique<RemoteConnection>(impl->address, impl->options);
  if (!first->http().is_valid()) {
    return fail(ErrorCode::invalid_argument, "usage", "this is no address that can be connected to",
                address.origin);
  }
  impl->idle.push_back(std::move(first));
  return std::unique_ptr<HttpClient>(new HttpClient(std::move(impl)));
}

const RemoteOptions& HttpClient::options() const { return impl_->options; }

std::expected<RemoteAnswer, RemoteFailure> HttpClient::attempt(const RemoteRequest& request,
                                                               const BodyReceiver* receiver) {
  const NoPipeSignal talking;
  Impl& impl = *impl_;
  if (impl.interrupted()) {
    return std::unexpected(final_failure(io_error("interrupted", "interrupted")));
  }
  auto connection = impl.take();
  Exchange exchange(request, receiver, impl.options.read_timeout, *connection);
  httplib::Request raw = raw_request(request, impl.address.authority(), exchange);
  httplib::Response response;
  httplib::Error error = httplib::Error::Success;
  const bool done = connection->http().send(raw, response, error);
  impl.give_back(std::move(connection), done);

  if (exchange.failure) {
    return std::unexpected(final_failure(*std::move(exchange.failure)));
  }
  if (exchange.begun() && !exchange.wanted() && exchange.answer.status != 416) {
    return std::unexpected(refusal(exchange.answer));
  }
  if (!done && !(exchange.begun() && exchange.answer.status == 416)) {
    return std::unexpected(broken_off(exchange.begun(), error, impl.options.ca_file));
  }
  return std::move(exchange.answer);
}

Result<RemoteAnswer> HttpClient::send(const RemoteRequest& request) {
  RetryPauses pauses(impl_->options);
  for (;;) {
    auto answer = attempt(request);
    if (answer) {
      return *std::move(answer);
    }
    if (!pauses.wait_after(answer.error())) {
      return std::unexpected(std::move(answer).error().error);
    }
  }
}

bool RetryPauses::wait_after(const RemoteFailure& failure) {
  if (!failure.may_pass || ++made_ >= options_.attempts) {
    return false;
  }
  milliseconds pause = options_.first_pause * (1 << std::min(made_ - 1, 10U));
  if (failure.wait) {
    pause = *failure.wait;
  }
  const auto until = Clock::now() + std::min(pause, options_.longest_pause);
  while (Clock::now() < until) {
    if (options_.interrupted && options_.interrupted()) {
      return false;
    }
    std::this_thread::sleep_for(std::min<Clock::duration>(k_longest_nap, until - Clock::now()));
  }
  return true;
}

}  // namespace varve::serve
