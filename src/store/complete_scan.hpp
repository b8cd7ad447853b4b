// SPDX-License-Identifier: MIT OR Apache-2.0
// The rule of every reader that gives an answer: the answer is complete, or the read fails and says
// how to get the part that exists.
//
//   the scan meets                  it fails unless
//   damage                          the request is partial
//   an open gap                     the request is partial, or has the option `allow-gap`
//   a state that lacks deletions    the request is partial
//
// A torn tail fails nothing, because every store has one while it is written. For a reader that
// resumes, see ContinuedScan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/store.hpp"

namespace varve::store {

// Whether the finding shows that records which a writer may have acknowledged cannot be read.
bool is_damage(const Finding& finding);

// The rows of the table above.
enum class Doubt : std::uint8_t { damage, open_gap, no_deletions };
// Unset if an answer is complete despite the finding.
std::optional<Doubt> doubt_of(const Finding& finding);

// The error of a read that stops at such a finding. `option` lets a reader pass it. `store` may be
// empty; the error then names only the file.
Error damage_refusal(const Finding& finding, const std::string& store, std::string_view option);
// The same for a finding of model::is_open_gap().
Error gap_refusal(const Finding& finding, const std::string& store);

// As view.scan(). No row after the fault is delivered. `store` is the view's path.
Result<ScanSummary> scan_completely(StoreView& view, const std::string& store,
                                    const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings);

// What an interface calls the two options that these errors advise.
struct OptionNames {
  std::string_view partial = "--partial";
  std::string_view allow_gap = "--allow-gap";
};
inline constexpr OptionNames k_library_option_names{"the option `partial`",
                                                    "the setting `allow-gap`"};
Error with_option_names(Error error, const OptionNames& names);

template <class T>
Result<T> with_option_names(Result<T> result, const OptionNames& names) {
  if (!result) {
    result.error() = with_option_names(std::move(result.error()), names);
  }
  return result;
}

}  // namespace varve::store
