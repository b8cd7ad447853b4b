// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/tombstones.hpp"

#include <string>
#include <unordered_set>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/dag_cbor.hpp"

namespace varve::jss {

namespace {

// 512 KiB, which the processor's cache holds. Six hours of the network set a tenth of them.
constexpr std::size_t k_concerned_bits = std::size_t{1} << 22;

std::size_t concerned_bit(std::string_view did) {
  return base::xxh3_64(base::as_bytes(did)) % k_concerned_bits;
}

// | collection size (1) | rkey size (1) | collection | rkey | DID |, valid until the thread's next
// call.
std::string_view path_key(std::string_view did, std::string_view collection,
                          std::string_view rkey) {
  thread_local std::string buffer;
  const std::size_t size = 2 + collection.size() + rkey.size() + did.size();
  if (buffer.size() < size) {
    buffer.resize(size);
  }
  char* to = buffer.data();
  *to++ = static_cast<char>(collection.size());
  *to++ = static_cast<char>(rkey.size());
  for (const std::string_view text : {collection, rkey, did}) {
    base::copy_bytes(to, text.data(), text.size());
    to += text.size();
  }
  return {buffer.data(), size};
}

std::string_view did_of_path_key(std::string_view key) {
  return key.substr(std::size_t{2} + static_cast<unsigned char>(key[0]) +
                    static_cast<unsigned char>(key[1]));
}

}  // namespace

bool ends_account(std::uint8_t kind, base::ByteSpan payload) {
  return kind == std::uint8_t(Kind::sync) ||
         (kind == std::uint8_t(Kind::account) && is_account_deletion(payload));
}

void Tombstones::add(std::uint64_t seq, std::uint8_t kind, std::string_view did,
                     std::string_view collection, std::string_view rkey, std::string_view payload) {
  if (kind == std::uint8_t(Kind::update) || kind == std::uint8_t(Kind::remove)) {
    paths_.raise(path_key(did, collection, rkey), seq);
  } else if (ends_account(kind, base::as_bytes(payload))) {
    accounts_.raise(did, seq);
  } else {
    return;
  }
  concerned_.resize(k_concerned_bits);
  concerned_[concerned_bit(did)] = true;
}

bool Tombstones::supersedes(std::uint64_t seq, std::uint8_t kind, std::string_view did,
                            std::string_view collection, std::string_view rkey) const {
  return is_materialization(kind) && size() != 0 && concerned_[concerned_bit(did)] &&
         (accounts_.find(did) > seq || paths_.find(path_key(did, collection, rkey)) > seq);
}

std::vector<BloomKey> Tombstones::accounts(std::size_t most) const {
  std::unordered_set<std::string_view> dids;
  std::vector<BloomKey> out;
  const auto take = [&](std::string_view did) {
    if (out.size() <= most && dids.insert(did).second) {
      out.push_back(BloomKey::of(did));
    }
  };
  accounts_.for_each([&](std::string_view did, std::uint64_t) { take(did); });
  paths_.for_each([&](std::string_view key, std::uint64_t) { take(did_of_path_key(key)); });
  if (out.size() > most) {
    out.clear();
  }
  return out;
}

}  // namespace varve::jss
