// SPDX-License-Identifier: MIT OR Apache-2.0
// A log row as the fold sorts it. The bytes are the same in memory and in scratch files:
//
//   0      4     12         14                15          16         17     18
//   | size | seq | DID size | collection size | rkey size | rev size | role | texts, payload |
//
// The key of a row is its DID, collection and rkey. The end of an account has only a DID, and sorts
// before the account's paths.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.hpp"

namespace varve::jss {

enum class FoldRole : std::uint8_t {
  account_end,  // a sync or an account deletion
  tombstone,    // supersedes older rows of its path and is not part of the state
  record,
};

inline constexpr std::size_t k_fold_header_bytes = 18;

// The texts must be within the format's limits.
struct FoldFields {
  FoldRole role = FoldRole::record;
  std::uint64_t seq = 0;
  std::string_view did = {};
  std::string_view collection = {};
  std::string_view rkey = {};
  std::string_view rev = {};
  std::string_view payload = {};

  std::size_t bytes() const {
    return k_fold_header_bytes + did.size() + collection.size() + rkey.size() + rev.size() +
           payload.size();
  }
  // Writes bytes() bytes.
  void write(char* to) const {
    base::store_le(to, static_cast<std::uint32_t>(bytes()));
    base::store_le(to + 4, seq);
    base::store_le(to + 12, static_cast<std::uint16_t>(did.size()));
    to[14] = static_cast<char>(collection.size());
    to[15] = static_cast<char>(rkey.size());
    to[16] = static_cast<char>(rev.size());
    to[17] = static_cast<char>(role);
    to += k_fold_header_bytes;
    for (const std::string_view text : {did, collection, rkey, rev, payload}) {
      base::copy_bytes(to, text.data(), text.size());
      to += text.size();
    }
  }
};

// A number that never decreases as DIDs increase, and that differs for almost all of them.
inline std::uint64_t did_rank(std::string_view did) {
  constexpr std::string_view k_common = "did:plc:";
  if (did.size() >= 2 * k_common.size() && did.starts_with(k_common)) {
    return std::uint64_t{1} << 56 | base::u64be(did.data() + k_common.size()) >> 8;
  }
  const int side = did.substr(0, k_common.size()).compare(k_common);
  const std::string_view rest = did.substr(side == 0 ? k_common.size() : 0, 7);
  std::array<char, 8> rank{};
  rank[0] = static_cast<char>(side < 0 ? 0 : side == 0 ? 1 : 2);
  std::ranges::copy(rest, rank.begin() + 1);
  return base::u64be(rank.data());
}

// A view of an encoded row. Most comparisons need only `rank`.
struct FoldRow {
  std::uint64_t rank = 0;
  const char* data = nullptr;
  std::uint32_t bytes = 0;
  std::uint32_t arrival = 0;  // decides between rows of one seq: the later one wins

  static FoldRow at(const char* encoded, std::uint32_t arrived) {
    FoldRow row{0, encoded, base::u32le(encoded), arrived};
    row.rank = did_rank(row.did());
    return row;
  }

  std::uint64_t seq() const { return base::u64le(data + 4); }
  FoldRole role() const { return static_cast<FoldRole>(data[17]); }
  bool ends_account() const { return role() == FoldRole::account_end; }
  std::string_view did() const { return {data + k_fold_header_bytes, base::u16le(data + 12)}; }
  std::size_t collection_bytes() const { return static_cast<unsigned char>(data[14]); }
  std::size_t rkey_bytes() const { return static_cast<unsigned char>(data[15]); }

  FoldFields fields() const {
    FoldFields out{role(), seq(), did()};
    const char* const collection = out.did.data() + out.did.size();
    out.collection = {collection, collection_bytes()};
    out.rkey = {collection + collection_bytes(), rkey_bytes()};
    out.rev = {out.rkey.data() + rkey_bytes(), static_cast<unsigned char>(data[16])};
    out.payload = {out.rev.data() + out.rev.size(), data + bytes};
    return out;
  }
};

inline bool same_account(const FoldRow& a, const FoldRow& b) {
  return a.rank == b.rank && a.did() == b.did();
}

// Negative, zero or positive. Each part of the key is compared bytewise.
inline int compare_keys(const FoldRow& a, const FoldRow& b) {
  if (a.rank != b.rank) {
    return a.rank < b.rank ? -1 : 1;
  }
  const std::string_view did_a = a.did();
  const std::string_view did_b = b.did();
  if (did_a.size() != did_b.size() || a.ends_account() || b.ends_account()) {
    const int order = did_a.compare(did_b);
    return order != 0 ? order : int{b.ends_account()} - int{a.ends_account()};
  }
  // The parts are adjacent, so one comparison covers all that start at the same offsets.
  const bool aligned = a.collection_bytes() == b.collection_bytes();
  const auto key = [&](const FoldRow& row) {
    return std::string_view(
        row.did().data(), did_a.size() + row.collection_bytes() + (aligned ? row.rkey_bytes() : 0));
  };
  return key(a).compare(key(b));
}

// By key, and the rows of one key from the oldest to the newest.
struct FoldOrder {
  bool operator()(const FoldRow& a, const FoldRow& b) const {
    return a.rank != b.rank ? a.rank < b.rank : before_in_rank(a, b);
  }

 private:
  static bool before_in_rank(const FoldRow& a, const FoldRow& b) {
    if (const int order = compare_keys(a, b); order != 0) {
      return order < 0;
    }
    return a.seq() != b.seq() ? a.seq() < b.seq() : a.arrival < b.arrival;
  }
};

// A copy of a row's key.
class FoldKey {
 public:
  explicit FoldKey(const FoldRow& row) {
    FoldFields fields = row.fields();
    fields.rev = fields.payload = {};
    bytes_.resize(fields.bytes());
    fields.write(bytes_.data());
  }
  FoldRow row() const { return FoldRow::at(bytes_.data(), 0); }
  std::string_view bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

}  // namespace varve::jss
