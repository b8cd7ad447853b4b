// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/host_queue.hpp"

#include <algorithm>
#include <cerrno>
#include <new>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "record/stream/subscriber.hpp"

namespace varve::serve {

namespace {

// A host has one request at a time until it has answered, so a dead one holds a single thread.
// A service is not probed, because a stranger's name can make it hang on that one request.
constexpr unsigned k_requests_per_host = 3;
constexpr unsigned k_requests_per_service = 12;  // nearly every account needs the directory
// A connection takes three descriptors, and a process often has only 1,024.
constexpr std::size_t k_max_open_requests = 128;
constexpr std::ptrdiff_t k_max_slow_requests = k_max_open_requests / 2;
constexpr int k_overdue_share = 15;  // of the read timeout, so usually two seconds
// Twice what the largest listing takes at the rate limit of Bluesky's PDS.
constexpr std::chrono::hours k_max_inquiry_time{6};
constexpr std::size_t k_max_connected_hosts = 64;
constexpr std::int64_t k_host_idle_us = 5'000'000;

constexpr unsigned k_attempts_per_question = 3;
constexpr unsigned k_max_host_silences = 3;
// A minute, even if each asks for only a second.
constexpr unsigned k_max_bounded_refusals = 60;
constexpr unsigned k_max_limit_doublings = 6;
constexpr std::chrono::milliseconds k_max_host_pause = std::chrono::hours(24);
// After decompression.
constexpr std::uint64_t k_max_stranger_answer_bytes = std::uint64_t{8} << 20;
constexpr int k_silences_per_answer = 4;  // its whole time

std::string host_key(const Inquiry::Question& question) {
  return base::format("{} {} {}{}", question.server.secure() ? "https" : "http",
                      canonical_host(question.server.host), question.server.port,
                      question.is_service ? " own" : "");
}

bool is_rate_limit(const RemoteAnswer& answer) {
  return answer.status == 429 || (answer.status == 503 && answer.header("Retry-After") != nullptr);
}

}  // namespace

struct HostQueue::Reply {
  std::optional<RemoteAnswer> answer;
  bool was_taken = false;
  Result<bool> has_more = false;
};

HostQueue::Reply HostQueue::put_question(const HttpCall& call, const Inquiry::Question& question,
                                         Inquiry& inquiry, const std::atomic<bool>& is_withdrawn) {
  Reply outcome;
  const auto ask = [&]() -> Result<bool> {
    RemoteRequest request = HostAccess::request_for(question);
    request.cancelled = &is_withdrawn;
    VARVE_ASSIGN(outcome.answer, call(request));
    if (const auto status = check_status(*outcome.answer);
        !status && is_transient(status.error())) {
      return std::unexpected(status.error());
    }
    outcome.was_taken = true;
    return inquiry.take(*outcome.answer);
  };
  try {
    outcome.has_more = ask();
  } catch (const std::bad_alloc&) {
    outcome.has_more = fail_errno(ENOMEM, "record", "");
  }
  if (!outcome.has_more && outcome.has_more.error().path.empty()) {
    outcome.has_more.error().path = question.server.origin;
  }
  return outcome;
}

Result<void> check_status(const RemoteAnswer& answer) {
  if (answer.status == 200) {
    return {};
  }
  Error error = refusal_of(answer, {}).error;
  error.system_errno = 0;  // no key would help
  return std::unexpected(std::move(error));
}

HostAccess::HostAccess(const AccountOptions& options, const RemoteOptions& remote,
                       std::function<bool()> interrupted)
    : rule_{options.trusted_hosts, options.only_trusted, https_proxy()} {
  remote_.ca_file = remote.ca_file;
  remote_.first_pause = remote.first_pause;
  remote_.connect_timeout = remote.connect_timeout;
  remote_.read_timeout = remote.read_timeout;
  remote_.total_timeout = k_silences_per_answer * remote.read_timeout;
  remote_.interrupted = std::move(interrupted);
}

Result<RemoteOptions> HostAccess::options_for(const Inquiry::Question& question) const {
  RemoteOptions options = remote_;
  if (!rule_.trusts(question.server)) {
    options.ca_file.clear();  // it would replace the authorities that strangers use
  }
  auto rule = std::make_shared<AddressRule>(rule_);
  if (question.is_service) {
    rule->trusted.push_back(question.server.authority());
  }
  VARVE_TRY(rule->judge(question.server.origin));
  options.address_rule = std::move(rule);
  return options;
}

RemoteRequest HostAccess::request_for(const Inquiry::Question& question) {
  RemoteRequest request;
  request.target = question.server.base_path + question.target;
  request.headers.emplace("Accept-Encoding", "gzip");
  request.max_bytes = k_max_stranger_answer_bytes;
  return request;
}

HostQueue::HostQueue(RecordWorld& world, const AccountOptions& options, const RemoteOptions& remote,
                     Patience patience)
    : world_(world),
      patience_(patience),
      access_(options, remote, [this] { return is_closing_.load(); }),
      share_(options.share ? options.share : std::make_shared<HostShare>()) {}

HostQueue::~HostQueue() { is_closing_ = true; }

void HostQueue::add(std::shared_ptr<Inquiry> inquiry) {
  ++unfinished_;
  const base::MutexLock lock(mutex_);
  enqueue({std::move(inquiry)}, Place::last);
}

Result<std::vector<std::shared_ptr<Inquiry>>> HostQueue::poll() {
  base::MutexLock lock(mutex_);
  withdraw_requests();
  const std::size_t usable = std::min(review_hosts(), k_max_open_requests);
  lock.unlock();
  while (tasks_.size() < usable) {
    auto task = world_.repeat([this] {
      const base::Interruptible never(false);  // every request polls `is_closing_`
      while (!is_closing_ && send_next()) {
      }
    });
    if (!task && tasks_.empty()) {
      return std::unexpected(std::move(task).error());
    }
    if (!task) {
      break;  // fewer threads only take longer
    }
    tasks_.push_back(*std::move(task));
  }
  lock.lock();
  auto ended = std::exchange(ended_, {});
  lock.unlock();
  unfinished_ -= ended.size();
  if (is_idle()) {
    tasks_.clear();
  }
  return ended;
}

void HostQueue::withdraw_requests() {
  const auto is_overdue = [now_us = world_.steady_us()](const OpenRequest& request) {
    return now_us >= request.overdue_us;
  };
  const bool is_crowded = std::ranges::count_if(open_, is_overdue) > k_max_slow_requests;
  for (OpenRequest& request : open_) {
    if (request.inquiry->is_dropped || (is_crowded && !request.is_slow && is_overdue(request))) {
      request.is_withdrawn = true;
    }
  }
}

// Closes the connections of resting hosts, and returns how many requests the others can take.
std::size_t HostQueue::review_hosts() {
  const std::int64_t now_us = world_.steady_us();
  std::size_t usable = 0;
  for (auto at = hosts_.begin(); at != hosts_.end();) {
    Host& host = at->second;
    const bool rests = host.active == 0 && now_us - host.used_us > k_host_idle_us;
    if (rests) {
      host.call = nullptr;
    }
    usable += std::min<std::size_t>(host.slots, host.active + host.waiting.size());
    const bool is_forgotten = rests && host.waiting.empty() && now_us >= host.not_before_us;
    at = is_forgotten ? hosts_.erase(at) : std::next(at);
  }
  return usable + (resting_.empty() ? 0 : 1);
}

void HostQueue::enqueue(Entry entry, Place place) {
  const auto question = entry.inquiry->question();
  if (!question) {
    end(std::move(entry), std::unexpected(question.error()));
    return;
  }
  // The limits of size would let a slow and endless server keep a gap's repair waiting for years.
  if (entry.spent_us > in_us(k_max_inquiry_time)) {
    end(std::move(entry),
        fail(ErrorCode::unsupported, k_listing_time_reason,
             base::format("the listing takes more than {} hours", k_max_inquiry_time.count()),
             question->server.origin));
    return;
  }
  Host& host = hosts_[host_key(*question)];
  if (host.long_limit && world_.steady_us() < host.not_before_us) {
    end(std::move(entry), std::unexpected(*host.long_limit));
    return;
  }
  host.long_limit.reset();
  if (question->is_service && !std::exchange(host.is_service, true)) {
    host.slots = k_requests_per_service;
  }
  std::deque<Entry>& waiting = host.waiting;
  waiting.insert(place == Place::first ? waiting.begin() : waiting.end(), std::move(entry));
}

void HostQueue::end(Entry entry, Result<void> outcome) {
  entry.inquiry->outcome = std::move(outcome);
  ended_.push_back(std::move(entry.inquiry));
}

void HostQueue::give_up(Host& host, const Error& error) {
  for (Entry& entry : std::exchange(host.waiting, {})) {
    end(std::move(entry), std::unexpected(error));
  }
}

HostQueue::Host* HostQueue::next_host() {
  const std::int64_t now_us = world_.steady_us();
  while (!resting_.empty() && resting_.begin()->first <= now_us) {
    Entry entry = std::move(resting_.extract(resting_.begin()).mapped());
    const Place place = entry.retry_place;
    enqueue(std::move(entry), place);
  }
  const bool admits_slow =
      std::ranges::count_if(open_, &OpenRequest::is_slow) < k_max_slow_requests;
  auto at = hosts_.upper_bound(last_host_);
  for (std::size_t left = hosts_.size(); left != 0; --left, ++at) {
    at = at == hosts_.end() ? hosts_.begin() : at;
    Host& host = at->second;
    const unsigned shared_slots = host.is_service ? k_requests_per_service : k_requests_per_host;
    if (!host.waiting.empty() && host.active < host.slots && now_us >= host.not_before_us &&
        (admits_slow || !host.is_slow) &&
        share_->try_begin(at->first, this, shared_slots, now_us)) {
      last_host_ = at->first;
      return &host;
    }
  }
  return nullptr;
}

Result<HttpCall> HostQueue::connect(const Inquiry::Question& question) const {
  VARVE_ASSIGN(const RemoteOptions options, access_.options_for(question));
  return world_.http_client(question.server, options);
}

// Returns false if no host can take a request now.
bool HostQueue::send_next() {
  base::MutexLock lock(mutex_);
  Host* const host = next_host();
  if (host == nullptr) {
    return false;
  }
  Entry entry = std::move(host->waiting.front());
  host->waiting.pop_front();
  const Inquiry::Question question = entry.inquiry->question().value();  // as in enqueue()
  const Result<HttpCall> call = host->call ? host->call : connect(question);
  if (!call) {
    share_->end(host_key(question), this, world_.steady_us(), {});
    end(std::move(entry), std::unexpected(call.error()));
    return true;
  }
  host->call = *call;
  const std::int64_t sent_us = world_.steady_us();
  const auto request = open_.emplace(open_.end());
  request->inquiry = entry.inquiry.get();
  // Every account needs the directory, so it never waits among the slow hosts.
  request->overdue_us =
      question.is_service ? INT64_MAX : sent_us + in_us(remote_.read_timeout) / k_overdue_share;
  request->is_slow = host->is_slow;
  request->is_withdrawn = entry.inquiry->is_dropped.load();
  entry.round = host->round;
  ++host->active;
  lock.unlock();
  Reply reply = put_question(*call, question, *entry.inquiry, request->is_withdrawn);
  lock.lock();
  --host->active;
  host->used_us = world_.steady_us();
  host->is_slow = host->used_us >= request->overdue_us;
  entry.spent_us += host->used_us - sent_us;
  const bool has_yielded = request->is_withdrawn && !reply.answer && !entry.inquiry->is_dropped;
  open_.erase(request);

  if (has_yielded) {
    host->slots = 1;
    enqueue(std::move(entry), Place::first);
  } else {
    take_reply(*host, std::move(entry), std::move(reply), question.is_service);
  }
  // Each queue must learn of a pause that is too long from the host itself, and then gives up.
  share_->end(host_key(question), this, host->used_us,
              {host->long_limit ? 0 : host->not_before_us, host->refusals != 0});
  if (host->active == 0 && hosts_.size() > k_max_connected_hosts &&
      (host->waiting.empty() || hosts_.size() > 2 * k_max_open_requests)) {
    host->call = nullptr;
  }
  return true;
}

void HostQueue::take_reply(Host& host, Entry entry, Reply reply, bool is_service) {
  if (!reply.answer) {
    take_silence(host, std::move(entry), std::move(reply.has_more).error());
    return;
  }
  if (is_rate_limit(*reply.answer)) {
    take_rate_limit(host, std::move(entry), *reply.answer, reply.has_more.error());
    return;
  }
  pace(host, entry, *reply.answer, is_service);
  if (!reply.was_taken && entry.failures + 1 == k_attempts_per_question &&
      entry.inquiry->skip_question(reply.has_more.error())) {
    reply.was_taken = true;
    reply.has_more = true;
  }
  if (!reply.was_taken) {
    retry(std::move(entry), std::move(reply.has_more).error(), Place::first);
  } else if (!reply.has_more) {
    end(std::move(entry), std::unexpected(std::move(reply.has_more).error()));
  } else if (*reply.has_more) {
    // It keeps its place at a host, so that few inquiries are half done.
    entry.failures = 0;
    enqueue(std::move(entry), is_service ? Place::last : Place::first);
  } else {
    end(std::move(entry), {});
  }
}

bool HostQueue::Host::counts(const Entry& failed) {
  const bool is_first = failed.round == round;
  round += is_first ? 1 : 0;
  return is_first;
}

void HostQueue::Host::pause_for(Entry& cause, std::int64_t pause_us) {
  const std::int64_t free_us = std::max(not_before_us, used_us);
  not_before_us = std::max(free_us, used_us + pause_us);
  cause.spent_us += not_before_us - free_us;
}

void HostQueue::retry(Entry entry, Error error, Place place) {
  if (++entry.failures == k_attempts_per_question) {
    end(std::move(entry), std::unexpected(std::move(error)));
    return;
  }
  const std::int64_t due_us = world_.steady_us() + entry.failures * in_us(remote_.first_pause) / 2;
  entry.retry_place = place;
  resting_.emplace(due_us, std::move(entry));
}

void HostQueue::take_silence(Host& host, Entry entry, Error error) {
  const bool was_refused = error.reason == reasons::k_remote_answer;  // by this side
  if (was_refused && entry.inquiry->ask_for_less()) {
    enqueue(std::move(entry), Place::first);
    return;
  }
  if (was_refused || entry.inquiry->is_dropped || !is_transient(error)) {
    end(std::move(entry), std::unexpected(std::move(error)));
    return;
  }
  host.slots = host.is_service ? k_requests_per_service : 1;
  host.silences += host.counts(entry) ? 1U : 0U;
  if (host.silences >= k_max_host_silences) {
    host.waiting.push_back(std::move(entry));
    give_up(host, error);  // or each inquiry would wait for its own timeout
    return;
  }
  host.pause_for(entry, host.silences * in_us(remote_.first_pause) / 2);
  retry(std::move(entry), std::move(error), Place::last);  // the host may answer the others
}

void HostQueue::take_rate_limit(Host& host, Entry entry, const RemoteAnswer& answer,
                                const Error& error) {
  if (host.counts(entry) && host.refusals++ == 0) {
    host.limited_since_us = host.used_us;
  }
  const auto doubled = remote_.first_pause * (1 << std::min(host.refusals, k_max_limit_doublings));
  const auto pause =
      std::clamp(asked_wait(answer).value_or(doubled), remote_.first_pause, k_max_host_pause);
  host.slots = 1;
  host.pause_for(entry, in_us(pause));
  const bool is_bounded = patience_ == Patience::bounded;
  if (is_bounded) {
    host.waiting.push_back(std::move(entry));  // the limit may concern only its account
  } else {
    host.waiting.push_front(std::move(entry));
  }
  const std::int64_t since_us = host.refusals == 0 ? host.used_us : host.limited_since_us;
  if (host.not_before_us - since_us > in_us(remote_.max_wait) ||
      (is_bounded && host.refusals >= k_max_bounded_refusals)) {
    host.long_limit = error;
    give_up(host, error);
  }
}

// After any other answer. A host that announces its limit is spared the request beyond it.
void HostQueue::pace(Host& host, Entry& entry, const RemoteAnswer& answer, bool is_service) {
  ++host.round;
  host.silences = host.refusals = 0;
  host.slots = is_service ? k_requests_per_service : k_requests_per_host;
  const auto remaining = base::whole_number<std::uint64_t>(answer.text_of("RateLimit-Remaining"));
  if (const auto pause = remaining && *remaining < host.slots ? asked_wait(answer) : std::nullopt) {
    // The time is stated in whole seconds.
    const auto rounded = std::min(*pause + std::chrono::seconds(1), remote_.max_wait);
    host.pause_for(entry, in_us(rounded));
  }
}

}  // namespace varve::serve
