// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds handles and profiles for the exporter, in the background.
//
// 1. Read the account's DID document, which names its server and claims a handle.
// 2. Ask the resolver whose handle that is, and concurrently the server for the profile.
//
// Each result is an answer of its own. A failure gives none, so the old value stays. A lookup
// is complete only if it has found a server, and has confirmed any claim.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "database/interface/author_source.hpp"
#include "record/accounts/author_inquiries.hpp"

namespace varve::feed {

// Thread-safe.
class AuthorLookup final : public database::AuthorSource {
 public:
  // The references `world` and `failed` outlive the object. `options` has its defaults. `failed`
  // counts the authors whose last lookup a service has failed or refused.
  AuthorLookup(serve::RecordWorld& world, serve::AccountOptions options,
               const serve::RemoteOptions& remote, std::function<void(const std::string&)> notify,
               std::atomic<std::uint64_t>& failed);

  // Call it often, on one thread. It never waits.
  Result<void> advance();

  std::int64_t now_us() override { return world_.environment.now_us(); }
  std::size_t capacity() override;
  void ask(const std::string& did, std::int64_t asked_us, bool is_outdated) override;
  std::vector<database::AuthorAnswer> answers(std::size_t limit) override;
  void acknowledge(std::size_t count) override;
  bool is_busy() override;

 private:
  using Inquiries = std::vector<std::shared_ptr<serve::AuthorInquiry>>;
  // In ascending order, and a lookup has the worst of its parts.
  enum class Outcome : std::uint8_t {
    complete,
    unconfirmed,  // every service has answered, but a later lookup may learn more
    failed,       // a service has failed or refused
  };
  struct Lookup {
    std::int64_t asked_us = 0;
    Inquiries running;
    Outcome outcome = Outcome::complete;

    void note(Outcome part) { outcome = std::max(outcome, part); }
  };

  void begin(Lookup& lookup, std::shared_ptr<serve::AuthorInquiry> inquiry) VARVE_REQUIRES(mutex_);
  void take(const std::shared_ptr<serve::Inquiry>& ended) VARVE_REQUIRES(mutex_);
  void take_document(Lookup& lookup, const serve::DocumentInquiry& document) VARVE_REQUIRES(mutex_);
  void warn_of_service(const serve::Inquiry& inquiry);

  serve::RecordWorld& world_;
  const serve::AccountOptions options_;
  const std::function<void(const std::string&)> notify_;
  std::atomic<std::uint64_t>& failed_count_;
  serve::ResolvedDids resolved_;
  std::int64_t next_warning_us_ = 0;  // a steady time; only for advance()

  base::Mutex mutex_;
  std::map<std::string, Lookup> lookups_ VARVE_GUARDED_BY(mutex_);  // by DID
  std::set<std::string> failed_ VARVE_GUARDED_BY(mutex_);
  Inquiries unsent_ VARVE_GUARDED_BY(mutex_);
  std::size_t open_documents_ VARVE_GUARDED_BY(mutex_) = 0;  // that the directory is asked for
  std::deque<database::AuthorAnswer> answers_ VARVE_GUARDED_BY(mutex_);

  serve::HostQueue hosts_;  // last, so that its tasks end first
};

}  // namespace varve::feed
