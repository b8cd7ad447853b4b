// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/get.hpp"

#include "base/reasons.hpp"
#include "engine/verdict_sink.hpp"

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

}  // namespace varve::store
