// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/did_resolution.hpp"

#include <algorithm>
#include <utility>

#include "jss/payload/identifiers.hpp"
#include "record/accounts/account_answers.hpp"

namespace varve::serve {

namespace {

std::unexpected<Error> unresolvable(const char* message) {
  return fail(ErrorCode::unsupported, "did", message);
}

Result<RemoteAddress> host_of_web_did(std::string authority) {
  const bool has_path = authority.contains(':');
  std::ranges::transform(authority, authority.begin(), ascii_lower);
  constexpr std::string_view k_escaped_colon = "%3a";
  if (const std::size_t port = authority.find(k_escaped_colon); port != authority.npos) {
    authority.replace(port, k_escaped_colon.size(), ":");
  }
  if (has_path || !is_host_pattern(authority)) {
    return unresolvable("a did:web must name only a host");
  }
  // The protocol's exception for development. That host must still be trusted.
  const bool is_local = is_this_machine(authority.substr(0, authority.find(':')));
  return RemoteAddress::parse((is_local ? "http://" : "https://") + authority);
}

std::unexpected<Error> empty_directory() {
  return wrong_answer("the directory knows neither this account nor another; check --plc");
}

}  // namespace

void ResolvedDids::add(std::string_view did) {
  const base::MutexLock lock(mutex_);
  if (did.starts_with("did:plc:") && did != dids_[0]) {
    dids_[1] = std::exchange(dids_[0], did);
  }
}

void ResolvedDids::remove(std::string_view did) {
  const base::MutexLock lock(mutex_);
  std::ranges::replace(dids_, did, std::string());
}

std::string ResolvedDids::other_than(std::string_view did) {
  const base::MutexLock lock(mutex_);
  for (const std::string& other : dids_) {
    if (!other.empty() && other != did) {
      return other;
    }
  }
  return {};
}

Result<Inquiry::Question> DidResolution::question() const {
  if (!uses_directory()) {
    VARVE_ASSIGN(RemoteAddress host, host_of_web_did(did_.substr(sizeof "did:web:" - 1)));
    return Inquiry::Question{std::move(host), "/.well-known/did.json"};
  }
  if (!did_.starts_with("did:plc:") || did_.contains('%') || !jss::is_did(did_)) {
    return unresolvable("only a did:plc or a did:web can be resolved");
  }
  if (options_.plc.empty()) {
    return unresolvable("no directory is known; pass --plc");
  }
  VARVE_ASSIGN(RemoteAddress directory, RemoteAddress::parse(options_.plc));
  return Inquiry::Question{std::move(directory), '/' + (other_did_.empty() ? did_ : other_did_),
                           true};
}

Result<DidResolution::Outcome> DidResolution::take(const RemoteAnswer& answer) {
  const std::string asked = other_did_.empty() ? did_ : std::exchange(other_did_, {});
  if (answer.status != 404 && answer.status != 410) {
    VARVE_TRY(check_status(answer));
    VARVE_TRY(check_did_document(answer.body, asked));
    resolved_.add(asked);
    return asked == did_ ? Outcome::found : Outcome::absent;
  }
  // An ordinary web server usually serves a did:web, so even an HTML page counts as its 404.
  if (!uses_directory()) {
    return Outcome::absent;
  }
  resolved_.remove(asked);
  other_did_ = resolved_.other_than(did_);
  if (other_did_.empty()) {
    return empty_directory();
  }
  return Outcome::asks_again;
}

}  // namespace varve::serve
