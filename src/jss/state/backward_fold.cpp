// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/backward_fold.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/live_records.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// What lookups may cost beyond the pass, in batches, so that a few early ones do not end it.
constexpr std::uint64_t k_free_lookup_batches = 16;

}  // namespace

BackwardFold::BackwardFold(StoreView& archive, bool is_local, const ScanRequest& log,
                           std::uint64_t memory_bytes)
    : archive_(archive), log_(log), seen_(true, is_local ? memory_bytes : UINT64_MAX) {}

bool BackwardFold::add(const Batch& log, std::size_t row, const FoldFields& key) {
  if (!concerns_table(key)) {
    return false;
  }
  const auto seen = seen_.add(key, log.columns[k_log_witnessed_at].value<std::int64_t>(row));
  if (seen == SeenPaths::Seen::perhaps) {
    doubtful_.push_back(static_cast<std::uint32_t>(row));
  }
  return key.role == FoldRole::record && seen != SeenPaths::Seen::yes;
}

Result<bool> BackwardFold::settle(const Batch& log, std::vector<std::uint32_t>& rows) {
  ++batches_;
  std::vector<std::uint32_t> doubtful = std::exchange(doubtful_, {});
  std::erase_if(doubtful,
                [&](std::uint32_t row) { return !std::ranges::binary_search(rows, row); });
  if (doubtful.empty()) {
    return true;
  }
  std::vector<std::uint32_t> ended;
  for (const SeenPaths::Forgotten& forgotten : seen_.forgotten()) {
    std::vector<std::uint32_t> sought = doubtful;
    std::erase_if(sought, [&](std::uint32_t row) {
      return !forgotten.may_have(log.columns[k_log_rkey].bytes(row));
    });
    if (!sought.empty()) {
      VARVE_ASSIGN(const bool decided, look_up(forgotten, log, sought, ended));
      if (!decided) {
        return false;
      }
    }
  }
  std::ranges::sort(ended);
  std::erase_if(rows, [&](std::uint32_t row) { return std::ranges::binary_search(ended, row); });
  return true;
}

Result<bool> BackwardFold::look_up(const SeenPaths::Forgotten& forgotten, const Batch& log,
                                   std::span<const std::uint32_t> rows,
                                   std::vector<std::uint32_t>& ended) {
  if (++lookup_cost_ > batches_ + k_free_lookup_batches) {
    return false;
  }
  ScanRequest lookup = fold_request(log_);
  lookup.threads = 1;
  lookup.predicate.seq_first = forgotten.first_seq;
  lookup.predicate.seq_last = forgotten.last_seq;
  std::erase_if(lookup.predicate.terms, [](const FilterTerm& term) { return term.name == "did"; });
  using Path = std::pair<std::string_view, std::string_view>;
  std::map<Path, std::uint32_t> sought;  // only the newest row of a path is in doubt
  std::string uri;
  for (const std::uint32_t row : rows) {
    const FoldFields key = *fold_key_of(log, row);
    if (!is_did(key.did)) {
      return false;  // no filter selects it
    }
    lookup.predicate.terms.push_back({"did", std::string(key.did)});
    model::want_uri(lookup, record_uri(key.did, key.collection, key.rkey, uri));
    sought[{key.did, key.rkey}] = row;
  }
  const auto take = [&](const Batch& batch) {
    ++lookup_cost_;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const auto key = fold_key_of(batch, row);
      const auto found =
          key && !key->collection.empty() ? sought.find({key->did, key->rkey}) : sought.end();
      if (found != sought.end() &&
          key->seq > log.columns[k_log_seq].value<std::uint64_t>(found->second)) {
        ended.push_back(found->second);
      }
    }
    return true;
  };
  FindingList repeated(0);  // the pass has read these blocks
  FoldWatch watch(repeated);
  VARVE_TRY(scan_batches(archive_, lookup, watch, take));
  return !watch.refusal();
}

}  // namespace varve::jss
