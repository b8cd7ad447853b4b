// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/cid.hpp"

#include <array>
#include <cstring>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/cursor.hpp"
#include "base/sha256/sha256_each.hpp"
#include "base/text_coding.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_max_varint_bytes = 9;
constexpr std::uint64_t k_cid_version = 1;
// Version 1, codec dag-cbor, hash sha2-256, a digest of 32 bytes.
constexpr std::array<std::uint8_t, 4> k_record_prefix = {0x01, 0x71, 0x12, 0x20};

// A varint in its shortest form.
std::optional<std::uint64_t> shortest_varint(base::ByteCursor& cursor) {
  const std::size_t from = cursor.position();
  const base::ByteSpan rest = cursor.rest();
  const auto value = cursor.varint(k_max_varint_bytes);
  const std::size_t bytes = cursor.position() - from;
  if (!value || (bytes > 1 && base::u8(rest[bytes - 1]) == 0)) {
    return std::nullopt;
  }
  return value;
}

}  // namespace

bool is_cid(base::ByteSpan cid) {
  base::ByteCursor cursor(cid);
  const auto version = shortest_varint(cursor);
  if (version != k_cid_version) {
    return false;
  }
  const auto codec = shortest_varint(cursor);
  const auto hash = codec ? shortest_varint(cursor) : std::nullopt;
  const auto digest_bytes = hash ? shortest_varint(cursor) : std::nullopt;
  return digest_bytes && *digest_bytes == cursor.remaining();
}

std::optional<base::Bytes> parse_cid(std::string_view text) {
  if (!text.starts_with('b')) {
    return std::nullopt;
  }
  auto cid = base::from_base32(text.substr(1));
  if (!cid || !is_cid(*cid)) {
    return std::nullopt;
  }
  return cid;
}

char* write_record_cid(char* to, const base::Sha256& digest) {
  std::array<std::byte, k_record_prefix.size() + sizeof(base::Sha256)> cid;
  std::memcpy(cid.data(), k_record_prefix.data(), k_record_prefix.size());
  std::memcpy(cid.data() + k_record_prefix.size(), digest.data(), digest.size());
  *to = 'b';
  return base::write_base32(to + 1, cid);
}

void append_digest_cid(std::string& out, const base::Sha256& digest) {
  const std::size_t before = out.size();
  out.resize_and_overwrite(before + k_record_cid_chars, [&](char* data, std::size_t) {
    return static_cast<std::size_t>(write_record_cid(data + before, digest) - data);
  });
}

void append_record_cid(std::string& out, base::ByteSpan payload) {
  append_digest_cid(out, base::sha256(payload));
}

void CidChecks::add(base::ByteSpan payload, std::string_view cid) {
  // Enough to fill the lanes of the hash many times, and little enough to stay in the cache.
  constexpr std::size_t k_max_pending_bytes = std::size_t{60} << 10;
  VARVE_ASSERT(!payload.empty());
  all_match_ = all_match_ && cid.size() == k_record_cid_chars;
  payloads_.insert(payloads_.end(), payload.begin(), payload.end());
  sizes_.push_back(payload.size());
  cids_ += cid;
  if (payloads_.size() + cids_.size() >= k_max_pending_bytes) {
    check_pending();
  }
}

bool CidChecks::all_match() {
  check_pending();
  return all_match_;
}

void CidChecks::check_pending() {
  std::vector<base::ByteSpan> records;
  base::ByteSpan rest = payloads_;
  for (const std::size_t size : sizes_) {
    records.push_back(rest.first(size));
    rest = rest.subspan(size);
  }
  std::string computed;
  computed.reserve(records.size() * k_record_cid_chars);
  for (const base::Sha256& digest : base::sha256_each(records)) {
    append_digest_cid(computed, digest);
  }
  all_match_ = all_match_ && computed == cids_;
  payloads_.clear();
  sizes_.clear();
  cids_.clear();
}

}  // namespace varve::jss
