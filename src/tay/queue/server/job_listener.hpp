// SPDX-License-Identifier: MIT OR Apache-2.0
// The thread that serves other processes on a JobStore's socket. Each round:
//
// 1. Wait until a socket is ready, a job has changed, or a time has come.
// 2. Read what has arrived.
// 3. In one transaction, answer all complete requests and start jobs for all free slots.
// 4. After its commit, send the replies to producers, and then the jobs.
//
// All peers thus share one sync, and a new job for an idle worker needs no second one.
#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "base/mutex.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_socket.hpp"

namespace varve::tay {

class JobListener {
 public:
  // Runs a step with exclusive use of the engine, and commits what it changed.
  using Transact = std::function<Result<void>(const std::function<void()>& step)>;

  // `root` is the store's directory, and outlives the listener.
  JobListener(std::unique_ptr<JobProtocol> protocol, Transact transact, io::Directory& root,
              ListenOptions options);
  // Ends the thread. The runs of connected workers without a lease are interrupted.
  ~JobListener();
  JobListener(const JobListener&) = delete;
  JobListener& operator=(const JobListener&) = delete;

  // Opens the socket and names it in the store, and then starts the thread. Neither runs a
  // transaction.
  Result<void> open();
  Result<void> start();
  const std::string& path() const { return path_; }
  // Only with exclusive use of the engine.
  JobProtocol& protocol() { return *protocol_; }

  // The rest is thread-safe.

  // Begins a round soon.
  void wake() const;
  // Passes a sentence to ListenOptions::log in the next round.
  void note(std::string sentence);
  // Why the thread has stopped and closed the socket; unset while it runs.
  std::optional<Error> failure() const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Connection {
    explicit Connection(io::Descriptor accepted) : socket(std::move(accepted)) {}
    OwnSocket socket;
    JobPeer peer;
    std::string input;
    std::unique_ptr<io::File> lease_lock;  // goes to the peer with the next output
    Clock::time_point accepted_at = Clock::now();
    Clock::time_point read_at = accepted_at;
    bool closing = false;  // no more input is read; the next round removes it
    // Varve's own producers connect again when they need to. An SDK would report an error.
    bool is_dispensable(Clock::duration idle) const {
      return peer.is_varve && peer.capacity == 0 && !closing && input.empty() &&
             peer.output.empty() && !peer.awaits_reply() && Clock::now() - read_at >= idle;
    }
  };

  Result<void> serve(const std::stop_token& stop);
  void shut_down(Result<void> served);
  void wait_and_read(std::optional<std::uint64_t> idle_ms);
  void limit_input();
  void accept_all(int listening);
  bool close_idlest();
  void open_further(std::string path, std::string_view place);
  void stay_reachable();
  void answer(Connection& connection);
  void prepare_lease_lock(Connection& connection);
  // True if the connection has work for another round.
  static bool send_output(Connection& connection);
  void serve_producers_first(Clock::duration round_time);
  void write_log();

  // Used by the thread alone once it runs; `protocol_` and `root_` only within a transaction.
  std::unique_ptr<JobProtocol> protocol_;
  Transact transact_;
  io::Directory& root_;
  ListenOptions options_;
  std::optional<ListeningSocket> socket_;
  std::list<ListeningSocket> further_sockets_;  // see job_socket.hpp
  bool tried_inner_socket_ = false;
  std::list<Connection> connections_;
  std::vector<char> buffer_;
  Clock::time_point accept_from_;
  Clock::time_point check_path_at_;
  bool reported_unreachable_ = false;
  bool reported_missing_lease_lock_ = false;

  std::string path_;     // constant after open()
  io::Descriptor wake_;  // an eventfd; constant after open()

  mutable base::Mutex mutex_;
  std::vector<std::string> notes_ VARVE_GUARDED_BY(mutex_);
  std::optional<Error> failure_ VARVE_GUARDED_BY(mutex_);

  std::jthread thread_;
};

}  // namespace varve::tay
