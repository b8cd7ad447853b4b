// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/deletion_set.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/checksum.hpp"
#include "model/deletion_keys.hpp"

namespace varve::exports {

namespace {

constexpr std::string_view k_uri_scheme = "at://";
constexpr std::uint64_t k_record_bits = 0xFFFF'FFFF;
// However low the limit is, each reading of the log makes this much progress.
constexpr std::size_t k_min_deletion_keys = 1024;

std::string_view uri_of_key(std::string_view key) { return key.substr(key.find(k_uri_scheme)); }

std::string_view account_of_uri(std::string_view uri) {
  return uri.substr(0, uri.find('/', k_uri_scheme.size()));
}

// The first and last position. An account spans those of all its records.
std::pair<std::uint64_t, std::uint64_t> positions_of_uri(std::string_view uri) {
  const std::string_view account = account_of_uri(uri);
  const std::uint64_t start = base::xxh3_64(base::as_bytes(account)) & ~k_record_bits;
  if (account.size() == uri.size()) {
    return {start, start | k_record_bits};
  }
  const std::uint64_t position = start | (base::xxh3_64(base::as_bytes(uri)) & k_record_bits);
  return {position, position};
}

}  // namespace

bool DeletionSet::covers(std::string_view uri) const {
  if (first_ == 0 && last_ == UINT64_MAX) {
    return true;
  }
  const auto [first, last] = positions_of_uri(uri);
  return first <= last_ && last >= first_;
}

void DeletionSet::add(std::string_view key, std::uint64_t seq) {
  const std::string_view uri = uri_of_key(key);
  if (!covers(uri) || (!live_ && key.starts_with(model::k_renewed_key) &&
                       newest(model::k_reset_key, account_of_uri(uri)) == 0)) {
    return;
  }
  // Any later row of its record or account ends a live version.
  newest_.raise(live_ ? uri : key, seq);
  // Halving needs memory for the half that stays.
  if (memory_bytes() > max_bytes_ / 2 && newest_.size() >= 2 * k_min_deletion_keys &&
      first_ != last_) {
    halve();
  }
}

void DeletionSet::halve() {
  std::vector<std::uint64_t> positions;
  positions.reserve(newest_.size());
  newest_.for_each([&](std::string_view key, std::uint64_t) {
    positions.push_back(positions_of_uri(uri_of_key(key)).first);
  });
  const auto middle = positions.begin() + std::ssize(positions) / 2;
  std::ranges::nth_element(positions, middle);
  last_ = std::clamp(*middle, first_, last_ - 1);
  base::HighestByKey kept;
  newest_.for_each([&](std::string_view key, std::uint64_t seq) {
    if (covers(uri_of_key(key))) {
      kept.raise(key, seq);
    }
  });
  newest_ = std::move(kept);
}

std::optional<std::uint64_t> DeletionSet::rest() const {
  return last_ == UINT64_MAX ? std::nullopt : std::optional(last_ + 1);
}

std::uint64_t DeletionSet::digest_after(std::uint64_t seq) const {
  std::uint64_t sum = 0;
  newest_.for_each([&](std::string_view key, std::uint64_t at) {
    // A renewal ends nothing.
    if (at > seq && !key.starts_with(model::k_renewed_key)) {
      sum += base::xxh3_64(base::as_bytes(std::to_string(at).append(key)));
    }
  });
  return sum;
}

std::uint64_t DeletionSet::newest(std::string_view prefix, std::string_view uri) {
  return newest_.find(key_.assign(prefix).append(uri));
}

bool DeletionSet::ends(std::string_view uri, std::uint64_t seq, bool is_delete) {
  if (!covers(uri)) {
    return false;
  }
  const std::string_view account = account_of_uri(uri);
  const std::uint64_t deleted = newest_.find(uri);
  if (deleted > seq || newest_.find(account) > seq) {
    return true;
  }
  const std::uint64_t reset = resets_apply_ ? newest(model::k_reset_key, account) : 0;
  const bool is_version = !is_delete && deleted != seq && !uri.ends_with('/');
  return reset > seq && is_version && newest(model::k_renewed_key, uri) < reset;
}

}  // namespace varve::exports
