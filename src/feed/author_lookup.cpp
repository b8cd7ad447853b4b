// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/author_lookup.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "record/accounts/account_history.hpp"

namespace varve::feed {

namespace {

using AnswerKind = database::AuthorAnswer::Kind;

// Enough to keep the directory busy, and few enough that a new author waits only seconds. Other
// hosts do not count, because a slow one must hold up nobody else.
constexpr std::size_t k_max_open_documents = 200;
constexpr std::size_t k_max_waiting_answers = 2000;
constexpr std::int64_t k_lookup_warning_interval_us = serve::in_us(std::chrono::hours(1));

bool asks_directory(const serve::Inquiry& inquiry) {
  const auto* const document = dynamic_cast<const serve::DocumentInquiry*>(&inquiry);
  return document != nullptr && document->uses_directory();
}

// A request is unsupported if its DID cannot be resolved, its host is not trusted, or its account
// is inactive.
bool is_failure(const serve::Inquiry& inquiry) {
  return !inquiry.outcome && !inquiry.is_dropped &&
         inquiry.outcome.error().code != ErrorCode::unsupported;
}

}  // namespace

AuthorLookup::AuthorLookup(serve::RecordWorld& world, serve::AccountOptions options,
                           const serve::RemoteOptions& remote,
                           std::function<void(const std::string&)> notify,
                           std::atomic<std::uint64_t>& failed)
    : world_(world),
      options_(std::move(options)),
      notify_(std::move(notify)),
      failed_count_(failed),
      hosts_(world, options_, remote, serve::HostQueue::Patience::bounded) {
  failed_count_ = 0;  // each round tries the unfinished lookups again
}

std::size_t AuthorLookup::capacity() {
  const base::MutexLock lock(mutex_);
  const bool has_space =
      answers_.size() < k_max_waiting_answers && open_documents_ <= k_max_open_documents / 2;
  return has_space ? k_max_open_documents - open_documents_ : 0;
}

void AuthorLookup::ask(const std::string& did, std::int64_t asked_us, bool is_outdated) {
  const base::MutexLock lock(mutex_);
  const auto waiting = std::ranges::find_if(answers_, [&](const database::AuthorAnswer& answer) {
    return answer.kind == AnswerKind::complete && answer.did == did;
  });
  if (waiting != answers_.end() && !is_outdated && !lookups_.contains(did)) {
    waiting->asked_us = asked_us;  // only the database has yet to finish it
    return;
  }
  Lookup& lookup = lookups_[did];
  lookup.asked_us = asked_us;
  if (!lookup.running.empty() && !is_outdated && lookup.outcome == Outcome::complete) {
    return;
  }
  // Otherwise a host that hangs on the profile would also put off the handle's next attempt.
  for (const auto& inquiry : std::exchange(lookup.running, {})) {
    inquiry->is_dropped = true;
  }
  lookup.outcome = Outcome::complete;
  begin(lookup, std::make_shared<serve::DocumentInquiry>(options_, resolved_, did));
}

void AuthorLookup::begin(Lookup& lookup, std::shared_ptr<serve::AuthorInquiry> inquiry) {
  open_documents_ += asks_directory(*inquiry) ? 1U : 0U;
  lookup.running.push_back(inquiry);
  unsent_.push_back(std::move(inquiry));
}

std::vector<database::AuthorAnswer> AuthorLookup::answers(std::size_t limit) {
  const base::MutexLock lock(mutex_);
  const auto count = static_cast<std::ptrdiff_t>(std::min(limit, answers_.size()));
  return {answers_.begin(), answers_.begin() + count};
}

void AuthorLookup::acknowledge(std::size_t count) {
  const base::MutexLock lock(mutex_);
  answers_.erase(answers_.begin(), answers_.begin() + static_cast<std::ptrdiff_t>(count));
}

bool AuthorLookup::is_busy() {
  const base::MutexLock lock(mutex_);
  return !lookups_.empty() || !answers_.empty();
}

Result<void> AuthorLookup::advance() {
  VARVE_ASSIGN(const auto ended, hosts_.poll());
  base::MutexLock lock(mutex_);
  for (const auto& inquiry : ended) {
    take(inquiry);
  }
  const Inquiries unsent = std::exchange(unsent_, {});
  lock.unlock();
  for (const auto& inquiry : unsent) {
    hosts_.add(inquiry);
  }
  for (const auto& inquiry : ended) {
    warn_of_service(*inquiry);
  }
  return {};
}

// Some accounts' servers are always down, but the user has chosen these two.
void AuthorLookup::warn_of_service(const serve::Inquiry& inquiry) {
  const bool asks_resolver = dynamic_cast<const serve::HandleInquiry*>(&inquiry) != nullptr;
  if (!is_failure(inquiry) || !(asks_resolver || asks_directory(inquiry)) ||
      world_.steady_us() < next_warning_us_) {
    return;
  }
  next_warning_us_ = world_.steady_us() + k_lookup_warning_interval_us;
  notify_("warning: a handle cannot be checked, so the table authors keeps its old one: " +
          serve::reason_text(inquiry.outcome.error()) + "; it is tried again later");
}

void AuthorLookup::take(const std::shared_ptr<serve::Inquiry>& ended) {
  open_documents_ -= asks_directory(*ended) ? 1U : 0U;
  if (ended->is_dropped) {
    return;
  }
  const std::string& did = static_cast<const serve::AuthorInquiry&>(*ended).did;
  Lookup& lookup = lookups_.at(did);
  std::erase(lookup.running, ended);
  if (!ended->outcome) {
    lookup.note(is_failure(*ended) ? Outcome::failed : Outcome::unconfirmed);
  } else if (const auto* const document = dynamic_cast<serve::DocumentInquiry*>(ended.get())) {
    take_document(lookup, *document);
  } else if (const auto* const check = dynamic_cast<serve::HandleInquiry*>(ended.get())) {
    // The resolver may lag behind the document.
    lookup.note(check->is_confirmed ? Outcome::complete : Outcome::unconfirmed);
    answers_.push_back({.kind = AnswerKind::handle,
                        .did = did,
                        .handle = check->is_confirmed ? check->handle : ""});
  } else {
    const serve::Profile& profile = static_cast<const serve::ProfileInquiry&>(*ended).profile;
    answers_.push_back({.kind = AnswerKind::profile,
                        .did = did,
                        .display_name = profile.display_name,
                        .description = profile.description,
                        .avatar_cid = profile.avatar_cid});
  }
  if (lookup.running.empty()) {
    if (lookup.outcome == Outcome::complete) {
      answers_.push_back({AnswerKind::complete, did, lookup.asked_us});
    }
    if (lookup.outcome == Outcome::failed) {
      failed_.insert(did);
    } else {
      failed_.erase(did);
    }
    failed_count_ = failed_.size();
    lookups_.erase(did);
  }
}

void AuthorLookup::take_document(Lookup& lookup, const serve::DocumentInquiry& document) {
  answers_.push_back({.kind = AnswerKind::document,
                      .did = document.did,
                      .handle = document.claimed_handle,
                      .pds = document.server ? document.server->origin : ""});
  // The directory may lag behind the stream, and a later run may have a resolver.
  if (!document.server || (!document.claimed_handle.empty() && options_.handle_resolver.empty())) {
    lookup.note(Outcome::unconfirmed);
  }
  if (!document.claimed_handle.empty() && !options_.handle_resolver.empty()) {
    begin(lookup, std::make_shared<serve::HandleInquiry>(options_.handle_resolver, document.did,
                                                         document.claimed_handle));
  }
  if (document.server) {
    begin(lookup, std::make_shared<serve::ProfileInquiry>(*document.server, document.did));
  } else {
    answers_.push_back({AnswerKind::profile, document.did});
  }
}

}  // namespace varve::feed
