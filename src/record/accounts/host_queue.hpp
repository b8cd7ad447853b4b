// SPDX-License-Identifier: MIT OR Apache-2.0
// Sends many series of requests to strangers' servers, as a good guest.
//
// Each host has a queue of its own, a few requests at a time, and its own pauses. A thread is held
// for one request only, never for a pause, so the trouble of one host leaves the others alone.
// Slow hosts share half of the threads. If more requests are overdue, those to hosts that were not
// yet known to be slow are withdrawn, and wait for that half.
#pragma once

#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "record/accounts/host_share.hpp"
#include "record/record.hpp"
#include "record/record_world.hpp"
#include "remote/address_rule.hpp"

namespace varve::serve {

// A series of requests, each of which depends on the answers so far. One thread has it at a time.
class Inquiry {
 public:
  struct Question {
    RemoteAddress server;
    std::string target;       // after the server's base path
    bool is_service = false;  // the user has chosen this server: the directory, or the relay
  };

  virtual ~Inquiry() = default;
  // It changes nothing, so a request can be repeated.
  virtual Result<Question> question() const = 0;
  // Takes an answer whose status a retry would not change. Returns whether a question follows.
  virtual Result<bool> take(const RemoteAnswer& answer) = 0;
  // After an answer that was too long. Returns whether the question now asks for less.
  virtual bool ask_for_less() { return false; }
  // After a server has failed at each attempt of a question. Returns whether another one follows.
  virtual bool skip_question(const Error& /*error*/) { return false; }

  Result<void> outcome;                  // once the queue has returned it
  std::atomic<bool> is_dropped = false;  // any thread may set it, and the inquiry then fails
};

// The error of an inquiry that has taken too long.
inline constexpr const char* k_listing_time_reason = "listing-time";

// The error of any other status than 200.
Result<void> check_status(const RemoteAnswer& answer);

// How the hosts that strangers name are asked. Thread-safe.
class HostAccess {
 public:
  // Of `remote`, only the pauses, the time limits, and for trusted hosts the certificates are used.
  // No credential is.
  HostAccess(const AccountOptions& options, const RemoteOptions& remote,
             std::function<bool()> interrupted);

  const RemoteOptions& limits() const { return remote_; }
  // Fails if the rules for hosts forbid that server.
  Result<RemoteOptions> options_for(const Inquiry::Question& question) const;
  static RemoteRequest request_for(const Inquiry::Question& question);

 private:
  const AddressRule rule_;
  RemoteOptions remote_;
};

// For one thread, which no call makes wait for the network.
class HostQueue {
 public:
  // Both wait out a rate limit. `bounded` is for inquiries that are repeated anyway, and also gives
  // up a host that keeps refusing after each of its own short pauses.
  enum class Patience : std::uint8_t { full, bounded };

  // The references outlive the object. `remote` is used as in HostAccess.
  HostQueue(RecordWorld& world, const AccountOptions& options, const RemoteOptions& remote,
            Patience patience = Patience::full);
  ~HostQueue();

  void add(std::shared_ptr<Inquiry> inquiry);
  // Starts the tasks that the hosts can use, and returns the inquiries that have ended.
  Result<std::vector<std::shared_ptr<Inquiry>>> poll();
  // Whether poll() has returned all of them.
  bool is_idle() const { return unfinished_ == 0; }

 private:
  enum class Place : std::uint8_t { first, last };
  struct Entry {
    std::shared_ptr<Inquiry> inquiry;
    unsigned failures = 0;      // of the current question
    std::uint64_t round = 0;    // its host's, at its last request
    std::int64_t spent_us = 0;  // in its requests, and in the pauses that their answers asked for
    Place retry_place = Place::first;
  };
  // All times are steady ones.
  struct Host {
    std::deque<Entry> waiting;
    HttpCall call;  // null while the host rests, so that its connections are closed
    bool is_service = false;
    unsigned slots = 1;
    unsigned active = 0;
    // It ends with each answer or counted failure. Requests that fail together thus count once.
    std::uint64_t round = 0;
    unsigned silences = 0;  // requests without an answer, in a row
    unsigned refusals = 0;  // by its rate limit, in a row
    std::int64_t limited_since_us = 0;
    std::int64_t not_before_us = 0;
    std::optional<Error> long_limit;  // that pause is too long to wait for
    std::int64_t used_us = 0;
    bool is_slow = false;  // its last request was overdue

    // Whether the failure of this request counts. It then ends the round.
    bool counts(const Entry& failed);
    // From `used_us` on. What that adds to a current pause is time that `cause` has spent.
    void pause_for(Entry& cause, std::int64_t pause_us);
  };
  struct OpenRequest {
    const Inquiry* inquiry = nullptr;
    std::int64_t overdue_us = 0;
    bool is_slow = false;  // as its host was at the start
    std::atomic<bool> is_withdrawn = false;
  };
  struct Reply;

  static Reply put_question(const HttpCall& call, const Inquiry::Question& question,
                            Inquiry& inquiry, const std::atomic<bool>& is_withdrawn);
  bool send_next();
  void take_reply(Host& host, Entry entry, Reply reply, bool is_service) VARVE_REQUIRES(mutex_);
  void withdraw_requests() VARVE_REQUIRES(mutex_);
  Result<HttpCall> connect(const Inquiry::Question& question) const;
  Host* next_host() VARVE_REQUIRES(mutex_);
  void enqueue(Entry entry, Place place) VARVE_REQUIRES(mutex_);
  void end(Entry entry, Result<void> outcome) VARVE_REQUIRES(mutex_);
  void give_up(Host& host, const Error& error) VARVE_REQUIRES(mutex_);
  void retry(Entry entry, Error error, Place place) VARVE_REQUIRES(mutex_);
  void take_silence(Host& host, Entry entry, Error error) VARVE_REQUIRES(mutex_);
  void take_rate_limit(Host& host, Entry entry, const RemoteAnswer& answer, const Error& error)
      VARVE_REQUIRES(mutex_);
  void pace(Host& host, Entry& entry, const RemoteAnswer& answer, bool is_service)
      VARVE_REQUIRES(mutex_);
  std::size_t review_hosts() VARVE_REQUIRES(mutex_);

  RecordWorld& world_;
  const Patience patience_;
  const HostAccess access_;
  const RemoteOptions& remote_ = access_.limits();
  const std::shared_ptr<HostShare> share_;
  std::size_t unfinished_ = 0;
  std::atomic<bool> is_closing_ = false;

  base::Mutex mutex_;
  std::map<std::string, Host> hosts_ VARVE_GUARDED_BY(mutex_);
  std::string last_host_ VARVE_GUARDED_BY(mutex_);                       // the hosts take turns
  std::multimap<std::int64_t, Entry> resting_ VARVE_GUARDED_BY(mutex_);  // until their retry
  std::vector<std::shared_ptr<Inquiry>> ended_ VARVE_GUARDED_BY(mutex_);
  std::list<OpenRequest> open_ VARVE_GUARDED_BY(mutex_);

  std::vector<std::shared_ptr<void>> tasks_;  // last, so that they end first
};

}  // namespace varve::serve
