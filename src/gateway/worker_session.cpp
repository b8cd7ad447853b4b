// SPDX-License-Identifier: MIT OR Apache-2.0
#include "gateway/worker_session.hpp"

#include <algorithm>
#include <utility>

#include "base/interrupt.hpp"
#include "base/start_thread.hpp"
#include "gateway/refusals.hpp"

namespace varve::gateway {

namespace {

// Far longer than a worker takes to send `started`. The SDK ignores a run that it already has.
constexpr std::chrono::seconds k_offer_again_after(5);
// Nothing but the end of the connection needs to wake the reader.
constexpr std::chrono::hours k_reader_check_interval(1);

}  // namespace

Result<std::shared_ptr<WorkerSession>> WorkerSession::start(JobSocketClient::Connection connection,
                                                            Identity identity) {
  auto session = std::make_shared<WorkerSession>(std::move(connection), std::move(identity));
  const auto read = [self = session.get()] {
    base::best_effort([self] { self->read_frames(); });
    self->end();
  };
  VARVE_ASSIGN(session->reader_, base::start_thread(read));
  return session;
}

WorkerSession::WorkerSession(JobSocketClient::Connection connection, Identity identity)
    : connection_(std::move(connection)), identity_(std::move(identity)) {}

WorkerSession::~WorkerSession() { end(); }

void WorkerSession::read_frames() {
  while (auto text = connection_->receive(k_reader_check_interval)) {
    const auto message = tay::decode_message(*text);
    if (!message) {
      return;
    }
    take(*std::move(text), *message);
  }
}

void WorkerSession::take(std::string text, const tay::WireMessage& message) {
  const base::MutexLock lock(mutex_);
  if (message.type == "execute") {
    const std::string reservation(tay::MapFields(message.value).text("reservation_id"));
    events_.push_back({std::move(text), reservation, Clock::now()});
  } else if (message.type == "cancel_execution") {
    events_.push_back({std::move(text), "", Clock::now()});
  } else {
    replies_.emplace(message.request_id, std::move(text));
  }
  changed_.notify_all();
}

Result<std::optional<std::string>> WorkerSession::claim() {
  base::MutexLock lock(mutex_);
  heard_at_ = Clock::now();
  if (is_claiming_) {
    return refuse(k_claim_in_progress, "another claim of this worker is still waiting");
  }
  is_claiming_ = true;
  const Clock::time_point deadline = heard_at_ + k_claim_wait;
  std::optional<std::string> text;
  while (!text && !has_ended_ && Clock::now() < deadline) {
    const auto next = std::ranges::min_element(events_, {}, &Event::due_at);
    if (next == events_.end()) {
      changed_.wait_until(lock, deadline);
    } else if (const Clock::time_point due_at = next->due_at; due_at > Clock::now()) {
      changed_.wait_until(lock, std::min(due_at, deadline));
    } else if (next->reservation.empty()) {
      text = std::move(next->text);
      events_.erase(next);
    } else {
      text = next->text;
      next->due_at = Clock::now() + k_offer_again_after;
    }
  }
  is_claiming_ = false;
  return text;
}

Result<std::string> WorkerSession::report(std::string_view type, const RunIds& run, Json fields) {
  base::MutexLock lock(mutex_);
  heard_at_ = Clock::now();
  const std::string request_id = std::to_string(++requests_);
  lock.unlock();

  fields.set("execution_id", run.execution).set("reservation_id", run.reservation);
  VARVE_ASSIGN(const std::string frame, tay::request_frame(type, request_id, std::move(fields)));
  if (const base::MutexLock sending(send_mutex_); !connection_->send(frame)) {
    connection_->shut_down();  // so that the reader ends the session
  }

  lock.lock();
  while (!has_ended_ && !replies_.contains(request_id)) {
    changed_.wait(lock);
  }
  std::optional<std::string> text;
  if (auto reply = replies_.extract(request_id)) {
    text = std::move(reply.mapped());
  }
  VARVE_ASSIGN(std::string accepted, checked_reply(std::move(text)));
  events_.remove_if([&run](const Event& event) { return event.reservation == run.reservation; });
  return accepted;
}

void WorkerSession::end() {
  connection_->shut_down();
  const base::MutexLock lock(mutex_);
  has_ended_ = true;
  changed_.notify_all();
}

bool WorkerSession::has_ended() const {
  const base::MutexLock lock(mutex_);
  return has_ended_;
}

bool WorkerSession::is_silent() const {
  const base::MutexLock lock(mutex_);
  return Clock::now() - heard_at_ >= k_session_silence;
}

}  // namespace varve::gateway
