// SPDX-License-Identifier: MIT OR Apache-2.0
// CIDs: what links hold (section 5.3), and what `cat` prints for a record. Version 1 only, as all
// of AT Protocol; the text form is `b` and base32.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"

namespace varve::jss {

// The length of the text of a record's CID: `b` and 58 digits.
inline constexpr std::size_t k_record_cid_chars = 59;

// True for version 1, a codec, a hash code and a digest of exactly its stated length, each number
// a shortest varint of at most 9 bytes.
bool is_cid(base::ByteSpan cid);

// The binary CID of a text; nullopt unless the text is `b` and canonical base32.
std::optional<base::Bytes> parse_cid(std::string_view text);

// Appends the text of the CID of a record block: dag-cbor, SHA-256 of `payload`.
void append_record_cid(std::string& out, base::ByteSpan payload);
// The same from the payload's digest.
void append_digest_cid(std::string& out, const base::Sha256& digest);
// Writes k_record_cid_chars characters and returns their end.
char* write_record_cid(char* to, const base::Sha256& digest);

// Checks the CIDs that come with records, many at a time, which is faster than one by one. It does
// not say which CID is wrong.
class CidChecks {
 public:
  // Copies both arguments. `payload` must not be empty.
  void add(base::ByteSpan payload, std::string_view cid);
  // Whether every CID so far is that of its payload.
  bool all_match();

 private:
  void check_pending();

  base::Bytes payloads_;
  std::vector<std::size_t> sizes_;  // of the payloads
  std::string cids_;
  bool all_match_ = true;
};

}  // namespace varve::jss
