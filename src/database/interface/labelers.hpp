// SPDX-License-Identifier: MIT OR Apache-2.0
// Which moderation services a database obeys. Besides those that --labeler names:
//
//   its tables           Bluesky's service
//   only Bluesky's       applies to their records and to accounts
//   the application's    does not apply, because its bans would remove the application's users
//   both                 applies to Bluesky's records
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace varve::database {

inline constexpr const char* k_bluesky_labeler = "did:plc:ar7c4by46qjdydhdevvrndac";
// The values of --labeler that are not a DID. The second only ends a stored `none`.
inline constexpr const char* k_no_default_labeler = "none";
inline constexpr const char* k_default_labeler = "default";
// Among those values, it precedes each DID of --drop-labeler.
inline constexpr const char* k_dropped_labeler = "-";

// The choice that follows the stored one. Omitting or mistyping a DID never removes a labeler,
// because that would lift its bans. Only --drop-labeler does, and `none` without any DID.
std::set<std::string> combine_labelers(std::set<std::string> stored,
                                       const std::set<std::string>& given);

struct ChosenLabeler {
  std::string did;
  bool is_named = false;
  bool applies_to_accounts = true;  // and to the records of other types than Bluesky's
  bool is_followed = true;          // otherwise this run only keeps the labels that it has

  bool applies_to(std::string_view uri) const;
  friend bool operator==(const ChosenLabeler&, const ChosenLabeler&) = default;
};

// `choice` has the values of --labeler, and `collections` the types of the tables. `is_on_bluesky`:
// the feed uses Bluesky's network.
std::vector<ChosenLabeler> choose_labelers(const std::set<std::string>& choice,
                                           std::span<const std::string> collections,
                                           bool is_on_bluesky);

// The parts of a label's subject. A DID has no collection.
std::string_view account_of_subject(std::string_view uri);
std::string_view collection_of_subject(std::string_view uri);

}  // namespace varve::database
