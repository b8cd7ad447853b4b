// SPDX-License-Identifier: MIT OR Apache-2.0
// The three requests that describe an account to a page: its DID document, the check of the handle
// that this claims, and its profile. Each is an inquiry of its own, so that no host's failure
// delays the others. All answers are hostile.
//
// An inquiry fails during an outage. An answer that something does not exist is a result.
// The inquiries share no DID document with the history, so neither acts on an outdated one.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "record/accounts/did_resolution.hpp"

namespace varve::serve {

// The first valid handle of a DID document, in lower case; empty if it has none.
std::string parse_claimed_handle(std::string_view body);

// A member is empty if the record lacks it, or it exceeds the limits of its lexicon.
struct Profile {
  std::string display_name;
  std::string description;
  std::string avatar_cid;
};
// From getRecord.
Result<Profile> parse_profile(std::string_view body, std::string_view did);

class AuthorInquiry : public Inquiry {
 public:
  explicit AuthorInquiry(std::string account) : did(std::move(account)) {}

  const std::string did;
};

class DocumentInquiry final : public AuthorInquiry {
 public:
  // The references outlive the object.
  DocumentInquiry(const AccountOptions& options, ResolvedDids& resolved, std::string account)
      : AuthorInquiry(std::move(account)), resolution_(options, resolved, did) {}

  Result<Question> question() const override { return resolution_.question(); }
  Result<bool> take(const RemoteAnswer& answer) override;
  bool uses_directory() const { return resolution_.uses_directory(); }

  std::string claimed_handle;
  std::optional<RemoteAddress> server;

 private:
  DidResolution resolution_;
};

class HandleInquiry final : public AuthorInquiry {
 public:
  HandleInquiry(std::string resolver, std::string account, std::string claimed)
      : AuthorInquiry(std::move(account)),
        handle(std::move(claimed)),
        resolver_(std::move(resolver)) {}

  Result<Question> question() const override;
  Result<bool> take(const RemoteAnswer& answer) override;

  const std::string handle;
  bool is_confirmed = false;

 private:
  const std::string resolver_;
};

class ProfileInquiry final : public AuthorInquiry {
 public:
  ProfileInquiry(RemoteAddress server, std::string account)
      : AuthorInquiry(std::move(account)), server_(std::move(server)) {}

  Result<Question> question() const override;
  Result<bool> take(const RemoteAnswer& answer) override;

  Profile profile;

 private:
  const RemoteAddress server_;
};

}  // namespace varve::serve
