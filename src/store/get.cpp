// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/get.hpp"

#include "base/reasons.hpp"
#include "engine/function_sink.hpp"
#include "engine/verdict_sink.hpp"
#include "model/lost_records.hpp"
#include "store/complete_scan.hpp"

namespace varve::store {

Result<GetResult> get(StoreView& view, const std::string& key, const RenderOptions& options,
                      FindingSink& findings) {
  model::VerdictSink judged(&findings);
  auto result = view.get(key, options, judged);
  if (!result && result.error().reason == reasons::k_not_found &&
      judged.verdict() != Verdict::clean && result.error().code != error_code(judged.verdict())) {
    Error& error = result.error();
    error.code = error_code(judged.verdict());
    error.message += " in the readable part of the store; some of the store cannot be read";
  }
  return result;
}

Result<GetResult> get_completely(StoreView& view, const std::string& store, const std::string& key,
                                 const RenderOptions& options, bool allow_gap,
                                 FindingSink& findings) {
  const bool is_history = key.starts_with("at://");
  std::optional<Error> refusal;
  model::FindingTap judged(&findings, [&](const Finding& finding) {
    if (!refusal && is_history && is_damage(finding)) {
      refusal = damage_refusal(finding, store, "`varve cat --did DID`");
    } else if (!refusal && !allow_gap && model::is_open_gap(finding)) {
      refusal = gap_refusal(finding, store);
    }
  });
  auto result = get(view, key, options, judged);
  const bool is_in_doubt = result ? is_history
                                  : result.error().reason == reasons::k_not_found &&
                                        result.error().code == ErrorCode::invalid_argument;
  return refusal && is_in_doubt ? std::unexpected(*std::move(refusal)) : result;
}

}  // namespace varve::store
