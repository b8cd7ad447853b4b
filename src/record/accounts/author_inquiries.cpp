// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/author_inquiries.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "jss/lexicon/graphemes.hpp"
#include "jss/lexicon/string_formats.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/note_json.hpp"
#include "record/accounts/account_answers.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_profile_collection = "app.bsky.actor.profile";
constexpr std::string_view k_profile_key = "self";
// The lexicon allows ten bytes for each.
constexpr std::size_t k_max_name_graphemes = 64;
constexpr std::size_t k_max_description_graphemes = 256;
constexpr std::size_t k_max_avatar_cid_chars = 128;

// The protocol's placeholder, handle.invalid, has a valid syntax.
bool is_claimable_handle(std::string_view text) {
  return jss::find_string_format("handle")->accepts(text) && !text.ends_with(".invalid");
}

std::string profile_text(const jss::NoteValue& member, std::size_t max_graphemes) {
  const std::string_view text = member.as<std::string_view>().value_or("");
  if (text.size() > 10 * max_graphemes || jss::count_graphemes(text) > max_graphemes) {
    return {};
  }
  std::string stored;
  for (const char c : text) {
    // PostgreSQL cannot store U+0000.
    stored += c == '\0' ? std::string_view("\uFFFD") : std::string_view(&c, 1);
  }
  return stored;
}

}  // namespace

std::string parse_claimed_handle(std::string_view body) {
  constexpr std::string_view k_scheme = "at://";
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json) {
    return {};
  }
  for (const jss::NoteValue& one : (*json)["alsoKnownAs"].items()) {
    std::string name = one.text();
    std::ranges::transform(name, name.begin(), ascii_lower);
    if (name.starts_with(k_scheme) && is_claimable_handle(name.erase(0, k_scheme.size()))) {
      return name;
    }
  }
  return {};
}

Result<Profile> parse_profile(std::string_view body, std::string_view did) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  std::string uri;
  if (!json ||
      (*json)["uri"].text() != jss::record_uri(did, k_profile_collection, k_profile_key, uri)) {
    return wrong_answer("the answer is not the account's profile");
  }
  const jss::NoteValue record = (*json)["value"];
  std::string cid = record["avatar"]["ref"]["$link"].text();
  if (cid.empty()) {
    cid = record["avatar"]["cid"].text();  // the old form of a blob
  }
  const bool is_cid = cid.size() <= k_max_avatar_cid_chars && jss::parse_cid(cid);
  return Profile{profile_text(record["displayName"], k_max_name_graphemes),
                 profile_text(record["description"], k_max_description_graphemes),
                 is_cid ? cid : ""};
}

Result<bool> DocumentInquiry::take(const RemoteAnswer& answer) {
  VARVE_ASSIGN(const auto found, resolution_.take(answer));
  if (found == DidResolution::Outcome::found) {
    claimed_handle = parse_claimed_handle(answer.body);
    if (auto named = parse_did_document(answer.body, did)) {
      server = *std::move(named);
    }
  }
  return found == DidResolution::Outcome::asks_again;
}

Result<Inquiry::Question> HandleInquiry::question() const {
  VARVE_ASSIGN(RemoteAddress resolver, RemoteAddress::parse(resolver_));
  return Question{std::move(resolver), "/xrpc/com.atproto.identity.resolveHandle?handle=" + handle,
                  true};
}

Result<bool> HandleInquiry::take(const RemoteAnswer& answer) {
  // Bluesky's servers give the second error for a handle that resolves to nothing.
  const std::string refusal = error_name_of(answer);
  if (refusal == "HandleNotFound" || (refusal == "InvalidRequest" && answer.status == 400)) {
    return false;
  }
  VARVE_TRY(check_status(answer));
  jss::NoteJson reader;
  const auto json = reader.parse(answer.body);
  const std::string owner = json ? (*json)["did"].text() : std::string();
  if (!jss::is_did(owner)) {
    return wrong_answer("the answer names no DID");
  }
  is_confirmed = owner == did;
  return false;
}

Result<Inquiry::Question> ProfileInquiry::question() const {
  return Question{server_,
                  base::format("/xrpc/com.atproto.repo.getRecord?repo={}&collection={}&rkey={}",
                               encode_in_query(did), k_profile_collection, k_profile_key)};
}

Result<bool> ProfileInquiry::take(const RemoteAnswer& answer) {
  if (!is_absent_record(answer)) {
    if (auto checked = check_status(answer); !checked) {
      // RepoTakendown and its like describe the account, so the server has not failed.
      if (error_name_of(answer).starts_with("Repo")) {
        checked.error().code = ErrorCode::unsupported;
      }
      return std::unexpected(std::move(checked.error()));
    }
    VARVE_ASSIGN(profile, parse_profile(answer.body, did));
  }
  return false;
}

}  // namespace varve::serve
