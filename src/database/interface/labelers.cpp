// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/interface/labelers.hpp"

#include <algorithm>

#include "model/bluesky_types.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_subject_scheme = "at://";

}  // namespace

bool ChosenLabeler::applies_to(std::string_view uri) const {
  return applies_to_accounts || model::is_bluesky_type(collection_of_subject(uri));
}

std::set<std::string> combine_labelers(std::set<std::string> stored,
                                       const std::set<std::string>& given) {
  if (given == std::set<std::string>{k_no_default_labeler}) {
    return given;
  }
  for (const std::string& value : given) {
    if (value.starts_with(k_dropped_labeler)) {
      stored.erase(value.substr(1));
    } else if (value == k_default_labeler) {
      stored.erase(k_no_default_labeler);
    } else {
      stored.insert(value);
    }
  }
  return stored;
}

std::vector<ChosenLabeler> choose_labelers(const std::set<std::string>& choice,
                                           std::span<const std::string> collections,
                                           bool is_on_bluesky) {
  std::vector<ChosenLabeler> chosen;
  for (const std::string& value : choice) {
    if (value.starts_with("did:")) {
      chosen.push_back({.did = value, .is_named = true});
    }
  }
  if (!choice.contains(k_no_default_labeler) && !choice.contains(k_bluesky_labeler) &&
      std::ranges::any_of(collections, model::is_bluesky_type)) {
    chosen.push_back(
        {.did = k_bluesky_labeler,
         .applies_to_accounts = std::ranges::all_of(collections, model::is_bluesky_type),
         .is_followed = is_on_bluesky});
  }
  return chosen;
}

std::string_view account_of_subject(std::string_view uri) {
  uri.remove_prefix(uri.starts_with(k_subject_scheme) ? k_subject_scheme.size() : 0);
  return uri.substr(0, uri.find('/'));
}

std::string_view collection_of_subject(std::string_view uri) {
  const std::size_t slash = uri.find('/', k_subject_scheme.size());
  if (slash == std::string_view::npos) {
    return {};
  }
  uri.remove_prefix(slash + 1);
  return uri.substr(0, uri.find('/'));
}

}  // namespace varve::database
