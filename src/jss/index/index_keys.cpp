// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/index_keys.hpp"

#include <array>
#include <string>

#include "base/checksum.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/identifiers.hpp"

namespace varve::jss {

namespace {

// Of 144 creates of the real network, 143 were witnessed within these of their TID's time.
constexpr std::int64_t k_punctual_before_us = 2'000'000;
constexpr std::int64_t k_punctual_after_us = 10'000'000;

bool is_punctual_create(const BlockColumns& block, std::size_t row, WitnessedRange findable) {
  if (block.kind[row] != static_cast<std::uint8_t>(Kind::create)) {
    return false;
  }
  const auto range = punctual_range(block.rkey.at(row));
  // With another slash, a reader would split the URI elsewhere and look for another account or key.
  return range && range->contains(block.witnessed_at[row]) &&
         findable.contains(block.witnessed_at[row]) && !block.did.at(row).contains('/') &&
         !block.collection.at(row).contains('/');
}

}  // namespace

IndexKey IndexKey::numbered(std::uint64_t number, std::string_view text) {
  return {base::xxh3_64(base::as_bytes(text)) + number};
}

IndexKey IndexKey::path(std::string_view uri) { return numbered(1, uri); }
IndexKey IndexKey::account(std::string_view did) { return numbered(2, did); }
IndexKey IndexKey::author(std::string_view did) { return numbered(3, did); }
IndexKey IndexKey::root(std::string_view uri) { return numbered(4, uri); }
IndexKey IndexKey::profile(std::string_view did) { return numbered(5, did); }

std::optional<WitnessedRange> punctual_range(std::string_view rkey) {
  constexpr std::size_t k_tid_chars = 13;
  constexpr int k_clock_id_bits = 10;
  // The value of each digit, and -1 for other bytes. A table, since digits are unpredictable.
  static constexpr auto k_values = [] {
    std::array<std::int8_t, 256> values{};
    values.fill(-1);
    std::int8_t next = 0;
    for (const char digit : std::string_view("234567abcdefghijklmnopqrstuvwxyz")) {
      values[static_cast<std::uint8_t>(digit)] = next++;
    }
    return values;
  }();
  if (rkey.size() != k_tid_chars) {
    return std::nullopt;
  }
  std::uint64_t tid = 0;
  for (const char digit : rkey) {
    const std::int8_t value = k_values[static_cast<std::uint8_t>(digit)];
    if (value < 0) {
      return std::nullopt;
    }
    tid = tid << 5 | static_cast<std::uint8_t>(value);
  }
  const auto time_us = static_cast<std::int64_t>(tid >> k_clock_id_bits);
  return WitnessedRange{time_us - k_punctual_before_us, time_us + k_punctual_after_us};
}

void append_index_keys(const BlockColumns& block, std::size_t row, WitnessedRange findable,
                       std::vector<IndexKey>& keys) {
  const std::string_view did = block.did.at(row);
  if (!is_commit(block.kind[row])) {
    keys.push_back(IndexKey::account(did));
    return;
  }
  const std::string_view collection = block.collection.at(row);
  if (!is_punctual_create(block, row, findable)) {
    std::string uri;
    keys.push_back(IndexKey::path(record_uri(did, collection, block.rkey.at(row), uri)));
  }
  // A commit without a collection passes every filter for collections.
  if (collection == k_indexed_posts || collection.empty()) {
    keys.push_back(IndexKey::author(did));
  }
  if (collection == k_indexed_profiles || collection.empty()) {
    keys.push_back(IndexKey::profile(did));
  }
  if (collection == k_indexed_posts && is_materialization(block.kind[row])) {
    const CborItem record(base::as_bytes(block.payload.at(row)));
    if (const auto root = record.member("reply").member("root").member("uri").text()) {
      keys.push_back(IndexKey::root(*root));
    }
  }
}

}  // namespace varve::jss
